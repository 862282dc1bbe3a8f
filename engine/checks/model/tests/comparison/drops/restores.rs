//! A shop with drops is lost. Its record can lag, and can lack the changes or the rounds. Its
//! waiting users come back with places that the backup lacks.

use sluice_ledger::command::CommandBatch as Batch;
use sluice_protocol::Answer;
use sluice_protocol::drops::{
    DropCalendar, DropChange, DropTerms, NEVER, OfferTerms, Packed, RoomTerms,
};
use sluice_protocol::restore::ResumeItem;
use sluice_protocol::sale::SaleName;
use sluice_protocol::text::TextFields;

use super::days::DropShop;
use crate::record::{draw_record, send_listed_order, take_over};
use crate::seeds;

#[test]
fn restored_drops_follow_the_model_through_their_catch_up() {
    let mut answers = Vec::new();
    for seed in seeds().step_by(7) {
        let mut shop = DropShop::new(seed);
        shop.pair.apply(0, vec![Batch::RecordCatalogue(vec![0])]);
        shop.live(5 + 20 * (seed as usize % 2));
        let backup = shop.pair.backup();
        let last_known = shop.pair.ledger.sequence();
        shop.live(50);
        let lost = std::mem::replace(&mut shop.pair, backup.restore());
        let later_ms = lost.now_ms().saturating_sub(shop.pair.now_ms());
        shop.pair.apply(later_ms, Vec::new());
        let mut events = lost.model.events_after(last_known).to_vec();
        for (_, texts) in events.iter_mut().filter(|_| seed % 3 == 0) {
            *texts = TextFields { round: &[], ..texts.fields() }.into();
        }
        for frame in draw_record(&mut shop, &events).chunks(8) {
            answers.extend(shop.pair.apply(0, take_over(frame)));
        }
        shop.live(5);
        send_listed_order(&mut shop);
        let caught_up = ResumeItem::caught_up(0);
        let caught_up = shop.pick(&[caught_up, caught_up.with_catalogue()]);
        shop.pair.apply(1, vec![Batch::Resume(vec![caught_up, ResumeItem::new(100, true, true)])]);
        shop.pair.reload();
        shop.live(20);
    }
    assert!(answers.iter().any(Answer::has_guessed_round));
}

/// A shop whose drop `a` has a waiting room, and outlasts the test.
fn shop_with_room(seed: u64, name: SaleName) -> DropShop {
    let mut shop = DropShop::new(seed);
    shop.pair.apply(0, vec![Batch::RecordCatalogue(vec![0])]);
    let opens_ms = shop.pair.now_ms() + shop.pick(&[0, 600]);
    let room = Some(RoomTerms { beacon: None, ..shop.room() });
    let terms = DropTerms { room, ..DropTerms::new(DropCalendar::once(opens_ms, NEVER)) };
    let offers = (1..=5_u64).map(|product| (product.into(), Some(OfferTerms::new(9)))).collect();
    let commit = shop.commit(name, &DropChange { offers, ..terms.into() }.to_packed());
    shop.pair.apply(0, commit);
    shop
}

/// Returns how many late joins the line has learnt of without a join.
fn wait_in_line(shop: &mut DropShop, name: SaleName, entries: usize) -> u64 {
    let late_joins = |shop: &DropShop| shop.pair.ledger.line(name).map_or(0, |it| it.late_joins);
    let mut learnt = 0;
    for _ in 0..entries {
        if shop.one_in(4) {
            shop.join(100);
        }
        let before = late_joins(shop);
        let visit = shop.visit();
        shop.pair.apply(100, visit);
        learnt += late_joins(shop) - before;
    }
    learnt
}

#[test]
fn waiting_users_follow_the_model_through_a_restore() {
    let name = SaleName::new("a").unwrap();
    let mut learnt = 0;
    for seed in seeds().step_by(11) {
        let mut shop = shop_with_room(seed, name);
        wait_in_line(&mut shop, name, 8 * (seed as usize % 2));
        let backup = shop.pair.backup();
        wait_in_line(&mut shop, name, 25);
        let lost = std::mem::replace(&mut shop.pair, backup.restore());
        let later_ms = lost.now_ms().saturating_sub(shop.pair.now_ms());
        let record = draw_record(&mut shop, lost.model.events_after(0));
        shop.pair.apply(later_ms, take_over(&record));
        shop.pair.apply(1, vec![Batch::Resume(vec![ResumeItem::new(100, true, true)])]);
        learnt += wait_in_line(&mut shop, name, 25);
        shop.pair.reload();
    }
    assert!(learnt > 0);
}
