//! The limits of the table of lots. The comparison with the model checks its rules.

use sluice_ledger::command::{CommandBatch, LineCommand};
use sluice_protocol::drops::{DropSubject, Packed, ReadDropItem};
use sluice_protocol::limits::{ADDRESS_BANS_MAX, LINE_LOTS_MAX};
use sluice_protocol::line::{JoinLineItem, JoinOnceItem};
use sluice_protocol::lots::{AddressBanItem, DoorJoinItem, JoinObstacle, JoinProofs, LotSummary};
use sluice_protocol::{Status, UserId};

use crate::ledger_support::drop_with_draws::{HOUR, OPENS_MS, plain_drop};
use crate::ledger_support::sale_with_line::{SaleWithLine, sale_name};

fn summary(sale: &SaleWithLine) -> LotSummary {
    let item = ReadDropItem::new(sale_name(), DropSubject::Lots, 0);
    LotSummary::from_packed(&sale.observed.ledger.read_drop(&item).unwrap().1).unwrap()
}

#[test]
fn a_full_table_asks_for_a_proof_evicts_nothing_and_ends_with_the_drop() {
    let mut change = plain_drop();
    change.terms.room.as_mut().unwrap().added.lots_per_address = 3;
    let mut sale = SaleWithLine::of_drop(&change);
    sale.go_to(OPENS_MS);
    let line_id = sale.view().id;
    let join = |user, address, has_captcha| {
        let once = JoinOnceItem::new(JoinLineItem::new(sale_name(), UserId(user), 0), 0);
        DoorJoinItem::new(
            once,
            address,
            line_id,
            JoinProofs { has_captcha, ..JoinProofs::default() },
        )
    };
    for first in (1..=LINE_LOTS_MAX as u64).step_by(512) {
        let address = |user| if user == 1 { 900 } else { user / 2 };
        let joins = (first..first + 512).map(|user| join(user, address(user), false));
        sale.apply_entry(vec![CommandBatch::JoinAtDoor(joins.collect())]);
    }
    sale.observed.reload();
    let full = summary(&sale);
    assert_eq!((full.is_full, full.leading.len(), full.leading[0]), (true, 10, (900, 3)));

    let newcomer = 1 << 40;
    let refused = sale.apply(CommandBatch::JoinAtDoor(vec![join(newcomer, newcomer, false)]));
    assert_eq!(JoinObstacle::from_answer(&refused), Some(JoinObstacle::AddressFull));
    sale.expect_done(CommandBatch::JoinAtDoor(vec![join(newcomer, newcomer, true)]));
    sale.expect_done(CommandBatch::JoinAtDoor(vec![join(1, 900, false)]));
    assert_eq!(summary(&sale), full);
    sale.now_ms = OPENS_MS + HOUR;
    sale.apply_entry(Vec::new());
    assert_eq!(summary(&sale).lots, 0);
}

#[test]
fn the_bans_of_a_line_have_a_limit() {
    let mut sale = SaleWithLine::of_drop(&plain_drop());
    let line_id = sale.view().id;
    for address in 0..=ADDRESS_BANS_MAX {
        let item = AddressBanItem::new(sale_name(), address as u64, line_id, true);
        let answer = sale.apply(CommandBatch::Lines(vec![LineCommand::BanAddress(item)]));
        let expected = if address < ADDRESS_BANS_MAX { Status::Done } else { Status::Invalid };
        assert_eq!(answer.status(), Some(expected));
    }
    sale.observed.reload();
    assert_eq!(summary(&sale).banned.len(), ADDRESS_BANS_MAX);
}
