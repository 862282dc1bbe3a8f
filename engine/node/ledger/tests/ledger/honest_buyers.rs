//! Buyers who do everything in time lose nothing. Each sale in the newest format is compared with
//! the model after each entry. Entries of format 1 must keep their losses, as in a stored log.

use proptest::prelude::*;
use sluice_ledger::command::{
    CancelCommand, ClaimCommand, CommandBatch, FORMAT, LineCommand, PutProductCommand,
    RaiseLimitsCommand, ReserveCommand, SaleCommand, StockChangeCommand, TicketVerdict,
};
use sluice_protocol::ban::{AddBanItem, BanTerms};
use sluice_protocol::line::{
    JoinLineItem, LineChange, LinePhase, PlaceClaims, PutLineItem, WaitStage,
};
use sluice_protocol::sale::{PutSaleItem, SaleChange, SaleProductItem};
use sluice_protocol::ticket::KeySecret;
use sluice_protocol::tier::{PutTierItem, TierTerms};
use sluice_protocol::{ProductId, Status, UserId};

use crate::ledger_support::commands::reserve_command;
use crate::ledger_support::sale_with_line::{
    HOLD_MS, ORDERING_KEY, SaleWithLine, TICKET_MS, WATCHED_RECORDS_MAX, WAVE_MS, sale_name,
};

fn set_aside(units: u64) -> TierTerms {
    TierTerms { set_aside: units, set_aside_until_ms: u64::MAX, ..TierTerms::default() }
}

/// Lets this many users without a tier join in one entry. They never come back.
fn add_crowd(sale: &mut SaleWithLine, users: u64) {
    let joins = (1000..1000 + users).map(|user| JoinLineItem::new(sale_name(), UserId(user), 0));
    sale.expect_done(CommandBatch::JoinLine(joins.collect()));
}

fn restock(id: u128, product: u64, quantity: u32) -> StockChangeCommand {
    StockChangeCommand { id, product, quantity }
}

/// Runs a sale in both formats, and returns the result of format 1 and that of the newest one.
fn old_and_new<T>(stock: u64, run: impl Fn(&mut SaleWithLine) -> T) -> [T; 2] {
    [1, FORMAT].map(|format| {
        let mut sale = SaleWithLine::watched(stock, 1, format);
        let result = run(&mut sale);
        if format == FORMAT {
            assert_eq!(sale.violation(), None);
        }
        result
    })
}

#[test]
fn the_rate_of_a_line_goes_first_to_users_with_set_aside_units() {
    let winners = old_and_new(50, |sale| {
        sale.change_line(LineChange { rate_per_minute: Some(90), ..LineChange::default() });
        sale.put_tier(1, set_aside(2));
        sale.start();
        let places: Vec<_> = (0..43).map(|user| sale.join(user, u8::from(user >= 40))).collect();
        sale.run_wave(&places)
    });
    assert_eq!(winners, [[0, 1, 2], [0, 40, 41]]);
}

/// The line notices a write-off at its next step, so the ticket can still move before that.
#[test]
fn a_ticket_whose_unit_is_written_off_ends_also_if_it_has_moved_since() {
    let hand_overs: [fn(&mut SaleWithLine, &PlaceClaims); 2] = [
        |sale, place| assert_eq!(sale.bind(place, 2).status(), Some(Status::Done)),
        |sale, place| assert!(sale.log_in(place, 2, 0).is_some()),
    ];
    for hand_over in hand_overs {
        let mut sale = SaleWithLine::watched(1, 1, FORMAT);
        sale.start();
        let place = sale.join(1, 0);
        assert_eq!(sale.run_wave(&[place]), [0]);
        sale.expect_done(CommandBatch::WriteOff(vec![restock(100, 1, 1)]));
        hand_over(&mut sale, &place);
        assert_eq!(sale.view().tickets, 1);
        sale.wait(250);
        assert_eq!(sale.view().tickets, 0);
        assert!(sale.violation().is_none(), "{:?}", sale.violation());
    }
}

#[test]
fn a_busy_line_calls_a_user_with_set_aside_units_at_any_distance() {
    let mut sale = SaleWithLine::watched(50, 1, FORMAT);
    sale.put_tier(1, set_aside(1));
    sale.start();
    sale.join(99, 1);
    for user in 1..=8 {
        let place = sale.join(user, 0);
        assert_eq!(sale.run_wave(&[place]).len(), 1);
    }
    // The model would be too slow for so many joins.
    sale.observed.model_check = None;
    let absent = vec![JoinLineItem::new(sale_name(), UserId(1), 0); 50_000];
    (0..42).for_each(|_| sale.expect_done(CommandBatch::JoinLine(absent.clone())));
    let member = sale.join(100, 1);
    sale.wait(250);
    assert_eq!(sale.claim(&member, 1).wait_stage(), Some(WaitStage::Applicant));
}

#[test]
fn the_first_user_of_a_tier_sees_the_others_ahead() {
    let ahead = old_and_new(5, |sale| {
        sale.start();
        add_crowd(sale, 1001);
        let place = sale.join(1, 1);
        let estimate = sale.view().estimate(&place, sale.now_ms);
        [estimate.ahead_min, sale.claim(&place, 1).numbers()[1]]
    });
    assert_eq!(ahead, [[0, 0], [1001, 1001]]);
}

#[test]
fn a_tier_that_has_run_ahead_still_sees_the_others_ahead() {
    let mut sale = SaleWithLine::watched(2, 1, FORMAT);
    sale.put_tier(1, set_aside(1));
    add_crowd(&mut sale, 1500);
    sale.start();
    let members = [1, 2].map(|user| sale.join(user, 1));
    assert_eq!(sale.run_wave(&members), [0]);
    let estimate = sale.view().estimate(&members[1], sale.now_ms).ahead.unwrap();
    assert!((1300..=1501).contains(&estimate), "{estimate}");
    assert_eq!(sale.claim(&members[1], 1).numbers()[1], estimate);
}

/// The first user's hold, which has the id 1, expires. Returns the place of the second user.
fn expire_first_hold(sale: &mut SaleWithLine) -> PlaceClaims {
    let places = sale.start_with_crowd(2);
    sale.run_wave(&places[..1]);
    sale.reserve(&places[0], 1);
    sale.wait(HOLD_MS + 250);
    places[1]
}

fn confirm(sale: &mut SaleWithLine) -> Option<Status> {
    sale.apply(CommandBatch::Confirm(vec![1])).status()
}

#[test]
fn a_late_confirm_takes_no_promised_unit() {
    let statuses = old_and_new(1, |sale| {
        let next = expire_first_hold(sale);
        assert_eq!(sale.run_wave(&[next]), [0]);
        let confirmed = confirm(sale);
        sale.wait(250);
        [confirmed, sale.reserve(&next, 1).status()].map(Option::unwrap)
    });
    assert_eq!(statuses[0], [Status::Confirmed, Status::BadTicket]);
    assert_eq!(statuses[1], [Status::Expired, Status::Reserved]);
}

#[test]
fn a_late_confirm_takes_only_spare_units_from_an_applicant_or_a_closed_sale() {
    for (stock, expected) in [(1, Status::Expired), (2, Status::Confirmed)] {
        for closes in [false, true] {
            let mut sale = SaleWithLine::watched(stock, 1, FORMAT);
            let next = expire_first_hold(&mut sale);
            assert_eq!(sale.claim(&next, 1).wait_stage(), Some(WaitStage::Applicant));
            if closes {
                sale.expect_done(CommandBatch::Sales(vec![SaleCommand::Close(sale_name())]));
            }
            assert_eq!(confirm(&mut sale), Some(expected));
        }
    }
}

/// Changes the opening time and the hold time of a product.
fn put_product(product: u64, stock: Option<u64>, opens_ms: u64) -> PutProductCommand {
    PutProductCommand {
        product,
        stock,
        opens_ms,
        closes_ms: 0,
        per_user_limit: 2,
        hold_ms: 1500,
        flags: 0,
    }
}

#[test]
fn a_ticket_keeps_its_unit_while_the_product_is_postponed() {
    let mut sale = SaleWithLine::watched(1, 1, FORMAT);
    let next = expire_first_hold(&mut sale);
    sale.run_wave(&[next]);
    let opens_ms = sale.now_ms + 2 * TICKET_MS;
    sale.expect_done(CommandBatch::PutProduct(vec![put_product(1, None, opens_ms)]));
    sale.wait(TICKET_MS);
    assert_eq!(sale.view().phase, LinePhase::Paused);
    assert_eq!(confirm(&mut sale), Some(Status::Expired));
    sale.wait(TICKET_MS);
    assert_eq!(sale.reserve(&next, 1).status(), Some(Status::Reserved));
}

#[test]
fn no_wave_or_ticket_runs_out_while_the_disk_is_full() {
    let mut sale = SaleWithLine::watched(2, 1, FORMAT);
    let places = sale.start_with_crowd(3);
    sale.run_wave(&places[..1]);
    sale.wait(TICKET_MS - WAVE_MS);
    sale.claim(&places[2], 1);
    sale.wait(WAVE_MS - 250);
    for _ in 0..2 * TICKET_MS / 250 {
        sale.now_ms += 250;
        sale.apply_entry(vec![CommandBatch::PauseLines]);
    }
    assert_eq!(sale.view().phase, LinePhase::Paused);
    // The users were told to try again after a second.
    sale.wait(1250);
    assert_eq!(sale.reserve(&places[0], 1).status(), Some(Status::Reserved));
    assert_eq!(sale.run_wave(&places), [1]);
    assert_eq!(sale.violation(), None);
}

#[test]
fn no_ticket_runs_out_while_the_ledger_is_full() {
    let mut sale = SaleWithLine::watched(1, 1, FORMAT);
    let places = sale.start_with_crowd(1);
    sale.run_wave(&places);
    let ids = 100..100 + u128::from(WATCHED_RECORDS_MAX);
    sale.expect_done(CommandBatch::Restock(ids.map(|id| restock(id, 1, 1)).collect()));
    assert_eq!(sale.reserve(&places[0], 1).status(), Some(Status::Full));
    sale.wait(2 * TICKET_MS);
    let limits = RaiseLimitsCommand { records_max: 1000, retention_ms: 0 };
    sale.expect_done(CommandBatch::RaiseLimits(vec![limits]));
    assert_eq!(sale.reserve(&places[0], 1).status(), Some(Status::Reserved));
}

#[test]
fn a_sale_that_opens_again_during_early_access_admits_only_the_tier() {
    let winners = old_and_new(5, |sale| {
        sale.put_tier(1, TierTerms { early_ms: 15_000, ..TierTerms::default() });
        let places = [0, 1].map(|tier| sale.join(tier.into(), tier));
        sale.wait(5000);
        for command in [SaleCommand::Close, SaleCommand::Open, SaleCommand::Open] {
            sale.expect_done(CommandBatch::Sales(vec![command(sale_name())]));
            sale.wait(500);
        }
        sale.run_wave(&places)
    });
    assert_eq!(winners, [vec![0, 1], vec![1]]);
}

/// A random command: its kind, and two numbers that select its fields.
type Action = (u8, u8, u8);

/// Turns random numbers into the commands of operators.
fn operator_command(sale: &SaleWithLine, (kind, first, second): Action, id: u128) -> CommandBatch {
    let (name, product) = (sale_name(), u64::from(first % 8 / 7) + 1);
    let soon_ms = sale.now_ms + 20 * u64::from(second);
    let change_sale = |command| CommandBatch::Sales(vec![command]);
    match kind % 16 {
        0..3 => CommandBatch::Restock(vec![restock(id, product, u32::from(second % 3) + 1)]),
        3 => CommandBatch::WriteOff(vec![restock(id, product, 1)]),
        4 | 5 => {
            let terms = TierTerms {
                early_ms: u64::from(second % 3) * 2000,
                per_user_limit: (first % 3).into(),
                set_aside: (second % 4).into(),
                set_aside_until_ms: soon_ms + 5000,
            };
            CommandBatch::PutTier(vec![PutTierItem::new(ProductId(product), 1 + first % 2, terms)])
        }
        6 => change_sale(SaleCommand::Close(name)),
        7..10 => change_sale(SaleCommand::Open(name)),
        10 => {
            let change = SaleChange { opens_ms: Some(soon_ms), ..SaleChange::default() };
            change_sale(SaleCommand::Put(PutSaleItem::new(name, change)))
        }
        11 => {
            let terms = BanTerms { until_ms: soon_ms, reason: 1, cancels_holds: false };
            CommandBatch::AddBan(vec![AddBanItem::new(UserId((first % 32).into()), terms)])
        }
        12 if second < 80 => {
            change_sale(SaleCommand::AddProduct(SaleProductItem::new(name, ProductId(2))))
        }
        12 => change_sale(SaleCommand::RemoveProduct(SaleProductItem::new(name, ProductId(2)))),
        14 => CommandBatch::PutProduct(vec![put_product(product, None, soon_ms)]),
        13 if second < 20 => CommandBatch::Lines(vec![LineCommand::Remove(name)]),
        _ => {
            let change = LineChange {
                rate_per_minute: Some(20 + u32::from(first)),
                wave_ms: Some(490 + 8 * u32::from(second)),
                ..LineChange::default()
            };
            let item = PutLineItem::new(name, change, KeySecret([1; 32]), ORDERING_KEY);
            CommandBatch::Lines(vec![LineCommand::Put(item)])
        }
    }
}

/// Turns random numbers into a command. `places` are all places so far, and `ids` all holds.
fn command(
    sale: &mut SaleWithLine,
    places: &[PlaceClaims],
    ids: &[u128],
    action: Action,
) -> CommandBatch {
    let (kind, first, second) = action;
    sale.last_id += 1;
    let view = sale.observed.ledger.line(sale_name());
    let draw = view.and_then(|view| view.draw());
    let chosen =
        places.iter().rev().skip(usize::from(first % 8)).take(usize::from(1 + second % 12));
    let hold = ids.iter().rev().nth(usize::from(first % 4)).copied().unwrap_or(1);
    match kind {
        0..40 => {
            let user = u64::from(first % 32);
            CommandBatch::JoinLine(vec![JoinLineItem::new(
                sale_name(),
                UserId(user),
                first % 32 % 3,
            )])
        }
        40..140 => {
            let claim = |place: &PlaceClaims| ClaimCommand {
                name: place.sale,
                line_id: place.line_id,
                user: place.user.0,
                // This entry can draw the order, and no two users have the same position.
                position: draw.as_ref().map_or(place.user.0, |draw| place.position(draw)),
                quantity: 1 + u32::from(second / 100),
                tier: place.tier,
            };
            CommandBatch::Claim(chosen.take(if kind < 90 { 1 } else { 12 }).map(claim).collect())
        }
        140..190 => {
            let (product, quantity) = (1 + u64::from(second / 230), 1 + u32::from(first / 200));
            let first_id = (sale.last_id << 8) + (1 << 32);
            let reserve = |(place, number): (&PlaceClaims, u128)| ReserveCommand {
                ticket: TicketVerdict::Valid(place.tier),
                ..reserve_command(first_id + number, product, place.user.0, quantity)
            };
            CommandBatch::Reserve(chosen.zip(0..).map(reserve).collect())
        }
        190..215 => CommandBatch::Confirm(vec![hold]),
        215..220 => CommandBatch::Cancel(vec![CancelCommand { id: hold, reason: 0 }]),
        _ => operator_command(sale, (kind, first, second), sale.last_id),
    }
}

fn run_random_sale(stock: u64, entries: &[(u64, bool, Vec<Action>)]) {
    let mut sale = SaleWithLine::watched(stock, 2, FORMAT);
    let products = vec![put_product(1, None, 0), put_product(2, Some(3), 0)];
    sale.expect_done(CommandBatch::PutProduct(products));
    sale.change_sale(SaleChange { opens_ms: Some(5000), ..SaleChange::default() });
    let (mut places, mut ids) = (Vec::new(), Vec::new());
    for (delay_ms, is_disk_full, actions) in entries {
        sale.now_ms += delay_ms;
        let mut batches: Vec<_> =
            actions.iter().map(|it| command(&mut sale, &places, &ids, *it)).collect();
        batches.extend(is_disk_full.then_some(CommandBatch::PauseLines));
        let mut answers = sale.apply_entry(batches.clone()).into_iter();
        for batch in &batches {
            for (at, answer) in answers.by_ref().take(batch.len()).enumerate() {
                match (batch, answer.status()) {
                    (CommandBatch::JoinLine(items), Some(Status::Done)) => {
                        places.push(sale.place(items[at].user().0, items[at].tier, answer));
                    }
                    (CommandBatch::Reserve(items), Some(Status::Reserved)) => {
                        ids.push(items[at].id);
                    }
                    _ => {}
                }
            }
        }
        assert_eq!(sale.violation(), None);
    }
    sale.observed.reload();
}

proptest! {
    #![proptest_config(ProptestConfig { cases: ProptestConfig::default().cases / 8, ..ProptestConfig::default() })]

    #[test]
    fn random_sales_agree_with_the_model_and_harm_no_buyer(
        stock in 1..8_u64,
        entries in prop::collection::vec(
            (
                prop_oneof![8 => 0..300_u64, 4 => 0..1000_u64, 1 => 1400..3000_u64],
                prop::bool::weighted(0.01),
                prop_oneof![4 => prop::collection::vec(any::<Action>(), 1), 1 => prop::collection::vec(any::<Action>(), 0..4)],
            ),
            1..300,
        ),
    ) {
        run_random_sale(stock, &entries);
    }
}
