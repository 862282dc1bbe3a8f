//! A real ledger with one sale and its line. The caller moves the clock, and each call applies one
//! log entry.
//!
//! Deliberately not here: the users.

use sluice_core::hash_key::HashKey;
use sluice_core::ledger::Ledger;
use sluice_core::ledger::command::{
    CommandBatch, EntryPayload, LineCommand, PutProductCommand, SaleCommand,
};
use sluice_core::ledger::effect::{EffectSink, LedgerEvent};
use sluice_core::ledger::settings::LedgerSettings;
use sluice_protocol::event::EVENT_LEN;
use sluice_protocol::line::order::{Bytes32, Draw, commitment};
use sluice_protocol::line::{
    Beacon, BeaconSource, BeaconValueItem, LineAnnouncement, LineChange, LineView, PutLineItem,
};
use sluice_protocol::response::ProductView;
use sluice_protocol::sale::{PutSaleItem, SaleChange, SaleProductItem};
use sluice_protocol::ticket::KeySecret;
use sluice_protocol::tier::{PutTierItem, TierTerms};
use sluice_protocol::{Answer, ProductId, ReservationId, Status, UserId};

use crate::error::BenchError;
use crate::line::{PRODUCT, sale_name};

/// The tier for which a tenth of the units is set aside.
pub(super) const MEMBER_TIER: u8 = 1;

/// The schedule of the sale, in ledger time.
const CREATED_MS: u64 = 1_800_000_000_000;
const LIST_CLOSES_MS: u64 = CREATED_MS + 3_600_000;
const BEACON_MS: u64 = LIST_CLOSES_MS + 30_000;
const START_MS: u64 = BEACON_MS + 30_000;
const SET_ASIDE_UNTIL_MS: u64 = START_MS + 3_600_000;

const HOLD_MS: u32 = 300_000;
const TERM: u64 = 1;

/// A sale with one product, a limit of one unit for each user, and a line with default settings.
#[derive(Debug)]
pub(super) struct VirtualSale {
    ledger: Ledger,
    /// The time of the next entry.
    pub(super) now_ms: u64,
}

impl VirtualSale {
    /// Creates the sale. Its early list is open.
    pub(super) fn new(units: u32, ordering_key: Bytes32) -> Result<Self, BenchError> {
        let ledger = Ledger::new(LedgerSettings::default(), HashKey::new(1));
        let (mut sale, name) = (Self { ledger, now_ms: CREATED_MS }, sale_name());
        sale.apply_done(CommandBatch::PutProduct(vec![PutProductCommand {
            product: PRODUCT.0,
            stock: Some(units.into()),
            opens_ms: 0,
            closes_ms: 0,
            per_user_limit: 1,
            hold_ms: HOLD_MS,
            flags: 0,
        }]))?;
        let schedule = SaleChange { opens_ms: Some(START_MS), ..SaleChange::default() };
        sale.apply_done(CommandBatch::Sales(vec![
            SaleCommand::Put(PutSaleItem::new(name, schedule)),
            SaleCommand::AddProduct(SaleProductItem::new(name, PRODUCT)),
        ]))?;
        let terms = TierTerms {
            early_ms: 0,
            per_user_limit: 0,
            set_aside: units.div_ceil(10).into(),
            set_aside_until_ms: SET_ASIDE_UNTIL_MS,
        };
        sale.apply_done(CommandBatch::PutTier(vec![PutTierItem::new(
            PRODUCT,
            MEMBER_TIER,
            terms,
        )]))?;
        let source = BeaconSource::new("simulated").expect("the name is valid");
        let beacon = Some(Beacon { source, round: 1, time_ms: BEACON_MS });
        let announcement = Some(LineAnnouncement { early_until_ms: LIST_CLOSES_MS, beacon });
        let change = LineChange { announcement, ..LineChange::default() };
        // The signing key must differ from the ordering key. Its secrecy does not matter here.
        let signing_key = KeySecret(commitment(&ordering_key.0).0);
        let line = PutLineItem::new(name, change, signing_key, KeySecret(ordering_key.0));
        sale.apply_done(CommandBatch::Lines(vec![LineCommand::Put(line)]))?;
        Ok(sale)
    }

    /// Closes the early list, passes in the value of the beacon if there is one, and starts the
    /// sale. Returns the draw that the line has published.
    pub(super) fn start(&mut self, value: Option<Bytes32>) -> Result<Draw, BenchError> {
        self.advance_to(LIST_CLOSES_MS);
        if let Some(value) = value {
            self.now_ms = BEACON_MS;
            let item = BeaconValueItem { name: sale_name(), value };
            self.apply_done(CommandBatch::Lines(vec![LineCommand::BeaconValue(item)]))?;
        }
        self.advance_to(START_MS);
        let no_draw = || BenchError::Protocol("the line has no order after its start".to_owned());
        self.view().draw().ok_or_else(no_draw)
    }

    /// Applies an entry without commands at this time.
    pub(super) fn advance_to(&mut self, now_ms: u64) {
        self.now_ms = now_ms;
        self.apply_entry(Vec::new());
    }

    /// Applies the commands, and returns one answer for each.
    pub(super) fn apply(&mut self, batch: CommandBatch) -> Vec<Answer> {
        if batch.is_empty() { Vec::new() } else { self.apply_entry(vec![batch]) }
    }

    /// Applies commands that must all be answered with `Done`.
    pub(super) fn apply_done(&mut self, batch: CommandBatch) -> Result<(), BenchError> {
        let answers = self.apply(batch);
        let refusal = answers.iter().find(|answer| !matches!(answer.status(), Some(Status::Done)));
        refusal.map_or(Ok(()), |answer| Err(unexpected(answer)))
    }

    pub(super) fn view(&self) -> LineView {
        self.ledger.line(sale_name()).expect("the sale has a line")
    }

    pub(super) fn product(&self) -> ProductView {
        self.ledger.product(PRODUCT).expect("the sale has a product")
    }

    /// The size of the whole state of the ledger in a snapshot.
    pub(super) fn image_bytes(&mut self) -> u64 {
        self.ledger.freeze().sections().map(|section| section.len() as u64).sum()
    }

    /// The size of all events so far.
    pub(super) fn event_bytes(&self) -> u64 {
        self.ledger.sequence() * EVENT_LEN as u64
    }

    fn apply_entry(&mut self, batches: Vec<CommandBatch>) -> Vec<Answer> {
        let entry = EntryPayload {
            proposer_term: TERM,
            proposer_time_ms: self.now_ms,
            grace_ms: 0,
            batches,
        };
        let (index, mut answers) = (self.ledger.index() + 1, EntryAnswers(Vec::new()));
        self.ledger.apply(index, TERM, &entry.encode(), &mut answers).expect("the entry is valid");
        answers.0
    }
}

/// The error for an answer that the ledger must not give.
pub(super) fn unexpected(answer: &Answer) -> BenchError {
    BenchError::Protocol(format!("the ledger gave an unexpected answer: {answer:?}"))
}

/// A key or a beacon value. Each pair of arguments gives unrelated bytes.
pub(super) fn seeded_bytes(seed: u64, number: u64) -> Bytes32 {
    commitment(&zerocopy::transmute!([seed, number, 0, 0].map(u64::to_le_bytes)))
}

/// Collects the answers of one entry.
struct EntryAnswers(Vec<Answer>);

impl EffectSink for EntryAnswers {
    fn on_answer(&mut self, answer: Answer) {
        self.0.push(answer);
    }
    fn on_event(&mut self, _: LedgerEvent) {}
    fn on_available_change(&mut self, _: ProductId, _: i64) {}
    fn on_buyer(&mut self, _: ProductId, _: UserId, _: bool) {}
    fn on_known_id(&mut self, _: ReservationId, _: bool) {}
}
