//! Finds customers, orders and products by the beginning of their names. The ledger also looks the
//! whole text up, so an exact name is found while the index lags or is off. A cart, a reference and
//! the id of a payment lead to their order.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use sluice_client::drop_calls::DropCalls;
use sluice_client::payments::CartReading;
use sluice_client::{
    Error, Lookup, NamedReservation, Reference, ReservationKey, SaleName, UserKey,
};
use sluice_protocol::cart::cart_order_id;
use sluice_support::{KnownRefund, SupportWords, ToldPayment, find_order};

use super::reads::{self, CustomerName, CustomerPage};
use crate::desk::StaffDesk;
use crate::error::ConsoleResult;
use crate::index::{NameKind, StaffIndex};
use crate::payments::{gap_in_refunds, tell_unsold};
use crate::products::listing::exact_match;

/// The names of each kind in one result.
const FOUND_MAX: usize = 8;

const FORGOTTEN_PAYMENTS: &str =
    "The index is full, so the id of an older payment finds nothing. Try its reference.";

#[derive(Deserialize)]
pub(crate) struct SearchText {
    text: String,
}

#[derive(Serialize, JsonSchema)]
pub(crate) struct SearchResults {
    customers: FoundNames,
    orders: FoundNames,
    products: FoundNames,
    /// Those that have bought nothing.
    payments: Vec<ToldPayment>,
    /// The number of the customer with this name, if Sluice has forgotten the name.
    forgotten: Option<String>,
    has_index: bool,
    /// Whether the index has the newest orders.
    is_current: bool,
}

/// What `sluice find` prints. Other releases of that command read `paragraphs` too.
#[derive(Serialize, JsonSchema)]
pub(crate) struct FoundStory {
    is_found: bool,
    customer: Option<String>,
    order: Option<String>,
    story: Option<CustomerPage>,
    /// Those that have bought nothing, if no customer is known.
    payments: Vec<ToldPayment>,
    /// Headings, each with its sentences.
    paragraphs: Vec<(String, Vec<String>)>,
}

#[derive(Serialize, JsonSchema)]
struct FoundNames {
    names: Vec<String>,
    has_more: bool,
    /// Whether the index has dropped older names.
    has_forgotten: bool,
}

pub(crate) async fn find(desk: &StaffDesk<'_>, search: SearchText) -> ConsoleResult<SearchResults> {
    // A blank can be part of a name, but more often it was pasted by mistake.
    let text = search.text.trim();
    let (customer, order, product, stream) = tokio::try_join!(
        exact_customer(desk, text),
        exact_order(desk, text),
        exact_match(desk, text),
        // Only the leader knows the last event. This node may lag, or still replay its log.
        desk.client.stream_bounds()
    )?;
    let forgotten = match &customer {
        Some(user) => reads::is_forgotten(desk, user).await?.then(|| user.id().0.to_string()),
        None => None,
    };
    let customer = customer.filter(|_| forgotten.is_none()).map(|user| user.to_string());
    let titled = desk.titles().await?.find(text, FOUND_MAX + 1);
    let indexed = desk.index.map(StaffIndex::names).unwrap_or_default();
    let payments = unsold_payments(desk, text, order.as_ref());
    let list = |kind, exact: Option<String>, further: Vec<String>| {
        let shelf = indexed.shelf(kind);
        let mut names = Vec::from_iter(exact);
        for name in shelf.find(text, FOUND_MAX + 1).into_iter().chain(further) {
            names.extend((!names.contains(&name)).then_some(name));
        }
        let has_more = names.len() > FOUND_MAX;
        names.truncate(FOUND_MAX);
        FoundNames { names, has_more, has_forgotten: shelf.has_forgotten() }
    };
    Ok(SearchResults {
        customers: list(NameKind::Customer, customer, Vec::new()),
        orders: list(NameKind::Order, order.map(|it| it.order_key().to_string()), Vec::new()),
        payments,
        forgotten,
        products: list(
            NameKind::Product,
            product.map(|key| key.to_string()),
            titled.iter().map(ToString::to_string).collect(),
        ),
        has_index: desk.index.is_some(),
        is_current: indexed.has_reached(stream.last),
    })
}

/// Tells the story of the customer to whom a whole text leads.
pub(crate) async fn tell(desk: &StaffDesk<'_>, search: SearchText) -> ConsoleResult<FoundStory> {
    let text = search.text.trim();
    let gap = gap_in_refunds(desk).await?;
    let order = exact_order(desk, text).await?;
    let customer = match &order {
        Some(order) => (order.user.0 != 0).then(|| order.user_key()),
        None => exact_customer(desk, text).await?,
    };
    let mut found = FoundStory {
        is_found: customer.is_some(),
        customer: customer.as_ref().map(ToString::to_string),
        order: order.as_ref().map(|order| order.order_key().to_string()),
        story: None,
        payments: Vec::new(),
        paragraphs: Vec::new(),
    };
    if let Some(customer) = customer {
        let page = reads::customer(desk, CustomerName { customer }).await?;
        found.paragraphs = page.story.paragraphs();
        return Ok(FoundStory { story: Some(page), ..found });
    }
    found.payments = unsold_payments(desk, text, None);
    found.is_found = !found.payments.is_empty();
    let has_forgotten =
        desk.index.is_some_and(|it| it.names().shelf(NameKind::Payment).has_forgotten());
    let gaps = gap.into_iter().chain(has_forgotten.then_some(FORGOTTEN_PAYMENTS));
    let sentences = found.payments.iter().map(|it| it.sentence().to_owned()).collect();
    found.paragraphs.push(("Payments".to_owned(), sentences));
    found.paragraphs.push(("What can be missing".to_owned(), gaps.map(str::to_owned).collect()));
    found.paragraphs.retain(|(_, sentences)| !sentences.is_empty());
    Ok(found)
}

/// Those with this id, and those of the cart that the text names.
fn unsold_payments(
    desk: &StaffDesk<'_>,
    text: &str,
    order: Option<&NamedReservation>,
) -> Vec<ToldPayment> {
    let time = |ms| desk.zone.format_seconds(ms);
    let words = SupportWords { time: &time, ban_reasons: desk.ban_reasons };
    let reference = text.parse().ok().or(order.and_then(|order| order.texts.reference()));
    let cart = reference.map_or(cart_order_id(text, 1).id(), |it: Reference| it.cart());
    tell_unsold(desk, &words, |paid, id, _| paid.cart() == cart || id.eq_ignore_ascii_case(text))
}

/// Many shops write addresses in small letters.
async fn exact_customer(desk: &StaffDesk<'_>, text: &str) -> Result<Option<UserKey>, Error> {
    let mut spellings = vec![text.to_owned(), text.to_lowercase()];
    spellings.dedup();
    for user in spellings.iter().filter_map(|name| name.parse::<UserKey>().ok()) {
        if is_known(desk, &user).await? {
            return Ok(Some(user));
        }
    }
    Ok(None)
}

/// A key is known like a customer. Refusals, late joins and forgotten customers have only the hash
/// of a name, so the index lacks them. After a restart, it also lacks those who have only waited.
async fn is_known(desk: &StaffDesk<'_>, user: &UserKey) -> Result<bool, Error> {
    let page = desk.client.look_up(&Lookup::of_user(user).limit(1)).await?.unwrap_or_default();
    let drops = DropCalls { client: desk.client, name: SaleName::NONE };
    let has_paid = |it: &KnownRefund| it.hold.as_ref().is_some_and(|hold| hold.user == user.id());
    Ok(!page.reservations.is_empty()
        || desk.index.is_some_and(|index| index.refunds().iter().any(has_paid))
        || desk.client.ban_of(user).await?.is_some()
        || !desk.client.line_visits(user.id()).await?.is_empty()
        || !desk.client.recent_refusals(user.id()).await?.is_empty()
        || !drops.carts_of_user(user.id()).await?.is_empty()
        || desk.index.is_some_and(|index| !index.ended_waits(user.id()).is_empty()))
}

/// The order with this id, or the last one of the cart that has this name, reference or payment.
async fn exact_order(desk: &StaffDesk<'_>, text: &str) -> Result<Option<NamedReservation>, Error> {
    let mut orders = vec![text.to_owned()];
    let mut carts = Vec::from_iter(text.parse().map(|it: Reference| it.cart().into()));
    carts.extend(format!("{text}#1").parse::<ReservationKey>());
    if let Some(index) = desk.index {
        orders.extend(index.names().shelf(NameKind::Payment).look_up(text));
        let refunds = index.refunds();
        let refunded =
            refunds.iter().rev().find(|refund| refund.payment.eq_ignore_ascii_case(text));
        carts.extend(refunded.map(|refund| refund.reference.cart().into()));
    }
    let unknown = desk.published.unknown_payments.load_full();
    let unknown = unknown.iter().find(|payment| payment.id().eq_ignore_ascii_case(text.as_bytes()));
    carts.extend(unknown.map(|payment| payment.reference().cart().into()));
    for id in orders.iter().filter_map(|order| order.parse().ok()) {
        if let Some(order) = unless_invalid(find_order(desk.client, &id).await)?.flatten() {
            return Ok(Some(order));
        }
    }
    for first in &carts {
        if let Some(CartReading::Order(last)) =
            unless_invalid(desk.client.read_cart_of(first).await)?
        {
            return Ok(last.items.into_iter().next());
        }
        // After a failed payment, a cart has no last order.
        if let Some(order) = unless_invalid(find_order(desk.client, first).await)?.flatten() {
            return Ok(Some(order));
        }
    }
    Ok(None)
}

/// A text need not be an id.
fn unless_invalid<T>(result: Result<T, Error>) -> Result<Option<T>, Error> {
    match result {
        Err(Error::InvalidSetting { .. }) => Ok(None),
        result => result.map(Some),
    }
}
