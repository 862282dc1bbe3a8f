//! The lines at each log index. This module computes reads of them, and compares them with a
//! ledger.

use sluice_ledger::Ledger;
use sluice_protocol::line::{LineReply, LineView, TurnItem};
use sluice_protocol::sale::SaleName;
use sluice_protocol::{Answer, Status};

use super::cart_turns::RoomTurns;
use super::line_state::ModelPromise;
use super::timeline::{PastState, Timeline};

impl Timeline {
    /// The public state of the line of a sale as of this index.
    pub fn line(&self, name: SaleName, index: u64) -> Option<&LineView> {
        self.applied_entry(index)?.lines.iter().find(|view| view.name == name)
    }

    /// The applicants and the tickets of a line after the last entry.
    pub fn promises(&self, name: SaleName) -> &[ModelPromise] {
        self.state().lines.get(&name).map_or(&[], |line| &line.promises)
    }

    /// The correct reply to a read of a line at this index.
    pub(super) fn line_reply(&self, name: SaleName, index: u64) -> LineReply {
        let is_off = self.access(index).sale(name).is_some_and(|sale| sale.is_room_off());
        match self.line(name, index).filter(|_| !is_off) {
            Some(view) => LineReply::new(Answer::done(self.at(index), 0), Some(view)),
            None => LineReply::new(Answer::status_only(self.at(index), Status::UnknownLine), None),
        }
    }

    /// Compares the lines of a ledger with the model.
    ///
    /// # Errors
    /// A description of the first difference.
    pub fn compare_lines(&self, ledger: &Ledger) -> Result<(), String> {
        let index = ledger.index();
        for name in self.access(index).sales.keys() {
            let (actual, expected) = (ledger.line(*name), self.line(*name, index));
            if actual.as_ref() != expected {
                return Err(format!(
                    "at index {index} a line is {actual:?}, expected {expected:?}"
                ));
            }
        }
        self.compare_turns(ledger)
    }

    /// Compares the answers to QueryTurn, if the ledger is at the last index.
    fn compare_turns(&self, ledger: &Ledger) -> Result<(), String> {
        let at = ledger.position();
        for line in self.state().lines.values().filter(|_| at.index == self.last_index()) {
            let room = RoomTurns::of(line);
            let holders = room.turns.iter().map(|it| it.holder);
            for user in holders.chain(room.promises.iter().map(|it| it.user)).chain([0]) {
                let expected = room.stage(&PastState(self, at), user, self.cutoff_ms(at.index));
                let actual = ledger.turn_of(&TurnItem::new(room.name, user.into())).turn_stage();
                self.check_equal(&actual, &Some(expected))
                    .map_err(|difference| format!("the turn of user {user} is {difference}"))?;
            }
        }
        Ok(())
    }

    /// Whether a consumer group of this product lags too much at this index.
    pub fn is_lagging(&self, product: u64, index: u64) -> bool {
        self.groups_at(index).any(|group| group.delays_buyers(product, self.stream(index)))
    }
}
