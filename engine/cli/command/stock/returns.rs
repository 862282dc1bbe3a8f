//! `sluice return`.

use clap::Args;
use serde_json::json;
use sluice_client::{ProductKey, ReservationKey, Return, UserKey};

use super::items::parse_item;
use crate::command::input::arguments::{parse_reservation_key, parse_user_key};
use crate::command::input::trace::TraceArgs;
use crate::command::output::{CommandError, CommandOutput, Exit};
use crate::command::server_client::ServerArgs;

/// Take sold units of an order back.
#[derive(Debug, Args)]
pub struct ReturnArgs {
    /// Id of the sold order
    #[arg(value_parser = parse_reservation_key)]
    order: ReservationKey,
    /// What comes back as PRODUCT=UNITS. A product alone is one unit [default: all that is left]
    #[arg(value_name = "ITEM", value_parser = parse_item)]
    items: Vec<(ProductKey, u32)>,
    /// Id of this return: a UUID or a text. If you repeat the request with the same id, it takes
    /// effect only once [default: a new id]
    #[arg(long, value_parser = parse_reservation_key)]
    id: Option<ReservationKey>,
    /// Name the buyer. A return after the return period needs this, and the items
    #[arg(long, value_name = "USER", value_parser = parse_user_key)]
    user: Option<UserKey>,
    /// Remove the units from the stock, instead of selling them again
    #[arg(long)]
    write_off: bool,
    /// Let the units still count towards the limits of the buyer
    #[arg(long)]
    keep_limit: bool,
    #[command(flatten)]
    trace: TraceArgs,
    #[command(flatten)]
    remote: ServerArgs,
}

impl ReturnArgs {
    pub(crate) fn run(&self) -> Exit {
        let request = Return::new(&self.order)
            .items(self.items.iter().cloned())
            .write_off(self.write_off)
            .keep_limit(self.keep_limit);
        let request = self.id.iter().fold(request, Return::with_id);
        let request = self.user.iter().fold(request, Return::user);
        let fields = json!({ "id": request.key().to_string(), "order": self.order.to_string() });
        self.remote.run(async |client| {
            let client = self.trace.apply(&client);
            let outcome = client.return_units(&request).await.map_err(CommandError::from);
            let output = outcome.and_then(|it| CommandOutput::of("return", fields, &it.report()));
            output.map_err(|error| error.naming_id(&request.key()))
        })
    }
}
