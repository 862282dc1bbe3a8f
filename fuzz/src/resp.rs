//! Sends any bytes to a session of the Redis port, once as a whole and once in small pieces. The
//! first byte of the input is the size of the pieces.
//!
//! These properties must hold:
//!
//! - Both sessions pass the same commands to the engine, and send the same replies.
//! - The replies are well-formed, so no word of the client can forge a reply.
//! - If the input is a sequence of arrays, each array gets exactly one reply.
//! - A batch does not contain a cart or an id twice, or two joins or claims of one user.
//! - A session that needs input has left fewer bytes than its limit.
//!
//! Deliberately not here: the execution of commands.

use std::collections::BTreeSet;

use sluice_access::accounts::Accounts;
use sluice_adapter::AdapterMetrics;
use sluice_adapter::command::{AdapterCommand, BatchReply};
use sluice_adapter::redis::parser::COMMAND_BYTES_MAX;
use sluice_adapter::redis::session::{BATCH_COMMANDS_MAX, RedisSession};
use sluice_protocol::report::{ReportStatus, success};

/// What a session has done.
#[derive(Debug, PartialEq)]
struct RespTranscript {
    commands: Vec<AdapterCommand>,
    /// The lines and the strings of each reply.
    replies: Vec<Vec<Vec<u8>>>,
    is_closed: bool,
}

/// Checks the properties for one input.
pub fn target(data: &[u8]) {
    let Some((piece_len, bytes)) = data.split_first() else { return };
    let whole = run(bytes, usize::MAX);
    assert_eq!(whole, run(bytes, usize::from(*piece_len) + 1));
    if let Some(arrays) = count_arrays(bytes)
        && !whole.is_closed
    {
        assert_eq!(whole.replies.len(), arrays);
    }
}

fn run(bytes: &[u8], piece_len: usize) -> RespTranscript {
    let accounts = Accounts::new(None);
    let metrics = AdapterMetrics::default();
    let mut session = RedisSession::new(&accounts, &metrics);
    let mut commands = Vec::new();
    let mut consumed = 0;
    let mut received = 0;
    while !session.is_closed() {
        let mut input = &bytes[consumed..received];
        let needs_input = session.receive(&mut input);
        consumed = received - input.len();
        if let Some((_, batch)) = session.batch() {
            check_batch(batch);
            commands.extend_from_slice(batch);
            let reply = BatchReply::Other(success(ReportStatus::Done).sequence(1_u64).into());
            session.complete_batch(std::iter::repeat_n(reply, batch.len()));
        }
        if needs_input {
            assert!(input.len() < COMMAND_BYTES_MAX + 16);
            if received == bytes.len() {
                break;
            }
            received = received.saturating_add(piece_len).min(bytes.len());
        }
    }
    let is_closed = session.is_closed();
    let mut replies = Vec::new();
    let mut output = &session.output()[..];
    while !output.is_empty() {
        let mut reply = Vec::new();
        read_value(&mut output, &mut reply).expect("each reply is well-formed");
        replies.push(reply);
    }
    RespTranscript { commands, replies, is_closed }
}

fn check_batch(batch: &[AdapterCommand]) {
    let reads = batch.iter().filter(|it| matches!(it, AdapterCommand::ShowAvailable(_))).count();
    let ids = batch.iter().filter_map(|command| match command {
        AdapterCommand::HoldCart(input) => Some(input.cart.first_id()),
        AdapterCommand::ShowCart(input) => Some(input.first_id()),
        AdapterCommand::Settle(input) => Some(input.reference.0.cart()),
        AdapterCommand::AnnouncePayment(input) => Some(input.reference.0.cart()),
        AdapterCommand::Extend(input) => Some(input.id.0.id()),
        AdapterCommand::Cancel(input) => Some(input.id.0.id()),
        AdapterCommand::ShowOrder(input) => Some(input.id.0.id()),
        _ => None,
    });
    let users = batch.iter().filter_map(|command| match command {
        AdapterCommand::JoinLine(input) => Some(input.user.0.id()),
        AdapterCommand::ClaimTicket(input) => Some(input.user.0.id()),
        _ => None,
    });
    let counts = [1, ids.collect::<BTreeSet<_>>().len(), users.collect::<BTreeSet<_>>().len()];
    assert!(counts.contains(&batch.len()) || reads == batch.len());
    assert!(batch.len() <= BATCH_COMMANDS_MAX);
}

/// The number of arrays that are not empty. `None` if the bytes contain anything else.
fn count_arrays(mut bytes: &[u8]) -> Option<usize> {
    let mut count = 0;
    while !bytes.is_empty() {
        let words = read_length(read_line(&mut bytes)?.strip_prefix(b"*")?)?;
        for _ in 0..words {
            let len = read_length(read_line(&mut bytes)?.strip_prefix(b"$")?)?;
            read_string(&mut bytes, len)?;
        }
        count += usize::from(words > 0);
    }
    Some(count)
}

/// Reads one reply into `parts`. Integers are left out, because each session has its own id.
fn read_value(bytes: &mut &[u8], parts: &mut Vec<Vec<u8>>) -> Option<()> {
    let line = read_line(bytes)?;
    let (marker, rest) = line.split_first()?;
    parts.push(if *marker == b':' { Vec::new() } else { line.to_vec() });
    match marker {
        b'+' | b'-' | b':' | b'_' => {}
        b'$' if rest == b"-1" => {}
        b'$' => parts.push(read_string(bytes, read_length(rest)?)?.to_vec()),
        b'*' | b'~' => (0..read_length(rest)?).try_for_each(|_| read_value(bytes, parts))?,
        b'%' => (0..2 * read_length(rest)?).try_for_each(|_| read_value(bytes, parts))?,
        _ => return None,
    }
    Some(())
}

fn read_line<'a>(bytes: &mut &'a [u8]) -> Option<&'a [u8]> {
    read_string(bytes, bytes.iter().position(|byte| matches!(byte, b'\r' | b'\n'))?)
}

fn read_string<'a>(bytes: &mut &'a [u8], len: usize) -> Option<&'a [u8]> {
    bytes.split_off(..len.checked_add(2)?)?.strip_suffix(b"\r\n")
}

fn read_length(digits: &[u8]) -> Option<usize> {
    str::from_utf8(digits).ok()?.parse().ok()
}
