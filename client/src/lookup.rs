//! Lookups: the reservations of a user or of a product, in pages.

use std::collections::BTreeSet;

use sluice_protocol::limits::RESERVATIONS_PAGE_MAX;
use sluice_protocol::operation::RequestItems;
use sluice_protocol::response::{LedgerPosition, ReservationReply};
use sluice_protocol::stock::{ListReservationsItem, UserSpelling};
use sluice_protocol::{ProductId, ProductKey, ReservationState, Status, UserKey};
use tokio::time::Instant;

use crate::call::CallRequest;
use crate::client::Client;
use crate::error::Error;
use crate::request::user_texts;
use crate::view::NamedReservation;

/// Selects reservations that have taken units. Pass it to [`Client::look_up`].
#[derive(Clone, Debug, PartialEq, Eq)]
#[must_use = "a lookup does nothing until a client sends it"]
pub struct Lookup {
    user: Option<UserKey>,
    product: Option<ProductKey>,
    limit_of: Option<ProductKey>,
    state: Option<ReservationState>,
    cursor: u32,
    limit: u32,
}

impl Lookup {
    const ALL: Self =
        Self { user: None, product: None, limit_of: None, state: None, cursor: 0, limit: 100 };

    /// Selects the reservations of a user.
    pub fn of_user(user: impl Into<UserKey>) -> Self {
        Self { user: Some(user.into()), ..Self::ALL }
    }

    /// Selects the reservations of a product.
    pub fn of_product(product: impl Into<ProductKey>) -> Self {
        Self::ALL.product(product)
    }

    /// Selects only those of this product.
    pub fn product(self, product: impl Into<ProductKey>) -> Self {
        Self { product: Some(product.into()), ..self }
    }

    /// Selects only those whose products share a limit for each user with this one: the product,
    /// those on which it draws, and the products of their sales that have such a limit. It needs
    /// the role `buy`.
    pub fn limit_of(self, product: impl Into<ProductKey>) -> Self {
        Self { limit_of: Some(product.into()), ..self }
    }

    /// Selects only those that are held, confirmed, cancelled or expired. In a lookup of a user,
    /// `Applied` selects the items of returns instead.
    pub fn state(self, state: impl Into<Option<ReservationState>>) -> Self {
        Self { state: state.into(), ..self }
    }

    /// Sets the size of a page: 1 to 1,023. The default is 100.
    pub fn limit(self, limit: u32) -> Self {
        Self { limit, ..self }
    }

    /// Continues after a page, whose [`ReservationPage::next`] this is. 0 is the first page.
    pub fn cursor(self, cursor: u32) -> Self {
        Self { cursor, ..self }
    }
}

/// One page of a [`Lookup`].
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct ReservationPage {
    /// The reservations, in no particular order. Their sequences give the order of their changes.
    pub reservations: Vec<NamedReservation>,
    /// The cursor of the next page. Only `None` says that the lookup is complete.
    pub next: Option<u32>,
    /// The servers may have forgotten ended reservations that began before this ledger time. 0 if
    /// they have forgotten none.
    pub remembers_from_ms: u64,
    /// Whether space was short, so that paid orders may be missing within their return period.
    pub is_forgotten_early: bool,
    /// The log index and ledger time of the last read.
    pub at: LedgerPosition,
}

impl Client {
    /// Returns each user as the ledger stores it. In a ledger from release 71fa258f, a text such as
    /// `007` can be the number 7. Only such texts cost a read.
    ///
    /// Calls that take a [`UserKey`] do not need this. Use it before [`UserKey::id`].
    ///
    /// # Errors
    /// No answer arrived in time. You can repeat the call.
    pub async fn stored_users(&self, mut users: Vec<UserKey>) -> Result<Vec<UserKey>, Error> {
        let mut common = None;
        for user in &mut users {
            let number = user.text().and_then(|text| UserKey::padded_number(text.as_bytes()));
            let Some(number) = number else { continue };
            let spelling = match common {
                Some(spelling) => spelling,
                None => self.spelling_of(user).await?,
            };
            common = Some(spelling).filter(|spelling| !spelling.has_exceptions);
            if spelling.is_number {
                *user = number.into();
            }
        }
        Ok(users)
    }

    /// Like [`Client::stored_users`], with its errors, for one user.
    pub async fn stored_user(&self, user: impl Into<UserKey>) -> Result<UserKey, Error> {
        Ok(self.stored_users(vec![user.into()]).await?.remove(0))
    }

    /// See [`Lookup::limit_of`]. Empty if the product does not exist.
    async fn products_with_limit_of(&self, key: &ProductKey) -> Result<BTreeSet<ProductId>, Error> {
        let mut parts = Vec::from_iter(self.product(key).await?);
        if parts.iter().any(|product| product.draws > 0) {
            parts.extend(self.draws(key).await?.into_iter().flatten().map(|(source, _)| source));
        }
        let mut related: BTreeSet<_> = parts.iter().map(|part| part.id).collect();
        let offer = self.availability(std::slice::from_ref(key)).await?.pop().flatten();
        if let Some(drop) =
            offer.filter(|it| it.is_drop && it.sale_limit > 0).and_then(|it| it.sale)
        {
            related
                .extend(self.sale_products(drop.as_str()).await?.iter().flatten().map(|it| it.id));
        }
        parts.retain(|part| part.sale_limit > 0);
        if parts.is_empty() {
            return Ok(related);
        }
        // A product does not name its sale, but has its limit.
        for sale in self.sales().await? {
            if parts.iter().any(|part| part.sale_limit == sale.per_user_limit) {
                let products = self.sale_products(sale.name.as_str()).await?.unwrap_or_default();
                let ids: Vec<_> = products.iter().map(|product| product.id).collect();
                if parts.extract_if(.., |part| ids.contains(&part.id)).count() > 0 {
                    related.extend(ids);
                }
            }
        }
        Ok(related)
    }

    /// A lookup that starts after the last row reads nothing else.
    async fn spelling_of(&self, user: &UserKey) -> Result<UserSpelling, Error> {
        let product = ProductId(0);
        let state = ReservationState::None;
        let item = ListReservationsItem::new(Some(user.id()), product, state, u32::MAX, 1);
        let request = CallRequest::new(RequestItems::ListReservations(&item), user_texts(user)?);
        let reply = self.send(request).await?;
        let head: &ReservationReply = reply.rows().first().ok_or(Error::Unanswered)?;
        match head.answer.status() {
            Some(Status::Done) => Ok(UserSpelling::of_page(&head.answer)),
            _ => Err(Error::Unanswered),
        }
    }

    /// Returns a page of reservations, or `None` if the product does not exist. A page is shorter
    /// than its limit only at the end, or if half of the deadline has passed.
    ///
    /// The pages are read at different times. A reservation that matches during the whole lookup is
    /// listed exactly once.
    ///
    /// # Errors
    /// A value of the lookup is invalid, or no answer arrived in time. You can repeat the call.
    pub async fn look_up(&self, lookup: &Lookup) -> Result<Option<ReservationPage>, Error> {
        let Lookup { user, product, limit_of, state, cursor, limit } = lookup;
        let invalid = |setting, got, allowed| Err(Error::InvalidSetting { setting, got, allowed });
        if !(1..=RESERVATIONS_PAGE_MAX as u32).contains(limit) {
            return invalid("limit", limit.to_string(), "1 to 1023");
        }
        let texts = user.as_ref().map(user_texts).transpose()?.unwrap_or_default();
        let product = match product {
            Some(key) => match self.product_id(key).await? {
                Some(ProductId(0)) | None => return Ok(None),
                Some(id) => id,
            },
            None => ProductId(0),
        };
        let related = match limit_of {
            Some(key) => Some(Box::pin(self.products_with_limit_of(key)).await?),
            None => None,
        };
        if related.as_ref().is_some_and(BTreeSet::is_empty) {
            return Ok(None);
        }
        let user = user.as_ref().map(UserKey::id);
        let state = state.unwrap_or(ReservationState::None);
        let until = Instant::now() + self.deadline() / 2;
        let mut page = ReservationPage { next: Some(*cursor), ..ReservationPage::default() };
        while let (Some(cursor), missing @ 1..) =
            (page.next, limit - page.reservations.len() as u32)
        {
            let item = ListReservationsItem::new(user, product, state, cursor, missing);
            let reply =
                self.send(CallRequest::new(RequestItems::ListReservations(&item), texts)).await?;
            let (head, rows): (&ReservationReply, _) =
                reply.rows().split_first().ok_or(Error::Unanswered)?;
            match head.answer.status() {
                Some(Status::Done) if rows.len() <= missing as usize => {}
                Some(Status::UnknownProduct) => return Ok(None),
                Some(Status::Invalid) => {
                    return invalid(
                        "state",
                        state.name().into(),
                        "held, confirmed, cancelled or expired",
                    );
                }
                _ => return Err(Error::Unanswered),
            }
            let views = rows
                .iter()
                .zip(1..)
                .map(|(row, nth)| NamedReservation::from_reply(row, reply.texts(nth)));
            page.reservations.extend(views.collect::<Option<Vec<_>>>().ok_or(Error::Unanswered)?);
            page.reservations
                .retain(|it| related.as_ref().is_none_or(|all| all.contains(&it.product)));
            let [next, _, remembers_from_ms] = head.answer.numbers();
            page.next = Some(next as u32).filter(|next| *next != 0);
            page.remembers_from_ms = remembers_from_ms;
            page.is_forgotten_early |= head.answer.is_forgotten_early();
            page.at = head.answer.as_of();
            if Instant::now() >= until {
                break;
            }
        }
        Ok(Some(page))
    }
}
