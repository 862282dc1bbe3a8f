//! The carts of a frame share their refusals. A twin gets each cart in a frame of its own, and so
//! decides it alone.

use proptest::prelude::*;
use proptest::test_runner::RngSeed;
use sluice_core::frontend::ReplyTarget;
use sluice_protocol::Status::{Insufficient, Reserved};
use sluice_protocol::ban::{AddBanItem, BanTerms, UserIdItem};
use sluice_protocol::drops::{
    DropCalendar, DropChange, DropTerms, OfferTerms, SteerAction, SteerSaleItem,
};
use sluice_protocol::operation::RequestItems;
use sluice_protocol::request::StockChangeItem;
use sluice_protocol::sale::{RateLimit, SaleName};
use sluice_protocol::staff::RefusalReply;
use sluice_protocol::text::TextList;
use sluice_protocol::{Answer, ProductId, ReservationId, UserId};

use crate::support::carts::{self, CartLine, with_frame};
use crate::support::cluster::TestCluster;
use crate::support::{START_MS, TestNode, status};

const USERS: u64 = 24;

#[derive(Clone, Debug)]
enum ShopStep {
    /// Both twins get it alone.
    Hold(Box<CartLine>),
    Rush(Vec<CartLine>),
    Ban(u64),
    Steer(SteerAction),
    PassTicks(usize),
}

fn cart(name: u64, product: u64) -> CartLine {
    carts::cart(name, product, name, 1)
}

fn send_to(node: &mut TestNode, connection: u64, correlation: u64, carts: &[CartLine]) {
    with_frame(carts, |items, texts| {
        let texts = texts.iter().copied().collect::<TextList>().into();
        let operation = items.operation();
        let target = ReplyTarget { connection, correlation, operation, arrived_us: 0 };
        node.frontend.submit_with_texts(target, (items, texts), 0, node.now);
    });
    node.replies.extend(node.frontend.drain_replies());
}

/// Products 1 and 2 are scarce, 3 is not, 4 is in no drop, and 5 does not exist.
struct TestShop {
    cluster: TestCluster,
    leader: u64,
}

impl TestShop {
    fn new(nodes: u64, terms: DropTerms) -> Self {
        let mut cluster = TestCluster::new(nodes, u64::MAX);
        let leader = cluster.leader();
        cluster.pass_ticks(20);
        for (product, stock) in [(1, 2), (2, 3), (3, 10_000), (4, 1)] {
            cluster.put(product, stock);
        }
        let offers = [(1_u64, 9), (2, 1), (3, 10_000)];
        let offers = offers.map(|(product, quota)| (product.into(), Some(OfferTerms::new(quota))));
        cluster.put_drop(name().as_str(), &DropChange { offers: offers.into(), ..terms.into() });
        Self { cluster, leader }
    }

    fn node(&mut self) -> &mut TestNode {
        self.cluster.node(self.leader)
    }

    /// All frames arrive before the node runs.
    fn hold(&mut self, carts: &[CartLine], frame_len: usize) -> Vec<Answer> {
        let frames = (1 << 40..).zip(carts.chunks(frame_len));
        frames.clone().for_each(|(number, carts)| send_to(self.node(), 1, number, carts));
        self.cluster.run_until_idle();
        self.cluster.pass_ticks(2);
        frames.flat_map(|(number, _)| self.node().reply(number).unwrap().to_rows()).collect()
    }

    fn take(&mut self, step: &ShopStep, frame_len: usize) -> Vec<Answer> {
        let leader = self.leader;
        vec![match step {
            ShopStep::Hold(cart) => return self.hold(&[**cart], 1),
            ShopStep::Rush(carts) => return self.hold(carts, frame_len),
            ShopStep::Ban(user) => {
                let ban = AddBanItem::new(UserId(*user), BanTerms::default());
                self.cluster.request(leader, RequestItems::AddBan(&[ban]))
            }
            ShopStep::Steer(action) => {
                let item = SteerSaleItem::new(name(), action).unwrap();
                self.cluster.request(leader, RequestItems::SteerSale(&item))
            }
            ShopStep::PassTicks(ticks) => {
                self.cluster.pass_ticks(*ticks);
                return Vec::new();
            }
        }]
    }

    fn told_to_support(&mut self) -> Vec<(u64, ProductId, Option<sluice_protocol::Status>)> {
        let of_user = |user| {
            let frame =
                self.node().send(RequestItems::ListRefusals(&UserIdItem::new(UserId(user))));
            let rows: Vec<RefusalReply> = self.node().reply(frame).unwrap().to_rows();
            rows.into_iter().map(move |row| (user, row.product(), row.status()))
        };
        (1..=USERS).flat_map(of_user).collect()
    }
}

fn name() -> SaleName {
    SaleName::new("air").unwrap()
}

fn open_drop() -> DropTerms {
    DropTerms::new(DropCalendar::once(START_MS, START_MS + 600_000))
}

fn any_cart() -> impl Strategy<Value = CartLine> {
    (1..=USERS, 0..3_u64, 1..=5_u64, prop_oneof![6 => Just(1), 1 => 0..4_u32], any::<bool>())
        .prop_map(|(user, nth, product, units, asks_deal)| CartLine {
            asks_deal: asks_deal && units > 0,
            ..carts::cart(user + 100 * nth, product, user, units)
        })
}

/// Carts that could pass one another would get different answers in any case. So each user has
/// one, and only the cart that is alone takes or frees scarce units.
fn any_step() -> impl Strategy<Value = ShopStep> {
    let rush = prop::collection::vec(any_cart(), 2..60).prop_map(|mut carts| {
        carts.sort_by_key(|it| it.user);
        carts.dedup_by_key(|it| it.user);
        ShopStep::Rush(carts)
    });
    let testers = vec![UserId(3), UserId(5), UserId(8)];
    let actions = [
        SteerAction::Pause { message: String::new() },
        SteerAction::Resume,
        SteerAction::Resume,
        SteerAction::BeginTrial { testers, wait_ms: 0, length_ms: 60_000 },
    ];
    prop_oneof![
        3 => any_cart().prop_map(|cart| ShopStep::Hold(Box::new(cart))),
        6 => rush,
        1 => (1..=USERS).prop_map(ShopStep::Ban),
        2 => prop::sample::select(actions.to_vec()).prop_map(ShopStep::Steer),
        1 => (1..40_usize).prop_map(ShopStep::PassTicks),
    ]
}

/// A hold has its place in the log, which depends on the frames.
fn shown(answers: Vec<Answer>) -> Vec<String> {
    let show = |it: Answer| match status(it) as u8 {
        16.. => format!("{:?}", it.without_position()),
        _ => format!("{:?}", it.status()),
    };
    answers.into_iter().map(show).collect()
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

    #[test]
    fn each_cart_of_a_frame_gets_the_answer_that_it_would_get_alone(
        (is_cluster, has_rate, has_usual_orders) in any::<(bool, bool, bool)>(),
        (limit, unpaid_holds, opens_s) in (0..3_u32, 0..3_u32, prop_oneof![Just(0), Just(3600_u64)]),
        steps in prop::collection::vec(any_step(), 12),
    ) {
        let opens_ms = START_MS + 1000 * opens_s;
        let calendar = DropCalendar::once(opens_ms, opens_ms + 600_000);
        let mut terms = DropTerms { limit, unpaid_holds, ..DropTerms::new(calendar) };
        terms.added.has_usual_orders = has_usual_orders;
        if has_rate {
            terms.user_rate = RateLimit { requests: 1, period_ms: 600_000, burst: 3 };
        }
        let mut twins = [(); 2].map(|()| TestShop::new(if is_cluster { 3 } else { 1 }, terms.clone()));
        for mut step in steps {
            if let ShopStep::Rush(carts) = &mut step {
                carts.retain(|it| it.cart < 100 || it.product == 3);
                for twin in &mut twins {
                    let others = [1, 1, 2, 2, 2, 4].into_iter().zip(1000..);
                    twin.hold(&Vec::from_iter(others.map(|(product, name)| cart(name, product))), 1);
                }
            }
            let [together, alone] = &mut twins;
            prop_assert_eq!(shown(together.take(&step, 64)), shown(alone.take(&step, 1)), "{:?}", step);
        }
        let [together, alone] = &mut twins;
        prop_assert_eq!(together.told_to_support(), alone.told_to_support());
        prop_assert_eq!(alone.node().frontend.counts().refused_alike, 0);
    }
}

#[test]
fn a_crowd_is_decided_once_and_only_after_a_read_index_that_began_after_it() {
    let mut shop = TestShop::new(3, open_drop());
    assert_eq!(status(shop.hold(&[cart(1, 2)], 1)[0]), Reserved);
    let crowd = Vec::from_iter((10..60).map(|name| cart(name, 2)));
    for round in 1..3 {
        send_to(shop.node(), 1, 7, &crowd);
        shop.node().run_until_idle();
        assert!(shop.node().reply(7).is_none());
        shop.cluster.run_until_idle();
        assert!(shop.node().answers(7).into_iter().all(|it| status(it) == Insufficient));
        let counts = shop.node().frontend.counts();
        assert_eq!((counts.refused_alike, counts.sent_to_ledger), (49 * round, 0));
    }
}

#[test]
fn a_crowd_gets_the_units_that_have_come_while_it_has_waited() {
    let mut shop = TestShop::new(3, open_drop());
    shop.hold(&[cart(1, 4)], 1);
    let restock = StockChangeItem::new(ReservationId(9), ProductId(4), 5);
    shop.node().send(RequestItems::Restock(&[restock]));
    shop.node().run_until_idle();
    let answers = shop.hold(&Vec::from_iter((10..30).map(|name| cart(name, 4))), 64);
    let statuses = Vec::from_iter(answers.into_iter().map(status));
    assert_eq!(statuses, [[Reserved; 5].as_slice(), &[Insufficient; 15]].concat());
}

#[test]
fn a_deferred_cart_does_not_keep_the_answers_of_a_shared_frame() {
    for connection in [1, ReplyTarget::SHARED] {
        let mut shop = TestShop::new(1, open_drop());
        let node = shop.node();
        // The last unit is in flight, because the disk does not sync.
        send_to(node, 1, 6, &[cart(1, 4)]);
        send_to(node, connection, 7, &[cart(2, 4), CartLine { units: 3, ..cart(3, 1) }]);
        node.drive();
        assert!(node.reply(7).is_none());
        node.pass_ms(25);
        node.drive();
        let answers = node.reply(7).map(|it| it.to_rows::<Answer>());
        let seen = answers.map(|it| (it[0], status(it[1])));
        let put_off = (Answer::busy(Answer::PUT_OFF_RETRY_MS), Insufficient);
        assert_eq!(seen, (connection == ReplyTarget::SHARED).then_some(put_off));
    }
}
