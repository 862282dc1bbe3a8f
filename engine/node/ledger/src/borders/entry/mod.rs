//! Applies a log entry.
//!
//! - `steps`: decodes each command, and passes it to its rule; `prefetch`: loads its memory early

mod prefetch;
mod steps;

use super::{EntryApplier, Ledger};
use crate::borrower::with_all_parts;
use crate::rules::entry_state::EntryState;
use crate::vocabulary::command::{EntryError, EntryPayload};
use crate::vocabulary::effect::EffectSink;
use crate::vocabulary::formats::Rules;

/// The result of applying one entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub struct ApplyResult {
    /// Whether the entry was ignored, because its term is not the one in which it was proposed.
    /// Then only the index has changed, and there are no answers.
    pub voided: bool,
    /// The number of executed commands. There is one answer for each.
    pub commands: u32,
}

impl Ledger {
    /// Applies the committed log entry with this index and term. `data` is empty for the first
    /// entry of a new leader and for a change of the membership. Such an entry only changes the
    /// index.
    ///
    /// First, ledger time moves forward, and the rooms advance. Then the commands are executed in
    /// order. At the end, a limited number of holds expire and a limited number of old outcomes are
    /// forgotten.
    ///
    /// # Errors
    ///
    /// [`EntryError`] if the data cannot be decoded. Then nothing has changed, and the replica must
    /// stop.
    ///
    /// # Panics
    ///
    /// If `index` is not greater than the last one, or an invariant is violated. The process must
    /// end.
    pub fn apply(
        &mut self,
        index: u64,
        term: u64,
        data: &[u8],
        effects: &mut dyn EffectSink,
    ) -> Result<ApplyResult, EntryError> {
        assert!(
            index > self.log.index(),
            "entry {index} follows entry {}, but log indexes must increase",
            self.log.index()
        );
        if data.is_empty() {
            self.log.begin_entry(index);
            return Ok(ApplyResult::default());
        }
        let payload = EntryPayload::decode(data)?;
        self.log.begin_entry(index);
        let rules = Rules::of(data[0]);
        self.settle_padded_users(&rules);
        self.adopt_safe_defaults(&rules);
        self.log.require_format(data[0]);
        if payload.proposer_term.to_native() != term {
            return Ok(ApplyResult { voided: true, commands: 0 });
        }
        self.adopt_rules(rules);
        let before_ms = self.log.now_ms();
        if self.log.advance_time(payload.proposer_time_ms.into(), payload.grace_ms.into()) {
            self.publish_grace();
        }
        let entry = &mut EntryState::new(&self.log, effects);
        let commands = with_all_parts!(EntryApplier, self, entry).apply_entry(payload, before_ms);
        Ok(ApplyResult { voided: false, commands })
    }
}
