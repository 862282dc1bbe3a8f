//! Commands and entries with the usual values. A test names only the fields that matter to it, so a
//! new field of a command needs one line here.

use sluice_ledger::Ledger;
use sluice_ledger::command::{
    CommandBatch, ConsumerGroupCommand, EntryPayload, GroupByName, NakCommand, PutGroupCommand,
    PutProductCommand, ReserveCommand, SaleCommand, StoredGroupSettings, TicketVerdict,
};
use sluice_protocol::event::EventRecord;
use sluice_protocol::group::GroupSettings;
use sluice_protocol::text::TextFields;
use zerocopy::IntoBytes;

/// The Raft term in which all entries are proposed and committed.
pub(crate) const TERM: u64 = 7;

/// An entry of [`TERM`] that starts no grace period.
pub(crate) fn entry_at(time_ms: u64, batches: Vec<CommandBatch>) -> EntryPayload {
    EntryPayload { proposer_term: TERM, proposer_time_ms: time_ms, grace_ms: 0, batches }
}

/// The last format in which a put creates a sale.
pub(crate) const SALES_FORMAT: u8 = 6;

/// Encodes the next entry of a ledger in this format. An entry that creates a sale gets at most
/// [`SALES_FORMAT`], because only an earlier release can have stored one.
pub(crate) fn encode_for(ledger: &Ledger, entry: &EntryPayload, format: u8) -> Vec<u8> {
    let is_new = |command: &SaleCommand| matches!(command, SaleCommand::Put(item) if ledger.sale_named(item.name).is_none());
    let creates_sale =
        |batch: &CommandBatch| matches!(batch, CommandBatch::Sales(all) if all.iter().any(is_new));
    let is_older = entry.batches.iter().any(creates_sale);
    entry.encode_as(if is_older { format.min(SALES_FORMAT) } else { format })
}

/// Creates a product that is always open, and has no limit for each user.
pub(crate) fn put_command(product: u64, stock: u64, hold_ms: u32) -> PutProductCommand {
    PutProductCommand {
        product,
        stock: Some(stock),
        opens_ms: 0,
        closes_ms: 0,
        per_user_limit: 0,
        hold_ms,
        flags: 0,
    }
}

/// Reserves without a ticket, for the hold time of the product.
pub(crate) fn reserve_command(id: u128, product: u64, user: u64, quantity: u32) -> ReserveCommand {
    ReserveCommand { id, product, user, quantity, ticket: TicketVerdict::Absent, hold_ms: None }
}

/// Gives one entry of texts to each command of the next batch.
pub(crate) fn texts_batch<'a>(texts: impl IntoIterator<Item = TextFields<'a>>) -> CommandBatch {
    let mut bytes = Vec::new();
    texts.into_iter().for_each(|texts| texts.encode(&mut bytes));
    CommandBatch::Texts(bytes)
}

/// The bytes of the name of a consumer group. The name may be invalid.
pub(crate) fn group_name(text: &str) -> [u8; 32] {
    let mut name = [0; 32];
    name[..text.len()].copy_from_slice(text.as_bytes());
    name
}

/// Creates a group that starts at the first event, or replaces all its settings.
pub(crate) fn put_group(name: &str, settings: &GroupSettings) -> ConsumerGroupCommand {
    ConsumerGroupCommand::PutGroup(Box::new(PutGroupCommand {
        name: group_name(name),
        start_after: 0,
        settings: StoredGroupSettings::from(settings),
        keep: 0,
    }))
}

pub(crate) fn remove_group(name: &str) -> ConsumerGroupCommand {
    ConsumerGroupCommand::RemoveGroup(Box::new(GroupByName { name: group_name(name), argument: 0 }))
}

pub(crate) fn join(name: &str, member: u64) -> ConsumerGroupCommand {
    let name = group_name(name);
    ConsumerGroupCommand::JoinGroup(Box::new(GroupByName { name, argument: member }))
}

/// Member 5 of group 1 reports a failed delivery.
pub(crate) fn nak(event: &EventRecord, is_permanent: bool) -> ConsumerGroupCommand {
    ConsumerGroupCommand::Nak(Box::new(NakCommand {
        group_id: 1,
        member_id: 5,
        epoch: u64::MAX,
        delay_ms: 0,
        cause: 7,
        is_permanent,
        event: event.as_bytes().try_into().unwrap(),
    }))
}
