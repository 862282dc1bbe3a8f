//! Shops whose buyers pay with references: late, twice and in old tabs, and also after a restore.

use std::collections::{BTreeMap, BTreeSet};

use sluice_ledger::command::{CommandBatch as Batch, FORMAT, PutProductCommand};
use sluice_model::log_command::CommandKind as Kind;
use sluice_model::model::PaymentCase;
use sluice_protocol::cart::cart_order_id;
use sluice_protocol::drops::{AddedTerms, ChangeHead, DropFault, DropRefusal, NO_QUOTA};
use sluice_protocol::payment::{RefundCause, SettleItem, UnknownCause};
use sluice_protocol::restore::ResumeItem;
use sluice_protocol::{Answer, ReservationId, ReservationState, Status};

use super::days::DropShop;
use crate::purchases::settle;
use crate::record::{draw_record, take_over};
use crate::{SeenAnswers, seeds};

const DAY_MS: u32 = 86_400_000;

pub(super) struct PayingShop {
    pub(super) shop: DropShop,
    has_drops: bool,
    payments: Vec<(SettleItem, String)>,
    /// Whether each payment of a cart was sold or refunded, in this cluster or in a lost one.
    decisions: BTreeMap<(ReservationId, String), ReservationState>,
    /// Staff have given these a second answer. After a restore, the ledger can have both.
    overruled: BTreeSet<(ReservationId, String)>,
}

#[test]
fn payments_follow_the_model_through_images_and_restores() {
    use Status::{
        Already, AlreadyConfirmed, Busy, Confirmed, Done, Full, InUse, Invalid, Reserved,
        UnknownReservation, WrongPhase,
    };
    let mut seen = SeenAnswers::default();
    let mut cases = BTreeSet::new();
    let mut answers: Vec<Answer> = Vec::new();
    for seed in seeds() {
        let mut paying = PayingShop::new(seed);
        paying.live(20);
        // These shops have few records.
        if seed % 11 == 10 {
            paying.pay_many_times();
        }
        paying.live(80);
        if seed % 7 < 3 {
            paying.lose_cluster(|it| it.live(40));
        }
        paying.live(50);
        let later_ms = u64::from(DAY_MS) * paying.shop.pick(&[0, 2, 15, 29, 400]);
        paying.shop.pair.apply(later_ms, Vec::new());
        paying.live(25);
        let pair = &paying.shop.pair;
        seen.add(pair);
        cases.extend(pair.model.payment_cases());
        let own = pair
            .model
            .commands()
            .iter()
            .filter(|it| matches!(it.0.kind, Kind::Settle | Kind::Access));
        answers.extend(own.flat_map(|(_, answers)| answers).map(|(_, answer)| answer));
    }
    let missing: Vec<_> = PaymentCase::ALL.iter().filter(|case| !cases.contains(*case)).collect();
    assert!(missing.is_empty(), "no run has reached {missing:?}");
    seen.require(&[
        (Kind::Settle, &[Confirmed, Already, WrongPhase, InUse, Invalid, Full, Busy]),
        (Kind::AnnouncePayment, &[Reserved, Already, AlreadyConfirmed, UnknownReservation]),
        (Kind::ReturnPurchase, &[Done, Already, WrongPhase, UnknownReservation]),
    ]);
    for &cause in RefundCause::ALL {
        let is_refund =
            |it: &Answer| *it == Answer::refund(it.as_of(), it.sequence(), cause, false);
        assert!(answers.iter().any(is_refund), "{cause:?}");
    }
    for &cause in UnknownCause::ALL {
        assert!(
            answers.iter().any(|it| *it == Answer::payment_unknown(it.as_of(), cause)),
            "{cause:?}"
        );
    }
    assert!(
        answers.iter().filter_map(DropRefusal::of).any(|it| it.fault == DropFault::BadPaymentHold)
    );
}

impl PayingShop {
    pub(super) fn new(seed: u64) -> Self {
        let mut shop = DropShop::new(seed);
        shop.pair.upgrade(FORMAT);
        let has_drops = !seed.is_multiple_of(4);
        let open = (1..=5).filter(|_| !has_drops || seed % 8 < 4);
        let puts = open.map(|id| PutProductCommand { stock: None, ..shop.put(id) }).collect();
        shop.pair.apply(0, vec![Batch::RecordCatalogue(vec![0]), Batch::PutProduct(puts)]);
        Self {
            shop,
            has_drops,
            payments: Vec::new(),
            decisions: BTreeMap::new(),
            overruled: BTreeSet::new(),
        }
    }

    /// Applies this many entries.
    fn live(&mut self, entries: usize) {
        for _ in 0..entries {
            let later_ms = self.shop.pick(&[0, 1, 10, 20, 50, 150]);
            if self.shop.one_in(5) {
                self.pay(later_ms);
            } else if self.shop.has_rooms && self.shop.one_in(8) {
                self.shop.join(later_ms);
            } else {
                let batches = self.next_batches();
                self.shop.sent.push(batches.clone());
                self.shop.pair.apply(later_ms, batches);
            }
            if self.shop.one_in(25) {
                self.shop.pair.reload();
            }
            let key = cart_order_id(&self.shop.recent_cart(), 1).id();
            self.shop.pair.model.compare_cart(key, &self.shop.pair.ledger).unwrap();
        }
    }

    fn next_batches(&mut self) -> Vec<Batch> {
        let shop = &mut self.shop;
        match shop.random.u32(..100) {
            0..8 if self.has_drops => shop.change_payment_terms(),
            8..26 if self.has_drops => shop.next_batches(),
            0..26 => shop.command(),
            26..38 => shop.announce_payment(),
            38..45 => shop.return_purchase(),
            45..48 => shop.cancel_as_staff(),
            48 => vec![Batch::ForgetPurchases(vec![1])],
            49 => shop.give_up_attempt(),
            50..53 => shop.fail_payment(),
            53..58 => shop.exchange_purchase(),
            58 => shop.ban_buyer(),
            _ => shop.change_purchase(),
        }
    }

    fn pay_many_times(&mut self) {
        let (item, _) = self.shop.payment();
        (0..20).for_each(|nth| self.settle(1, item, format!("further-{nth}")));
    }

    pub(super) fn pay(&mut self, later_ms: u64) {
        let shop = &mut self.shop;
        let repeated = shop.random.choice(&self.payments).filter(|_| shop.one_in(4)).cloned();
        let (item, id) = repeated.unwrap_or_else(|| shop.payment());
        self.settle(later_ms, item, id);
    }

    /// No payment may get both answers, even if the ledger and the model agree.
    fn settle(&mut self, later_ms: u64, item: SettleItem, id: String) {
        let keys = self.shop.keys();
        let answer = self.shop.pair.apply(later_ms, settle(item, &id, &keys))[0];
        self.payments.push((item, id.clone()));
        if answer.state() != ReservationState::None {
            let payment = (item.reference.cart(), id);
            let earlier = self.decisions.insert(payment.clone(), answer.state());
            if earlier.is_some_and(|state| state != answer.state()) {
                let is_overruled = item.is_anew() || self.overruled.contains(&payment);
                assert!(is_overruled, "{item:?} was {earlier:?}, and gets {answer:?}");
                self.overruled.insert(payment);
            }
        }
    }

    /// The cluster is lost after `live`, and its backup is from before.
    pub(super) fn lose_cluster(&mut self, live: impl Fn(&mut Self)) {
        let backup = self.shop.pair.backup();
        let last_known = self.shop.pair.ledger.sequence();
        live(self);
        let shop = &mut self.shop;
        let lost = std::mem::replace(&mut shop.pair, backup.restore());
        let later_ms = lost.now_ms().saturating_sub(shop.pair.now_ms());
        shop.pair.apply(later_ms, Vec::new());
        for frame in draw_record(shop, lost.model.events_after(last_known)).chunks(8) {
            shop.pair.apply(0, take_over(frame));
        }
        self.pay(0);
        let mut caught_up = ResumeItem::caught_up(0);
        if self.shop.one_in(2) {
            // The operator vouches for a record that can lack answers.
            caught_up = caught_up.with_catalogue();
            self.decisions.clear();
        }
        let resume = Batch::Resume(vec![caught_up, ResumeItem::new(500, true, true)]);
        self.shop.pair.apply(1, vec![resume]);
        self.shop.pair.reload();
        // Staff let the ledger decide a payment that has waited for the restore.
        let (item, id) = self.shop.payment();
        self.settle(0, SettleItem::new(item.reference, true), id);
    }
}

impl DropShop {
    /// Many offers have no quota. Some senders know only one of the two settings, or none.
    fn change_payment_terms(&mut self) -> Vec<Batch> {
        let name = self.drop_name();
        let mut change = self.next_change(name);
        for offer in change.offers.iter_mut().filter_map(|(_, offer)| offer.as_mut()) {
            offer.quota = self.pick(&[offer.quota, NO_QUOTA]);
        }
        let last_known = self.pick(&[0, 1, 2, 2, 2, 2]);
        change.terms.added = AddedTerms::default();
        if last_known >= 1 {
            change.terms.added.payment_hold_ms = self.pick(&[0, 100, 600]);
        }
        if last_known >= 2 {
            let longest_ms = 14 * DAY_MS + u32::from(self.one_in(4));
            change.terms.added.slow_payment_hold_ms = self.pick(&[0, 300, 1500, longest_ms]);
        }
        self.commit(
            name,
            &ChangeHead { last_known, ..ChangeHead::of(&change) }.pack_change(&change),
        )
    }
}
