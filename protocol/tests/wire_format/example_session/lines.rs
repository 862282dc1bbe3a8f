//! The last part of the example: a user joins a line, waits, and gets a ticket. This file has the
//! frames as values. `lines_bytes.rs` has their bytes.

use sluice_protocol::Answer;
use sluice_protocol::line::order::{self, Bytes32, EARLY_END};
use sluice_protocol::line::{
    Beacon, BeaconSource, BeaconValueItem, ClaimItem, FULL_TURNOUT_PPM, JoinLineItem, LINE_KEY_ID,
    LineAnnouncement, LineChange, LinePhase, LineReply, LineSettings, LineView, Place, PlaceClaims,
    PlaceTextError, PutLineItem, SignedReply, TierProgress, WaitStage,
};
use sluice_protocol::operation::Operation;
use sluice_protocol::response::{self, LedgerPosition};
use sluice_protocol::sale::SaleName;
use sluice_protocol::ticket::{KeySecret, Ticket, TicketClaims, TicketKey};
use zerocopy::{FromBytes, IntoBytes};

use super::access::{Exchanges, first_item};
use super::{ANNA, NOON, body_of};
use crate::line_order::{beacon_value, merkle_root, ordering_key};
use crate::tickets;

const LINE_ID: u64 = 3;
const LISTED_MS: u64 = NOON + 60_000;
const START_MS: u64 = NOON + 120_000;
const JOINED: LedgerPosition = LedgerPosition { index: 41, time_ms: NOON + 541 };
const WAVE_END: LedgerPosition = LedgerPosition { index: 180, time_ms: START_MS + 11_000 };
const LATEST_MS: u64 = WAVE_END.time_ms + 120_000;
const PLACE_TEXT: &str = "\
    gQAAAAAAAAAAAAAAAAAAAGRyb3AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAwAAAAAAAAA\
    HAAAAAAAAAAEAAAAAAAAAHbB6yqEBAADTenP6IUhKS3bn_m75CbnWU8UKd6G9uBpbYWIOmJhrXw";

pub(super) fn example_frames() -> Vec<(String, Vec<u8>)> {
    let mut session = Exchanges { frames: Vec::new(), correlation: 52 };
    let changed =
        |index, time_ms| [Answer::done_without_event(LedgerPosition { index, time_ms }, true)];
    session.add("put-line", Operation::PutLine, &[put(change())], &changed(40, NOON + 540));
    let joined = SignedReply::with_place(Answer::joined_line(JOINED, LINE_ID, 1, false), place());
    let join = JoinLineItem::new(sale(), ANNA, 0);
    session.add("join-line", Operation::JoinLine, &[join], &[joined]);
    let value = [BeaconValueItem { name: sale(), value: beacon_value() }];
    let answer = changed(130, NOON + 90_500);
    session.add("put-beacon-value", Operation::PutBeaconValue, &value, &answer);

    let claim = [ClaimItem::new(sale(), ANNA, 2, place())];
    let waiting = SignedReply::from(Answer::waiting_in_line(WaitStage::Applicant, 0, 10_000));
    session.add("claim-ticket", Operation::ClaimTicket, &claim, &[waiting]);
    let done = Answer::done(LedgerPosition { index: 170, time_ms: START_MS + 1000 }, 0);
    let line = LineReply::new(done, Some(&view()));
    session.add("query-line", Operation::QueryLine, &[sale()], &[line]);
    let admitted = Answer::admitted(WAVE_END, LINE_ID, 0, 2, LATEST_MS);
    let admitted = SignedReply::with_ticket(admitted, ticket());
    session.add("claim-ticket-again", Operation::ClaimTicket, &claim, &[admitted]);
    let answer = changed(181, WAVE_END.time_ms + 1);
    session.add("remove-line", Operation::RemoveLine, &[sale()], &answer);
    session.frames
}

fn sale() -> SaleName {
    SaleName::new("drop").expect("the name is valid")
}

fn key() -> TicketKey {
    TicketKey::new(LINE_KEY_ID, &tickets::secret())
}

fn change() -> LineChange {
    let source = BeaconSource::new("drand-quicknet").expect("the name is valid");
    let beacon = Some(Beacon { source, round: 1000, time_ms: NOON + 90_000 });
    LineChange {
        rate_per_minute: Some(6000),
        wave_ms: None,
        ticket_ms: Some(120_000),
        announcement: Some(LineAnnouncement { early_until_ms: LISTED_MS, beacon }),
    }
}

fn put(change: LineChange) -> PutLineItem {
    PutLineItem::new(sale(), change, tickets::secret(), KeySecret(ordering_key().0))
}

fn place() -> Place {
    let claims = PlaceClaims {
        sale: sale(),
        line_id: LINE_ID,
        user: ANNA,
        tier: 0,
        is_late: false,
        number: 1,
        joined_ms: JOINED.time_ms,
    };
    Place::sign(&claims, &key())
}

fn ticket() -> Ticket {
    key().sign(&TicketClaims {
        sale: sale(),
        user: ANNA,
        tier: 0,
        earliest_ms: 0,
        latest_ms: LATEST_MS,
        reservation: None,
    })
}

fn view() -> LineView {
    let progress = TierProgress {
        tier: 0,
        turnout_ppm: FULL_TURNOUT_PPM,
        passed_below: 0,
        called_below: EARLY_END,
        spare_units: 5,
    };
    LineView {
        name: sale(),
        settings: change().settings(&LineSettings::default()),
        phase: LinePhase::Admitting,
        id: LINE_ID,
        start_ms: START_MS,
        early_joins: 1,
        crowd: 1,
        late_joins: 0,
        first_sequence: 19,
        last_sequence: 19,
        listed_ms: LISTED_MS,
        wave_ends_ms: WAVE_END.time_ms,
        applicants: 1,
        tickets: 0,
        issued: 0,
        used: 0,
        commitment: order::commitment(&ordering_key().0),
        root: Some(merkle_root(&[ANNA.0])),
        beacon_value: Some(beacon_value()),
        ordering_key: Some(ordering_key()),
        tiers: vec![progress],
    }
}

#[test]
fn frames_of_lines_decode_to_their_values() {
    assert_eq!(first_item::<PutLineItem>("put-line").change(), change());
    assert_eq!(first_item::<JoinLineItem>("join-line").user(), ANNA);
    let claim: ClaimItem = first_item("claim-ticket");
    assert_eq!((claim.user(), claim.quantity(), claim.place), (ANNA, 2, place()));
    let signed = |name| response::parse_items::<SignedReply>(&body_of(name)).unwrap()[0];
    assert_eq!(signed("join-line-reply").place(), place());
    assert_eq!(signed("claim-ticket-reply").answer.wait_stage(), Some(WaitStage::Applicant));
    assert_eq!(signed("claim-ticket-again-reply").ticket(), ticket());
    let body = body_of("query-line-reply");
    assert_eq!(response::parse_items::<LineReply>(&body).unwrap()[0].view(), Some(view()));
}

/// Several numbers of the example are equal, so its bytes do not show their order.
#[test]
fn each_number_and_flag_of_a_line_has_its_documented_position() {
    let view = LineView {
        id: 160,
        start_ms: 168,
        early_joins: 176,
        crowd: 184,
        late_joins: 192,
        first_sequence: 200,
        last_sequence: 208,
        listed_ms: 216,
        wave_ends_ms: 224,
        applicants: 232,
        tickets: 240,
        issued: 248,
        used: 256,
        root: None,
        beacon_value: None,
        ordering_key: None,
        ..view()
    };
    // A hash of zeros is present too.
    let zeros = Some(Bytes32::default());
    for (view, flags) in [
        (LineView { root: zeros, ..view.clone() }, 1),
        (LineView { beacon_value: zeros, ..view.clone() }, 2),
        (LineView { ordering_key: zeros, ..view }, 4),
    ] {
        let reply = LineReply::new(Answer::done(JOINED, 0), Some(&view));
        for at in (160..264).step_by(8) {
            assert_eq!(reply.as_bytes()[at..at + 8], (at as u64).to_le_bytes());
        }
        assert_eq!((reply.as_bytes()[153], reply.view()), (flags, Some(view)));
    }
}

#[test]
fn each_keep_bit_of_a_put_line_has_its_documented_position() {
    let all = LineChange { wave_ms: Some(500), ..change() };
    for (change, flags) in [
        (all, 0),
        (LineChange { rate_per_minute: None, ..all }, 1),
        (LineChange { wave_ms: None, ..all }, 1 << 1),
        (LineChange { ticket_ms: None, ..all }, 1 << 2),
        (LineChange { announcement: None, ..all }, 1 << 3),
    ] {
        assert_eq!(put(change).as_bytes()[44..48], [flags, 0, 0, 0], "{change:?}");
        assert_eq!(put(change).change(), change);
    }
}

#[test]
fn the_signature_covers_each_bit_of_a_place() {
    assert!(place().is_signed_by(&key()));
    for bit in 0..size_of::<Place>() * 8 {
        let mut bytes = place().as_bytes().to_vec();
        bytes[bit / 8] ^= 1 << (bit % 8);
        assert!(!Place::read_from_bytes(&bytes).unwrap().is_signed_by(&key()), "bit {bit}");
    }
}

#[test]
fn only_the_text_of_a_place_is_parsed_as_one() {
    assert_eq!((place().to_string().as_str(), PLACE_TEXT.parse()), (PLACE_TEXT, Ok(place())));
    for text in ["", &PLACE_TEXT[4..], &format!("{PLACE_TEXT}=="), &ticket().to_string()] {
        assert_eq!(text.parse::<Place>(), Err(PlaceTextError), "{text}");
    }
    assert!(!Ticket::read_from_bytes(place().as_bytes()).unwrap().is_well_formed());
}

#[test]
fn debug_output_does_not_depend_on_keys_or_signatures() {
    let other_put = PutLineItem::new(sale(), change(), KeySecret([1; 32]), KeySecret([2; 32]));
    assert_eq!(format!("{other_put:?}"), format!("{:?}", put(change())));
    let other_place = Place::sign(&place().claims(), &TicketKey::new(0, &KeySecret([1; 32])));
    let [first, second] = [place(), other_place].map(|place| {
        let reply = SignedReply::with_place(Answer::done(JOINED, 0), place);
        format!("{:?} {reply:?}", ClaimItem::new(sale(), ANNA, 1, place))
    });
    assert_eq!(first, second);
}
