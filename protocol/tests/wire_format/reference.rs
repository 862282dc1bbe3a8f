//! Generates `docs/internals/frames.md` and `docs/reference/outcomes.md` from the declarations, and
//! checks that the files are current. With `SLUICE_RECORD=1`, it writes them.
//!
//! So the committed pages pin each number, offset, role and limit: none changes without a diff.

use std::collections::{BTreeMap, BTreeSet};
use std::{env, fs};

use sluice_protocol::deal::Binding;
use sluice_protocol::drops::DropFault;
use sluice_protocol::event::EventKind;
use sluice_protocol::line::{LinePhase, SignedReply, TurnStage, WaitStage, WishObstacle};
use sluice_protocol::operation::{Effect, Operation, ReplyLength};
use sluice_protocol::outcome::{self, Outcome};
use sluice_protocol::payment::{RefundCause, UnknownCause};
use sluice_protocol::retired::RETIRED_REQUESTS;
use sluice_protocol::sale::RateScope;
use sluice_protocol::text::TextKinds;
use sluice_protocol::ticket::TicketFault;
use sluice_protocol::waiting::ListStep;
use sluice_protocol::wire_type::{WireField, WireForm, WireLayout};
use sluice_protocol::{
    Answer, FaultCode, FrameType, RefusedField, ReservationId, ReservationState, Status, handshake,
    header, limits,
};
use zerocopy::FromBytes;

use crate::page;

const RECORD_COMMAND: &str =
    "SLUICE_RECORD=1 cargo test --workspace --test wire_format reference::";

/// A number, a name and a help.
type NumberedRow = (u64, &'static str, &'static str);

#[test]
fn the_page_of_frames_is_current() {
    let text = "These are the numbers and the bytes of the native protocol. \
        [The protocol](protocol.md) has its rules, and [Outcomes](../reference/outcomes.md) has \
        the kinds of events and the other numbers that users see as words.\n";
    let parts = [text.to_owned(), requests(), retired_requests(), layouts(), numbers()];
    check_page("docs/internals/frames.md", "Frames", &parts.concat());
}

#[test]
fn the_page_of_outcomes_is_current() {
    check_page("docs/reference/outcomes.md", "Outcomes and kinds", &(outcomes() + &words()));
}

fn check_page(name: &str, title: &str, text: &str) {
    let path = format!("{}/../{name}", env!("CARGO_MANIFEST_DIR"));
    let page = format!("# {title}\n\nDo not edit: `{RECORD_COMMAND}` writes this page.\n\n");
    let page = page + text.trim_start();
    if env::var_os("SLUICE_RECORD").is_some() {
        fs::write(&path, &page).expect("the page can be written");
    }
    let file = fs::read_to_string(path).unwrap_or_default();
    let [wanted, found] = [&page, &file].map(|text| text.lines().collect::<BTreeSet<_>>());
    let (new, gone) = (&wanted - &found, &found - &wanted);
    assert!(
        page == file,
        "{name} is out of date.\nnew: {new:#?}\ngone: {gone:#?}\nRun: {RECORD_COMMAND}"
    );
}

#[test]
fn the_checksum_example_is_documented() {
    let vector = format!("`{:#010x}`", crc32fast::hash(b"123456789"));
    assert!(page::text().contains(&vector), "expected the CRC-32 of \"123456789\", {vector}");
}

fn requests() -> String {
    let text = "A reply has the kind of its request + 0x80, and one row for each item, unless the \
        table says otherwise. An account needs one of the [roles](protocol.md#accounts-and-roles), \
        or `operate`. A request *reads* the ledger, reads at most the *stream* of events, or \
        *writes*. While the disk fills, the leader first stops the writes of level 3, then those \
        of level 2, and last those of level 1.";
    let rows = Operation::ALL.iter().map(|&operation| {
        let (declared, kind) = (operation.declaration(), FrameType::Request(operation));
        let count = match kind.item_count_range() {
            (low, high) if low == high => low.to_string(),
            (low, high) => format!("{low} to {high}"),
        };
        let reply = match (declared.reply, link(declared.row_form)) {
            (ReplyLength::Each, row) => row,
            (ReplyLength::Page(rows_max), row) => format!("0 to {rows_max} × {row}"),
            (ReplyLength::Delivery, row) => format!("{row}, then [events](#eventrecord)"),
        };
        let texts = |kinds: TextKinds| kinds.names().collect::<Vec<_>>().join(", ");
        let roles: Vec<_> = declared.roles.iter().map(|role| role.name()).collect();
        let effect = match declared.effect {
            Effect::Read => "reads".to_owned(),
            Effect::ReadStream => "stream".to_owned(),
            Effect::Write(level) => {
                format!("writes, level {}", level as u8)
            }
        };
        row(&[
            &format!("{:#04x}", kind.byte()),
            &format!("{operation:?}"),
            &link(declared.item_form),
            &count,
            &reply,
            &if roles.is_empty() { "any".to_owned() } else { roles.join(", ") },
            &effect,
            &texts(declared.item_texts),
            &texts(declared.row_texts),
            declared.help,
        ])
    });
    section(
        "## Requests",
        text,
        "kind|request|item|count|reply|roles|effect|texts of an item|of a row|meaning",
        rows,
    )
}

fn retired_requests() -> String {
    let text = "Sluice [no longer serves](protocol.md#versions) these requests of 0.1.3.";
    let rows = RETIRED_REQUESTS.map(|(number, _, name)| row(&[&format!("{number:#04x}"), name]));
    section("### Retired requests", text, "kind|request", rows)
}

fn layouts() -> String {
    let declarations = Operation::ALL.iter().map(|operation| operation.declaration());
    let bodies = declarations.flat_map(|declared| [declared.item_form, declared.row_form]);
    let mut found = Vec::new();
    for form in [header::HEADER_FORM].into_iter().chain(handshake::BODY_FORMS).chain(bodies) {
        collect_layouts(form, &mut found);
    }
    let sections = found.into_iter().map(|layout| {
        let text = format!("{} bytes. {}", layout.size, plain(layout.help));
        let used = layout.fields.iter().filter(|it| !matches!(it.form, WireForm::Reserved));
        let rows = used.map(field_row);
        section(&format!("### {}", title(layout)), &text, "offset|size|field|meaning", rows)
    });
    "\n## Layouts\n\nOffsets and sizes are in bytes. Bytes without a row are reserved. The \
     offsets of a layout count from its own start, also within another. The \
     [conventions](protocol.md#conventions) say how numbers, times and names are written.\n"
        .to_owned()
        + &sections.collect::<String>()
}

/// Adds a layout and those within it, unless they are known.
fn collect_layouts(form: WireForm, found: &mut Vec<&'static WireLayout>) {
    let is_new = |layout: &&WireLayout| found.iter().all(|known| known.name != layout.name);
    if let Some(layout) = layout_of(form).filter(is_new) {
        found.push(layout);
        layout.fields.iter().for_each(|field| collect_layouts(field.form, found));
    }
}

fn layout_of(form: WireForm) -> Option<&'static WireLayout> {
    match form {
        WireForm::Fields(layout) => Some(layout),
        WireForm::Unchecked(form) => layout_of(*form),
        _ => None,
    }
}

fn title(layout: &WireLayout) -> &str {
    layout.name.trim_start_matches("Raw")
}

fn link(form: WireForm) -> String {
    match (layout_of(form).map(title), form) {
        (Some(title), _) => format!("[{title}](#{})", title.to_lowercase()),
        (None, WireForm::Name) => "a name, 32 bytes".to_owned(),
        (None, _) => "–".to_owned(),
    }
}

fn field_row(field: &WireField) -> String {
    let mut meaning = vec![plain(field.help)];
    match field.form {
        WireForm::Flags(flags) => meaning.extend(
            flags.iter().map(|flag| format!("Bit {}: {}", flag.mask.ilog2(), plain(flag.help))),
        ),
        WireForm::Fields(_) | WireForm::Unchecked(_) => meaning.insert(0, link(field.form)),
        WireForm::Value | WireForm::Name | WireForm::Secret | WireForm::Reserved => {}
    }
    meaning.retain(|part| !part.is_empty());
    row(&[&field.offset.to_string(), &field.size.to_string(), field.name, &meaning.join("<br>")])
}

fn numbers() -> String {
    let statuses = Status::ROWS.iter().zip(Status::ALL);
    let statuses = statuses.map(|(it, status)| numbered(it, &[yes_or_no(status.is_retryable())]));
    let faults = FaultCode::ROWS.iter().zip(FaultCode::ALL);
    let faults = faults.map(|(it, code)| numbered(it, &[yes_or_no(code.is_retryable())]));
    let limits = limits::LIMIT_ROWS.iter().chain(handshake::LIMIT_ROWS);
    let limits = limits.map(|(value, name, help)| row(&[name, &value.to_string(), &plain(help)]));
    let of_drops: Vec<NumberedRow> =
        DropFault::ALL.iter().map(|it| (*it as u64, it.into(), it.text())).collect();
    let list = |heading: &str, text: &str, rows: &[NumberedRow]| {
        section(heading, text, "number|name|meaning", rows.iter().map(|it| numbered(it, &[])))
    };
    [
        section(
            "## Statuses",
            "The `status` of an [answer](#answer). Fields that a row does not name are 0. If the \
             last column says *yes*, the item has changed nothing, and you may send it again with \
             the same id. [Forgotten ids](protocol.md#forgotten-ids) explains the id horizon.",
            "number|name|meaning|send again?",
            statuses,
        ),
        list("## States", "The `state` of an [answer](#answer).", ReservationState::ROWS),
        list("## Refused fields", "The `aux` of `Invalid`.", RefusedField::ROWS),
        list("## Causes of a refund", "The `aux` of a refund.", RefundCause::ROWS),
        list(
            "## Causes of an unknown payment",
            "The `aux` of `Gap` after a Settle.",
            UnknownCause::ROWS,
        ),
        list("## What binds", "The `BINDING_BITS` of `Insufficient`.", Binding::ROWS),
        list("## Steps of a waiting cart", "In the `detail` of `Joined`.", ListStep::ROWS),
        list("## Faults of a drop", "The `aux` of `WrongPhase` about a drop.", &of_drops),
        list("## Rate limits", "The `a` of `Limited`.", RateScope::ROWS),
        list("## Stages of a claim", "The `a` of `Queueing` after a claim.", WaitStage::ROWS),
        list("## Stages of a turn", "The `aux` of the answer to QueryTurn.", TurnStage::ROWS),
        section(
            "## Fault codes",
            "The `code` of a [fault](#fault).",
            "number|name|meaning|connect again?",
            faults,
        ),
        section(
            "## Limits",
            "These limits are fixed. The number of records and the retention time are \
             [configured](../operate/capacity.md).",
            "limit|value|meaning",
            limits,
        ),
    ]
    .concat()
}

/// The numbers that answers and events show as words.
fn words() -> String {
    let list = |heading: &str, text: &str, rows: &[NumberedRow]| {
        let rows = rows.iter().map(|(number, name, help)| {
            let word = name.chars().flat_map(|it| [it.is_uppercase().then_some('_'), Some(it)]);
            let word = word.flatten().skip(1).collect::<String>().to_lowercase();
            row(&[&format!("`{word}`"), &number.to_string(), &plain(help)])
        });
        section(heading, text, "word|number in a frame|meaning", rows)
    };
    [
        list("## Kinds of events", "An arrow shows how the units change.", EventKind::ROWS),
        list("## Ticket faults", "The `fault` of `bad_ticket`.", TicketFault::ROWS),
        list("## Phases of a line", "The `phase` of a waiting room.", LinePhase::ROWS),
        list("## Obstacles of a wish", "In the `stage` of `queueing`.", WishObstacle::ROWS),
    ]
    .concat()
}

fn outcomes() -> String {
    let text = "The Rust client turns an answer into one of these types. The other ports and the \
        command line show it with one of these [statuses](routes.md#statuses), or `invalid`. A repeated request can get the status of its earlier refusal in place of \
        `refused`.";
    let rows = [
        outcome_row::<outcome::CartOutcome>,
        outcome_row::<outcome::PayingOutcome>,
        outcome_row::<outcome::SettleOutcome>,
        outcome_row::<outcome::ExtendOutcome>,
        outcome_row::<outcome::ConfirmOutcome>,
        outcome_row::<outcome::CancelOutcome>,
        outcome_row::<outcome::PutProductOutcome>,
        outcome_row::<outcome::StockChangeOutcome>,
        outcome_row::<outcome::SetStockOutcome>,
        outcome_row::<outcome::ReturnOutcome>,
        outcome_row::<outcome::ReplaceOutcome>,
        outcome_row::<outcome::DrawsOutcome>,
        outcome_row::<outcome::SealOutcome>,
        outcome_row::<outcome::RetireOutcome>,
        outcome_row::<outcome::LimitsOutcome>,
        outcome_row::<outcome::GroupOutcome>,
        outcome_row::<outcome::DeadLetterOutcome>,
        outcome_row::<outcome::SaleOutcome>,
        outcome_row::<outcome::CallOffOutcome>,
        outcome_row::<outcome::SaleProductOutcome>,
        outcome_row::<outcome::BanOutcome>,
        outcome_row::<outcome::LineOutcome>,
        outcome_row::<outcome::JoinLineOutcome>,
        outcome_row::<outcome::ClaimOutcome>,
        outcome_row::<outcome::BindTicketOutcome>,
        outcome_row::<outcome::LeaveLineOutcome>,
        outcome_row::<outcome::MovePlaceOutcome>,
        outcome_row::<outcome::ForgetOutcome>,
    ];
    let mut fields = FieldsByStatus::new();
    let rows = rows.map(|row| row(&mut fields));
    let fields = fields.into_iter().filter(|(_, names)| !names.is_empty());
    let fields = fields.map(|(status, names)| row(&[&status, &Vec::from_iter(names).join(", ")]));
    let help = "These are the usual fields of each status. Reads and waiting users get more. The \
        `/openapi.json` of a node describes each.";
    section("## Outcomes", text, "outcome|success|no success", rows)
        + &section("### Fields of outcomes", help, "status|fields", fields)
}

type FieldsByStatus = BTreeMap<String, BTreeSet<String>>;

/// Decodes an answer with each status and each state. 1 is a valid value for `aux` and `a`.
fn outcome_row<T: Outcome>(fields: &mut FieldsByStatus) -> String {
    let (mut successes, mut others) = (BTreeSet::new(), BTreeSet::new());
    for &status in Status::ALL {
        // Some outcomes need the flag of a key, of a cart, or of its list.
        for (&state, flags) in
            ReservationState::ALL.iter().flat_map(|it| [(it, 0), (it, 8), (it, 64), (it, 4096)])
        {
            let mut bytes = [0; size_of::<Answer>()];
            bytes[2..4].copy_from_slice(&u16::to_le_bytes(flags));
            bytes[40] = if flags == 8 { b'k' } else { 0 };
            (bytes[0], bytes[1], bytes[4], bytes[24]) = (status as u8, state as u8, 1, 1);
            let answer = Answer::read_from_bytes(&bytes).expect("the size is right");
            let outcome = T::from_answer_about(ReservationId(1), &answer)
                .or_else(|| T::from_signed(&SignedReply::from(answer)));
            if let Some(report) = outcome.map(|outcome| outcome.report())
                && report.status.name() != "invalid"
            {
                let names = if report.is_success { &mut successes } else { &mut others };
                let name = format!("`{}`", report.status.name());
                names.insert(name.clone());
                let of_status = fields.entry(name).or_default();
                of_status.extend(report.field_names().map(|field| format!("`{field}`")));
            }
        }
    }
    let [successes, others] = [successes, others].map(|names| Vec::from_iter(names).join(", "));
    row(&[std::any::type_name::<T>().rsplit("::").next().unwrap_or_default(), &successes, &others])
}

/// A heading, a paragraph and a table. `|` separates the names of the columns.
fn section(
    heading: &str,
    text: &str,
    columns: &str,
    rows: impl IntoIterator<Item = String>,
) -> String {
    let columns: Vec<_> = columns.split('|').collect();
    let rows: String = rows.into_iter().collect();
    format!("\n{heading}\n\n{text}\n\n{}|{}\n{rows}", row(&columns), "---|".repeat(columns.len()))
}

fn row(cells: &[&str]) -> String {
    format!("| {} |\n", cells.join(" | "))
}

fn numbered((number, name, help): &NumberedRow, more: &[&str]) -> String {
    row(&[&[&number.to_string(), *name, &plain(help)], more].concat())
}

fn yes_or_no(is_true: bool) -> &'static str {
    if is_true { "yes" } else { "no" }
}

/// Removes the links from a doc comment, because they point to Rust items.
fn plain(help: &str) -> String {
    let mut parts = help.trim().split("](");
    let first = parts.next().unwrap_or_default();
    let rest = parts.map(|part| part.split_once(')').expect("a link ends").1);
    [first].into_iter().chain(rest).collect::<String>().replace(['[', ']'], "")
}
