//! `sluice key` and `sluice forget`.

use clap::Args;
use serde_json::json;
use sluice_client::outcome::Outcome;
use sluice_client::{BuyerKey, ForgetOutcome, UserKey};

use crate::command::input::arguments::parse_user_key;
use crate::command::output::{CommandOutput, Exit, printer};
use crate::command::server_client::ServerArgs;

/// Arguments of `sluice key`.
#[derive(Debug, Args)]
pub struct BuyerKeyHashArgs {
    /// What the value is, such as card or address
    kind: String,
    /// The fingerprint from your payment provider, or a normalised address. Never a card number
    value: String,
    /// The secret of your shop: at least 16 bytes. No node gets it
    #[arg(long, env = "SLUICE_KEY_SECRET", hide_env_values = true)]
    secret: String,
}

impl BuyerKeyHashArgs {
    pub(crate) fn run(&self) -> Exit {
        match BuyerKey::new(self.secret.as_bytes(), &self.kind, &self.value) {
            Ok(key) => printer::print(&format!("{key}\n"), Exit::Done),
            Err(error) => printer::print_error(&error.to_string(), Exit::Usage),
        }
    }
}

/// Arguments of `sluice forget`.
#[derive(Debug, Args)]
pub struct ForgetArgs {
    /// Number or name of the user, such as 7 or ann@example.com
    #[arg(value_name = "USER", value_parser = parse_user_key)]
    user: UserKey,
    #[command(flatten)]
    remote: ServerArgs,
}

impl ForgetArgs {
    pub(crate) fn run(&self) -> Exit {
        self.remote.run_repeatable(async |client| {
            let outcome = client.forget_user(&self.user).await?;
            let fields = json!({ "user": self.user.to_string() });
            let is_untold = matches!(outcome, ForgetOutcome::Done { group: Some(_), .. });
            let note = "A consumer group does not read the events `terms_changed`, so it is not \
                told. Erase the customer in that order system yourself.";
            Ok(CommandOutput::of("forget", fields, &outcome.report())?.note_if(is_untold, note))
        })
    }
}
