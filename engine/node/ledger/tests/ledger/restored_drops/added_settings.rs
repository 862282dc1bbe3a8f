//! Added settings in changes, reads, images and events, for programs that know all, some or none.

use sluice_ledger::command::{CommandBatch as Batch, EntryError, SaleCommand};
use sluice_protocol::definition::Definition;
use sluice_protocol::drops::*;
use sluice_protocol::ticket::KeySecret;
use sluice_protocol::{Answer, ProductId};

use super::{DropShop, START, name, once, steering, two_each};
use crate::ledger_support::commands::{TERM, entry_at};
use crate::ledger_support::restores::{changes_of, runs_of, take_over};
use crate::ledger_support::{RecordedEffects, fix_checksum, load, sections};

const MALFORMED: Option<DropFault> = Some(DropFault::Malformed);

/// The map `{1005: 7}` of an offer, and one with a number that no build knows.
const KNOWN: [u8; 8] = [0x80, 0, 5, 0xa1, 0x19, 0x03, 0xed, 7];
const UNKNOWN: [u8; 8] = [0x80, 0, 5, 0xa1, 0x19, 0x07, 0xd0, 7];

/// A change without added settings.
fn plain(limit: u32) -> DropChange {
    let mut change = two_each(once(5..40));
    change.terms.limit = limit;
    change.terms.room = Some(RoomTerms::default());
    first_offer(&mut change).limit = limit;
    change
}

fn grown(limit: u32) -> DropChange {
    let mut change = plain(limit);
    change.terms.added.sample_text = "new".to_owned();
    change.terms.added.sample_flag = true;
    change.terms.calendar.added.sample_list = vec![1, 300];
    change.terms.room.as_mut().unwrap().added.sample_number = 6;
    first_offer(&mut change).added.sample_number = 7;
    change
}

fn first_offer(change: &mut DropChange) -> &mut OfferTerms {
    change.offers[0].1.as_mut().unwrap()
}

fn staged(change: &DropChange) -> Vec<u8> {
    ChangeHead::of(change).pack_change(change)
}

/// `None` if the bytes lack the known map.
fn with_unknown(bytes: &[u8]) -> Option<Vec<u8>> {
    let start = bytes.windows(KNOWN.len()).position(|it| it == KNOWN)?;
    Some([&bytes[..start], &UNKNOWN, &bytes[start + KNOWN.len()..]].concat())
}

fn grown_shop() -> DropShop {
    let mut shop = DropShop::new();
    assert_eq!(shop.change_by(&staged(&grown(1))), None);
    shop
}

impl DropShop {
    fn change_by(&mut self, bytes: &[u8]) -> Option<DropFault> {
        let number = self.observed.ledger.index();
        let revision = self.status("day").map_or(0, |status| status.revision);
        let item =
            CommitDropItem::new(name("day"), revision, number, bytes.len(), KeySecret([1; 32]));
        self.send(vec![Batch::StageDrop(DropPartItem::split(number, bytes))]);
        let answers = self.apply_at(self.now_ms(), vec![Batch::CommitDrop(vec![item])]);
        DropRefusal::of(&answers[0]).map(|refusal| refusal.fault)
    }

    /// The terms and the offers, with their added settings.
    fn whole(&self) -> DropChange {
        let [status, page] = [DropSubject::Status, DropSubject::Products(None)].map(|subject| {
            let item = ReadDropItem::new(name("day"), subject, 0).with_added_settings();
            self.observed.ledger.read_drop(&item).unwrap().1
        });
        let products = ProductPage::from_packed(&page).unwrap().products;
        let offers = products.into_iter().map(|it| (it.product, it.offer)).collect();
        DropChange { offers, ..DropStatus::from_packed(&status).unwrap().terms.unwrap().into() }
    }

    /// The only notice since the backup.
    fn notice(&self) -> Vec<u8> {
        let mut packed = Vec::new();
        for change in changes_of(&self.events) {
            if let Some(Definition::DropPiece(_, piece)) = Definition::decode(&change.definition) {
                packed.extend(piece);
            }
        }
        packed
    }
}

#[test]
fn settings_are_numbered_without_gaps_and_in_the_order_of_their_formats() {
    let mut all = SETTING_FORMATS.to_vec();
    all.sort_unstable();
    let (real, samples): (Vec<_>, Vec<_>) = all.into_iter().partition(|it| it.0 < 1000);
    for (settings, first) in [(real, 1), (samples, 1001)] {
        assert!(settings.iter().zip(first..).all(|(it, number)| it.0 == number), "{settings:?}");
        assert!(settings.is_sorted_by_key(|(_, format)| *format), "{settings:?}");
    }
}

#[test]
fn each_map_has_exactly_one_form() {
    let packed = |cbor: &[&[u8]]| [vec![0x80, 0], cbor.concat().to_packed()].concat();
    let text: &[u8] = b"\x19\x03\xe9\x63new";
    let flag: &[u8] = b"\x19\x03\xea\xf5";
    let added = grown(1).terms.added;
    assert_eq!(added.to_packed(), packed(&[&[0xa2], text, flag]));
    assert_eq!(AddedTerms::from_packed(&added.to_packed()), Some(added));
    for (mistake, bytes) in [
        ("empty", packed(&[&[0xa0]])),
        ("order", packed(&[&[0xa2], flag, text])),
        ("twice", packed(&[&[0xa2], flag, flag])),
        ("no length", packed(&[&[0xbf], flag, &[0xff]])),
        ("rest", packed(&[&[0xa1], flag, &[0]])),
        ("long form", packed(&[&[0xa1], &text[..3], b"\x78\x03new"])),
        ("default", packed(&[&[0xa1], &flag[..3], &[0xf4]])),
        ("type", packed(&[&[0xa1], &flag[..3], &[1]])),
        ("huge length", packed(&[&[0xa1, 9, 0x5b], &[0xff; 8]])),
        ("depth", packed(&[&[0xa1, 9], &[0x81; 50_000], &[0]])),
    ] {
        assert_eq!(AddedTerms::from_packed(&bytes), None, "{mistake}");
    }
    let bytes = staged(&grown(1));
    for (nth, bit) in (0..bytes.len()).flat_map(|nth| (0..8).map(move |bit| (nth, bit))) {
        let mut damaged = bytes.clone();
        damaged[nth] ^= 1 << bit;
        if let Some((head, change)) = ChangeHead::unpack_change(&damaged, 5) {
            assert_eq!(head.pack_change(&change), damaged);
        }
    }
}

#[test]
fn a_change_keeps_exactly_the_settings_that_its_sender_does_not_know() {
    let mut shop = grown_shop();
    shop.observed.reload();
    assert_eq!(shop.change_by(&plain(2).to_packed()), None);
    assert_eq!(shop.whole(), grown(2));

    let head = ChangeHead { last_known: 1001, last_set: 0 };
    assert_eq!(shop.change_by(&head.pack_change(&plain(3))), None);
    let mut expected = grown(3);
    expected.terms.added.sample_text.clear();
    assert_eq!(shop.whole(), expected);

    assert_eq!(shop.change_by(&staged(&plain(3))), None);
    assert_eq!(shop.whole(), plain(3));
}

#[test]
fn the_commands_of_a_sale_keep_them_and_released_reads_have_none() {
    let mut shops = [grown_shop(), DropShop::new()];
    assert_eq!(shops[1].change_by(&plain(1).to_packed()), None);
    for shop in &mut shops {
        shop.send(steering("day", &SteerAction::SetAbsence { absence_ms: 9 }));
        shop.go_to(6);
        shop.send(vec![Batch::Sales(vec![SaleCommand::Close(name("day"))])]);
    }
    let mut expected = grown(1);
    expected.terms.calendar.closes_ms = shops[0].now_ms();
    expected.terms.room.as_mut().unwrap().absence_ms = 9;
    assert_eq!(shops[0].whole(), expected);
    for subject in [DropSubject::Status, DropSubject::Products(None), DropSubject::History] {
        let item = ReadDropItem::new(name("day"), subject, 0);
        let [of_grown, of_plain] = shops.each_ref().map(|it| it.observed.ledger.read_drop(&item));
        assert_eq!(of_grown.unwrap(), of_plain.unwrap(), "{subject:?}");
    }
}

#[test]
fn a_client_reads_past_an_unknown_setting_and_does_not_send_it() {
    let read = DropChange::from_packed(&with_unknown(&grown(1).to_packed()).unwrap()).unwrap();
    let mut expected = grown(1);
    first_offer(&mut expected).added.sample_number = 0;
    assert_eq!(staged(&read), staged(&expected));
}

#[test]
fn a_setting_needs_its_format_and_a_true_head() {
    let mut next = grown(1);
    first_offer(&mut next).added.sample_of_next_format = true;
    let format_min = |bytes: Vec<u8>| Batch::StageDrop(DropPartItem::split(1, &bytes)).format_min();
    let all = [plain(1).to_packed(), staged(&plain(1)), staged(&grown(1)), staged(&next)];
    assert_eq!(all.map(format_min), [6, 6, 6, 7]);

    let mut large = grown(1);
    large.terms.added.sample_text = "x".repeat(16 << 10);
    for (format, bytes) in [
        (4, staged(&plain(1))),
        (4, grown(1).to_packed()),
        (4, ChangeHead { last_known: 2000, last_set: 2000 }.pack_change(&plain(1))),
        (5, grown(1).to_packed()),
        (6, staged(&next)),
        (5, ChangeHead::of(&grown(1)).pack_change(&next)),
        (5, with_unknown(&staged(&grown(1))).unwrap()),
        (5, staged(&large)),
    ] {
        let mut shop = DropShop::new();
        shop.observed.format = format;
        assert_eq!(shop.change_by(&bytes), MALFORMED, "{format}: {bytes:?}");
        assert_eq!(shop.status("day"), None);
    }
}

#[test]
fn a_replica_takes_no_entry_and_no_image_with_an_unknown_setting() {
    let ledger = &mut grown_shop().observed.ledger;
    let bytes = ChangeHead { last_known: 2000, last_set: 2000 }.pack_change(&grown(2));
    let parts = DropPartItem::split(1, &with_unknown(&bytes).unwrap());
    let entry = entry_at(START, vec![Batch::StageDrop(parts)]).encode();
    let index = ledger.index();
    let result = ledger.apply(index + 1, TERM, &entry, &mut RecordedEffects::default());
    assert_eq!((result, ledger.index()), (Err(EntryError::UnknownSetting), index));

    let mut image = sections(ledger);
    for section in &mut image {
        *section = with_unknown(section).unwrap_or(section.clone());
        fix_checksum(section);
    }
    let error = load(&image, 1).err().unwrap().to_string();
    assert!(error.contains("a drop is invalid"), "{error}");
}

#[test]
fn a_backup_and_a_catch_up_have_them() {
    let mut lost = grown_shop();
    let mut restored = lost.back_up();
    assert_eq!(restored.whole(), grown(1));
    let mut later = grown(2);
    later.terms.added.sample_flag = false;
    later.offers[1].1.as_mut().unwrap().added.sample_number = 8;
    let with_memo = DropChange { memo: Some(vec![7; 300]), ..later.clone() };
    assert_eq!(lost.change_by(&staged(&with_memo)), None);

    restored.observed.format = 4;
    let answers = take_over(&mut restored.observed, &runs_of(&lost.events));
    assert!(!answers.iter().any(Answer::has_changed));
    restored.observed.format = lost.observed.format;
    restored.catch_up(&lost);
    assert_eq!(restored.whole(), later);
    assert_eq!(restored.read::<MemoPage>("day", DropSubject::Memo).unwrap().bytes, [7; 300]);
}

#[test]
fn a_catch_up_renumbers_products_and_copies_settings_that_it_does_not_know() {
    let revision_of = |bytes: &[u8]| match DropNotice::from_packed(bytes) {
        Some(DropNotice::Revision(revision)) => revision,
        other => panic!("{other:?}"),
    };
    let notice = grown_shop().notice();
    let mut revision = revision_of(&notice);
    revision.offers.0[0].0 = ProductId(9);
    let inner = revision.unwrapped(5).unwrap();
    assert_eq!(inner.offers.0[0], (ProductId(9), grown(1).offers[0].1.clone()));
    assert_eq!(DropNotice::from_packed(&DropNotice::Revision(inner.into()).to_packed()), None);

    let later = with_unknown(&notice).unwrap();
    assert_eq!(DropNotice::Revision(revision_of(&later)).to_packed(), later);
    assert_eq!(revision_of(&later).unwrapped(5).err(), MALFORMED);
}
