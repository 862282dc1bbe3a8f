//! All calls of the pages, with the role that each needs. A call takes a JSON object, and returns
//! one. Only the pages of the same binary use them, so they can change in any release. The
//! exceptions are `story` and `books`, which the command line calls.
//!
//! `web/replies.d.ts` is generated from the types that the functions return.

use schemars::generate::SchemaSettings;
use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde_json::{Map, Value as Json};
use sluice_access::role::{Account, Permission, PermissionError};
use sluice_drop::SENT_SHEET_BYTES_MAX;

use crate::customers::{changes, reads, search};
use crate::desk::StaffDesk;
use crate::drops::{
    books, check, edits, orders, overview, rehearsal, results, saving, slots, steering, upload,
    waiting, winners,
};
use crate::error::{ConsoleError, ConsoleResult};
use crate::products::{listing, sheet, shelves, stock, titles};
use crate::{bans, payments, rates, session};

/// The limit for a body with a stock file in Base64, or with the form of the largest drop.
pub(crate) const LARGE_BODY_BYTES_MAX: usize = SENT_SHEET_BYTES_MAX / 3 * 4 + (64 << 10);

/// Whether this account may send a body of up to [`LARGE_BODY_BYTES_MAX`] to this call.
pub(crate) fn takes_large_body(call: &str, account: &Account) -> bool {
    match call {
        "plan" | "save" | "drop-file" | "shelves" => merchandise(account).is_ok(),
        "stock-sheet" => warehouse(account).is_ok(),
        "upload" => uploader(account).is_ok(),
        _ => false,
    }
}

/// The JSON Schema of each type in a reply, by its name. `Replies` has the reply of each call.
pub fn reply_schemas() -> Map<String, Json> {
    let mut generator = SchemaSettings::draft2020_12().for_serialize().into_generator();
    let replies = schema_of_replies(&mut generator);
    generator.subschema_for::<ConsoleError>();
    sluice_server::ops::add_console_schemas(&mut generator);
    let mut schemas = generator.take_definitions(true);
    schemas.insert("Replies".to_owned(), replies.to_value());
    schemas
}

/// Each row has the name of a call, who may make it, and its function.
macro_rules! calls {
    ($($name:literal: $check:ident => $function:path,)*) => {
        pub(crate) async fn answer(
            desk: &StaffDesk<'_>,
            call: &str,
            body: Json,
        ) -> ConsoleResult<String> {
            match call {
                $($name => {
                    $check(desk.account).map_err(ConsoleError::forbidden)?;
                    let input = serde_json::from_value(body).map_err(ConsoleError::invalid)?;
                    let reply = $function(desk, input).await?;
                    serde_json::to_string(&reply).map_err(ConsoleError::unavailable)
                })*
                _ => Err(ConsoleError::not_found("The console has no such call. Reload the page.")),
            }
        }

        fn schema_of_replies(generator: &mut SchemaGenerator) -> Schema {
            let mut replies = Map::new();
            $(replies.insert($name.to_owned(), schema_of_reply($function, generator));)*
            json_schema!({ "type": "object", "properties": replies, "required": [$($name),*] })
        }
    };
}

calls! {
    "session": anybody => session::read,

    "drops": merchandise => overview::list,
    "steer": merchandise => steering::steer,
    "drop-form": merchandise => saving::load,
    "drop-file": merchandise => saving::export,
    "upload": uploader => upload::preview,
    "plan": merchandise => saving::plan,
    "save": merchandise => saving::save,
    "results": merchandise => results::read,
    "check": merchandise => check::read,
    "shelves": merchandise => shelves::read,
    "winners": merchandise => winners::read_page,
    "slots": merchandise => slots::list,
    "edits": merchandise => edits::list,
    "rehearse": merchandise => rehearsal::start,
    "rehearsal": merchandise => rehearsal::read,
    "orders": staff_or_watcher => orders::list,
    "books": staff_or_watcher => books::read,
    "waiting-carts": staff_or_watcher => waiting::first_carts,
    "titles": any_staff => titles::read,

    "search": support_or_watcher => search::find,
    "story": support_or_watcher => search::tell,
    "customer": support_or_watcher => reads::customer,
    "order": support_or_watcher => reads::order,
    "explain": support => reads::explain,
    "hold-limit": support => changes::hold_limit,
    "help": support => changes::make,
    "bans": support => bans::list,
    "unknown-payments": support_or_watcher => payments::unknown,

    "products": any_staff => listing::list,
    "stock": any_staff => listing::read,
    "rates": watcher => rates::list,

    "prepare-stock": warehouse => stock::prepare,
    "change-stock": warehouse => stock::change,
    "stock-sheet": warehouse => sheet::enter,
    "product-limit": operate => stock::set_limit,
    "outside-drops": operate => stock::set_outside_drops,
    "ticket-key": operate => check::add_key,
    "change-rates": operate => rates::change,
}

fn anybody(_: &Account) -> Result<(), PermissionError> {
    Ok(())
}

fn merchandise(account: &Account) -> Result<(), PermissionError> {
    account.check(Permission::Merchandise)
}

fn support(account: &Account) -> Result<(), PermissionError> {
    account.check(Permission::Support)
}

fn warehouse(account: &Account) -> Result<(), PermissionError> {
    account.check(Permission::Stock)
}

fn uploader(account: &Account) -> Result<(), PermissionError> {
    warehouse(account).or(merchandise(account))
}

fn operate(account: &Account) -> Result<(), PermissionError> {
    account.check(Permission::Operate)
}

/// Such an account may use the ops port, and may read the same on the HTTP port.
fn watcher(account: &Account) -> Result<(), PermissionError> {
    account.check(Permission::Observe)?;
    account.check(Permission::Read)
}

fn support_or_watcher(account: &Account) -> Result<(), PermissionError> {
    watcher(account).or(support(account))
}

fn staff_or_watcher(account: &Account) -> Result<(), PermissionError> {
    support_or_watcher(account).or(merchandise(account))
}

fn any_staff(account: &Account) -> Result<(), PermissionError> {
    warehouse(account).or(staff_or_watcher(account))
}

fn schema_of_reply<Input, Reply: JsonSchema, Call: Future<Output = ConsoleResult<Reply>>>(
    _: impl Fn(&'static StaffDesk<'static>, Input) -> Call,
    generator: &mut SchemaGenerator,
) -> Json {
    generator.subschema_for::<Reply>().to_value()
}
