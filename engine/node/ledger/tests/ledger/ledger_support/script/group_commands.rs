//! The commands of consumer groups in the script language of `script.rs`.
//!
//! ```text
//! group orders after=0 kinds=2 products=1,2 attempts=3 retry=100 longest=400 session=500 cancel=9
//! group orders required=5 keep exists       # change one term; the group must exist
//! join orders m1 = Joined 1 epoch 1 partitions ffffffffffffffff       # a group by its name
//! ack g1 m1 e1 all #5 = Done                # group id, member, epoch, partitions, sequence
//! nak g1 m1 e1 #3 = Retried 1 at 5100       # the event with sequence 3
//! nak g1 m1 e1 #3 dead cause=7 delay=50 = Parked 2
//! redrive g1 #3 ; drop g1 #3 = Done ; Done
//! group-state orders = from 2 epoch 1 members 1 dead 0 failed 1   # a query; see `read` for others
//! ```
//!
//! Partitions are written as `all`, as `none`, or as products whose partitions are meant: `p1,p2`.
//! An ack with `none` acknowledges a redriven dead letter. Answers show partitions as a hexadecimal
//! bit mask.
//!
//! In `group`, `after` is the sequence after which the group starts, and `kinds` is a bit mask of
//! event kinds. `retry` and `longest` are the first and the longest retry delay. `cancel` is the
//! reason with which a dead letter cancels its reservation. `required` is the lag at which reserve
//! requests get `Queueing`. With `keep`, settings that are not named stay as they are.
//!
//! In `nak`, `dead` marks the failure as permanent. `Retried 1 at 5100` gives the number of failed
//! attempts and the time of the next one. `Parked 2` gives the number of failed attempts.

use sluice_ledger::command::{
    AckCommand, CommandBatch, ConsumerGroupCommand, GroupById, GroupByName, NakCommand,
    PutGroupCommand, StoredGroupSettings,
};
use sluice_ledger::groups::{ConsumerGroup, GroupDeadLetter};
use sluice_protocol::event::{EVENT_LEN, EventRecord, partition_of};
use sluice_protocol::group::{GroupName, GroupSettings};
use sluice_protocol::{Answer, ProductId, Status};
use zerocopy::IntoBytes;

use super::{parse_field, parse_number, unnamed_bits};
use crate::ledger_support::{ObservedLedger, group_name};

fn parse_partitions(word: &str) -> u64 {
    match word {
        "all" => u64::MAX,
        "none" => 0,
        products => {
            products.split(',').map(|word| 1 << partition_of(ProductId(parse_number(word)))).sum()
        }
    }
}

fn parse_group_settings(words: &[&str]) -> StoredGroupSettings {
    let default = GroupSettings::default();
    let field = |name, default: u32| parse_field(words, name).map_or(default, |value| value as u32);
    let mut products = default.products;
    let listed = words.iter().find_map(|word| word.strip_prefix("products="));
    for (product, word) in
        products.iter_mut().zip(listed.into_iter().flat_map(|words| words.split(',')))
    {
        *product = ProductId(word.parse().unwrap());
    }
    StoredGroupSettings::from(&GroupSettings {
        kinds: field("kinds", default.kinds),
        products,
        attempts_max: field("attempts", default.attempts_max),
        retry_delay_ms: field("retry", default.retry_delay_ms),
        retry_delay_ms_max: field("longest", default.retry_delay_ms_max),
        session_timeout_ms: field("session", default.session_timeout_ms),
        dead_letter_cancel_reason: parse_field(words, "cancel").map(|reason| reason as u32),
        backlog_max: 0,
        admission_lag_max: parse_field(words, "required").unwrap_or(0),
    })
}

fn parse_event(observed: &ObservedLedger, word: &str, is_damaged: bool) -> [u8; EVENT_LEN] {
    let at = parse_number(word) as usize;
    let mut event = [0; EVENT_LEN];
    event.copy_from_slice(observed.events[at - 1].as_bytes());
    event[56] ^= u8::from(is_damaged);
    event
}

/// Parses a command of a consumer group. Returns `None` for other commands.
pub(super) fn parse_command(observed: &ObservedLedger, words: &[&str]) -> Option<CommandBatch> {
    let by_name = |number| Box::new(GroupByName { name: group_name(words[1]), argument: number });
    let by_id = |at: usize| GroupById {
        group_id: parse_number(words[1]) as u32,
        argument: parse_number(words[at]),
    };
    let membership =
        || (parse_number(words[1]) as u32, parse_number(words[2]), parse_number(words[3]));
    let item = match words[0] {
        "group" => {
            let after = parse_field(words, "after").unwrap_or(0);
            let must_exist = if words.contains(&"exists") { 1 << 9 } else { 0 };
            let names = [
                "kinds", "products", "attempts", "retry", "longest", "session", "cancel",
                "backlog", "required",
            ];
            let bits: Vec<(&str, u16)> = names.into_iter().zip((0..).map(|bit| 1 << bit)).collect();
            let keep = unnamed_bits(words, &bits) | must_exist;
            ConsumerGroupCommand::PutGroup(Box::new(PutGroupCommand {
                name: group_name(words[1]),
                start_after: after,
                settings: parse_group_settings(words),
                keep,
            }))
        }
        "remove" => ConsumerGroupCommand::RemoveGroup(by_name(0)),
        "seek" => ConsumerGroupCommand::SeekGroup(by_name(parse_number(words[2]))),
        "join" => ConsumerGroupCommand::JoinGroup(by_name(parse_number(words[2]))),
        "leave" => ConsumerGroupCommand::LeaveGroup(by_id(2)),
        "ack" => {
            let (group, member, epoch) = membership();
            let (partitions, upto) = (parse_partitions(words[4]), parse_number(words[5]));
            ConsumerGroupCommand::Ack(Box::new(AckCommand {
                group_id: group,
                member_id: member,
                epoch,
                partitions,
                upto,
            }))
        }
        "nak" => {
            let (group, member, epoch) = membership();
            ConsumerGroupCommand::Nak(Box::new(NakCommand {
                group_id: group,
                member_id: member,
                epoch,
                delay_ms: parse_field(words, "delay").unwrap_or(0) as u32,
                cause: parse_field(words, "cause").unwrap_or(0) as u32,
                is_permanent: words.contains(&"dead"),
                event: parse_event(observed, words[4], words.contains(&"damaged")),
            }))
        }
        "redrive" => ConsumerGroupCommand::Redrive(by_id(2)),
        "drop" => ConsumerGroupCommand::DropDeadLetter(by_id(2)),
        _ => return None,
    };
    Some(CommandBatch::ConsumerGroups(vec![item]))
}

/// Formats answers whose meaning depends on the command.
pub(super) fn render(command: &str, answer: &Answer) -> Option<String> {
    let [a, b, c] = answer.numbers();
    Some(match (command, answer.status()?) {
        ("group" | "seek", Status::Done) => format!("Group {a} from {b}"),
        ("join", Status::Done) => format!("Joined {a} epoch {b} partitions {c:016x}"),
        ("nak", Status::Done) if a != 0 => format!("Retried {a} at {b}"),
        ("remove" | "leave" | "ack" | "nak" | "redrive" | "drop", Status::Done) => {
            assert_eq!([a, b, c], [0; 3]);
            "Done".to_owned()
        }
        (_, Status::Parked) => format!("Parked {a}"),
        (_, Status::NotMember) => format!("NotMember epoch {a} partitions {b:016x}"),
        (_, Status::Queueing) => {
            assert_eq!([a, b, c], [0; 3], "the ledger does not know the queue position");
            "Queueing".to_owned()
        }
        _ => return None,
    })
}

fn sequences<'a>(dead_letters: impl Iterator<Item = &'a GroupDeadLetter>) -> String {
    let sequences: Vec<String> =
        dead_letters.map(|dead_letter| format!("#{}", dead_letter.event.sequence())).collect();
    if sequences.is_empty() { "none".to_owned() } else { sequences.join(" ") }
}

/// Executes a query of a group: `group-state`, `partitions`, `members`, `cursor`, `failing`,
/// `dead-letter`, `dead-letters`, `redrives`, `is-dead-letter` or `wants`. Returns `None` for other
/// words.
pub(super) fn read(observed: &ObservedLedger, words: &[&str]) -> Option<String> {
    const READS: [&str; 10] = [
        "group-state",
        "partitions",
        "members",
        "cursor",
        "failing",
        "dead-letter",
        "dead-letters",
        "redrives",
        "is-dead-letter",
        "wants",
    ];
    if !READS.contains(&words[0]) {
        return None;
    }
    let Some(group) = observed.ledger.groups().by_name(GroupName::from(group_name(words[1])))
    else {
        return Some("none".to_owned());
    };
    Some(read_group(observed, group, words))
}

fn read_group(observed: &ObservedLedger, group: &ConsumerGroup, words: &[&str]) -> String {
    let at = |at: usize| words.get(at).map_or(0, |word| parse_number(word));
    let partition = partition_of(ProductId(at(2)));
    match words[0] {
        "group-state" => {
            let view = group.view();
            format!(
                "from {} epoch {} members {} dead {} failed {}",
                view.cursor, view.epoch, view.members, view.dead_letters, view.failed_deliveries
            )
        }
        "partitions" => format!("{:016x}", group.partitions_of(at(2))),
        "members" => {
            let describe_member = |member: sluice_ledger::groups::GroupMemberView| {
                format!(
                    "m{} since {} has {} from {}",
                    member.id,
                    member.joined_epoch,
                    member.partitions.count_ones(),
                    member.cursor
                )
            };
            group.members().map(describe_member).collect::<Vec<_>>().join(" ; ")
        }
        "cursor" => group.cursor(partition).to_string(),
        "failing" => group.failing(partition).map_or("none".to_owned(), |failing| {
            format!("#{} x{} at {}", failing.sequence, failing.attempts, failing.retry_at_ms)
        }),
        "dead-letter" => group.dead_letter(at(2)).map_or("none".to_owned(), |dead_letter| {
            let GroupDeadLetter { attempts, parked_ms, cause, redrive, .. } = dead_letter;
            format!("x{attempts} parked {parked_ms} cause {cause} redrive {redrive}")
        }),
        "dead-letters" => sequences(group.dead_letters_from(0)),
        "redrives" => sequences(group.redriven_after(at(2), u64::MAX)),
        "is-dead-letter" => group.skips_as_dead_letter(at(2)).to_string(),
        _ => {
            let event: &EventRecord = &observed.events[at(2) as usize - 1];
            group.wants(event).to_string()
        }
    }
}
