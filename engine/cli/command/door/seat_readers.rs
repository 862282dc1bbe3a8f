//! Finds the consumer groups that could take the visitors of a counting room for buyers.

use sluice_client::binding::StoredBinding;
use sluice_client::{Client, Error, EventKind};
use sluice_protocol::binding::{MYSQL_LABEL, POSTGRES_LABEL};
use sluice_protocol::door::SEAT_NOTE;

use crate::command::output::printer;

/// The kinds of events that a seat causes.
const SEAT_KINDS: [EventKind; 4] =
    [EventKind::Reserved, EventKind::Extended, EventKind::Cancelled, EventKind::Expired];

/// Returns the names of these groups. An account that may not read groups gets none.
pub(super) async fn warn_about_readers(client: &Client) -> Vec<String> {
    let names = find_readers(client).await.unwrap_or_default();
    if !names.is_empty() {
        printer::report(&format!(
            "warning: each visitor is a hold that is never sold, and these groups get its \
             events: {}. Sluice's sinks skip them. Let your own programs skip the note \
             `{SEAT_NOTE}` of products that end in `.seats` or `.extra`, also behind a relay",
            names.join(", ")
        ));
    }
    names
}

async fn find_readers(client: &Client) -> Result<Vec<String>, Error> {
    let mut names = Vec::new();
    for group in client.groups().await? {
        let kinds = group.settings.selected_kinds();
        if SEAT_KINDS.iter().all(|kind| kinds & kind.bit() == 0)
            || group.settings.products.iter().any(|product| product.0 != 0)
        {
            continue;
        }
        let binding = StoredBinding::read(client, group.name.as_str()).await?;
        let label = binding.map(|it| it.destination.label()).unwrap_or_default();
        if !label.starts_with(POSTGRES_LABEL) && !label.starts_with(MYSQL_LABEL) {
            names.push(group.name.as_str().to_owned());
        }
    }
    Ok(names)
}
