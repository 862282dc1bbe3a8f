//! Makes the data that programs of earlier releases have stored: sales, and orders without a
//! reference. No request can do this, so it appends their commands to the log of a stopped node.
//!
//! It is only for tests whose subject is such data. Each other test holds and settles.

use std::path::Path;
use std::time::{SystemTime, UNIX_EPOCH};

use sluice_core::hash_key::HashKey;
use sluice_core::ledger::Ledger;
use sluice_core::ledger::command::{
    BasketCommand, CommandBatch, EntryPayload, ReserveCommand, SaleCommand, TicketVerdict,
};
use sluice_core::ledger::effect::{DiscardEffects, EffectSink, LedgerEvent};
use sluice_core::replica::disk::{EntryKind, LogEntry, LogStep};
use sluice_protocol::basket::SaleLimitItem;
use sluice_protocol::sale::{PutSaleItem, SaleChange, SaleName, SaleProductItem};
use sluice_protocol::text::TextFields;
use sluice_protocol::tier::{PutTierItem, TierTerms};
use sluice_protocol::{Answer, ProductId, ProductKey, ReservationKey, Status, UserKey};
use sluice_storage::data_dir::DataDir;
use sluice_storage::recovery::load_ledger;
use sluice_storage::snapshot::SnapshotStore;
use sluice_storage::wal::{Backend, LogOptions, LogStore};

/// The format of the entries of 0.1.3. It is the last in which a put creates a sale.
const OLDER_FORMAT: u8 = 6;

/// The log of a stopped node, with the ledger to which it leads. Each method appends entries, and
/// panics if the ledger refuses them. Items are written as `TEE=2 CAP`.
pub struct OlderLog {
    store: Box<dyn LogStore>,
    ledger: Ledger,
    term: u64,
}

/// Lets `write` append to the log in this data directory. Its node must be stopped, and the only
/// member of its cluster. It commits the entries when it starts again.
pub fn append(data: &Path, write: impl FnOnce(&mut OlderLog)) {
    let locked = DataDir::open(data).expect("the node has stopped");
    let mut log = OlderLog::open(&locked);
    write(&mut log);
    log.store.close().unwrap();
}

impl OlderLog {
    /// Creates a sale of these existing products, and opens it.
    pub fn open_sale(&mut self, name: &str, products: &[&str]) {
        self.put_sale(name, SaleChange::default());
        for product in products {
            let item = SaleProductItem::new(sale_name(name), self.product_id(*product));
            self.change_sale(SaleCommand::AddProduct(item));
        }
        self.change_sale(SaleCommand::Open(sale_name(name)));
    }

    /// Creates a sale, or changes its settings.
    pub fn put_sale(&mut self, name: &str, change: SaleChange) {
        self.change_sale(SaleCommand::Put(PutSaleItem::new(sale_name(name), change)));
    }

    /// Sets the most units that one user may have of all products of a sale.
    pub fn set_sale_limit(&mut self, name: &str, limit: u32) {
        self.change_sale(SaleCommand::SetLimit(SaleLimitItem::new(sale_name(name), limit)));
    }

    /// Replaces the terms that a product has for one tier.
    pub fn put_tier(&mut self, product: &str, tier: u8, terms: TierTerms) {
        let item = PutTierItem::new(self.product_id(product), tier, terms);
        self.expect(Status::Done, &CommandBatch::PutTier(vec![item]), &[]);
    }

    /// Holds the units of one product.
    pub fn reserve(&mut self, id: &str, user: &str, item: &str) {
        self.reserve_with_note(id, user, item, "");
    }

    /// Like [`reserve`](Self::reserve), with a note for the events of the order.
    pub fn reserve_with_note(&mut self, id: &str, user: &str, item: &str, note: &str) {
        let order = OlderOrder::new(id, user, item);
        let texts = TextFields { note: note.as_bytes(), ..order.texts()[0] };
        self.expect(Status::Reserved, &CommandBatch::Reserve(self.commands(&order)), &[texts]);
    }

    /// Holds a basket.
    pub fn basket(&mut self, id: &str, user: &str, items: &str) {
        self.change(id, 1, user, items);
    }

    /// Gives a basket this version, with these items.
    pub fn change(&mut self, id: &str, version: u16, user: &str, items: &str) {
        let order = OlderOrder::new(id, user, items);
        self.expect(Status::Reserved, &self.basket_of(&order, version, false), &order.texts());
    }

    /// Sells a hold.
    pub fn confirm(&mut self, id: &str) {
        let id = ReservationKey::from(id);
        let texts = TextFields { id: bytes_of(id.text()), ..TextFields::NONE };
        self.expect(Status::Confirmed, &CommandBatch::Confirm(vec![id.id().0]), &[texts]);
    }

    /// Sells a basket in one step.
    pub fn buy(&mut self, id: &str, user: &str, items: &str) {
        let order = OlderOrder::new(id, user, items);
        self.expect(Status::Confirmed, &self.basket_of(&order, 1, true), &order.texts());
    }

    /// Appends any commands, with the texts of each or of none. The caller checks the answers.
    pub fn write(&mut self, commands: CommandBatch, texts: &[TextFields<'_>]) -> Vec<Answer> {
        let mut batches = Vec::new();
        if !texts.iter().all(TextFields::is_empty) {
            let mut encoded = Vec::new();
            texts.iter().for_each(|fields| fields.encode(&mut encoded));
            batches.push(CommandBatch::Texts(encoded));
        }
        batches.push(commands);
        let now_ms = SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_millis() as u64;
        let payload = EntryPayload {
            proposer_term: self.term,
            proposer_time_ms: now_ms,
            grace_ms: 0,
            batches,
        };
        let entry = LogEntry {
            index: self.ledger.index() + 1,
            term: self.term,
            kind: EntryKind::Normal,
            data: payload.encode_as(OLDER_FORMAT).into(),
        };
        let mut answers = CollectedAnswers::default();
        self.ledger.apply(entry.index, entry.term, &entry.data, &mut answers).unwrap();
        self.store.append(&LogStep { entries: vec![entry], ..LogStep::default() }).unwrap();
        answers.0
    }

    fn open(data: &DataDir) -> Self {
        let identity = data.identity().expect("the node has run");
        let (store, log) = Backend::open(data.path(), LogOptions::default()).unwrap();
        let snapshots = SnapshotStore::open(data.path(), identity.cluster).unwrap();
        let snapshot = snapshots.load_latest(log.first_index).unwrap().expect("each node has one");
        let members = &snapshot.meta.membership;
        assert!(members.is_only_member(identity.node.0), "another leader could drop the entries");
        let mut ledger = load_ledger(&snapshot, 0, HashKey::new(0)).unwrap();
        for entry in log.entries.iter().filter(|entry| entry.index > snapshot.meta.index) {
            let payload = if entry.kind == EntryKind::Normal { &entry.data[..] } else { &[] };
            ledger.apply(entry.index, entry.term, payload, &mut DiscardEffects).unwrap();
        }
        Self { store, ledger, term: log.hard_state.term }
    }

    fn expect(&mut self, status: Status, commands: &CommandBatch, texts: &[TextFields<'_>]) {
        let answers = self.write(commands.clone(), texts);
        assert_eq!(answers[0].status(), Some(status), "{commands:?}: {answers:?}");
    }

    fn change_sale(&mut self, command: SaleCommand) {
        self.expect(Status::Done, &CommandBatch::Sales(vec![command]), &[]);
    }

    fn product_id(&self, product: impl Into<ProductKey>) -> ProductId {
        let product = product.into();
        match product.text() {
            Some(name) => self.ledger.find_name(name.as_bytes()).expect("the product exists"),
            None => product.id(),
        }
    }

    fn commands(&self, order: &OlderOrder) -> Vec<ReserveCommand> {
        let command = |(product, quantity): &(ProductKey, u32)| ReserveCommand {
            id: order.id.id().0,
            product: self.product_id(product).0,
            user: order.user.id().0,
            quantity: *quantity,
            ticket: TicketVerdict::Absent,
            hold_ms: None,
        };
        order.items.iter().map(command).collect()
    }

    fn basket_of(&self, order: &OlderOrder, version: u16, confirms: bool) -> CommandBatch {
        let item_count = order.items.len() as u8;
        let item = |reserve| BasketCommand { reserve, hold_ms: 0, version, item_count, confirms };
        CommandBatch::Basket(self.commands(order).into_iter().map(item).collect())
    }
}

struct OlderOrder {
    id: ReservationKey,
    user: UserKey,
    items: Vec<(ProductKey, u32)>,
}

impl OlderOrder {
    fn new(id: &str, user: &str, items: &str) -> Self {
        let parse = |item: &str| match item.split_once('=') {
            Some((product, units)) => (product.into(), units.parse().unwrap()),
            None => (item.into(), 1),
        };
        Self { id: id.into(), user: user.into(), items: items.split(' ').map(parse).collect() }
    }

    /// Each item has the name of its product. Only the first has the id and the user.
    fn texts(&self) -> Vec<TextFields<'_>> {
        let names = self.items.iter().map(|(product, _)| bytes_of(product.text()));
        let mut texts: Vec<_> =
            names.map(|product| TextFields { product, ..TextFields::NONE }).collect();
        texts[0].id = bytes_of(self.id.text());
        texts[0].user = bytes_of(self.user.text());
        texts
    }
}

#[derive(Default)]
struct CollectedAnswers(Vec<Answer>);

impl EffectSink for CollectedAnswers {
    fn on_answer(&mut self, answer: Answer) {
        self.0.push(answer);
    }

    fn on_event(&mut self, _: LedgerEvent) {}

    fn on_available_change(&mut self, _: ProductId, _: i64) {}
}

fn sale_name(name: &str) -> SaleName {
    SaleName::new(name).unwrap()
}

fn bytes_of(text: Option<&str>) -> &[u8] {
    text.unwrap_or_default().as_bytes()
}
