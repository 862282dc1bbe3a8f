//! Shops whose carts wait for scarce units, beside all else that buyers and staff do.

use std::collections::BTreeSet;

use sluice_ledger::command::{CartTerms, CommandBatch as Batch, ConsumerGroupCommand};
use sluice_model::waits::open_waits;
use sluice_protocol::ban::{AddBanItem, BanTerms};
use sluice_protocol::cart::{CartStamp, cart_order_id};
use sluice_protocol::drops::{
    DropCalendar, DropSubject, ListObstacle, ListSummary, ListTerms, Packed, ProductPage,
    ReadDropItem, SteerAction, WaitingCartView,
};
use sluice_protocol::group::GroupNameItem;
use sluice_protocol::outcome::{CartOutcome, Outcome};
use sluice_protocol::sale::SaleName;
use sluice_protocol::waiting::ListStep;
use sluice_protocol::{ProductId, Status};

use super::days::{DropShop, steer};
use super::payments::PayingShop;
use crate::purchases::{cart, purchase, settle};
use crate::seeds;

/// The users of the waiting carts. The first four also send the other commands.
const USERS: u64 = 10;

#[test]
fn waiting_carts_follow_the_model_through_images_and_restores() {
    let mut steps = BTreeSet::new();
    let mut statuses = BTreeSet::new();
    for seed in seeds().step_by(3) {
        let mut paying = PayingShop::new(seed);
        paying.queue(10 + 50 * (seed as usize % 2));
        if seed % 7 < 2 {
            paying.lose_cluster(|it| it.queue(25));
        }
        paying.queue(80);
        paying.shop.pair.apply(0, steer(SaleName::new("a").unwrap(), &SteerAction::CallOff));
        paying.queue(3);
        let model = &paying.shop.pair.model;
        let events = model.events_after(0);
        open_waits(events).unwrap();
        steps.extend(events.iter().filter_map(|it| Some(it.0.of_list(&it.1)?.step)));
        let answers = model.commands().values().flatten();
        let outcomes = answers.filter_map(|it| CartOutcome::from_answer(&it.1));
        statuses.extend(outcomes.map(|it| it.report().status.name()));
    }
    assert_eq!(Vec::from_iter(steps), ListStep::ALL);
    for status in ["waiting", "already_waiting", "list_full", "no_list"] {
        assert!(statuses.contains(status), "{status}");
    }
}

/// The model has no say here.
#[test]
fn no_unit_is_free_for_a_waiting_cart_and_each_wait_ends_once() {
    let mut shortages = 0;
    for seed in seeds().filter(|seed| seed % 6 == 2) {
        let mut paying = PayingShop::new(seed);
        paying.shop.pair.must_agree = false;
        for _ in 0..90 {
            paying.queue(1);
            shortages += paying.shop.try_units_of_waiting_carts();
        }
        let pair = &mut paying.shop.pair;
        let groups = pair.ledger.groups().iter().map(|it| GroupNameItem::new(it.name()));
        let removals = groups.map(|it| ConsumerGroupCommand::remove(&it)).collect();
        pair.apply(0, vec![Batch::ConsumerGroups(removals)]);
        for name in ["a", "b", "c"] {
            pair.apply(0, steer(SaleName::new(name).unwrap(), &SteerAction::CallOff));
        }
        assert_eq!(open_waits(&pair.events).unwrap().pop_first(), None);
    }
    assert!(shortages > 0, "no cart has had to wait for units");
}

impl PayingShop {
    /// Applies this many entries. Some have several commands, so that one meets freed units.
    fn queue(&mut self, entries: usize) {
        for _ in 0..entries {
            let later_ms = self.shop.length_ms(&[0, 10, 20, 60]);
            let shop = &mut self.shop;
            if shop.one_in(8) {
                self.pay(later_ms);
                continue;
            }
            if shop.has_rooms && shop.one_in(5) {
                shop.join(later_ms);
            }
            let batches = (0..shop.pick(&[1, 2, 3])).flat_map(|_| shop.list_command()).collect();
            shop.pair.apply(later_ms, batches);
            if shop.one_in(25) {
                shop.pair.reload();
            }
            let key = cart_order_id(&shop.waiter().0, 1).id();
            if shop.pair.must_agree {
                shop.pair.model.compare_cart(key, &shop.pair.ledger).unwrap();
            }
        }
    }
}

impl DropShop {
    fn list_command(&mut self) -> Vec<Batch> {
        let name = self.drop_name();
        let batches = match self.random.u32(..100) {
            _ if self.sent.is_empty() => self.change_list(SaleName::new("a").unwrap()),
            _ if self.has_rooms && self.one_in(4) => self.visit(),
            0..6 => self.change_list(name),
            6..28 => self.next_batches(),
            28..30 => self.change_ban(),
            30..32 => self.announce_payment(),
            32..35 => self.return_purchase(),
            35..37 => self.visit(),
            37..40 => self.change_customer(),
            40..44 => self.change_purchase(),
            44..60 => self.contest_turn().unwrap_or_else(|| self.send_waiter()),
            _ => self.send_waiter(),
        };
        self.sent.push(batches.clone());
        batches
    }

    /// A cart and its usual user. Each user begins another cart from time to time.
    fn waiter(&mut self) -> (String, u64) {
        let user = self.random.u64(..USERS);
        (format!("w{user}-{}", (self.sent.len() as u64 + 9 * user) / 90), user)
    }

    fn send_waiter(&mut self) -> Vec<Batch> {
        let (name, user) = self.waiter();
        let usual = ([1, 1, 4, 1, 2][user as usize % 5], 1 + u32::from(user.is_multiple_of(3)));
        let mut order = purchase(&name, user, usual);
        match self.random.u32(..40) {
            0..6 => order.items = vec![self.item()],
            6..9 => order.user = self.user(),
            9..19 => order.keys = self.keys(),
            19 => order.items.push(self.item()),
            _ => {}
        }
        self.orders.push(order.clone());
        if self.one_in(7) {
            order.items = vec![(0, 0)];
        }
        let number = 1 + self.sent.len() as u64 / 8 + self.random.u64(..3);
        let stamps = [
            CartStamp::None,
            CartStamp::None,
            CartStamp::Revision(number),
            CartStamp::SentUs(number),
        ];
        let stamp = self.pick(&stamps);
        let terms = CartTerms::new(self.or_tagged(stamp), order.user).as_purchase();
        match self.one_in(5) {
            true => self.add_tickets(cart(&order, terms.with_deal(true), false)),
            false if self.one_in(15) => {
                cart(&order, terms.as_waiting().without_list_memory(), false)
            }
            false => cart(&order, terms.as_waiting(), false),
        }
    }

    /// Something happens to the user of a waiting cart. Then an offer of its product is declined,
    /// and a newcomer or a late payment wants the units.
    fn contest_turn(&mut self) -> Option<Vec<Batch>> {
        let events = self.pair.model.events_after(0).to_vec();
        let waiting = *self.random.choice(open_waits(&events).unwrap().into_values())?;
        let terms = |user| CartTerms::new(CartStamp::None, user).as_purchase();
        let hold = |name: &str, user, product| {
            cart(&purchase(name, user, (product, 1)), terms(user).with_deal(true), false)
        };
        let name = format!("rival-{}", self.new_id());
        let ban = BanTerms { until_ms: self.pair.now_ms() + 200, ..BanTerms::default() };
        let mut batches = match self.one_in(4) {
            true => vec![Batch::AddBan(vec![AddBanItem::new(waiting.user, ban)])],
            false => hold(&format!("second-{name}"), waiting.user.0, self.pick(&[2, 3, 5])),
        };
        let own = events.iter().filter(|it| it.0.product == waiting.product);
        let offer =
            own.filter_map(|it| it.0.of_list(&it.1)).rfind(|it| it.step == ListStep::Offered)?;
        batches.extend(cart(&purchase(offer.cart, 0, (0, 0)), terms(0), false));
        let (item, payment) = self.payment();
        batches.extend(match self.one_in(3) {
            true => settle(item, &payment, &[]),
            false => hold(&name, USERS + 1, waiting.product.0),
        });
        Some(batches)
    }

    fn change_list(&mut self, name: SaleName) -> Vec<Batch> {
        let mut change = self.next_change(name);
        let terms = &mut change.terms;
        if terms.list().is_none() || self.one_in(3) {
            let beacon = self.room().beacon;
            let closes_lead_ms = beacon.map_or(self.pick(&[0, 0, 100]), |_| 1100);
            let opens_lead_ms =
                closes_lead_ms + self.pick(&[0, 300, 9000, u64::MAX - closes_lead_ms]);
            if terms.list().is_none() && !self.one_in(3) {
                let opens_ms = self.pair.now_ms() + closes_lead_ms + self.length_ms(&[200, 500]);
                terms.calendar = DropCalendar::once(opens_ms, opens_ms + self.length_ms(&[2500]));
            }
            let answer_ms = self.length_ms(&[80, 200, 500]) as u32;
            terms.added.list = ListTerms {
                size: self.pick(&[4, 50, 50]),
                answer_ms,
                opens_lead_ms,
                closes_lead_ms,
                beacon,
            };
            terms.limit = self.pick(&[0, 1, 2, 2]);
            terms.added.has_usual_orders = self.one_in(3);
            terms.added.keeps_back = self.one_in(3);
            terms.added.shared_quota = self.pick(&[0, 0, 4]);
            terms.added.slow_payment_hold_ms = self.pick(&[0, 600]);
            terms.room.iter_mut().for_each(|room| room.added.turn_ms = self.pick(&[0, 3000]));
        } else if self.one_in(15) {
            terms.added.list = ListTerms::default();
        }
        for offer in change.offers.iter_mut().filter_map(|(_, offer)| offer.as_mut()) {
            offer.quota = self.pick(&[2, 3, 5]);
            if terms.added.shared_quota > 0 {
                offer.tiers.values_mut().for_each(|tier| tier.set_aside = 0);
            }
        }
        self.commit_added(name, &change)
    }

    /// A newcomer asks for the units of a cart that waits in the drop `a`, and must neither get
    /// them nor be deferred. Returns 1 if they are missing.
    fn try_units_of_waiting_carts(&mut self) -> usize {
        let Some(list) =
            self.read_of_a::<Vec<ListSummary>>(DropSubject::Lists, 0).into_iter().flatten().next()
        else {
            return 0;
        };
        let Some(product) = self.random.choice(&list.products).map(|it| it.id) else { return 0 };
        if list.obstacle == Some(ListObstacle::HeldUp) {
            let ledger = &self.pair.ledger;
            assert!(ledger.groups().iter().count() > 0 || ledger.settings().records_max < 100);
        }
        if list.obstacle.is_some() || !self.has_time_to_answer(product) {
            return 0;
        }
        let carts: Vec<WaitingCartView> =
            self.read_of_a(DropSubject::FirstCarts, product.0).unwrap();
        let units = carts.iter().map(|it| it.quantity).min().unwrap();
        let order = purchase("newcomer", USERS, (product.0, units));
        let terms = CartTerms::new(CartStamp::None, USERS).as_purchase().with_deal(true);
        let status = self.pair.apply(0, cart(&order, terms, false))[0].status();
        assert!(!matches!(status, Some(Status::Reserved | Status::Busy)), "{status:?}: {list:?}");
        usize::from(status == Some(Status::Insufficient))
    }

    fn has_time_to_answer(&self, product: ProductId) -> bool {
        let status = self.status(SaleName::new("a").unwrap()).unwrap();
        let round = status.round.unwrap();
        let page: ProductPage = self.read_of_a(DropSubject::Products(None), 0).unwrap();
        let offer = page.products.into_iter().find(|it| it.id == product).unwrap().offer.unwrap();
        let own_ms = round.opens_ms.saturating_add(offer.closes_after_ms.unwrap_or(u64::MAX));
        let answer_ms = u64::from(status.terms.unwrap().added.list.answer_ms);
        self.pair.now_ms() + answer_ms <= own_ms.min(round.closes_ms)
    }

    fn read_of_a<T: Packed>(&self, subject: DropSubject, from: u64) -> Option<T> {
        let item = ReadDropItem::new(SaleName::new("a").unwrap(), subject, from);
        let (_, bytes) = self.pair.ledger.read_drop(&item.with_added_settings()).ok()?;
        Some(T::from_packed(&bytes).unwrap())
    }
}
