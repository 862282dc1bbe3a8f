//! The texts in a reconciliation.
//!
//! The comparison needs no request for a correct row: the name of a user or an order must have the
//! hash that the server has, and the names of the products are read once. Reading products needs
//! the role `buy`. Everything else here comes from events and tables, so `consume` is enough.
//! Notes are not compared.

use std::collections::{BTreeSet, HashMap};

use sluice_client::statement::StatementEntry;
use sluice_client::{Client, Error, ProductId, ProductKey, ReservationKey, Texts, UserKey};
use sluice_protocol::limits::ITEMS_MAX;

use super::error::ComparisonError;
use super::finding::Difference;
use super::server_side::last_event_of;

/// The products that have a name.
pub(super) type ProductNames = HashMap<ProductId, String>;

/// Reads the names of the products of these reservations. `None` if the account may not.
pub(super) async fn product_names(
    client: &Client,
    entries: &[StatementEntry],
) -> Result<Option<ProductNames>, Error> {
    let mut products = BTreeSet::new();
    products.extend(entries.iter().map(|entry| entry.product));
    let products: Vec<ProductKey> = products.into_iter().map(Into::into).collect();
    let mut names = ProductNames::new();
    for page in products.chunks(ITEMS_MAX) {
        let found = match client.find_products(page).await {
            Err(Error::Forbidden { .. }) => return Ok(None),
            found => found?.into_iter().flatten(),
        };
        names.extend(found.filter_map(|product| Some((product.id, product.name?.to_string()))));
    }
    Ok(Some(names))
}

/// Compares the names in a row with its reservation.
pub(super) async fn text_differences(
    client: &Client,
    products: Option<&ProductNames>,
    entry: &StatementEntry,
    row: &Texts,
) -> Result<Vec<Difference>, ComparisonError> {
    let difference = |field, server: Option<&str>, table: Option<&str>| {
        let [server, table] = [server, table].map(|text| text.unwrap_or("none").to_owned());
        Difference { field, server, table }
    };
    let mut differences = Vec::new();
    if let Some(name) = products.map(|names| names.get(&entry.product).map(String::as_str))
        && name != row.product()
    {
        differences.push(difference("product_text", name, row.product()));
    }
    let wrong_user = row.user().filter(|user| UserKey::from(*user).id() != entry.user);
    let wrong_id = row.id().filter(|id| ReservationKey::from(*id).id() != entry.id);
    if wrong_user.or(wrong_id).is_some() {
        let server =
            last_event_of(client, entry).await?.map(|(_, texts)| texts).unwrap_or_default();
        let user = server.user_key(entry.user);
        let id = server.id_key(entry.id);
        if wrong_user.is_some() {
            differences.push(difference("user_text", Some(&user.to_string()), wrong_user));
        }
        if wrong_id.is_some() {
            differences.push(difference("reservation_text", Some(&id.to_string()), wrong_id));
        }
    }
    Ok(differences)
}
