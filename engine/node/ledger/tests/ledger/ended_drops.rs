//! The names that removed drops leave for doors.

use sluice_ledger::Ledger;
use sluice_ledger::command::{CommandBatch, FORMAT, SaleCommand};
use sluice_ledger::hash_key::HashKey;
use sluice_ledger::settings::LedgerSettings;
use sluice_protocol::drops::{
    CommitDropItem, DropChange, DropPartItem, DropSubject, DropTerms, ENDED_DROPS_MAX, EndedDrop,
    Packed, ReadDropItem, SteerAction,
};
use sluice_protocol::sale::{SaleChange, SaleName};
use sluice_protocol::ticket::KeySecret;

use crate::ledger_support::drop_with_draws::{HOUR, OPENS_MS, open_from, plain_drop};
use crate::ledger_support::sale_with_line::{SaleWithLine, sale_name};
use crate::ledger_support::{apply_unobserved, load, sections};

fn was_room_on(ledger: &Ledger, name: SaleName) -> Option<bool> {
    let (_, bytes) = ledger.read_drop(&ReadDropItem::new(name, DropSubject::Ended, 0)).ok()?;
    Some(EndedDrop::from_packed(&bytes).unwrap().was_room_on)
}

fn remains_on_day_91(sale: &mut SaleWithLine) -> Option<bool> {
    sale.now_ms = OPENS_MS + 91 * 24 * HOUR;
    sale.apply_entry(Vec::new());
    sale.observed.reload();
    assert!(sale.observed.ledger.sale_named(sale_name()).is_none());
    was_room_on(&sale.observed.ledger, sale_name())
}

#[test]
fn a_drop_leaves_its_name_unless_it_needed_tickets_without_a_room() {
    let mut sale = SaleWithLine::of_drop(&plain_drop());
    sale.steer(&SteerAction::RoomOff);
    assert_eq!(remains_on_day_91(&mut sale), Some(false));
    for (needs_ticket, remains) in [(false, Some(false)), (true, None)] {
        let terms = DropTerms { needs_ticket, ..DropTerms::new(open_from(OPENS_MS)) };
        let mut sale = SaleWithLine::of_drop(&DropChange { terms, ..plain_drop() });
        assert_eq!(remains_on_day_91(&mut sale), remains);
    }
}

/// One replica can load an image of a newer format, while the others replay the log.
#[test]
fn the_format_of_the_entry_decides_and_not_that_of_an_image() {
    for (format, remains) in [(4, None), (FORMAT, Some(true))] {
        let mut sale = SaleWithLine::of_drop(&plain_drop());
        sale.observed.format = format;
        assert_eq!(remains_on_day_91(&mut sale), remains);
    }
}

#[test]
fn a_sale_takes_the_name_of_an_ended_drop_for_good() {
    let mut sale = SaleWithLine::of_drop(&plain_drop());
    assert_eq!(remains_on_day_91(&mut sale), Some(true));
    sale.change_sale(SaleChange::default());
    assert_eq!(was_room_on(&sale.observed.ledger, sale_name()), None);
    sale.expect_done(CommandBatch::Sales(vec![SaleCommand::Remove(sale_name())]));
    assert_eq!(was_room_on(&sale.observed.ledger, sale_name()), None);
}

#[test]
fn a_full_list_loses_the_name_whose_last_drop_was_removed_first() {
    let mut ledger = Ledger::new(LedgerSettings::default(), HashKey::new(1));
    let name = |number: usize| SaleName::new(&format!("drop-{number}")).unwrap();
    let bytes = DropChange::from(DropTerms::new(open_from(OPENS_MS))).to_packed();
    for number in (0..ENDED_DROPS_MAX).chain([0, 3, ENDED_DROPS_MAX]) {
        let commit = CommitDropItem::new(name(number), 0, 1, bytes.len(), KeySecret([1; 32]));
        let batches = vec![
            CommandBatch::StageDrop(DropPartItem::split(1, &bytes)),
            CommandBatch::CommitDrop(vec![commit]),
            CommandBatch::Sales(vec![SaleCommand::Remove(name(number))]),
        ];
        apply_unobserved(&mut ledger, 1000, batches);
    }
    let loaded = load(&sections(&mut ledger), 2).unwrap();
    let is_known = |number| was_room_on(&loaded, name(number)).is_some();
    assert_eq!([0, 1, 2, 3, ENDED_DROPS_MAX].map(is_known), [true, false, true, true, true]);
}
