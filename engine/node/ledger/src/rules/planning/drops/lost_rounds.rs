//! What a run of a takeover says about the rounds of its portions.

use std::collections::BTreeMap;

use sluice_protocol::restore::TakeOverItem;
use sluice_protocol::text::TextFields;
use sluice_protocol::{DropRound, ReservationState};

use crate::rules::holds::OrderPayment;

#[derive(Default)]
pub(crate) struct LostRounds {
    pub(crate) of_lines: BTreeMap<u16, DropRound>,
    /// The earliest time at which the order is known to have existed.
    pub(crate) time_ms: u64,
    /// Whether held or sold units have got a round that the run does not name.
    pub(crate) has_guessed: bool,
    /// It outlasts the run, because the next one can have further portions of its order.
    pub(crate) payment: OrderPayment,
}

impl LostRounds {
    /// `texts` begins with those of the run.
    pub(crate) fn begin_run(
        &mut self,
        run: &[TakeOverItem],
        texts: &[TextFields<'_>],
        now_ms: u64,
    ) {
        let first = &run[0];
        let time_ms = match first.time_ms() {
            0 => now_ms,
            deadline_ms if first.state() == ReservationState::Held as u8 => {
                deadline_ms.saturating_sub(first.detail().into())
            }
            time_ms => time_ms,
        };
        let lines = run.iter().zip(texts);
        let named = lines
            .filter_map(|(item, texts)| Some((item.line(), DropRound::from_text(texts.round)?)));
        self.of_lines = named.collect();
        self.time_ms = time_ms.min(now_ms);
        self.has_guessed = false;
    }
}
