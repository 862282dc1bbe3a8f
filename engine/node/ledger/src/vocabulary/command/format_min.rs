//! The format that an entry needs for each command. A leader refuses a command until all members
//! read this format.

use super::CommandBatch;
use crate::vocabulary::formats::Formats;

impl CommandBatch {
    /// The oldest of the written formats in which these commands have their whole effect.
    pub fn format_min(&self) -> u8 {
        let oldest = Formats::OLDEST_WRITTEN.entries;
        match self {
            Self::ReturnPurchase(items) if items.iter().any(|it| it.names_payment()) => {
                Formats::SAFE_DEFAULTS_FROM
            }
            Self::TakeOver(items) if items.iter().any(|it| it.is_payment()) => {
                Formats::SAFE_DEFAULTS_FROM
            }
            Self::StageDrop(parts) => {
                let formats = parts.iter().map(|part| part.format_min().unwrap_or(u8::MAX));
                formats.fold(oldest, u8::max)
            }
            Self::Reserve(_)
            | Self::Confirm(_)
            | Self::Cancel(_)
            | Self::Resolve(_)
            | Self::PutProduct(_)
            | Self::Restock(_)
            | Self::WriteOff(_)
            | Self::Seal(_)
            | Self::ConsumerGroups(_)
            | Self::Retire(_)
            | Self::RaiseLimits(_)
            | Self::Sales(_)
            | Self::PutTier(_)
            | Self::AddBan(_)
            | Self::RemoveBan(_)
            | Self::Lines(_)
            | Self::JoinLine(_)
            | Self::Claim(_)
            | Self::PauseLines
            | Self::HandOver(_)
            | Self::Extend(_)
            | Self::ReserveFor(_)
            | Self::PutProductWithHoldAge(_)
            | Self::Texts(_)
            | Self::SetCount(_)
            | Self::ReuseName(_)
            | Self::Basket(_)
            | Self::ConfirmVersion(_)
            | Self::Return(_)
            | Self::SetDraws(_)
            | Self::Wish(_)
            | Self::LeaveLine(_)
            | Self::TakeOver(_)
            | Self::Resume(_)
            | Self::ImportBuyers(_)
            | Self::CreatePool(_)
            | Self::AckEvents(_)
            | Self::SetReturnTerms(_)
            | Self::ForgetPurchases(_)
            | Self::BindGroup(_)
            | Self::RecordCatalogue(_)
            | Self::BindTicket(_)
            | Self::MoveHold(_)
            | Self::ReplaceOrder(_)
            | Self::AcceptReplacements(_)
            | Self::SetKeyLimit(_)
            | Self::ForgetUser(_)
            | Self::MovePlace(_)
            | Self::Cart(_)
            | Self::SetStock(_)
            | Self::CommitDrop(_)
            | Self::SteerSale(_)
            | Self::JoinLineOnce(_)
            | Self::CartWithTicketId(_)
            | Self::Settle(_)
            | Self::AnnouncePayment(_)
            | Self::ReturnPurchase(_)
            | Self::JoinAtDoor(_)
            | Self::Deliver(_) => oldest,
        }
    }
}
