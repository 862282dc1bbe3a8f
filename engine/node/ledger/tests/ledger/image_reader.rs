//! Tests reading an image without loading it, as stock statements do. The rows must equal the
//! ledger's own data. Sections that do not form one complete image must be rejected.

use sluice_ledger::command::{CancelCommand, CommandBatch, ReserveCommand, StockChangeCommand};
use sluice_ledger::image::reader::{ImageRow, LedgerImageReader};
use sluice_ledger::settings::LedgerSettings;
use sluice_ledger::{ImageError, Ledger};
use sluice_protocol::{ProductId, ReservationId, ReservationState};

use crate::ledger_support::commands::{put_command, reserve_command};
use crate::ledger_support::{ObservedLedger, sections};

const SETTINGS: LedgerSettings = LedgerSettings { records_max: 100_000, retention_ms: 1000 };

/// Returns a ledger with records in every state, in more than one chunk of rows.
fn ledger_in_every_state() -> ObservedLedger {
    let put = |product| put_command(product, 100_000, 500);
    let reserve = |id: u128| reserve_command(id, 1 + id as u64 % 2, id as u64 % 5, 2);
    let mut observed = ObservedLedger::new(SETTINGS, 1);
    observed.apply(
        1000,
        vec![CommandBatch::PutProduct(vec![put(1), put(2)]), CommandBatch::Resolve(vec![90_000])],
    );
    for from in (1..5_000_u128).step_by(500) {
        observed
            .apply(1000, vec![CommandBatch::Reserve((from..from + 500).map(reserve).collect())]);
    }
    observed.apply(
        1400,
        vec![
            CommandBatch::Confirm((1..1_000).collect()),
            CommandBatch::Cancel(vec![CancelCommand { id: 2_000, reason: 9 }]),
        ],
    );
    observed.apply(1600, vec![CommandBatch::Reserve((6_000..6_100).map(reserve).collect())]);
    let change = StockChangeCommand { id: 80_000, product: 1, quantity: 5 };
    observed.apply(
        1700,
        vec![
            CommandBatch::Restock(vec![change]),
            CommandBatch::Reserve(vec![ReserveCommand { product: 9, ..reserve(7_000) }]),
        ],
    );
    observed
}

fn read_image(sections: &[Vec<u8>]) -> Result<(u64, Vec<ImageRow>), ImageError> {
    let (first, others) = sections.split_first().expect("an image has a header");
    let mut reader = LedgerImageReader::begin(first)?;
    let mut rows = Vec::new();
    for section in others {
        reader.read_section(section, |row, _| rows.push(row))?;
    }
    let sequence = reader.sequence();
    reader.finish()?;
    Ok((sequence, rows))
}

/// All ids in `ledger_in_every_state`.
fn ids() -> impl Iterator<Item = u128> {
    (1..5_001).chain(6_000..6_100).chain([7_000, 80_000, 90_000])
}

fn reservation_count(ledger: &Ledger) -> usize {
    let has_units = |state| {
        matches!(
            state,
            ReservationState::Held
                | ReservationState::Confirmed
                | ReservationState::Cancelled
                | ReservationState::Expired
        )
    };
    ids()
        .filter_map(|id| ledger.reservation(ReservationId(id)))
        .filter(|(state, _)| has_units(*state))
        .count()
}

#[test]
fn the_rows_of_an_image_equal_the_ledger() {
    let mut observed = ledger_in_every_state();
    let (sequence, rows) = read_image(&sections(&mut observed.ledger)).unwrap();
    let ledger = &observed.ledger;
    assert_eq!(sequence, ledger.sequence());
    let mut seen = 0;
    // The number of rows in each `ReservationState`. Position 0 counts the due holds instead.
    let mut states = [0; 8];
    for row in rows {
        match row {
            ImageRow::Count(count) => panic!("{count:?} was never sent"),
            ImageRow::Return(event) => panic!("{event:?} was never sent"),
            ImageRow::Refund(..) => panic!("no payment was settled"),
            ImageRow::Folded(line) => assert!((1..=sequence).contains(&line.sequence)),
            ImageRow::Product(view, _) => assert_eq!(Some(view), ledger.product(view.product)),
            ImageRow::Reservation(ReservationState::Held, view)
                if view.deadline_ms <= ledger.now_ms() =>
            {
                // Reads report a due hold as expired. The event of its expiry comes with the next
                // sweep.
                assert_eq!(ledger.reservation(view.id).unwrap().0, ReservationState::Expired);
                (seen, states[0]) = (seen + 1, states[0] + 1);
            }
            ImageRow::Reservation(state, view) => {
                assert_eq!(ledger.reservation(view.id), Some((state, view)));
                (seen, states[state as usize]) = (seen + 1, states[state as usize] + 1);
            }
        }
    }
    assert_eq!(seen, reservation_count(ledger));
    assert!(ledger.product(ProductId(1)).is_some());
    let [due, held, confirmed, cancelled, expired, others @ ..] = states;
    assert!(held > 0 && confirmed > 0 && cancelled > 0 && due + expired > 0, "{states:?}");
    assert_eq!(others, [0; 3], "records that never had units must not be reported");
}

#[test]
fn sections_that_are_missing_repeated_changed_or_of_another_image_are_refused() {
    let mut observed = ledger_in_every_state();
    let original = sections(&mut observed.ledger);
    for at in 1..original.len() {
        let mut incomplete = original.clone();
        incomplete.remove(at);
        assert!(read_image(&incomplete).is_err(), "without section {at}");
        let mut repeated = original.clone();
        repeated.insert(at, original[at].clone());
        assert!(read_image(&repeated).is_err(), "section {at} is repeated");
        let mut changed = original.clone();
        let middle = changed[at].len() / 2;
        changed[at][middle] ^= 1;
        assert!(read_image(&changed).is_err(), "section {at} is damaged");
    }
    observed.apply(1701, vec![]);
    let other_image = sections(&mut observed.ledger);
    for at in 1..original.len() {
        let mut mixed = original.clone();
        mixed[at] = other_image[at].clone();
        assert!(read_image(&mixed).is_err(), "section {at} belongs to another image");
    }
}
