//! What the timeline keeps of one log entry.

use std::sync::Arc;

use sluice_ledger::command::TicketVerdict;
use sluice_protocol::Answer;
use sluice_protocol::line::LineView;
use sluice_protocol::sale::SaleName;

use super::access::ModelAccess;
use super::applier::CommandAnswer;
use super::cart_turns::RoomTurns;
use super::horizon::ModelHorizon;
use super::line_state::ModelLine;
use super::room_debts::RoomDebts;
use super::state::ModelState;
use crate::line_request::LoggedLineCommand;

/// The results of one log entry.
#[derive(Clone, Debug)]
pub struct AppliedEntry {
    /// The Raft term of the entry.
    pub term: u64,
    /// A checksum of its kind and data.
    pub checksum: u32,
    /// Whether its proposer has refused claims and reservations because of its disk.
    pub pauses_lines: bool,
    /// The ledger time after the entry.
    pub time_ms: u64,
    /// The latest deadline that counts as passed after the entry. It equals `time_ms`, except in a
    /// grace period.
    pub cutoff_ms: u64,
    pub(super) horizon: ModelHorizon,
    /// The sales and bans after the entry.
    pub(super) access: Arc<ModelAccess>,
    pub(super) next_time_entry_ms: Option<u64>,
    /// The sequence of the last event after the entry.
    pub sequence: u64,
    /// Whether the entry has no effect, because its Raft term differs from the term in which it was
    /// proposed.
    pub is_void: bool,
    /// The commands with their answers.
    pub answers: Vec<CommandAnswer>,
    /// The verdict on the ticket of each reserve command, with its position in `answers`.
    pub verdicts: Vec<(usize, TicketVerdict)>,
    /// The commands about lines with their answers, in order.
    pub line_commands: Vec<(LoggedLineCommand, Answer)>,
    /// Each answer `sold`, with the name of its order.
    pub sold_orders: Vec<(Answer, Vec<u8>)>,
    /// The sequences of the new lines that only have units of an earlier order or hold.
    pub(super) regained: Vec<u64>,
    /// The public state of each line after the entry.
    pub lines: Vec<LineView>,
    pub(super) room_debts: Vec<(SaleName, RoomDebts)>,
    pub(super) room_turns: Vec<RoomTurns>,
    /// The products that may have changed.
    pub products: Vec<u64>,
    /// The ids whose record may have changed.
    pub ids: Vec<u128>,
    /// Whether consumer groups may have changed.
    pub touches_groups: bool,
}

impl AppliedEntry {
    /// The results of an entry that has no data, and leaves this state.
    pub(super) fn without_commands(state: &ModelState) -> Self {
        let promising = state.lines.iter().filter(|(_, line)| line.keeps_promises_at(state.now_ms));
        let with_turns = state.lines.values().filter(|line| {
            !line.cart_turns.is_empty() || state.access.turn_ms(line.public.name) > 0
        });
        Self {
            term: 0,
            checksum: 0,
            pauses_lines: false,
            time_ms: state.now_ms,
            cutoff_ms: state.cutoff_ms,
            horizon: state.horizon,
            access: Arc::clone(&state.access),
            next_time_entry_ms: state.next_time_entry_ms(),
            sequence: state.sequence,
            is_void: false,
            answers: Vec::new(),
            verdicts: Vec::new(),
            line_commands: Vec::new(),
            sold_orders: Vec::new(),
            regained: Vec::new(),
            lines: state.lines.values().map(ModelLine::view).collect(),
            room_debts: promising.map(|(name, line)| (*name, RoomDebts::of(line))).collect(),
            room_turns: with_turns.map(RoomTurns::of).collect(),
            products: Vec::new(),
            ids: Vec::new(),
            touches_groups: false,
        }
    }
}
