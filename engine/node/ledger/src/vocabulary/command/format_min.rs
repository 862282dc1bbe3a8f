//! The format that an entry needs for each command. A leader refuses a command until all members
//! read this format.

use sluice_protocol::event::EventKind;
use sluice_protocol::request::PUT_FORBID_LATE_CONFIRMS;
use sluice_protocol::restore::{ResumeItem, TakeOverItem};

use super::access_command::SaleCommand;
use super::group_command::ConsumerGroupCommand;
use super::line_command::{LineCommand, MovePlaceCommand};
use super::{CommandBatch, PutProductCommand};
use crate::vocabulary::formats::Formats;

impl CommandBatch {
    /// The oldest format of entries in which these commands have their whole effect.
    pub fn format_min(&self) -> u8 {
        match self {
            // Some values of these commands are newer than the command.
            Self::Reserve(_) if self.has_hold_times() => Formats::OWN_DEADLINES_FROM,
            Self::PutProduct(puts) if puts.iter().any(forbids_late_confirms) => {
                Formats::LATE_CONFIRM_SETTING_FROM
            }
            Self::ConsumerGroups(commands) if commands.iter().any(selects_later_kinds) => {
                Formats::OWN_DEADLINES_FROM
            }
            Self::Sales(commands) => {
                commands.iter().map(sale_format_min).fold(Formats::OLDEST.entries, u8::max)
            }
            Self::SetKeyLimit(items) if items.iter().any(|item| item.limit.keeps_count()) => {
                Formats::LASTING_ORDERS_FROM
            }
            Self::Lines(all) if all.iter().any(|it| matches!(it, LineCommand::BanAddress(_))) => {
                Formats::LOTS_FROM
            }
            Self::Lines(all) if all.iter().any(|it| matches!(it, LineCommand::Outage(_))) => {
                Formats::ABSENCES_FROM
            }
            Self::MovePlace(commands) if commands.iter().any(changes_tier) => {
                Formats::ABSENCES_FROM
            }
            Self::Cart(items) if items.iter().any(|it| it.terms.names_lines()) => {
                Formats::TICKET_LINES_FROM
            }
            Self::CartWithTicketId(items) if items.iter().any(|it| it.0.terms.names_lines()) => {
                Formats::TICKET_LINES_FROM
            }
            Self::Cart(items) if items.iter().any(|it| it.terms.is_purchase()) => {
                Formats::PAYMENTS_FROM
            }
            Self::CartWithTicketId(items) if items.iter().any(|it| it.0.terms.is_purchase()) => {
                Formats::PAYMENTS_FROM
            }
            Self::ReturnPurchase(items) if items.iter().any(|it| it.names_payment()) => {
                Formats::SAFE_DEFAULTS_FROM
            }
            Self::TakeOver(items) if items.iter().any(TakeOverItem::is_payment) => {
                Formats::LISTED_PAYMENTS_FROM
            }
            Self::Resume(items) if items.iter().any(ResumeItem::has_payments) => {
                Formats::LISTED_PAYMENTS_FROM
            }
            Self::TakeOver(items) if items.iter().any(TakeOverItem::is_tier) => {
                Formats::LASTING_ORDERS_FROM
            }
            Self::TakeOver(items) if items.iter().any(TakeOverItem::is_change) => {
                Formats::DEFINITIONS_FROM
            }
            Self::TakeOver(items) if items.iter().any(TakeOverItem::is_listed) => {
                Formats::LISTED_ORDERS_FROM
            }

            Self::Reserve(_)
            | Self::Confirm(_)
            | Self::Cancel(_)
            | Self::Resolve(_)
            | Self::PutProduct(_)
            | Self::Restock(_)
            | Self::WriteOff(_)
            | Self::Seal(_)
            | Self::Retire(_)
            | Self::RaiseLimits(_)
            | Self::ConsumerGroups(_)
            | Self::PutTier(_)
            | Self::AddBan(_)
            | Self::RemoveBan(_)
            | Self::Lines(_)
            | Self::JoinLine(_)
            | Self::Claim(_) => Formats::OLDEST.entries,
            // No client sends these. The leader checks the format before it creates them.
            Self::PauseLines | Self::HandOver(_) => Formats::OLDEST.entries,
            Self::Extend(_) | Self::ReserveFor(_) | Self::PutProductWithHoldAge(_) => {
                Formats::OWN_DEADLINES_FROM
            }
            Self::Texts(_) | Self::SetCount(_) | Self::ReuseName(_) => Formats::TEXTS_FROM,
            Self::Basket(_)
            | Self::ConfirmVersion(_)
            | Self::Return(_)
            | Self::SetDraws(_)
            | Self::Wish(_)
            | Self::LeaveLine(_)
            | Self::ImportBuyers(_) => Formats::ORDERS_FROM,
            Self::TakeOver(_) | Self::Resume(_) => Formats::RESTORES_FROM,
            Self::CreatePool(_) | Self::AckEvents(_) => Formats::POOLS_FROM,
            Self::SetReturnTerms(_) | Self::ForgetPurchases(_) => Formats::PURCHASES_FROM,
            Self::BindGroup(_) => Formats::BINDINGS_FROM,
            Self::BindTicket(_) => Formats::BOUND_TICKETS_FROM,
            Self::MoveHold(_) | Self::ReplaceOrder(_) | Self::AcceptReplacements(_) => {
                Formats::REPLACEMENTS_FROM
            }
            Self::SetKeyLimit(_) | Self::ForgetUser(_) | Self::MovePlace(_) => Formats::KEYS_FROM,
            Self::Cart(_) | Self::CartWithTicketId(_) | Self::SetStock(_) => {
                Formats::LASTING_ORDERS_FROM
            }
            Self::StageDrop(parts) => {
                let formats = parts.iter().map(|part| part.format_min().unwrap_or(u8::MAX));
                formats.fold(Formats::DROPS_FROM, u8::max)
            }
            Self::CommitDrop(_) | Self::SteerSale(_) => Formats::DROPS_FROM,
            Self::Settle(_) | Self::AnnouncePayment(_) | Self::ReturnPurchase(_) => {
                Formats::PAYMENTS_FROM
            }
            Self::JoinAtDoor(_) => Formats::LOTS_FROM,
            Self::Deliver(_) => Formats::DELIVERIES_FROM,
            Self::JoinLineOnce(_) => Formats::ABSENCES_FROM,
            Self::RecordCatalogue(_) => Formats::DEFINITIONS_FROM,
        }
    }
}

fn sale_format_min(command: &SaleCommand) -> u8 {
    match command {
        SaleCommand::Put(_)
        | SaleCommand::Open(_)
        | SaleCommand::Close(_)
        | SaleCommand::Remove(_)
        | SaleCommand::AddProduct(_)
        | SaleCommand::RemoveProduct(_)
        | SaleCommand::AddKey(_)
        | SaleCommand::RemoveKey(_) => Formats::OLDEST.entries,
        SaleCommand::SetLimit(_) => Formats::ORDERS_FROM,
    }
}

/// A claim has no tier if the net thread knew no line.
fn changes_tier(MovePlaceCommand { claim, place }: &MovePlaceCommand) -> bool {
    claim.line_id != 0 && claim.tier != place.claims().tier
}

fn forbids_late_confirms(put: &PutProductCommand) -> bool {
    u32::from(put.flags) & PUT_FORBID_LATE_CONFIRMS != 0
}

fn selects_later_kinds(command: &ConsumerGroupCommand) -> bool {
    let ConsumerGroupCommand::PutGroup(put) = command else { return false };
    put.settings.kinds > EventKind::all_bits() | 1
}
