//! Merges the terms of the list in which carts wait.

use sluice_protocol::drops::{AddedTerms, ListTerms};

use super::DropPlan;
use super::merge::{MergeSides, SettingMerge};
use super::terms::beacon_words;
use crate::remarks::{NOT_IN_FILE, PlanSubject, yes_or_no};
use crate::values::format_span;

impl DropPlan {
    /// Nothing brings the carts back, so a file does not remove a list by lacking its table.
    pub(super) fn keep_list(
        &mut self,
        said: &AddedTerms,
        file: &mut AddedTerms,
        memo: &mut AddedTerms,
    ) {
        let ledger = &self.before.terms.added;
        if !has_list(file) && has_list(said) && has_list(ledger) && !self.prunes() {
            self.notes.push(PlanSubject::WaitingList.remark(NOT_IN_FILE));
            copy_list(ledger, file);
            copy_list(said, memo);
        }
    }

    /// `added` has the list of the ledger, and gets the merged one.
    pub(super) fn merge_list(&mut self, sides: MergeSides<&AddedTerms>, added: &mut AddedTerms) {
        let subject = PlanSubject::WaitingList;
        let in_use = sides.map(has_list);
        let mut merge = SettingMerge { plan: self, subject: subject.clone(), is_new: false };
        if in_use.file && !in_use.ledger && in_use.said != Some(true) {
            merge.change("new");
        } else if !merge.setting("in use", in_use, yes_or_no) {
            let loss = "is removed, and all its carts lose their places";
            self.warnings.extend(in_use.ledger.then(|| subject.remark(loss)));
            return copy_list(&AddedTerms::default(), added);
        }
        if !in_use.file {
            return;
        }
        merge.is_new = !in_use.ledger;
        added.list = merge.list_terms(sides.map(|it| it.list));
        let form = |text: &str| if text.is_empty() { "none" } else { text }.to_owned();
        merge
            .setting("form of the shop", sides.map(|it| it.list_form.as_str()), form)
            .clone_into(&mut added.list_form);
    }

    /// Call it when the terms are planned.
    pub(super) fn check_raffle(&mut self) {
        let times = [&self.before, &self.after].map(|drop| {
            let list = drop.terms.added.list;
            Some((drop.round()?.opens_ms, list.opens_lead_ms, list.closes_lead_ms, list.beacon))
        });
        let has_closed = self.before.list_draw.as_ref().is_some_and(|draw| draw.root.is_some());
        if has_closed && self.after.has_raffle() && times[1].is_some() && times[0] != times[1] {
            let text = "has closed the raffle of this round for good. New carts go to the back";
            self.warnings.push(PlanSubject::WaitingList.remark(text));
        }
    }
}

impl SettingMerge<'_> {
    fn list_terms(&mut self, sides: MergeSides<ListTerms>) -> ListTerms {
        let zone = self.plan.zone.clone();
        let span = |ms: u32| format_span(ms.into());
        let lead = |ms| format!("{} before the start", format_span(ms));
        let opening = |ms| if ms == 0 { "never".to_owned() } else { lead(ms) };
        ListTerms {
            size: self.setting("most carts", sides.map(|it| it.size), |it| it.to_string()),
            answer_ms: self.setting("time to answer", sides.map(|it| it.answer_ms), span),
            opens_lead_ms: self.setting("raffle opens", sides.map(|it| it.opens_lead_ms), opening),
            closes_lead_ms: self.setting("raffle closes", sides.map(|it| it.closes_lead_ms), lead),
            beacon: self.setting("beacon", sides.map(|it| it.beacon), |it| beacon_words(it, &zone)),
        }
    }
}

fn has_list(added: &AddedTerms) -> bool {
    added.list != ListTerms::default()
}

fn copy_list(from: &AddedTerms, to: &mut AddedTerms) {
    to.list = from.list;
    to.list_form.clone_from(&from.list_form);
}
