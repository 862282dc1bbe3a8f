//! What the shop of a rehearsal knows about its drop, and shows on its pages.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;

use sluice_client::{
    BuyerKey, Bytes32, Client, Error, KeyKind, KeySecret, LineView, SaleName, Ticket, TicketIssuer,
    UserKey, new_key_secret,
};
use sluice_core::ledger::Ledger;
use sluice_protocol::drops::{DropCalendar, ListTerms, NEVER};

use crate::node::MemoryNode;
use crate::round::{RehearsedRound, ShelfProduct, state_for};

/// A page that was found to be wrong stays for this long. A large drop has many products to read.
const PAGE_AGE_MS_MAX: u64 = 2000;

const KEY_ID: u32 = 1;

/// A shop's own ticket is valid for this long.
const TICKET_MS: u64 = 60_000;

pub(crate) struct RehearsalShop {
    pub(crate) node: MemoryNode,
    pub(crate) client: Client,
    pub(crate) sale: SaleName,
    pub(crate) shelf: Vec<ShelfProduct>,
    /// Whether an item gets the deal only if it asks, or its cart may come to wait.
    pub(crate) must_ask: bool,
    pub(crate) list: Option<ListTerms>,
    requires_ticket: bool,
    key_kinds: Vec<KeyKind>,
    secret: KeySecret,
    issuer: TicketIssuer,
    /// The page of each tier, with the time until which it is shown.
    pages: RefCell<BTreeMap<u8, (Rc<ShopPage>, u64)>>,
}

/// What a customer of one tier sees.
pub(crate) struct ShopPage {
    /// The positions of the open products that have free units.
    pub(crate) available: Vec<usize>,
    /// The positions of all open products.
    pub(crate) open: Vec<usize>,
    /// When a product opens, or units can come back.
    pub(crate) chance_ms: Option<u64>,
    read_ms: u64,
}

impl RehearsalShop {
    /// Without a waiting room, the shop issues the tickets itself, so the drop gets a key.
    pub(crate) async fn open(
        node: MemoryNode,
        client: Client,
        name: SaleName,
    ) -> Result<Self, Error> {
        let sale = client.sale(name.as_str()).await?.ok_or(Error::Unanswered)?;
        let limits = client.key_limits(name.as_str()).await?.unwrap_or_default();
        let secret = new_key_secret();
        let _ = client.add_sale_key(name.as_str(), KEY_ID, &secret).await?;
        let terms = node.read(|ledger| ledger.drop_status(ledger.sale_named(name)?).terms);
        let list = terms.as_ref().and_then(|terms| terms.list().copied());
        Ok(Self {
            list,
            must_ask: list.is_some() || terms.is_some_and(|terms| terms.added.has_usual_orders),
            sale: name,
            shelf: ShelfProduct::read_all(&client).await?,
            requires_ticket: sale.settings.requires_ticket,
            key_kinds: limits.iter().map(|it| it.kind).filter(|it| *it != KeyKind::USER).collect(),
            issuer: TicketIssuer::new(name.as_str(), KEY_ID, &secret)?,
            secret,
            pages: RefCell::default(),
            node,
            client,
        })
    }

    /// `None` unless the drop has time slots.
    pub(crate) fn slot_calendar(&self) -> Option<DropCalendar> {
        let terms =
            self.node.read(|ledger| ledger.drop_status(ledger.sale_named(self.sale)?).terms);
        terms.map(|terms| terms.calendar).filter(|calendar| !calendar.slots.is_empty())
    }

    pub(crate) fn round(&self) -> RehearsedRound {
        self.node.read(|ledger| RehearsedRound::read(ledger, self.sale, &self.shelf))
    }

    /// The line of the first draw that is not over.
    pub(crate) fn line(&self) -> Option<LineView> {
        self.node.read(|ledger| ledger.line(self.sale))
    }

    /// Passes in the value of the beacon, if it has appeared. Returns when it will, if it has not.
    pub(crate) async fn follow_beacon(&self, line: &LineView) -> Result<Option<u64>, Error> {
        let is_awaited = line.beacon_value.is_none() && line.draw().is_none();
        let Some(beacon) = line.settings.announcement.beacon.filter(|_| is_awaited) else {
            return Ok(None);
        };
        if beacon.time_ms > self.node.now_ms() {
            return Ok(Some(beacon.time_ms));
        }
        let _ = self.client.put_beacon_value(self.sale.as_str(), Bytes32([1; 32])).await?;
        Ok(None)
    }

    pub(crate) fn own_ticket(&self, user: &UserKey, tier: u8, now_ms: u64) -> Option<Ticket> {
        let period_ms = now_ms.saturating_sub(TICKET_MS)..=now_ms + TICKET_MS;
        (self.requires_ticket || tier > 0).then(|| self.issuer.issue(user, tier, period_ms))
    }

    /// Each customer has one card, one address, and so on.
    pub(crate) fn keys_of(&self, user: &UserKey) -> impl Iterator<Item = BuyerKey> {
        self.key_kinds.iter().map(move |kind| {
            let key = BuyerKey::new(&self.secret.0, kind.as_str(), &user.to_string());
            key.expect("the ledger has accepted the kind")
        })
    }

    pub(crate) fn page(&self, tier: u8, now_ms: u64) -> Rc<ShopPage> {
        let mut pages = self.pages.borrow_mut();
        if let Some((page, _)) = pages.get(&tier).filter(|(_, until_ms)| now_ms < *until_ms) {
            return Rc::clone(page);
        }
        let page = Rc::new(self.node.read(|ledger| self.read_page(ledger, tier, now_ms)));
        let chance_ms = page.chance_ms.unwrap_or(NEVER).max(now_ms + PAGE_AGE_MS_MAX);
        let window_ms = self.node.read(Ledger::next_window_ms).unwrap_or(NEVER);
        pages.insert(tier, (Rc::clone(&page), chance_ms.min(window_ms)));
        page
    }

    /// A customer has found that a product on the page is gone.
    pub(crate) fn doubt_pages(&self) {
        for (page, until_ms) in self.pages.borrow_mut().values_mut() {
            *until_ms = (page.read_ms + PAGE_AGE_MS_MAX).min(*until_ms);
        }
    }

    fn read_page(&self, ledger: &Ledger, tier: u8, now_ms: u64) -> ShopPage {
        let states: Vec<_> =
            self.shelf.iter().map(|it| state_for(ledger, it.product.id, tier)).collect();
        let open = (0..states.len()).filter(|nth| states[*nth].schedule().is_open(now_ms));
        let has_units = |nth: &usize| {
            self.shelf[*nth].parts.iter().all(|(part, each)| states[*part].has_free(*each))
        };
        let openings = states.iter().filter_map(|state| state.schedule().opening().time_ms());
        let returns = states.iter().map(|state| state.earliest_return_ms);
        ShopPage {
            open: open.clone().collect(),
            available: open.filter(has_units).collect(),
            chance_ms: openings.chain(returns).filter(|ms| *ms > now_ms).min(),
            read_ms: now_ms,
        }
    }
}
