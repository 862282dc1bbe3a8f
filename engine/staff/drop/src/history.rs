//! The history of a drop in words.

use sluice_input::format_rate;
use sluice_protocol::drops::{
    DropCalendar, DropEdit, DropHistory, DropTerms, EditKind, NEVER, SUMMARY_MAX, SteerAction,
};

use crate::remarks::{PlanRemark, PlanSubject, RemarkBlock, SettingWords, limit, words, yes_or_no};
use crate::rules::{DropRules, KeyRule};
use crate::values::{ShopZone, format_span};

/// A summary names this many of the products that have the same change.
const NAMED_MAX: usize = 3;

/// What a summary keeps free for its last line.
const ENDING_BYTES: usize = 64;

/// Each subject of an edit with a text. The subject of the drop itself is empty.
pub fn describe_edit(edit: &DropEdit) -> Vec<(String, String)> {
    let texts = match &edit.kind {
        EditKind::Summary(summary) => {
            let lines = summary.lines().map(|line| line.split_once('\t').unwrap_or(("", line)));
            return lines.map(|(subject, text)| (subject.to_owned(), text.to_owned())).collect();
        }
        EditKind::Terms(both)
            if is_early(both.0.calendar.closes_ms, both.1.calendar.closes_ms, edit) =>
        {
            vec!["ended".to_owned()]
        }
        EditKind::Terms(both) => changed_terms(&both.0, &both.1),
        EditKind::Steering(action) => vec![steering_words(action)],
        EditKind::Restore => {
            vec!["restored from a backup. The changes since that backup are not listed".to_owned()]
        }
    };
    texts.into_iter().map(|text| (String::new(), text)).collect()
}

/// The start and the end that a drop had before staff started or ended it by hand. Each is
/// [`NEVER`] if it had none, or if the history cannot tell.
pub(crate) fn planned_times(history: &DropHistory, calendar: &DropCalendar) -> [u64; 2] {
    let mut times = [calendar.opens_ms, calendar.closes_ms];
    for edit in Vec::from_iter(history.edits()).iter().rev() {
        let both = match &edit.kind {
            EditKind::Terms(both) => [&both.0.calendar, &both.1.calendar],
            // The console of version 0.1 has stored an end without the earlier times.
            EditKind::Summary(text) if text == "\tended" && times[1] <= edit.time_ms => {
                return [NEVER; 2];
            }
            _ => continue,
        };
        let [before, after] = both.map(|it| [it.opens_ms, it.closes_ms]);
        let is_by_hand = (0..2).any(|nth| is_early(before[nth], after[nth], edit));
        for nth in (0..2).filter(|_| is_by_hand) {
            if times[nth] == after[nth] {
                times[nth] = before[nth];
            }
        }
    }
    if times[0] < times[1] { times } else { [NEVER; 2] }
}

/// Whether an edit has moved a time from the future to its own present.
fn is_early(before_ms: u64, after_ms: u64, edit: &DropEdit) -> bool {
    (after_ms..before_ms).contains(&edit.time_ms)
}

/// The changes of a plan, as far as they fit into the summary of a change.
pub(crate) fn summarise(changes: &[PlanRemark]) -> String {
    let mut summary = String::new();
    let mut unlisted = 0;
    for block in RemarkBlock::group(changes) {
        let subject = subject_words(&block.subjects).replace(char::is_control, " ");
        for text in block.texts {
            let line = format!("{subject}\t{}\n", text.replace(char::is_control, " "));
            if summary.len() + line.len() + ENDING_BYTES <= SUMMARY_MAX {
                summary += &line;
            } else {
                unlisted += block.subjects.len();
            }
        }
    }
    summary.extend((unlisted > 0).then(|| format!("\tfurther changes, not listed: {unlisted}")));
    summary
}

fn subject_words(subjects: &[&PlanSubject]) -> String {
    let name = |subject: &&PlanSubject| match subject {
        PlanSubject::Drop | PlanSubject::StockFile => String::new(),
        PlanSubject::WaitingRoom => "The waiting room".to_owned(),
        PlanSubject::WaitingList => "The waiting list".to_owned(),
        PlanSubject::Product(key) => key.to_string(),
        PlanSubject::Group(name) => format!("The consumer group {name}"),
    };
    let names = subjects.iter().take(NAMED_MAX).map(name).collect::<Vec<_>>().join(", ");
    match subjects.len().saturating_sub(NAMED_MAX) {
        0 => names,
        more => format!("{names} and {more} more"),
    }
}

fn changed_terms(before: &DropTerms, after: &DropTerms) -> Vec<String> {
    let zone: ShopZone = after.zone.parse().unwrap_or_default();
    let pairs = term_words(before, &zone).into_iter().zip(term_words(after, &zone));
    let mut texts: Vec<_> = pairs
        .filter(|(old, new)| old != new)
        .map(|((name, old), (_, new))| format!("{name}: {old} → {new}"))
        .collect();
    if let Some(slot) = after.calendar.moved.filter(|it| Some(*it) != before.calendar.moved) {
        let times = [slot.slot_ms, slot.opens_ms, slot.closes_ms];
        let [regular, from, to] = times.map(|ms| time_words(ms, &zone));
        texts.push(format!("the slot of {regular} now lasts from {from} to {to}"));
    }
    if texts.is_empty() {
        texts.push("changed by a program that has not described the change".to_owned());
    }
    texts
}

/// The terms that change without a plan.
fn term_words(terms: &DropTerms, zone: &ShopZone) -> SettingWords {
    let rules = DropRules::of(terms, 0);
    let room = terms.room.unwrap_or_default();
    let keys =
        rules.key_limits.iter().map(|(kind, it)| format!("{} {}", KeyRule::name(kind), it.words()));
    let keys = keys.reduce(|all, next| format!("{all}, {next}"));
    words([
        ("opens", time_words(terms.calendar.opens_ms, zone)),
        ("closes", time_words(terms.calendar.closes_ms, zone)),
        ("limit for each customer", limit(terms.limit.into())),
        ("other limits", keys.unwrap_or_else(|| limit(0))),
        ("buyers need a ticket", yes_or_no(terms.needs_ticket)),
        ("requests of each customer", format_rate(terms.user_rate)),
        ("requests of all customers", format_rate(terms.sale_rate)),
        ("waiting room", yes_or_no(terms.room.is_some())),
        ("customers admitted each minute", room.rate_per_minute.to_string()),
        ("time to come when called", format_span(room.wave_ms.into())),
        ("time to order", format_span(room.ticket_ms.into())),
        ("time to come back", format_span(room.absence_ms.into())),
    ])
}

fn time_words(time_ms: u64, zone: &ShopZone) -> String {
    if time_ms == NEVER { "never".to_owned() } else { zone.format(time_ms - time_ms % 1000) }
}

fn steering_words(action: &SteerAction) -> String {
    match action {
        SteerAction::Pause { message } if message.is_empty() => "paused".to_owned(),
        SteerAction::Pause { message } => format!("paused, with the message “{message}”"),
        SteerAction::Resume => "resumed".to_owned(),
        SteerAction::CallOff => "called off".to_owned(),
        SteerAction::BeginTrial { length_ms, .. } => {
            format!("began a trial of {}", format_span((*length_ms).into()))
        }
        SteerAction::EndTrial => "ended the trial".to_owned(),
        SteerAction::RoomOff => "switched the waiting room off".to_owned(),
        SteerAction::RoomOn => "switched the waiting room on".to_owned(),
        SteerAction::SetAbsence { absence_ms } => {
            format!("time to come back: {}", format_span((*absence_ms).into()))
        }
    }
}
