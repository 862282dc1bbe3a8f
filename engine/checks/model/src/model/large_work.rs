//! Decides whether an entry has room for a command whose work is not limited by its bytes.
//!
//! Deliberately not here: what only a large ledger reaches. That is the limit of an entry's events,
//! a limit that waits for a pass over the records, and ended drops that lose their unsold offers.

use sluice_ledger::command::{LineCommand, SaleCommand};
use sluice_ledger::settings::{SEARCH_STEPS, SWEEP_RETRY_MS};
use sluice_protocol::Answer;
use sluice_protocol::sale::SaleName;

use super::applier::ModelApplier;

impl ModelApplier<'_> {
    /// Only the first such command of an entry can have more steps than are left.
    fn take_steps(&mut self, steps: usize) -> Result<(), Answer> {
        if steps == 0 {
            return Ok(());
        }
        if self.has_done_large_work && steps > self.sweeps_left {
            return Err(Answer::busy(SWEEP_RETRY_MS));
        }
        self.has_done_large_work = true;
        self.sweeps_left = self.sweeps_left.saturating_sub(steps);
        Ok(())
    }

    fn products_in(&self, name: SaleName) -> usize {
        self.state.access.sales.get(&name).map_or(0, |sale| sale.products.len())
    }

    pub(super) fn admit_forgetting(&mut self) -> Result<(), Answer> {
        if std::mem::replace(&mut self.has_forgotten_user, true) {
            return Err(Answer::busy(SWEEP_RETRY_MS));
        }
        self.take_steps(SEARCH_STEPS)
    }

    pub(super) fn admit_drop_change(&mut self, name: SaleName, bytes: u32) -> Result<(), Answer> {
        if self.has_changed_drop {
            return Err(Answer::busy(SWEEP_RETRY_MS));
        }
        self.take_steps(SEARCH_STEPS + self.products_in(name) + bytes as usize / 32)?;
        self.has_changed_drop = true;
        Ok(())
    }

    pub(super) fn admit_sale_change(&mut self, name: SaleName) -> Result<(), Answer> {
        self.take_steps(self.products_in(name))
    }

    pub(super) fn admit_sale_command(&mut self, command: &SaleCommand) -> Result<(), Answer> {
        match command {
            SaleCommand::AddProduct(_) | SaleCommand::RemoveProduct(_) => Ok(()),
            _ => self.admit_sale_change(command.name()),
        }
    }

    pub(super) fn admit_line_command(&mut self, command: &LineCommand) -> Result<(), Answer> {
        match command {
            LineCommand::BeaconValue(_) | LineCommand::Outage(_) | LineCommand::BanAddress(_) => {
                Ok(())
            }
            _ => self.admit_sale_change(command.name()),
        }
    }
}
