//! The commands about one sale: its settings, its products, its keys and its tickets.

use futures_util::future::try_join;
use sluice_access::role::Permission;
use sluice_client::{
    Error, KeySecret, ProductId, ReservationId, Sale, SaleChange, SaleName, SaleOutcome,
    SaleProductOutcome, TicketClaims, UserId,
};

use super::lists::{self, ProductPage};
use super::outcomes::{ToReply, done, no_product, unknown_outcome};
use super::{AdapterReply, ReplyStatus};
use crate::context::{AdapterContext, TicketKeyLookup};

/// What a command does with a sale.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SaleAction {
    /// Reads it.
    Show,
    /// Creates it, or changes its settings.
    Put(SaleChange),
    /// Opens it now.
    Open,
    /// Closes it now.
    Close,
    /// Removes it with its keys.
    Remove,
    /// Lists its products.
    ListProducts(ProductPage),
    /// Adds a product.
    AddProduct(ProductId),
    /// Removes a product.
    RemoveProduct(ProductId),
    /// Adds a ticket key with this id. `Debug` does not print the secret.
    AddKey(u32, KeySecret),
    /// Removes the ticket key with this id.
    RemoveKey(u32),
    /// Signs a new ticket. This changes nothing in the ledger.
    IssueTicket(TicketOrder),
}

/// The ticket that a gateway asks for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TicketOrder {
    /// The user who may present the ticket.
    pub user: UserId,
    /// The tier of the user. 0 = none.
    pub tier: u8,
    /// How long the ticket is valid, from the present ledger time.
    pub valid_ms: u32,
    /// Whether the ticket names a new reservation id, so that it reserves at most once.
    pub single_use: bool,
    /// The id of the key that signs. `None` selects the highest id.
    pub key: Option<u32>,
}

impl SaleAction {
    pub(super) fn permission(&self) -> Permission<'static> {
        match self {
            Self::Show | Self::ListProducts(_) => Permission::Read,
            Self::IssueTicket(_) => Permission::Issue,
            _ => Permission::Operate,
        }
    }
}

pub(super) async fn call(
    context: &AdapterContext,
    sale: SaleName,
    action: SaleAction,
) -> Result<AdapterReply, Error> {
    let (client, name) = (context.client(), sale.as_str());
    Ok(match action {
        SaleAction::Show => client.sale(name).await?.map_or_else(no_sale, |sale| sale.to_reply()),
        SaleAction::Put(change) => client.put_sale(name, change).await?.to_reply(),
        SaleAction::Open => client.open_sale(name).await?.to_reply(),
        SaleAction::Close => client.close_sale(name).await?.to_reply(),
        SaleAction::Remove => client.remove_sale(name).await?.to_reply(),
        SaleAction::ListProducts(page) => lists::sale_products(client, sale, page).await?,
        SaleAction::AddProduct(product) => {
            client.add_sale_products(name, &[product]).await.remove(0)?.to_reply()
        }
        SaleAction::RemoveProduct(product) => {
            client.remove_sale_products(name, &[product]).await.remove(0)?.to_reply()
        }
        SaleAction::AddKey(id, secret) => client.add_sale_key(name, id, &secret).await?.to_reply(),
        SaleAction::RemoveKey(id) => client.remove_sale_key(name, id).await?.to_reply(),
        // The cache would not know a line that an operator has just created or removed.
        SaleAction::IssueTicket(order) => {
            match try_join(client.sale(name), client.line(name)).await? {
                (None, _) => no_sale(),
                (Some(_), Some(_)) => AdapterReply::refusal(ReplyStatus::HasLine),
                (Some(sale), None) => issue(&sale, order, &context.node.ticket_key),
            }
        }
    })
}

/// Signs a ticket. `sale` comes from the leader. No reply contains a secret, so the key comes from
/// the state of this node.
fn issue(sale: &Sale, order: TicketOrder, find_key: &TicketKeyLookup) -> AdapterReply {
    let Some(wanted) = sale.keys.iter().rfind(|key| order.key.is_none_or(|id| id == key.id)) else {
        return AdapterReply::refusal(ReplyStatus::NoKey);
    };
    let key = find_key(sale.name, wanted.id);
    let Some(key) = key.filter(|key| key.fingerprint() == wanted.fingerprint) else {
        let detail = "this node has not received the key yet: send the same request again";
        return AdapterReply::error(ReplyStatus::Unavailable, detail);
    };
    let earliest_ms = sale.at.time_ms;
    let latest_ms = earliest_ms.saturating_add(order.valid_ms.into());
    let reservation = order.single_use.then(|| {
        let mut unique = [0; 16];
        getrandom::fill(&mut unique).expect("the operating system provides random bytes");
        ReservationId::with_time(earliest_ms, u128::from_le_bytes(unique))
    });
    let TicketOrder { user, tier, .. } = order;
    let claims = TicketClaims { sale: sale.name, user, tier, earliest_ms, latest_ms, reservation };
    AdapterReply::success(ReplyStatus::Done)
        .with("ticket", key.sign(&claims).to_string())
        .with("key", key.id())
        .with("earliest_ms", earliest_ms)
        .with("latest_ms", latest_ms)
        .with_optional("id", reservation)
}

fn no_sale() -> AdapterReply {
    AdapterReply::refusal(ReplyStatus::UnknownSale)
}

impl ToReply for SaleOutcome {
    fn to_reply(&self) -> AdapterReply {
        match *self {
            Self::Done { changed, .. } => {
                AdapterReply::success(ReplyStatus::Done).with("changed", changed)
            }
            Self::UnknownSale { .. } => no_sale(),
            Self::KeyConflict { .. } => AdapterReply::refusal(ReplyStatus::KeyConflict),
            Self::InUse { .. } => AdapterReply::refusal(ReplyStatus::SaleInUse),
            Self::Invalid(field) => field.to_reply(),
            other => unknown_outcome(other),
        }
    }
}

impl ToReply for SaleProductOutcome {
    fn to_reply(&self) -> AdapterReply {
        match *self {
            Self::Done { sequence, .. } => done(sequence),
            Self::UnknownSale { .. } => no_sale(),
            Self::UnknownProduct { .. } => no_product(),
            Self::InOtherSale { .. } => AdapterReply::refusal(ReplyStatus::InOtherSale),
            Self::Retired { .. } => AdapterReply::refusal(ReplyStatus::Retired),
            Self::Invalid(field) => field.to_reply(),
            other => unknown_outcome(other),
        }
    }
}
