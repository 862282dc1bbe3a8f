//! Decides one setting. Whoever has changed it since the file was last applied wins: the file, or
//! staff. If both have, a person must choose.

use super::DropPlan;
use crate::presale::PresalePart;
use crate::remarks::PlanSubject;

/// The three values of a setting.
#[derive(Clone, Copy)]
pub(super) struct MergeSides<T> {
    /// What the file said last. `None` if that is unknown.
    pub(super) said: Option<T>,
    pub(super) file: T,
    pub(super) ledger: T,
}

/// Merges the settings of one subject, and adds its remarks to a plan.
pub(super) struct SettingMerge<'a> {
    pub(super) plan: &'a mut DropPlan,
    pub(super) subject: PlanSubject,
    /// Whether the ledger has only the defaults, because it lacks the subject.
    pub(super) is_new: bool,
}

impl<T> MergeSides<T> {
    pub(super) fn map<U>(self, part: impl Fn(T) -> U) -> MergeSides<U> {
        MergeSides { said: self.said.map(&part), file: part(self.file), ledger: part(self.ledger) }
    }
}

impl SettingMerge<'_> {
    /// Returns the value that the setting gets.
    pub(super) fn setting<T: Copy + PartialEq>(
        &mut self,
        name: &str,
        sides: MergeSides<T>,
        words: impl Fn(T) -> String,
    ) -> T {
        let MergeSides { said, file, ledger } = sides;
        let Self { plan, subject, .. } = self;
        if file == ledger {
            return file;
        }
        let [old, new] = [ledger, file].map(words);
        if self.is_new {
            plan.changes.push(subject.remark(format!("{name}: {new}")));
            return file;
        }
        let is_untouched = said == Some(ledger) || plan.options.is_by_staff;
        if is_untouched || plan.options.overwrites {
            plan.changes.push(subject.remark(format!("{name}: {old} → {new}")));
            if !is_untouched {
                plan.warnings
                    .push(subject.remark(format!("{name}: the change of staff is undone")));
            }
            return file;
        }
        if said == Some(file) {
            plan.differences.push(subject.remark(format!("{name}: {old} (the file has {new})")));
        } else {
            plan.obstacles.push(subject.remark(format!(
                "{name}: staff have set {old}, and the file now has {new}. Write their value into \
                 the file, or add --overwrite"
            )));
        }
        ledger
    }

    /// Merges a share as a share. It gets its units from `whole`, unless it `keeps_units`.
    pub(super) fn presale(
        &mut self,
        name: &str,
        mut sides: MergeSides<PresalePart>,
        whole: Option<u64>,
        keeps_units: bool,
    ) -> PresalePart {
        // Earlier releases have stored only the units of the file's share.
        let number = PresalePart { percent: 0, ..sides.file };
        if number.units.is_some() && sides.said == Some(number) && !self.plan.options.is_by_staff {
            sides.said = Some(sides.file);
            if sides.ledger == number {
                sides.ledger = sides.file;
            }
        }
        let stored = sides.ledger;
        let sides = sides.map(|it| it.within(whole));
        let words = |it: PresalePart| if it == sides.ledger { stored } else { it }.words();
        let merged = self.setting(name, sides, words);
        if merged == sides.ledger && merged != stored {
            if keeps_units {
                return stored;
            }
            self.change(format!("{name}: {} → {}", stored.words(), merged.words()));
        }
        merged
    }

    pub(super) fn change(&mut self, text: impl Into<String>) {
        self.plan.changes.push(self.subject.remark(text));
    }
}
