//! Takes one drop through its ages. Its times are fixed. Its other terms and its buyers are random.

use std::time::Duration;

use sluice_ledger::command::{
    CommandBatch as Batch, FORMAT, RaiseLimitsCommand, ReserveCommand, TicketVerdict,
};
use sluice_protocol::ban::{AddBanItem, BanTerms};
use sluice_protocol::drops::{
    ChangeHead, CommitDropItem, DropCalendar, DropChange, DropPartItem, DropStatus, NO_QUOTA,
    OfferTerms, SlotSeries, SteerAction,
};
use sluice_protocol::key_limit::Renewal;
use sluice_protocol::ticket::KeySecret;
use sluice_protocol::{ProductId, Status};

use super::arguments::{drop_name, return_periods};
use super::kinds::{BatchVariant, CommandVariant, LineVariant};
use crate::drops::days::{DropShop, steer};
use crate::pair::OLDER_FORMAT;
use crate::shop::SentOrder;

const OPENS_MS: u64 = 2_000_000;
const SLOT_MS: u64 = 3000;
const SECOND_SLOT_MS: u64 = OPENS_MS + 8000;
const CLOSES_MS: u64 = SECOND_SLOT_MS + SLOT_MS;
const TRIAL_MS: u32 = 2500;
const DRAFT_MS: u64 = 600_000;
const RETURN_PERIOD_MS: u64 = 100_000;

/// The holds of the unlimited product outlast the return period.
const LONG_HOLD_MS: u32 = 130_000;
const UNLIMITED: u64 = 5;
const LAST_USER: u64 = 9;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum DropAge {
    Draft,
    Trial,
    Scheduled,
    Running,
    Paused,
    BetweenSlots,
    CalledOff,
    Ended,
    KeptForReturns,
    KeptForHold,
    /// Nothing keeps it, but the ledger has not looked at it again.
    Overdue,
    Forgotten,
}

impl DropAge {
    pub(super) const COUNT: usize = Self::Forgotten as usize + 1;
}

/// Calls `visit` at the start of each age, with the time of its end.
pub(super) fn live(seed: u64, visit: &mut dyn FnMut(&mut DropShop, DropAge, u64)) {
    let shop = &mut DropShop::new(seed);
    let commit = shop.stage_two_slots(seed);
    visit(&mut shop.fork(), DropAge::Draft, shop.pair.now_ms() + DRAFT_MS);
    shop.expect(Status::Done, vec![commit]);
    shop.wait_until(OPENS_MS - 6000);

    let testers = Vec::new();
    let trial = SteerAction::BeginTrial { testers, wait_ms: 100, length_ms: TRIAL_MS };
    let trial_ms = shop.pair.now_ms() + 100;
    shop.expect(Status::Done, steer(drop_name(), &trial));
    shop.sell_from(trial_ms);
    visit(shop, DropAge::Trial, trial_ms + u64::from(TRIAL_MS));
    shop.join(1);
    visit(shop, DropAge::Scheduled, OPENS_MS);

    shop.sell_from(OPENS_MS);
    let paused = &mut shop.fork();
    paused.expect(Status::Done, steer(drop_name(), &SteerAction::Pause { message: String::new() }));
    visit(paused, DropAge::Paused, OPENS_MS + SLOT_MS);
    visit(shop, DropAge::Running, OPENS_MS + SLOT_MS);
    shop.join(1);
    visit(shop, DropAge::BetweenSlots, SECOND_SLOT_MS);

    shop.sell_from(SECOND_SLOT_MS);
    let deadline_ms = shop.hold_long();
    let called_off = &mut shop.fork();
    called_off.expect(Status::Done, steer(drop_name(), &SteerAction::CallOff));
    visit(called_off, DropAge::CalledOff, shop.pair.now_ms() + RETURN_PERIOD_MS);

    let held = &mut shop.fork();
    held.wait_until(CLOSES_MS + RETURN_PERIOD_MS);
    visit(held, DropAge::KeptForHold, deadline_ms);
    held.wait_until(deadline_ms);
    let look_ms = held.pair.ledger.next_window_ms().unwrap();
    visit(held, DropAge::Overdue, look_ms);

    shop.wait_until(CLOSES_MS);
    let kept_until_ms = CLOSES_MS + shop.keep_ms();
    visit(shop, DropAge::Ended, kept_until_ms);
    shop.cancel_holds();
    shop.wait_until(kept_until_ms);
    visit(shop, DropAge::KeptForReturns, CLOSES_MS + RETURN_PERIOD_MS);
    shop.wait_until(CLOSES_MS + RETURN_PERIOD_MS);
    visit(shop, DropAge::Forgotten, CLOSES_MS + 2 * RETURN_PERIOD_MS);
}

impl DropShop {
    /// `None` if a command has led away from the planned life.
    pub(super) fn age(&self) -> Option<DropAge> {
        let now_ms = self.pair.now_ms();
        if self.pair.ledger.restore_status().is_some() {
            return None;
        }
        let Some(DropStatus {
            terms: Some(terms),
            round: Some(round),
            trial,
            pause,
            called_off_ms,
            ..
        }) = self.status(drop_name())
        else {
            return Some(if now_ms < OPENS_MS { DropAge::Draft } else { DropAge::Forgotten });
        };
        if terms.calendar != two_slots() || terms.room.is_some() != self.has_rooms {
            return None;
        }
        Some(match now_ms {
            _ if called_off_ms.is_some() => DropAge::CalledOff,
            _ if pause.is_some() => DropAge::Paused,
            _ if trial.is_some() => DropAge::Trial,
            ..OPENS_MS => DropAge::Scheduled,
            _ if now_ms < round.opens_ms => DropAge::BetweenSlots,
            _ if now_ms < CLOSES_MS => DropAge::Running,
            _ if now_ms < CLOSES_MS + self.keep_ms() => DropAge::Ended,
            _ if now_ms < CLOSES_MS + RETURN_PERIOD_MS => DropAge::KeptForReturns,
            _ if round.results.held() > 0 => DropAge::KeptForHold,
            _ => DropAge::Overdue,
        })
    }

    /// Like a leader, it writes an entry whenever a drop must follow its calendar.
    pub(super) fn wait_until(&mut self, time_ms: u64) {
        while self.pair.now_ms() < time_ms {
            let next_ms = self.pair.ledger.next_window_ms().unwrap_or(time_ms).min(time_ms);
            let later_ms = next_ms - self.pair.now_ms();
            self.pair.apply(later_ms, Vec::new());
        }
    }

    /// Returns the commit of the draft.
    fn stage_two_slots(&mut self, seed: u64) -> Batch {
        self.has_rooms = seed.is_multiple_of(2);
        self.pair.upgrade(if seed % 4 < 2 { FORMAT } else { OLDER_FORMAT });
        let mut change = DropChange::from(self.terms());
        change.terms.calendar = two_slots();
        let at = self.pair.ledger.position();
        change.terms.key_limits.retain(|limit| limit.invalid_answer(at).is_none());
        while seed.is_multiple_of(4) && change.terms.room.unwrap().beacon.is_none() {
            change.terms.room = Some(self.room());
        }
        change.offers = (1..UNLIMITED).map(|id| (id.into(), Some(self.offer()))).collect();
        let long = OfferTerms { hold_ms: LONG_HOLD_MS, ..OfferTerms::new(NO_QUOTA) };
        change.offers.push((ProductId(UNLIMITED).into(), Some(long)));
        let mut head = ChangeHead::default();
        if seed % 4 < 3 {
            change.terms.room.iter_mut().for_each(|room| room.added.turn_ms = 2000);
            change.terms.added.keeps_back = true;
            change.terms.added.limit_in_all_slots = 9;
            for offer in change.offers.iter_mut().filter_map(|it| it.1.as_mut()) {
                offer.quota = offer.quota.min(1000);
            }
            head = ChangeHead::of(&change);
        }
        let bytes = head.pack_change(&change);
        let batches = vec![
            Batch::RecordCatalogue(vec![0]),
            Batch::RaiseLimits(vec![RaiseLimitsCommand { records_max: 900, retention_ms: 0 }]),
            return_periods(RETURN_PERIOD_MS),
            Batch::StageDrop(DropPartItem::split(1, &bytes)),
        ];
        self.expect(Status::Done, batches);
        let secret = KeySecret([1; 32]);
        Batch::CommitDrop(vec![CommitDropItem::new(drop_name(), 0, 1, bytes.len(), secret)])
    }

    /// Lets some buyers wait for this start, and then hold and pay.
    fn sell_from(&mut self, opens_ms: u64) {
        use BatchVariant::{Basket, Cart, Claim, Confirm, Reserve};
        if self.has_rooms {
            (0..3).for_each(|_| self.join(0));
            self.apply_kind(CommandVariant::Line(LineVariant::BeaconValue));
            for time_ms in [opens_ms, opens_ms + 500] {
                self.wait_until(time_ms);
                self.apply_kind(CommandVariant::Batch(Claim));
            }
        }
        self.wait_until(opens_ms);
        for kind in [Cart, Confirm, Basket, Reserve, Cart] {
            self.apply_kind(CommandVariant::Batch(kind));
        }
    }

    /// Returns the deadline. The user is new, and gets in while the room is off.
    fn hold_long(&mut self) -> u64 {
        let id = self.new_id();
        let user = LAST_USER;
        let ticket = TicketVerdict::Valid(0);
        let hold =
            ReserveCommand { id, product: UNLIMITED, user, quantity: 1, ticket, hold_ms: None };
        let items = vec![(UNLIMITED, 1)];
        let name = String::new();
        self.orders.push(SentOrder { id, user, name, version: 0, items, keys: Vec::new() });
        self.pair.apply(0, steer(drop_name(), &SteerAction::RoomOff));
        self.expect(Status::Reserved, vec![Batch::Reserve(vec![hold])]);
        self.pair.apply(0, steer(drop_name(), &SteerAction::RoomOn));
        self.pair.now_ms() + u64::from(LONG_HOLD_MS)
    }

    /// A ban also finds the later orders of a cart, whose ids the ledger has chosen.
    fn cancel_holds(&mut self) {
        let terms = BanTerms { cancels_holds: true, ..BanTerms::default() };
        let bans = (0..=LAST_USER).map(|user| AddBanItem::new(user.into(), terms));
        self.expect(Status::Done, vec![Batch::AddBan(bans.collect())]);
        self.expect(Status::Done, vec![Batch::RemoveBan((0..=LAST_USER).collect())]);
    }

    /// How long the drop would stay without a return period.
    fn keep_ms(&self) -> u64 {
        let terms = self.status(drop_name()).unwrap().terms.unwrap();
        terms.keep_ms.max(self.pair.ledger.settings().retention_ms)
    }

    #[track_caller]
    fn expect(&mut self, status: Status, batches: Vec<Batch>) {
        let answer = self.pair.apply(0, batches).pop().unwrap();
        assert_eq!(answer.status(), Some(status), "{answer:?}");
    }
}

fn two_slots() -> DropCalendar {
    let period = Duration::from_millis(SECOND_SLOT_MS - OPENS_MS);
    let every = |first_ms| Renewal::new("", period, [first_ms]).unwrap();
    let slots = vec![SlotSeries { starts: every(OPENS_MS), ends: every(OPENS_MS + SLOT_MS) }];
    DropCalendar { slots, ..DropCalendar::once(OPENS_MS, CLOSES_MS) }
}
