//! Lines in the model. The waves of a line are a heuristic, so the model does not repeat them. A
//! real ledger applies the same log, and the model takes its decisions about lines as input. The
//! model computes their effects on sales, reservations and events.
//!
//! Deliberately not here: whether these decisions are correct. The checker `lines` decides this.

use std::sync::Arc;

use sluice_core::hash_key::HashKey;
use sluice_core::ledger::Ledger;
use sluice_core::ledger::command::{ArchivedCommandBatch, EntryError, EntryPayload, LineCommand};
use sluice_core::ledger::effect::{EffectSink, LedgerEvent};
use sluice_core::ledger::settings::LedgerSettings;
use sluice_core::replica::disk::{EntryKind, LogEntry};
use sluice_protocol::event::EventKind;
use sluice_protocol::line::{LineReply, LineView};
use sluice_protocol::sale::SaleName;
use sluice_protocol::ticket::TicketFault;
use sluice_protocol::{Answer, ProductId, ReservationId, Status, UserId};

use super::applier::ModelApplier;
use super::timeline::Timeline;
use crate::line_request::LoggedLineCommand;

/// The faults that depend on the state of a line, and not on the bytes of a ticket.
pub(crate) const LINE_FAULTS: [TicketFault; 2] =
    [TicketFault::NotAdmitted, TicketFault::TooManyUnits];

/// The ledger that makes the decisions about lines. It applies no entry until the log contains a
/// command about a line, so runs without lines do not depend on it.
#[derive(Debug)]
pub(super) struct ShadowLedger {
    ledger: Ledger,
    /// The entries before the first command about a line.
    unapplied: Vec<LogEntry>,
}

impl ShadowLedger {
    pub(super) fn new(settings: LedgerSettings) -> Self {
        Self { ledger: Ledger::new(settings, HashKey::new(2)), unapplied: Vec::new() }
    }

    /// Takes the next entry, and returns the answers to its commands. The result is empty before
    /// the first command about a line.
    pub(super) fn decide(&mut self, entry: &LogEntry) -> Result<Vec<Answer>, EntryError> {
        self.unapplied.push(entry.clone());
        let mut answers = ShadowAnswers(Vec::new());
        if self.ledger.index() > 0 || has_line_command(entry)? {
            for entry in self.unapplied.drain(..) {
                answers.0.clear();
                self.ledger.apply(entry.index, entry.term, entry_data(&entry), &mut answers)?;
            }
        }
        Ok(answers.0)
    }

    pub(super) fn ledger(&self) -> &Ledger {
        &self.ledger
    }
}

impl ModelApplier<'_> {
    /// Applies the effects of a command about a line, and returns the answer of the shadow ledger.
    pub(super) fn apply_line_command(&mut self, command: &LoggedLineCommand) -> Answer {
        let answer = self.decision.expect("the shadow ledger answers each command about a line");
        self.changed.line_commands.push((*command, answer));
        if answer.status() != Some(Status::Done) {
            return answer;
        }
        match command {
            LoggedLineCommand::Change(change) => self.change_line_secret(change),
            LoggedLineCommand::Join(item) => {
                let [_, is_late, line_id] = answer.numbers();
                let sale = self.state.access.sales.get(&item.name);
                let mut products = sale.into_iter().flat_map(|sale| &sale.products).copied();
                let product = products.find(|product| !self.state.products[product].retired);
                if let (Some(product), 0) = (product, is_late) {
                    self.record_event(EventKind::Joined, product, (0, item.user().0), (0, line_id));
                }
            }
            LoggedLineCommand::Claim(_) => {}
        }
        answer
    }

    /// The refusal if the line of the product's sale has no ticket for the current command.
    pub(super) fn line_refusal(&self, product: u64) -> Option<Answer> {
        self.state.access.sale_of(product)?.line_secret?;
        self.decision.filter(is_line_refusal)
    }

    fn change_line_secret(&mut self, change: &LineCommand) {
        let sales = &mut Arc::make_mut(&mut self.state.access).sales;
        match (change, sales.get_mut(&change.name())) {
            (LineCommand::Put(item), Some(sale)) => {
                sale.line_secret.get_or_insert(item.signing_key.0);
                sale.settings.requires_ticket = true;
            }
            (LineCommand::Remove(_), Some(sale)) => sale.line_secret = None,
            _ => {}
        }
    }
}

impl Timeline {
    /// The public state of the line of a sale as of this index.
    pub fn line(&self, name: SaleName, index: u64) -> Option<&LineView> {
        self.applied_entry(index)?.lines.iter().find(|view| view.name == name)
    }

    /// The correct reply to a read of a line at this index.
    pub(super) fn line_reply(&self, name: SaleName, index: u64) -> LineReply {
        match self.line(name, index) {
            Some(view) => LineReply::new(Answer::done(self.at(index), 0), Some(view)),
            None => LineReply::new(Answer::status_only(self.at(index), Status::UnknownLine), None),
        }
    }

    /// Whether a consumer group of this product lags too much at this index.
    pub(crate) fn is_lagging(&self, product: u64, index: u64) -> bool {
        let last_event = self.applied_entry(index).map_or(0, |entry| entry.sequence);
        self.groups_at(index).any(|group| group.delays_buyers(product, last_event))
    }
}

/// Whether an answer refuses a reservation because of the state of a line.
pub(crate) fn is_line_refusal(answer: &Answer) -> bool {
    answer.status() == Some(Status::BadTicket)
        && answer.ticket_fault().is_some_and(|fault| LINE_FAULTS.contains(&fault))
}

/// The data of an entry that a ledger applies.
pub(super) fn entry_data(entry: &LogEntry) -> &[u8] {
    if entry.kind == EntryKind::Membership { &[] } else { &entry.data }
}

fn has_line_command(entry: &LogEntry) -> Result<bool, EntryError> {
    use ArchivedCommandBatch::{Claim, JoinLine, Lines};
    let is_about_line = |batch| matches!(batch, &(Lines(_) | JoinLine(_) | Claim(_)));
    let data = entry_data(entry);
    Ok(!data.is_empty() && EntryPayload::decode(data)?.batches.iter().any(is_about_line))
}

struct ShadowAnswers(Vec<Answer>);

impl EffectSink for ShadowAnswers {
    fn on_answer(&mut self, answer: Answer) {
        self.0.push(answer);
    }
    fn on_event(&mut self, _: LedgerEvent) {}
    fn on_available_change(&mut self, _: ProductId, _: i64) {}
    fn on_buyer(&mut self, _: ProductId, _: UserId, _: bool) {}
    fn on_known_id(&mut self, _: ReservationId, _: bool) {}
}
