//! The table of sales: their settings, their ticket keys, and which products belong to them.
//!
//! The row of a product contains the id of its sale. The list of each sale's products is not part
//! of an image, and is rebuilt from these rows.
//!
//! Deliberately not here: the checks of tickets and rate limits, which the net threads make.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use rkyv::with::Skip;
use rkyv::{Archive, Deserialize, Serialize};
use sluice_protocol::drops::SalePause;
use sluice_protocol::key_limit::KeyLimit;
use sluice_protocol::limits::{SALE_KEYS_MAX, SALE_USER_LIMIT_MAX, SALES_MAX};
use sluice_protocol::line::LINE_KEY_ID;
use sluice_protocol::sale::{KeyView, SaleName, SaleSettings, SaleSettingsRecord, SaleView};
use sluice_protocol::schedule::NOT_SCHEDULED;
use sluice_protocol::ticket::{KeySecret, SECRET_LEN, TicketKey};
use sluice_protocol::{DropRound, UserId};
use zerocopy::IntoBytes;

use super::deal_marks::DealMarks;
use super::product::LedgerProduct;
use super::sale_index::SaleIndex;
use super::sale_settings::check_sale_settings;
use crate::vocabulary::command::WireBytes;
use crate::vocabulary::outcome::Refusal;

/// The sale id of a product that belongs to no sale.
pub(crate) const NO_SALE: u64 = 0;

/// The byte of the stored settings for [`LedgerSale::keeps_opening`]. It is reserved on the wire,
/// and 0 in format 1, so both formats have the same layout.
const KEEPS_OPENING_BYTE: usize = 44;

/// The same for the three bytes of [`LedgerSale::per_user_limit`].
const LIMIT_BYTES: std::ops::Range<usize> = 45..48;

/// A ticket key, as the ledger stores it.
#[derive(Archive, Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct SaleKey {
    pub(crate) id: u32,
    #[rkyv(with = WireBytes<32>)]
    pub(crate) secret: KeySecret,
}

/// The key with which the line of a sale signs places and tickets.
#[derive(Archive, Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct LineKey {
    pub(crate) line_id: u64,
    #[rkyv(with = WireBytes<32>)]
    pub(crate) secret: KeySecret,
}

/// One sale, as the ledger stores it.
#[derive(Archive, Serialize, Deserialize, Clone, Debug, PartialEq, Eq)]
pub struct LedgerSale {
    /// The ledger assigns the ids 1, 2, 3, … to sales and lines, and never uses one again.
    pub id: u64,
    #[rkyv(with = WireBytes<32>)]
    /// The name by which requests find the sale.
    pub name: SaleName,
    #[rkyv(with = WireBytes<48>)]
    pub(crate) settings: SaleSettingsRecord,
    /// The keys, sorted by id.
    pub(crate) keys: Vec<SaleKey>,
    /// Present if the sale has a line.
    pub(crate) line_key: Option<LineKey>,
    /// Sorted by kind. An image has them in another section.
    #[rkyv(with = Skip)]
    pub(crate) key_limits: Vec<KeyLimit>,
    /// Present while staff have paused it. An image has it with the drops.
    #[rkyv(with = Skip)]
    pub pause: Option<SalePause>,
    /// Present if it is the sale of a drop.
    #[rkyv(with = Skip)]
    pub marks: Option<DropMarks>,
    /// Whether it has started, and its raffle is not drawn.
    #[rkyv(with = Skip)]
    pub(crate) awaits_raffle: bool,
}

/// What net threads and lines must know about a drop. It is not part of an image.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DropMarks {
    /// The round that new orders join.
    pub front_round: DropRound,
    /// What a page shows.
    pub deal: DealMarks,
    /// Unless it is empty, a trial runs in which only these users can buy.
    pub testers: Vec<UserId>,
    /// When the drop opens for the other users.
    pub real_opens_ms: u64,
    /// When it closes for them. 0 = never.
    pub real_closes_ms: u64,
    /// The most holds that one user can leave unpaid. 0 = no limit.
    pub unpaid_holds: u32,
    /// The most units of one user in all rounds. 0 = no limit.
    pub limit_in_all_slots: u32,
    /// The scopes whose tallies count for the limits that renew, and for those over all rounds.
    pub period_scopes: Vec<u32>,
    /// The secret from which the keys of its doors follow, and its real round.
    pub door_secret: Option<(KeySecret, u32)>,
    /// The time of the draw in the line of the sale, and whether it waits for the beacon.
    pub(crate) draw_ms: u64,
    pub(crate) needs_beacon: bool,
    pub(crate) later_keys: Vec<LineKey>,
}

impl LedgerSale {
    /// A sale without keys and limits.
    pub(crate) fn new(id: u64, name: SaleName, settings: SaleSettings) -> Self {
        Self {
            id,
            name,
            settings: settings.into(),
            keys: Vec::new(),
            line_key: None,
            key_limits: Vec::new(),
            pause: None,
            marks: None,
            awaits_raffle: false,
        }
    }

    /// The id of its present line.
    pub fn line_id(&self) -> Option<u64> {
        self.line_key.map(|key| key.line_id)
    }

    /// Whether this is its line, or that of a later draw.
    pub fn has_line(&self, line_id: u64) -> bool {
        self.line_keys().any(|key| key.line_id == line_id)
    }

    /// Whether it has a line, but everybody buys without a ticket.
    pub fn is_room_off(&self) -> bool {
        self.line_key.is_some() && !self.settings().requires_ticket
    }

    /// The key that signs the places for a later draw of a drop.
    pub fn later_key(&self, line_id: u64) -> Option<TicketKey> {
        let key = self.line_keys().skip(1).find(|key| key.line_id == line_id)?;
        Some(TicketKey::new(LINE_KEY_ID, &key.secret))
    }

    /// The key of its line, and then those of its later lines.
    pub(crate) fn line_keys(&self) -> impl Iterator<Item = &LineKey> {
        self.line_key.iter().chain(self.marks.iter().flat_map(|marks| &marks.later_keys))
    }

    #[inline]
    /// The schedule, the rate limits and the ticket rule of the sale.
    pub fn settings(&self) -> SaleSettings {
        self.settings.into()
    }

    /// Whether the sale was closed while only a tier could buy, and still has the opening time of
    /// that moment. No command to open it then moves this time, not even a repeated one.
    pub(crate) fn keeps_opening(&self) -> bool {
        self.settings.as_bytes()[KEEPS_OPENING_BYTE] != 0
    }

    /// The most units that one user may have of all its products. 0 = no limit.
    #[inline]
    pub fn per_user_limit(&self) -> u32 {
        let bytes = &self.settings.as_bytes()[LIMIT_BYTES];
        u32::from_le_bytes([bytes[0], bytes[1], bytes[2], 0])
    }

    /// Its limits for buyer keys, and the one for users that renews.
    #[inline]
    pub fn key_limits(&self) -> &[KeyLimit] {
        &self.key_limits
    }

    /// The lowest of these limits. 0 = none.
    pub fn lowest_key_limit(&self) -> u32 {
        self.key_limit_units().min().unwrap_or(0)
    }

    /// A user's limit in all slots is checked together with those for keys.
    fn key_limit_units(&self) -> impl Iterator<Item = u32> {
        let of_user = self.marks.as_ref().map(|marks| marks.limit_in_all_slots);
        self.key_limits.iter().map(KeyLimit::units).chain(of_user.filter(|units| *units > 0))
    }

    /// A limit that counts all earlier orders. 0 = none.
    pub(crate) fn lasting_limit(&self) -> u32 {
        let lasting = self.key_limits.iter().filter(|limit| !limit.renews());
        lasting.map(KeyLimit::units).fold(self.per_user_limit(), u32::max)
    }

    /// Replaces the limit of the same kind. One of 0 units only removes it.
    pub(crate) fn put_key_limit(&mut self, limit: KeyLimit) {
        self.key_limits.retain(|other| other.kind != limit.kind);
        self.key_limits.extend((limit.units() > 0).then_some(limit));
        self.key_limits.sort_by(|it, other| it.kind.as_str().cmp(other.kind.as_str()));
    }

    pub(crate) fn set_per_user_limit(&mut self, limit: u32) {
        self.settings.as_mut_bytes()[LIMIT_BYTES].copy_from_slice(&limit.to_le_bytes()[..3]);
    }

    pub(crate) fn set_settings(&mut self, settings: SaleSettings, keeps_opening: bool) {
        let limit = self.per_user_limit();
        self.settings = settings.into();
        self.set_per_user_limit(limit);
        self.settings.as_mut_bytes()[KEEPS_OPENING_BYTE] = keeps_opening.into();
    }

    /// Like [`check_sale_settings`]. But a sale that keeps its opening time can have closed before
    /// this time.
    pub(crate) fn check_settings(&self, now_ms: u64) -> Result<(), Refusal> {
        let mut settings = self.settings();
        if self.keeps_opening() && settings.schedule().has_closed(now_ms) {
            settings.closes_ms = 0;
        }
        check_sale_settings(&settings)
    }

    /// The key with this id, if this is the sale with this name. A sale with a line has none,
    /// because only the line issues its tickets.
    pub fn issuing_key(&self, name: SaleName, id: u32) -> Option<TicketKey> {
        let may_issue = self.name == name && self.line_key.is_none();
        may_issue.then(|| self.own_keys().find(|key| key.id() == id))?
    }

    /// The keys whose tickets the sale accepts: that of its line, or else its own.
    pub fn accepted_keys(&self) -> Vec<TicketKey> {
        match self.line_key {
            Some(key) => vec![TicketKey::new(LINE_KEY_ID, &key.secret)],
            None => self.own_keys().collect(),
        }
    }

    pub(crate) fn key_views(&self) -> impl Iterator<Item = KeyView> {
        self.own_keys().map(|key| KeyView { id: key.id(), fingerprint: key.fingerprint() })
    }

    fn own_keys(&self) -> impl Iterator<Item = TicketKey> {
        self.keys.iter().map(|key| TicketKey::new(key.id, &key.secret))
    }

    /// Replaces each secret with its fingerprint. Call it before computing a digest. Operators can
    /// read digests, and the hash function of a digest is not cryptographic.
    pub(crate) fn hide_secrets(&mut self) {
        let own = self.keys.iter_mut().map(|key| &mut key.secret);
        for secret in own.chain(self.line_key.as_mut().map(|key| &mut key.secret)) {
            let fingerprint = TicketKey::new(0, secret).fingerprint().to_le_bytes();
            *secret = KeySecret(std::array::from_fn(|at| fingerprint[at % fingerprint.len()]));
        }
    }

    pub(crate) fn is_valid(&self, now_ms: u64) -> bool {
        let mut canonical = self.clone();
        canonical.set_settings(self.settings(), self.keeps_opening());
        self.name.is_valid()
            && *self == canonical
            && self.per_user_limit() <= SALE_USER_LIMIT_MAX
            && self.check_settings(now_ms).is_ok()
            && self.keys.len() <= SALE_KEYS_MAX
            && self.keys.is_sorted_by(|key, next| key.id < next.id)
            && self.keys.iter().all(|key| key.secret.0 != [0; SECRET_LEN])
    }

    /// The times at which the sale opens and closes, if it has them, each with the id of the sale.
    fn windows(&self) -> impl Iterator<Item = (u64, u64)> + use<> {
        let settings = self.settings();
        let id = self.id;
        let times = [settings.opens_ms, settings.closes_ms].into_iter();
        times.filter(|time_ms| ![0, NOT_SCHEDULED].contains(time_ms)).map(move |time| (time, id))
    }
}

/// A sale with its products.
struct SaleEntry {
    sale: Arc<LedgerSale>,
    /// The slot of each product, by product id.
    products: BTreeMap<u64, u32>,
    index: SaleIndex,
}

/// All sales. A sale is never changed in place: [`Self::put`] replaces it. So images and the
/// publisher can share it with the ledger.
#[derive(Default)]
pub(crate) struct Sales {
    entries: BTreeMap<u64, SaleEntry>,
    ids: BTreeMap<SaleName, u64>,
    /// The opening and closing times, each with the id of its sale.
    windows: BTreeSet<(u64, u64)>,
    /// The limits for keys of all sales.
    key_limits: usize,
    /// The last id that was assigned.
    last_id: u64,
    /// The sales that must be published again. It is not part of an image.
    changed: BTreeSet<SaleName>,
}

impl Sales {
    pub(crate) fn len(&self) -> usize {
        self.entries.len()
    }

    #[inline]
    pub(crate) fn has_key_limits(&self) -> bool {
        self.key_limits > 0
    }

    /// The sale with this id. `None` for [`NO_SALE`].
    #[inline]
    pub(crate) fn get(&self, id: u64) -> Option<&Arc<LedgerSale>> {
        self.entries.get(&id).map(|entry| &entry.sale)
    }

    #[inline]
    pub(crate) fn existing(&self, id: u64) -> &LedgerSale {
        &self.entries[&id].sale
    }

    pub(crate) fn by_name(&self, name: SaleName) -> Option<&Arc<LedgerSale>> {
        self.get(*self.ids.get(&name)?)
    }

    pub(crate) fn last_id(&self) -> u64 {
        self.last_id
    }

    /// An id for a new sale or a new line.
    pub(crate) fn new_id(&mut self) -> u64 {
        self.last_id += 1;
        self.last_id
    }

    /// Makes all new ids greater than this one.
    pub(crate) fn skip_ids(&mut self, last_id: u64) {
        self.last_id = self.last_id.max(last_id);
    }

    /// The names of the sales that have changed since the last call.
    pub(crate) fn take_changed(&mut self) -> BTreeSet<SaleName> {
        std::mem::take(&mut self.changed)
    }

    /// Adds a sale, or replaces the sale with the same id.
    pub(crate) fn put(&mut self, sale: LedgerSale) {
        let old = self.take(sale.id);
        let (products, index) = old.map(|it| (it.products, it.index)).unwrap_or_default();
        self.key_limits += sale.key_limit_units().count();
        self.windows.extend(sale.windows());
        self.ids.insert(sale.name, sale.id);
        self.changed.insert(sale.name);
        self.entries.insert(sale.id, SaleEntry { sale: Arc::new(sale), products, index });
    }

    /// Removes a sale, and returns the slots of its products by product id.
    pub(crate) fn remove(&mut self, id: u64) -> BTreeMap<u64, u32> {
        self.take(id).map(|entry| entry.products).unwrap_or_default()
    }

    fn take(&mut self, id: u64) -> Option<SaleEntry> {
        let entry = self.entries.remove(&id)?;
        self.key_limits -= entry.sale.key_limit_units().count();
        self.ids.remove(&entry.sale.name);
        self.changed.insert(entry.sale.name);
        for window in entry.sale.windows() {
            self.windows.remove(&window);
        }
        Some(entry)
    }

    /// Adds the next sale of an image. Returns `false` if it is invalid or not in order.
    pub(crate) fn load(&mut self, sale: LedgerSale, now_ms: u64) -> bool {
        let previous_id = self.entries.last_key_value().map_or(NO_SALE, |(id, _)| *id);
        let is_valid = sale.is_valid(now_ms)
            && (previous_id + 1..=self.last_id).contains(&sale.id)
            && !self.ids.contains_key(&sale.name)
            && self.len() < SALES_MAX;
        if is_valid {
            self.put(sale);
        }
        is_valid
    }

    /// The slots of the products of an existing sale, by product id.
    pub(crate) fn products(&self, id: u64) -> &BTreeMap<u64, u32> {
        &self.entries[&id].products
    }

    /// Lists a product in an existing sale.
    pub(crate) fn add_member(&mut self, id: u64, product: u64, slot: u32) {
        self.entry_mut(id).products.insert(product, slot);
    }

    pub(crate) fn remove_member(&mut self, id: u64, product: u64) {
        self.entry_mut(id).products.remove(&product);
    }

    fn entry_mut(&mut self, id: u64) -> &mut SaleEntry {
        self.entries.get_mut(&id).expect("the sale exists")
    }

    /// 0 if no sale has this name.
    pub(crate) fn product_count(&self, name: SaleName) -> usize {
        self.ids.get(&name).map_or(0, |id| self.products(*id).len())
    }

    /// The index of an existing sale.
    pub(crate) fn index(&self, id: u64) -> &SaleIndex {
        &self.entries[&id].index
    }

    /// Moves a product from the index of its sale to that of the sale `id`, which can be the same.
    pub(crate) fn index_product(&mut self, product: &LedgerProduct, slot: u32, id: u64) {
        if let Some(entry) = self.entries.get_mut(&product.sale) {
            entry.index.remove(product.id);
        }
        if let Some(entry) = self.entries.get_mut(&id)
            && !product.retired
        {
            entry.index.insert(product, slot);
        }
    }

    /// Lists a product in the sale of a drop. The product keeps its own sale.
    pub(crate) fn add_offer(&mut self, id: u64, product: &LedgerProduct, slot: u32) {
        let entry = self.entry_mut(id);
        entry.products.insert(product.id, slot);
        entry.index.insert(product, slot);
    }

    pub(crate) fn withdraw_offer(&mut self, id: u64, product: &LedgerProduct) {
        let entry = self.entry_mut(id);
        entry.products.remove(&product.id);
        entry.index.remove(product.id);
    }

    /// The next opening or closing time after `now_ms`.
    pub(crate) fn next_window_ms(&self, now_ms: u64) -> Option<u64> {
        self.windows.range((now_ms.checked_add(1)?, 0)..).next().map(|(time_ms, _)| *time_ms)
    }

    /// The number of sales that have a line.
    pub(crate) fn lines_len(&self) -> u32 {
        self.entries.values().filter(|entry| entry.sale.line_key.is_some()).count() as u32
    }

    /// All sales, sorted by id.
    pub(crate) fn freeze(&self) -> Vec<Arc<LedgerSale>> {
        self.entries.values().map(|entry| Arc::clone(&entry.sale)).collect()
    }

    /// The sales from this name on, sorted by name.
    pub(crate) fn views_from(&self, from: SaleName) -> impl Iterator<Item = SaleView> {
        self.ids.range(from..).map(|(_, id)| {
            let SaleEntry { sale, products, .. } = &self.entries[id];
            SaleView {
                name: sale.name,
                settings: sale.settings(),
                products: products.len() as u32,
                keys: sale.key_views().collect(),
            }
        })
    }

    #[inline(never)]
    pub(crate) fn is_room_off(&self, sale: u64) -> bool {
        self.get(sale).is_some_and(|sale| sale.is_room_off())
    }
}
