//! Takes the secrets out of an entry, for a log that is stored without a key.

use std::borrow::Cow;

use rkyv::rancor;
use sluice_protocol::ticket::{KeySecret, SECRET_LEN};

use super::{ArchivedCommandBatch, CommandBatch, EntryError, EntryPayload};
use super::{LineCommand, SaleCommand};

/// What takes the place of a secret. It reveals nothing, but the rules treat it alike: equal
/// secrets have equal stand-ins, and a missing one stays missing.
pub(crate) fn stand_in(secret: &KeySecret) -> KeySecret {
    if secret.0 == [0; SECRET_LEN] { *secret } else { secret.derive(b"stand-in") }
}

/// The data of an entry with a stand-in for each secret.
///
/// # Errors
/// [`EntryError`] if the data cannot be decoded.
pub fn without_secrets(data: &[u8]) -> Result<Cow<'_, [u8]>, EntryError> {
    use ArchivedCommandBatch::{CommitDrop, HandOver, Lines, Sales};
    let payload = EntryPayload::decode(data)?;
    if !payload
        .batches
        .iter()
        .any(|it| matches!(it, Sales(_) | Lines(_) | CommitDrop(_) | HandOver(_)))
    {
        return Ok(data.into());
    }
    let mut payload = rkyv::deserialize::<EntryPayload, rancor::Failure>(payload)
        .map_err(|_| EntryError::Damaged("not a valid rkyv archive"))?;
    payload.batches.iter_mut().for_each(replace_secrets);
    Ok(payload.encode_as(data[0]).into())
}

fn replace_secrets(batch: &mut CommandBatch) {
    let replace = |secret: &mut KeySecret| *secret = stand_in(secret);
    match batch {
        CommandBatch::CommitDrop(items) => items.iter_mut().for_each(|it| replace(&mut it.secret)),
        CommandBatch::Sales(commands) => {
            for command in commands {
                if let SaleCommand::AddKey(item) | SaleCommand::RemoveKey(item) = command {
                    replace(&mut item.secret);
                }
            }
        }
        CommandBatch::Lines(commands) => {
            for command in commands {
                if let LineCommand::Put(item) = command {
                    replace(&mut item.signing_key);
                    replace(&mut item.ordering_key);
                }
            }
        }
        CommandBatch::HandOver(refusals) => refusals.secret = 0,
        CommandBatch::Reserve(_)
        | CommandBatch::Confirm(_)
        | CommandBatch::Cancel(_)
        | CommandBatch::Resolve(_)
        | CommandBatch::PutProduct(_)
        | CommandBatch::Restock(_)
        | CommandBatch::WriteOff(_)
        | CommandBatch::Seal(_)
        | CommandBatch::ConsumerGroups(_)
        | CommandBatch::Retire(_)
        | CommandBatch::RaiseLimits(_)
        | CommandBatch::PutTier(_)
        | CommandBatch::AddBan(_)
        | CommandBatch::RemoveBan(_)
        | CommandBatch::JoinLine(_)
        | CommandBatch::Claim(_)
        | CommandBatch::PauseLines
        | CommandBatch::Extend(_)
        | CommandBatch::ReserveFor(_)
        | CommandBatch::PutProductWithHoldAge(_)
        | CommandBatch::Texts(_)
        | CommandBatch::SetCount(_)
        | CommandBatch::ReuseName(_)
        | CommandBatch::Basket(_)
        | CommandBatch::ConfirmVersion(_)
        | CommandBatch::Return(_)
        | CommandBatch::SetDraws(_)
        | CommandBatch::Wish(_)
        | CommandBatch::LeaveLine(_)
        | CommandBatch::TakeOver(_)
        | CommandBatch::Resume(_)
        | CommandBatch::ImportBuyers(_)
        | CommandBatch::CreatePool(_)
        | CommandBatch::AckEvents(_)
        | CommandBatch::SetReturnTerms(_)
        | CommandBatch::ForgetPurchases(_)
        | CommandBatch::BindGroup(_)
        | CommandBatch::RecordCatalogue(_)
        | CommandBatch::BindTicket(_)
        | CommandBatch::MoveHold(_)
        | CommandBatch::ReplaceOrder(_)
        | CommandBatch::AcceptReplacements(_)
        | CommandBatch::SetKeyLimit(_)
        | CommandBatch::ForgetUser(_)
        | CommandBatch::MovePlace(_)
        | CommandBatch::Cart(_)
        | CommandBatch::SetStock(_)
        | CommandBatch::SteerSale(_)
        | CommandBatch::JoinLineOnce(_)
        | CommandBatch::CartWithTicketId(_)
        | CommandBatch::Settle(_)
        | CommandBatch::AnnouncePayment(_)
        | CommandBatch::ReturnPurchase(_)
        | CommandBatch::JoinAtDoor(_)
        | CommandBatch::Deliver(_)
        | CommandBatch::StageDrop(_) => {}
    }
}
