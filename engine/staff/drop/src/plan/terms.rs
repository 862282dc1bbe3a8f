//! Merges the terms of a drop: its schedule, its limits and its waiting room.

use std::collections::{BTreeMap, BTreeSet};

use sluice_client::BeaconSchedule;
use sluice_input::format_rate;
use sluice_protocol::drops::{AddedRoom, AddedTerms, BeaconTerms, DropCalendar, NEVER, RoomTerms};

use super::DropPlan;
use super::merge::{MergeSides, SettingMerge};
use crate::presale::PresalePart;
use crate::remarks::{NOT_IN_FILE, PlanSubject, limit, yes_or_no};
use crate::rules::{DropRules, KeyRule};
use crate::slots::{SlotLead, SlotPlan};
use crate::values::{ShopZone, format_span};
use crate::wanted::WantedDrop;

pub(super) const KEEPS_RESULTS: &str = "keeps results for";

impl DropPlan {
    /// Returns the rules for the memo. Plan the products first, because their presale moves the
    /// ends of slots.
    pub(super) fn plan_terms(
        &mut self,
        wanted: &WantedDrop,
        said: Option<&DropRules>,
    ) -> DropRules {
        let now_ms = self.before.now_ms;
        let ledger = self.before.rules();
        let mut file = wanted.rules.clone();
        let lead = SlotLead { presale_ms: wanted.presale_ms(), room: file.room };
        file.slots = file.slots.map(|slots| slots.without_implied_ends(lead));
        let mut memo = file.clone();
        if !wanted.names_opening {
            if ledger.opens_ms == NEVER && ledger.slots.is_none() && file.slots.is_some() {
                file.opens_ms = now_ms - now_ms % 1000;
                memo.opens_ms = file.opens_ms;
            } else {
                file.opens_ms = ledger.opens_ms;
                memo.opens_ms = said.map_or(NEVER, |said| said.opens_ms);
            }
        }
        let said_room = said.and_then(|said| said.room);
        if file.room.is_none() && said_room.and(ledger.room).is_some() && !self.prunes() {
            self.notes.push(PlanSubject::WaitingRoom.remark(NOT_IN_FILE));
            file.room = ledger.room;
            memo.room = said_room;
        }
        if let Some(said) = said {
            self.keep_list(&said.added, &mut file.added, &mut memo.added);
        }
        let sides = MergeSides { said, file: &file, ledger: &ledger };
        let mut rules = self.merge_rules(sides);
        self.merge_across_slots(sides, &mut rules);
        self.merge_list(sides.map(|it| &it.added), &mut rules.added);
        match rules.terms(self.after.presale_ms(), &self.before.terms, now_ms) {
            Ok(terms) => self.after.terms = terms,
            Err(why) => self.obstacles.push(PlanSubject::Drop.remark(why)),
        }
        self.describe_instants(&ledger, &rules);
        self.plan_moved_slot();
        self.check_schedule();
        self.check_raffle();
        self.check_across_slots();
        self.change.terms = self.after.terms.clone();
        memo
    }

    pub(super) fn prunes(&self) -> bool {
        self.options.prunes || self.options.is_by_staff
    }

    fn merge_rules(&mut self, sides: MergeSides<&DropRules>) -> DropRules {
        let zone = self.zone.clone();
        let time = |ms| if ms == NEVER { "never".to_owned() } else { zone.format(ms) };
        let count = |units: u32| limit(units.into());
        let slots = |slots: Option<&SlotPlan>| match slots {
            None => "none".to_owned(),
            Some(it) if it.zone.is_empty() || it.zone == zone.name() => it.texts().join(", "),
            Some(it) => format!("{} in {}", it.texts().join(", "), it.zone),
        };
        let room = self.merge_room(sides.map(|it| it.room));
        let is_new = self.drop_revision() == 0;
        let mut closes = sides.map(|it| it.closes_ms);
        // Staff who end a drop early replace its planned end, which reopening brings back.
        if self.options.reopens && closes.ledger <= self.before.now_ms {
            closes.said = Some(closes.ledger);
        }
        let mut merge = SettingMerge { plan: self, subject: PlanSubject::Drop, is_new };
        let zone_name = if is_new {
            merge.change("new");
            &sides.file.zone
        } else {
            merge.setting("time zone", sides.map(|it| &it.zone), String::clone)
        };
        DropRules {
            added_calendar: sides.ledger.added_calendar.clone(),
            zone: zone_name.clone(),
            opens_ms: merge.setting("opens", sides.map(|it| it.opens_ms), time),
            closes_ms: merge.setting("closes", closes, time),
            slots: merge.setting("slots", sides.map(|it| it.slots.as_ref()), slots).cloned(),
            limit: merge.setting("limit for each customer", sides.map(|it| it.limit), count),
            unpaid_holds: merge.setting(
                "limit of unpaid holds",
                sides.map(|it| it.unpaid_holds),
                count,
            ),
            added: merge.added_terms(sides.map(|it| &it.added)),
            key_limits: merge.key_limits(sides.map(|it| &it.key_limits)),
            needs_ticket: merge.setting(
                "buyers need a ticket",
                sides.map(|it| it.needs_ticket),
                yes_or_no,
            ),
            user_rate: merge.setting(
                "requests of each customer",
                sides.map(|it| it.user_rate),
                format_rate,
            ),
            sale_rate: merge.setting(
                "requests of all customers",
                sides.map(|it| it.sale_rate),
                format_rate,
            ),
            room,
            keep_ms: merge.setting(KEEPS_RESULTS, sides.map(|it| it.keep_ms), format_span),
        }
    }

    fn merge_room(&mut self, sides: MergeSides<Option<RoomTerms>>) -> Option<RoomTerms> {
        let zone = self.zone.clone();
        let is_added = sides.ledger.is_none() && sides.said.flatten().is_none();
        let mut merge =
            SettingMerge { plan: self, subject: PlanSubject::WaitingRoom, is_new: false };
        if is_added && sides.file.is_some() {
            merge.change("new");
        } else if !merge.setting("in use", sides.map(|it| it.is_some()), yes_or_no) {
            let loss = sides.ledger.map(|_| "is removed, with all places");
            self.warnings.extend(loss.map(|text| PlanSubject::WaitingRoom.remark(text)));
            return None;
        }
        let Some(file) = sides.file else { return sides.ledger };
        merge.is_new = sides.ledger.is_none();
        // A new room also shows its defaults.
        let blank =
            RoomTerms { rate_per_minute: 0, wave_ms: 0, ticket_ms: 0, ..RoomTerms::default() };
        let sides =
            MergeSides { said: sides.said.flatten(), file, ledger: sides.ledger.unwrap_or(blank) };
        let span = |ms: u32| format_span(ms.into());
        let rates = sides.map(|it| it.rate_per_minute);
        let lead = |ms| format!("{} before each draw", format_span(ms));
        Some(RoomTerms {
            rate_per_minute: merge
                .setting("customers admitted each minute", rates, |it| it.to_string()),
            wave_ms: merge.setting("time to come when called", sides.map(|it| it.wave_ms), span),
            ticket_ms: merge.setting("time to order", sides.map(|it| it.ticket_ms), span),
            absence_ms: merge.setting("time to come back", sides.map(|it| it.absence_ms), span),
            list_lead_ms: merge.setting(
                "random order until",
                sides.map(|it| it.list_lead_ms),
                lead,
            ),
            beacon: merge
                .setting("beacon", sides.map(|it| it.beacon), |it| beacon_words(it, &zone)),
            added: merge.added_room(sides.map(|it| it.added)),
        })
    }

    /// Names the instants that change although their hours stay.
    fn describe_instants(&mut self, old: &DropRules, new: &DropRules) {
        let [before, after] = [&self.before.terms, &self.after.terms];
        let [old_slots, new_slots] = [before, after].map(|it| SlotPlan::of(&it.calendar.slots));
        if old.slots == new.slots && old_slots != new_slots {
            let texts = new_slots.map(|slots| slots.texts()).unwrap_or_default().join(", ");
            self.changes.push(PlanSubject::Drop.remark(format!("its slots now last {texts}")));
        } else if old == new
            && (before.calendar != after.calendar || before.key_limits != after.key_limits)
            && self.after.round().is_some()
        {
            self.changes.push(PlanSubject::Drop.remark("learns the next changes of the clocks"));
        }
    }

    /// No file has the times that staff have given one slot.
    fn plan_moved_slot(&mut self) {
        let now_ms = self.after.now_ms;
        let calendar = &self.after.terms.calendar;
        let Some(moved) = calendar.moved.filter(|it| it.closes_ms > now_ms) else { return };
        let regular = DropCalendar { moved: None, ..calendar.clone() };
        if self.options.is_by_staff
            || regular.round_at(moved.slot_ms) == Some(moved)
            || calendar.end_of_skip(moved.slot_ms).is_some()
        {
            return;
        }
        let zone = self.zone.clone();
        let name = format!("start of the slot of {}", zone.format(moved.slot_ms));
        let sides =
            MergeSides { said: Some(moved.slot_ms), file: moved.slot_ms, ledger: moved.opens_ms };
        let mut merge = SettingMerge { plan: self, subject: PlanSubject::Drop, is_new: false };
        if merge.setting(&name, sides, |ms| zone.format(ms)) != moved.opens_ms {
            self.after.terms.calendar = regular;
        }
    }

    fn check_schedule(&mut self) {
        let drop = PlanSubject::Drop;
        let round = self.after.round();
        if self.before.round().is_none() && round.is_some() && !self.may_reopen() {
            self.obstacles.push(drop.remark(
                "has ended. For a new quota and new limits, give the file another name in `drop`. \
                 To go on with those that it has, add --reopen",
            ));
        }
        if self.before.is_running() && !self.after.is_running() {
            self.warnings.push(drop.remark("stops selling at once"));
        }
        let Some(round) = round.filter(|round| round.opens_ms != NEVER) else { return };
        if self.opens_now() {
            let start = self.zone.format(round.start_ms(self.after.presale_ms()));
            self.warnings.push(drop.remark(format!("sells at once, because {start} has passed")));
        }
        if round.slot_ms != 0 && self.before.round() != Some(round) {
            let [from, to] = [round.opens_ms, round.closes_ms].map(|ms| self.zone.format(ms));
            self.notes.push(drop.remark(format!("its nearest slot is from {from} to {to}")));
        }
    }
}

impl SettingMerge<'_> {
    fn added_terms(&mut self, sides: MergeSides<&AddedTerms>) -> AddedTerms {
        let title = |text: &str| if text.is_empty() { "not set" } else { text }.to_owned();
        let mut added = sides.ledger.clone();
        self.setting("title", sides.map(|it| it.title.as_str()), title)
            .clone_into(&mut added.title);
        added.payment_hold_ms = self.setting(
            "time to finish a payment",
            sides.map(|it| it.payment_hold_ms),
            span_if_set,
        );
        added.slow_payment_hold_ms = self.setting(
            "time for a bank transfer",
            sides.map(|it| it.slow_payment_hold_ms),
            span_if_set,
        );
        self.sharing(sides, &mut added);
        added
    }

    fn sharing(&mut self, sides: MergeSides<&AddedTerms>, added: &mut AddedTerms) {
        added.has_usual_orders =
            self.setting("usual orders go on", sides.map(|it| it.has_usual_orders), yes_or_no);
        added.keeps_back =
            self.setting("keeps its quota back", sides.map(|it| it.keeps_back), yes_or_no);
        added.shared_quota =
            self.setting("quota of all products", sides.map(|it| it.shared_quota), limit);
        let quota = Some(added.shared_quota).filter(|quota| *quota > 0);
        let is_same = added.shared_quota == sides.ledger.shared_quota;
        self.presale("presale of all products", sides.map(PresalePart::of_drop), quota, is_same)
            .put_into_drop(added);
    }

    fn added_room(&mut self, sides: MergeSides<AddedRoom>) -> AddedRoom {
        let lots = |lots: u32| if lots == 0 { "no limit".to_owned() } else { lots.to_string() };
        let opening = |ms| match ms {
            0 => "at any time".to_owned(),
            _ => format!("from {} before each draw", format_span(ms)),
        };
        let mut added = sides.ledger;
        added.turn_ms = self.setting("time to shop", sides.map(|it| it.turn_ms), span_if_set);
        added.needs_login =
            self.setting("needs a login", sides.map(|it| it.needs_login), yes_or_no);
        added.needs_captcha =
            self.setting("needs a captcha", sides.map(|it| it.needs_captcha), yes_or_no);
        added.lots_per_address =
            self.setting("lots for each address", sides.map(|it| it.lots_per_address), lots);
        added.list_opens_ms =
            self.setting("customers can join", sides.map(|it| it.list_opens_ms), opening);
        added
    }

    fn key_limits(
        &mut self,
        sides: MergeSides<&BTreeMap<String, KeyRule>>,
    ) -> BTreeMap<String, KeyRule> {
        let kinds: BTreeSet<_> = sides.file.keys().chain(sides.ledger.keys()).collect();
        let words = |rule: Option<&KeyRule>| rule.map_or("none".to_owned(), KeyRule::words);
        let merged = kinds.into_iter().filter_map(|kind| {
            let rule = self.setting(&KeyRule::name(kind), sides.map(|it| it.get(kind)), words)?;
            Some((kind.clone(), rule.clone()))
        });
        merged.collect()
    }
}

fn span_if_set(ms: u32) -> String {
    if ms == 0 { "not set".to_owned() } else { format_span(ms.into()) }
}

pub(super) fn beacon_words(beacon: Option<BeaconTerms>, zone: &ShopZone) -> String {
    let Some(beacon) = beacon else { return "none".to_owned() };
    let mut text = beacon.source.to_string();
    if BeaconSchedule::of(beacon.source).is_none() {
        let period = format_span(beacon.period_ms);
        text += &format!(
            ", each {period} from round {} at {}",
            beacon.round,
            zone.format(beacon.time_ms)
        );
    }
    text.extend(beacon.is_required.then_some(", and each draw waits for it"));
    text
}
