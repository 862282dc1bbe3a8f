//! Lets a [`SaleWithLine`] be a drop. Its ledger goes through an image after each step here.

use sluice_ledger::command::{ClaimCommand, CommandBatch, MovePlaceCommand};
use sluice_ledger::settings::LedgerSettings;
use sluice_protocol::drops::{
    ChangeHead, CommitDropItem, DropCalendar, DropChange, DropPartItem, DropSubject, DropTerms,
    NEVER, OfferTerms, OfferTier, Packed, ReadDropItem, RoomTerms, RoundPage, SteerAction,
    SteerSaleItem,
};
use sluice_protocol::line::{LineReply, LineView, Place, PlaceClaims};
use sluice_protocol::ticket::{KeySecret, TicketKey};
use sluice_protocol::{Answer, Status, UserId};

use super::ObservedLedger;
use super::commands::put_command;
use super::sale_with_line::{SaleWithLine, TICKET_MS, WAVE_MS, sale_name};

pub(crate) const MINUTE: u64 = 60_000;
pub(crate) const HOUR: u64 = 60 * MINUTE;
pub(crate) const OPENS_MS: u64 = 10 * HOUR;

/// A drop of 5 of the 100 units of the product 1, which is open for an hour.
pub(crate) fn plain_drop() -> DropChange {
    let room =
        RoomTerms { wave_ms: WAVE_MS as u32, ticket_ms: TICKET_MS as u32, ..RoomTerms::default() };
    let terms = DropTerms { room: Some(room), ..DropTerms::new(open_from(OPENS_MS)) };
    DropChange { offers: vec![(1_u64.into(), Some(OfferTerms::new(5)))], ..terms.into() }
}

/// The same, with 2 units that these tiers can buy five minutes earlier.
pub(crate) fn presale_for(tiers: &[u8]) -> DropChange {
    let early = OfferTier { early_ms: 5 * MINUTE, ..OfferTier::default() };
    let tiers = tiers.iter().map(|tier| (*tier, early)).collect();
    drop_offering(OfferTerms { presale: Some(2), tiers, ..OfferTerms::new(5) })
}

pub(crate) fn drop_offering(offer: OfferTerms) -> DropChange {
    DropChange { offers: vec![(1_u64.into(), Some(offer))], ..plain_drop() }
}

pub(crate) fn open_from(opens_ms: u64) -> DropCalendar {
    DropCalendar::once(opens_ms, opens_ms + HOUR)
}

impl SaleWithLine {
    pub(crate) fn of_drop(change: &DropChange) -> Self {
        let settings = LedgerSettings { records_max: 1000, retention_ms: 24 * HOUR };
        let mut sale =
            Self { observed: ObservedLedger::new(settings, 1), now_ms: 1000, last_id: 0 };
        let mut product = put_command(1, 100, 60_000);
        product.opens_ms = NEVER;
        sale.expect_done(CommandBatch::PutProduct(vec![product]));
        sale.change_drop(change);
        sale
    }

    pub(crate) fn try_change_drop(&mut self, change: &DropChange) -> Answer {
        let ledger = &self.observed.ledger;
        let revision =
            ledger.sale_named(sale_name()).map_or(0, |it| ledger.drop_status(it).revision);
        let (number, bytes) = (ledger.index(), ChangeHead::of(change).pack_change(change));
        self.apply(CommandBatch::StageDrop(DropPartItem::split(number, &bytes)));
        let item =
            CommitDropItem::new(sale_name(), revision, number, bytes.len(), KeySecret([1; 32]));
        self.apply(CommandBatch::CommitDrop(vec![item]))
    }

    pub(crate) fn change_drop(&mut self, change: &DropChange) {
        let answer = self.try_change_drop(change);
        assert_eq!(answer.status(), Some(Status::Done), "{answer:?}");
        self.observed.reload();
    }

    pub(crate) fn steer(&mut self, action: &SteerAction) {
        let item = SteerSaleItem::new(sale_name(), action).unwrap();
        self.expect_done(CommandBatch::SteerSale(vec![item]));
        self.observed.reload();
    }

    /// Like a leader, it writes an entry at each time for which the ledger asks.
    pub(crate) fn go_to(&mut self, time_ms: u64) {
        while self.now_ms < time_ms {
            let next_ms = self.observed.ledger.next_time_entry_ms().unwrap_or(time_ms);
            self.now_ms = next_ms.clamp(self.now_ms + 1, time_ms);
            self.apply_entry(Vec::new());
            self.observed.reload();
        }
    }

    /// The lines of all rounds.
    pub(crate) fn all_draws(&self) -> Vec<LineView> {
        let item = ReadDropItem::new(sale_name(), DropSubject::Rounds, 0);
        let page =
            RoundPage::from_packed(&self.observed.ledger.read_drop(&item).unwrap().1).unwrap();
        page.rounds.iter().flat_map(|round| &round.draws).filter_map(LineReply::view).collect()
    }

    pub(crate) fn join_each(&mut self, users: std::ops::Range<u64>, tier: u8) -> Vec<PlaceClaims> {
        users.map(|user| self.join(user, tier)).collect()
    }

    /// Moves an early place from its present holder to another user.
    pub(crate) fn move_early_place(
        &mut self,
        place: &PlaceClaims,
        [from, to]: [u64; 2],
    ) -> Option<Status> {
        let claim = ClaimCommand { user: from, position: 0, ..self.claim_command(place, 1) };
        let place =
            Place::sign(place, &TicketKey::new(0, &KeySecret([1; 32]))).moved_to(UserId(to));
        let answer = self.apply(CommandBatch::MovePlace(vec![MovePlaceCommand { claim, place }]));
        self.observed.reload();
        answer.status()
    }

    pub(crate) fn claim_as(&mut self, place: &PlaceClaims, user: u64) -> Option<Status> {
        let claim = ClaimCommand { user, ..self.claim_command(place, 1) };
        self.apply(CommandBatch::Claim(vec![claim])).status()
    }
}
