//! A sale with a line, and its users, for the tests of lines.

use sluice_ledger::command::{
    BasketCommand, BindCommand, CancelCommand, ClaimCommand, CommandBatch, LineCommand,
    MovePlaceCommand, PutProductCommand, ReserveCommand, SaleCommand, StockChangeCommand,
    TicketVerdict, WishCommand,
};
use sluice_ledger::settings::LedgerSettings;
use sluice_model::honest_buyers::HonestBuyerChecker;
use sluice_model::violation::Violation;
use sluice_protocol::basket::SaleLimitItem;
use sluice_protocol::drops::{SteerAction, SteerSaleItem};
use sluice_protocol::line::{
    JoinLineItem, JoinOnceItem, LineChange, LineView, OutageItem, Place, PlaceClaims, PutLineItem,
    WantedUnits,
};
use sluice_protocol::sale::{PutSaleItem, SaleChange, SaleName, SaleProductItem};
use sluice_protocol::ticket::{KeySecret, TicketKey};
use sluice_protocol::tier::{PutTierItem, TierTerms};
use sluice_protocol::{Answer, ProductId, Status, UserId};

use super::commands::{put_command, reserve_command};
use super::observed_ledger::ObservedLedger;

pub(crate) const START_MS: u64 = 20_000;
pub(crate) const WAVE_MS: u64 = 2000;
pub(crate) const TICKET_MS: u64 = 6000;
pub(crate) const HOLD_MS: u64 = 30_000;
pub(crate) const ORDERING_KEY: KeySecret = KeySecret([2; 32]);
pub(crate) const WATCHED_RECORDS_MAX: u32 = 60;

/// Products, each with its units.
pub(crate) type WishedItems<'a> = &'a [(u64, u32)];

pub(crate) fn sale_name() -> SaleName {
    SaleName::new("drop").unwrap()
}

pub(crate) fn wish_command(claim: ClaimCommand, items: WishedItems<'_>) -> WishCommand {
    let items: Vec<_> = items.iter().map(|(id, units)| (ProductId(*id), *units)).collect();
    WishCommand { claim, wanted: WantedUnits::new(&items).unwrap() }
}

/// A ledger with the product 1 in the sale `drop`, which has a line and opens at [`START_MS`].
pub(crate) struct SaleWithLine {
    pub(crate) observed: ObservedLedger,
    pub(crate) now_ms: u64,
    /// The id of the last reserve request.
    pub(crate) last_id: u128,
}

impl SaleWithLine {
    pub(crate) fn new(stock: u64, per_user_limit: u32) -> Self {
        let settings = LedgerSettings { records_max: 10_000, retention_ms: 10_000_000 };
        Self::prepare(ObservedLedger::new(settings, 1), stock, per_user_limit)
    }

    /// A sale whose entries have this format. If the model knows it, the sale is compared with the
    /// model, and watched for a loss of an honest buyer.
    pub(crate) fn watched(stock: u64, per_user_limit: u32, format: u8) -> Self {
        let settings =
            LedgerSettings { records_max: WATCHED_RECORDS_MAX, retention_ms: 10_000_000 };
        let mut observed = ObservedLedger::in_format(settings, format);
        if let Some(model_check) = &mut observed.model_check {
            model_check.honest_buyers = Some(HonestBuyerChecker::default());
        }
        Self::prepare(observed, stock, per_user_limit)
    }

    /// Like [`Self::watched`], with space for many orders.
    pub(crate) fn modelled(stock: u64) -> Self {
        let settings = LedgerSettings { records_max: 10_000, retention_ms: 10_000_000 };
        Self::prepare(ObservedLedger::with_model(settings), stock, 0)
    }

    fn prepare(observed: ObservedLedger, stock: u64, per_user_limit: u32) -> Self {
        let mut sale = Self { observed, now_ms: 1000, last_id: 0 };
        let product = PutProductCommand { per_user_limit, ..put_command(1, stock, HOLD_MS as u32) };
        sale.expect_done(CommandBatch::PutProduct(vec![product]));
        sale.change_sale(SaleChange { opens_ms: Some(START_MS), ..SaleChange::default() });
        let item = SaleProductItem::new(sale_name(), ProductId(1));
        sale.expect_done(CommandBatch::Sales(vec![SaleCommand::AddProduct(item)]));
        let (wave_ms, ticket_ms) = (Some(WAVE_MS as u32), Some(TICKET_MS as u32));
        let answer = sale.change_line(LineChange { wave_ms, ticket_ms, ..LineChange::default() });
        assert_eq!(answer.status(), Some(Status::Done));
        sale
    }

    pub(crate) fn apply(&mut self, batch: CommandBatch) -> Answer {
        self.apply_entry(vec![batch])[0]
    }

    pub(crate) fn apply_entry(&mut self, batches: Vec<CommandBatch>) -> Vec<Answer> {
        self.observed.apply(self.now_ms, batches).answers
    }

    /// The first loss of an honest buyer in a watched sale.
    pub(crate) fn violation(&self) -> Option<&Violation> {
        self.observed.model_check.as_ref().unwrap().first_loss.as_ref()
    }

    pub(crate) fn expect_done(&mut self, batch: CommandBatch) {
        assert_eq!(self.apply(batch).status(), Some(Status::Done));
    }

    pub(crate) fn change_sale(&mut self, change: SaleChange) -> Answer {
        self.apply(CommandBatch::Sales(vec![SaleCommand::Put(PutSaleItem::new(
            sale_name(),
            change,
        ))]))
    }

    pub(crate) fn change_line(&mut self, change: LineChange) -> Answer {
        let item = PutLineItem::new(sale_name(), change, KeySecret([1; 32]), ORDERING_KEY);
        self.apply(CommandBatch::Lines(vec![LineCommand::Put(item)]))
    }

    pub(crate) fn steer_room(&mut self, action: &SteerAction) -> Answer {
        self.apply(CommandBatch::SteerSale(vec![SteerSaleItem::new(sale_name(), action).unwrap()]))
    }

    /// With 0, the line forgives nobody, and each ticket takes a wave.
    pub(crate) fn set_absence(&mut self, absence_ms: u64) {
        let answer = self.steer_room(&SteerAction::SetAbsence { absence_ms: absence_ms as u32 });
        assert_eq!(answer.status(), Some(Status::Done));
    }

    pub(crate) fn report_outage(&mut self, lease_ms: u32) -> Answer {
        self.apply(CommandBatch::Lines(vec![LineCommand::Outage(OutageItem::new(
            sale_name(),
            lease_ms,
        ))]))
    }

    /// Moves a late place, and returns it as its receiver presents it.
    pub(crate) fn log_in(
        &mut self,
        place: &PlaceClaims,
        user: u64,
        tier: u8,
    ) -> Option<PlaceClaims> {
        let signed = Place::sign(place, &TicketKey::new(0, &ORDERING_KEY));
        let command = MovePlaceCommand {
            claim: self.claim_command(place, 1),
            place: signed.moved_to(UserId(user)).in_tier(tier),
        };
        let answer = self.apply(CommandBatch::MovePlace(vec![command]));
        (answer.status() == Some(Status::Done)).then_some(PlaceClaims {
            user: UserId(user),
            tier,
            ..*place
        })
    }

    pub(crate) fn bind(&mut self, place: &PlaceClaims, user: u64) -> Answer {
        let PlaceClaims { sale: name, line_id, user: UserId(owner), .. } = *place;
        self.apply(CommandBatch::BindTicket(vec![BindCommand { name, line_id, owner, user }]))
    }

    pub(crate) fn join_once(&mut self, user: u64, since_ms: u64) -> Answer {
        let join = JoinLineItem::new(sale_name(), UserId(user), 0);
        self.apply(CommandBatch::JoinLineOnce(vec![JoinOnceItem::new(join, since_ms)]))
    }

    pub(crate) fn reserve_without_ticket(&mut self, user: u64) -> Answer {
        self.last_id += 1;
        self.apply(CommandBatch::Reserve(vec![reserve_command(self.last_id, 1, user, 1)]))
    }

    pub(crate) fn add_stock(&mut self, quantity: u32) {
        self.last_id += 1;
        let id = self.last_id;
        self.expect_done(CommandBatch::Restock(vec![StockChangeCommand {
            id,
            product: 1,
            quantity,
        }]));
    }

    /// Adds the products 2, 3, … with these stocks to the sale.
    pub(crate) fn add_products(&mut self, stocks: &[u64], per_user_limit: u32) {
        let (mut puts, mut additions) = (Vec::new(), Vec::new());
        for (stock, id) in stocks.iter().zip(2..) {
            puts.push(PutProductCommand {
                per_user_limit,
                ..put_command(id, *stock, HOLD_MS as u32)
            });
            additions
                .push(SaleCommand::AddProduct(SaleProductItem::new(sale_name(), ProductId(id))));
        }
        self.apply_entry(vec![CommandBatch::PutProduct(puts), CommandBatch::Sales(additions)]);
    }

    pub(crate) fn put_tier(&mut self, tier: u8, terms: TierTerms) {
        self.expect_done(CommandBatch::PutTier(vec![PutTierItem::new(ProductId(1), tier, terms)]));
    }

    /// Lets time pass, with an entry every 250 ms.
    pub(crate) fn wait(&mut self, duration_ms: u64) {
        for _ in 0..duration_ms.div_ceil(250) {
            self.now_ms += 250;
            self.apply_entry(Vec::new());
        }
    }

    pub(crate) fn start(&mut self) {
        self.wait(START_MS.saturating_sub(self.now_ms));
    }

    pub(crate) fn view(&self) -> LineView {
        self.observed.ledger.line(sale_name()).unwrap()
    }

    pub(crate) fn try_join(&mut self, user: u64, tier: u8) -> Answer {
        self.apply(CommandBatch::JoinLine(vec![JoinLineItem::new(sale_name(), UserId(user), tier)]))
    }

    pub(crate) fn join(&mut self, user: u64, tier: u8) -> PlaceClaims {
        let answer = self.try_join(user, tier);
        assert_eq!(answer.status(), Some(Status::Done));
        self.place(user, tier, answer)
    }

    /// The place that the answer to a join gives.
    pub(crate) fn place(&self, user: u64, tier: u8, answer: Answer) -> PlaceClaims {
        let [number, is_late, line_id] = answer.numbers();
        let (sale, user, joined_ms) = (sale_name(), UserId(user), self.now_ms);
        PlaceClaims { sale, line_id, user, tier, is_late: is_late != 0, number, joined_ms }
    }

    /// Lets the users from 1 to `users` join, starts the sale, and returns their sorted places.
    pub(crate) fn start_with_crowd(&mut self, users: u64) -> Vec<PlaceClaims> {
        let mut places: Vec<_> = (1..=users).map(|user| self.join(user, 0)).collect();
        self.start();
        self.sort(&mut places);
        places
    }

    pub(crate) fn sort(&self, places: &mut [PlaceClaims]) {
        let draw = self.view().draw().unwrap();
        places.sort_by_cached_key(|place| place.position(&draw));
    }

    pub(crate) fn claim(&mut self, place: &PlaceClaims, quantity: u32) -> Answer {
        self.apply(CommandBatch::Claim(vec![self.claim_command(place, quantity)]))
    }

    pub(crate) fn claim_command(&self, place: &PlaceClaims, quantity: u32) -> ClaimCommand {
        let position = self.view().draw().map_or(0, |draw| place.position(&draw));
        let PlaceClaims { sale: name, line_id, user: UserId(user), tier, .. } = *place;
        ClaimCommand { name, line_id, user, position, quantity, tier }
    }

    /// All these users claim one unit, the last one first. After the wave, this method returns the
    /// indexes of those who have a ticket.
    pub(crate) fn run_wave(&mut self, places: &[PlaceClaims]) -> Vec<usize> {
        self.wait(250);
        places.iter().rev().for_each(|place| _ = self.claim(place, 1));
        self.wait(self.view().wave_ends_ms.saturating_sub(self.now_ms).max(WAVE_MS));
        self.observed.reload();
        let line = self.view();
        // A claim of a place that is not passed would start the next wave.
        let is_passed = |place: &PlaceClaims| {
            place.position(&line.draw().unwrap()) < line.tier(place.tier).unwrap().passed_below
        };
        let passed = (0..places.len()).filter(|at| is_passed(&places[*at]));
        passed.filter(|at| self.claim(&places[*at], 1).status() == Some(Status::Done)).collect()
    }

    pub(crate) fn reserve(&mut self, place: &PlaceClaims, quantity: u32) -> Answer {
        self.last_id += 1;
        let (id, user, ticket) = (self.last_id, place.user.0, TicketVerdict::Valid(place.tier));
        self.apply(CommandBatch::Reserve(vec![ReserveCommand {
            ticket,
            ..reserve_command(id, 1, user, quantity)
        }]))
    }

    pub(crate) fn cancel(&mut self, id: u128) -> Answer {
        self.apply(CommandBatch::Cancel(vec![CancelCommand { id, reason: 0 }]))
    }

    pub(crate) fn limit_sale(&mut self, limit: u32) {
        let command = SaleCommand::SetLimit(SaleLimitItem::new(sale_name(), limit));
        self.expect_done(CommandBatch::Sales(vec![command]));
    }

    pub(crate) fn wish(
        &mut self,
        place: &PlaceClaims,
        items: WishedItems<'_>,
        units_min: u32,
    ) -> Answer {
        let wish = wish_command(self.claim_command(place, units_min), items);
        self.apply(CommandBatch::Wish(vec![wish]))
    }

    /// Each user wishes, the last one first. Returns the units of their tickets after the wave.
    pub(crate) fn wave_of(
        &mut self,
        places: &[PlaceClaims],
        wishes: &[(WishedItems<'_>, u32)],
    ) -> Vec<u64> {
        self.wait(250);
        let users = places.iter().zip(wishes);
        users.clone().rev().for_each(|(place, (items, min))| _ = self.wish(place, items, *min));
        self.observed.reload();
        self.wait(self.view().wave_ends_ms.saturating_sub(self.now_ms).max(WAVE_MS));
        self.observed.reload();
        let answers = users.map(|(place, (items, min))| self.wish(place, items, *min));
        answers
            .map(|it| if it.status() == Some(Status::Done) { it.numbers()[1] } else { 0 })
            .collect()
    }

    pub(crate) fn leave(&mut self, place: &PlaceClaims) -> bool {
        self.apply(CommandBatch::LeaveLine(vec![self.claim_command(place, 0)])).has_changed()
    }

    pub(crate) fn order(
        &mut self,
        place: &PlaceClaims,
        key: (u128, u16),
        items: WishedItems<'_>,
    ) -> Answer {
        let line = |(product, units): &(u64, u32)| {
            let reserve = reserve_command(key.0, *product, place.user.0, *units);
            let reserve = ReserveCommand { ticket: TicketVerdict::Valid(place.tier), ..reserve };
            BasketCommand { version: key.1, item_count: items.len() as u8, ..reserve.into() }
        };
        self.apply(CommandBatch::Basket(items.iter().map(line).collect()))
    }

    pub(crate) fn confirm(&mut self, id: u128) -> Option<Status> {
        self.apply(CommandBatch::Confirm(vec![id])).status()
    }
}
