//! Whole sales with many products, in virtual time: how long they take, and what a claim costs.

use std::collections::{BTreeMap, BTreeSet};

use sluice_ledger::Ledger;
use sluice_ledger::command::{ClaimCommand, CommandBatch, ReserveCommand, TicketVerdict};
use sluice_protocol::line::{JoinLineItem, LineChange, WishObstacle};
use sluice_protocol::{Answer, Status, UserId};

use crate::ledger_support::apply_unobserved;
use crate::ledger_support::commands::reserve_command;
use crate::ledger_support::sale_with_line::{START_MS, SaleWithLine, sale_name, wish_command};

const USERS: u64 = 4096;
const STOCK: u64 = 200;
const POLL_MS: u64 = 500;

/// A started sale without the checks after each entry, and the claims of its crowd in their order.
struct CrowdedSale {
    ledger: Ledger,
    now_ms: u64,
    claims: Vec<ClaimCommand>,
}

impl CrowdedSale {
    fn new(stocks: &[u64], users: u64, rate_per_minute: u32) -> Self {
        let mut sale = SaleWithLine::new(stocks[0], 1);
        sale.change_line(LineChange {
            rate_per_minute: Some(rate_per_minute),
            ..Default::default()
        });
        let joins = (1..=users).map(|user| JoinLineItem::new(sale_name(), UserId(user), 0));
        let answers = sale.apply_entry(vec![CommandBatch::JoinLine(joins.collect())]);
        sale.now_ms = START_MS - 250;
        sale.add_products(&stocks[1..], 1);
        sale.start();
        let places = answers.into_iter().zip(1..).map(|(answer, user)| sale.place(user, 0, answer));
        let mut claims: Vec<_> = places.map(|place| sale.claim_command(&place, 1)).collect();
        claims.sort_by_key(|claim| claim.position);
        Self { ledger: sale.observed.ledger, now_ms: sale.now_ms, claims }
    }

    fn apply(&mut self, batch: CommandBatch) -> Vec<Answer> {
        apply_unobserved(&mut self.ledger, self.now_ms, vec![batch]).answers
    }
}

/// Each size has half the demand of the one before it. The last two have more units than users.
fn size_of_user(user: u64, sizes: u64) -> u64 {
    sizes.min(u64::from(user.trailing_zeros()) + 1)
}

/// Sells the stock in this many sizes, checks who gets it, and returns the time. Of every ten
/// users, `quitters` let the hold expire.
fn sell(sizes: u64, rate_per_minute: u32, quitters: u64) -> u64 {
    let mut sale = CrowdedSale::new(&vec![STOCK / sizes; sizes as usize], USERS, rate_per_minute);
    let (mut left, mut winners) = (BTreeMap::new(), BTreeSet::new());
    let pays = |user: &u64| user % 1009 % 10 >= quitters;
    for user in sale.claims.iter().map(|claim| claim.user).filter(pays) {
        if let units @ 1.. = left.entry(size_of_user(user, sizes)).or_insert(STOCK / sizes) {
            *units -= 1;
            winners.insert(user);
        }
    }
    let mut waiting: BTreeMap<_, _> = sale.claims.iter().map(|it| (it.position, *it)).collect();
    loop {
        sale.apply(CommandBatch::Confirm(Vec::new()));
        let called_below = sale.ledger.line(sale_name()).unwrap().tiers[0].called_below;
        // The last users are the fastest.
        let called: Vec<_> = waiting.range(..called_below).rev().map(|(_, it)| *it).collect();
        let wishes =
            called.iter().map(|it| wish_command(*it, &[(size_of_user(it.user, sizes), 1)]));
        let answers = sale.apply(CommandBatch::Wish(wishes.collect()));
        for (ClaimCommand { user, position, .. }, answer) in called.into_iter().zip(answers) {
            if answer.status() == Some(Status::Done) {
                let reserve = reserve_command(user.into(), size_of_user(user, sizes), user, 1);
                let reserve = ReserveCommand { ticket: TicketVerdict::Valid(0), ..reserve };
                let answer = sale.apply(CommandBatch::Reserve(vec![reserve]))[0];
                assert_eq!(answer.status(), Some(Status::Reserved), "each ticket finds its size");
                if pays(&user) {
                    sale.apply(CommandBatch::Confirm(vec![user.into()]));
                    assert!(winners.remove(&user), "user {user} has overtaken another");
                }
            } else {
                assert_eq!(answer.status(), Some(Status::Queueing), "user {user} was not told");
                if answer.wish_obstacle().is_none_or(WishObstacle::is_worth_waiting) {
                    continue;
                }
            }
            waiting.remove(&position);
        }
        if winners.is_empty() {
            return sale.now_ms - START_MS;
        }
        assert!(sale.now_ms < 600_000, "these users have got nothing: {winners:?}");
        sale.now_ms += POLL_MS;
    }
}

#[test]
fn ten_sizes_sell_in_the_drawn_order_in_at_most_twice_the_time_of_one_product() {
    for (rate_per_minute, quitters) in [(6000, 0), (600, 0), (1500, 2)] {
        let [one, ten] = [1, 10].map(|sizes| sell(sizes, rate_per_minute, quitters));
        println!("{rate_per_minute}/min, {quitters} of 10 quit: {one} ms and {ten} ms");
        assert!(ten <= 2 * one);
    }
}

#[test]
fn a_claim_reads_no_more_products_in_a_larger_sale() {
    let [few, many] = [1, 16_384].map(|products| {
        // Only the last product has units, so a search for one would read all.
        let mut stocks = vec![0; products];
        stocks[products - 1] = 100;
        let mut sale = CrowdedSale::new(&stocks, 2, 6000);
        let plain = CommandBatch::Claim(vec![ClaimCommand { quantity: 2, ..sale.claims[0] }]);
        let named = CommandBatch::Wish(vec![wish_command(sale.claims[1], &[(products as u64, 1)])]);
        [plain, named].map(|batch| {
            let before = sale.ledger.products_read_by_rooms();
            let stage = sale.apply(batch)[0].wait_stage();
            assert_eq!(stage, Some(sluice_protocol::line::WaitStage::Applicant));
            sale.ledger.products_read_by_rooms() - before
        })
    });
    assert!(few[1] > 0);
    assert_eq!(many, [16, few[1]]);
}
