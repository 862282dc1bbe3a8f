//! Leaves a drop alone that has ended, so that a job can apply all files of a shop, old ones too.

use sluice_client::drop_calls::DropCalls;
use sluice_client::{Client, Error};
use sluice_protocol::drops::NEVER;

use super::DropPlan;
use super::terms::KEEPS_RESULTS;
use crate::doubts::StockReview;
use crate::memo::FileMemo;
use crate::remarks::PlanSubject;
use crate::wanted::WantedDrop;

const ENDED: &str = "has ended, and stays as it was. For a new drop, write another name in \
    `drop`. To apply the file anyway, add --reopen";

impl DropPlan {
    /// Whether the ledger has removed this drop after its end. Its file could create it again, and
    /// it would then sell at once. A file with a future start only reuses the name.
    pub(super) async fn is_removed(
        &self,
        client: &Client,
        wanted: &WantedDrop,
    ) -> Result<bool, Error> {
        let is_coming = (self.before.now_ms..NEVER).contains(&wanted.rules.opens_ms);
        if self.before.status.is_some() || is_coming || self.may_reopen() {
            return Ok(false);
        }
        Ok(DropCalls { client, name: wanted.name }.ended().await?.is_some())
    }

    pub(super) fn leave_removed(&mut self) {
        self.before.terms.calendar.closes_ms = 0;
        self.take_back();
    }

    /// Whether the drop has ended, and the file asks for no new round.
    pub(super) fn stays_ended(&self) -> bool {
        let [before, after] = [&self.before.terms, &self.after.terms];
        let times = [before, after].map(|it| (it.calendar.opens_ms, it.calendar.closes_ms));
        self.before.round().is_none()
            && (times[0] == times[1] || after.calendar.round_at(self.before.now_ms).is_none())
            && !self.may_reopen()
    }

    /// Only the time for which its results are kept can still change.
    pub(super) fn leave_ended(&mut self, mut said: FileMemo) {
        let keep_ms = self.after.terms.keep_ms;
        let kept: Vec<_> =
            self.changes.extract_if(.., |it| it.text.starts_with(KEEPS_RESULTS)).collect();
        self.take_back();
        if !kept.is_empty() {
            self.changes = kept;
            self.change.terms.keep_ms = keep_ms;
            if let Some(rules) = &mut said.rules {
                rules.keep_ms = keep_ms;
            }
            self.change.memo = Some(said.into_bytes());
        }
    }

    fn take_back(&mut self) {
        let undone = self.changes.drain(..).chain(self.obstacles.drain(..));
        self.differences
            .extend(undone.map(|it| it.subject.remark(format!("not applied: {}", it.text))));
        self.warnings.clear();
        self.review = StockReview::default();
        self.closed.clear();
        self.notes = vec![PlanSubject::Drop.remark(ENDED)];
        self.change = self.before.terms.clone().into();
        self.after = self.before.clone();
    }

    pub(super) fn may_reopen(&self) -> bool {
        self.options.reopens || self.options.is_by_staff
    }
}
