//! Compares what has arrived with the events that `sluice tail` prints.

use std::collections::HashMap;

use serde_json::Value;

use crate::subject::{Arrival, Arrivals};
use crate::tables::expected_rows;

/// Returns the first difference. The events in `late` may have arrived after newer ones.
pub(crate) fn compare(arrivals: &Arrivals, events: &[Value], late: &[u64]) -> Result<(), String> {
    let (messages, ordered_by) = match arrivals {
        Arrivals::Rows(rows) => return same_lines(rows.clone(), expected_rows(events)),
        Arrivals::OneSequence(messages) => (messages.iter().collect(), None),
        Arrivals::OncePerEvent(messages) => (messages.iter().collect(), Some("product_str")),
        Arrivals::WithCopies(messages) => (drop_copies(messages)?, Some("product_str")),
    };
    let payloads = messages.iter().map(|message| message.event.to_string()).collect();
    same_lines(payloads, events.iter().map(Value::to_string).collect())?;
    let mut newest = HashMap::new();
    for Arrival { traceparent, event, .. } in messages {
        if traceparent.as_deref() != event["traceparent"].as_str() {
            return Err(format!("the header is {traceparent:?}: {event}"));
        }
        let (sequence, key) =
            (event["sequence"].as_u64().unwrap(), ordered_by.map(|by| &event[by]));
        if !late.contains(&sequence) && newest.insert(key, sequence) > Some(sequence) {
            return Err(format!("out of order: {event}"));
        }
    }
    Ok(())
}

/// Damages correct arrivals in several ways. The comparison must find each.
pub(crate) fn assert_finds_damage(arrivals: &Arrivals, events: &[Value]) {
    for damage in 0..6 {
        let mut damaged = arrivals.clone();
        match &mut damaged {
            Arrivals::Rows(rows) => match damage {
                0 => drop(rows.pop()),
                1 => rows.push(rows[0].clone()),
                2 => rows.iter_mut().for_each(|row| *row = row.replace("|sold", "|held")),
                3 => rows.iter_mut().for_each(|row| *row = row.replace("snk-air", "SNK-AIR")),
                4 => rows.retain(|row| !row.contains("|expired")),
                _ => rows.retain(|row| !row.starts_with("return")),
            },
            Arrivals::OneSequence(all)
            | Arrivals::OncePerEvent(all)
            | Arrivals::WithCopies(all) => match damage {
                0 => all.retain(|message| message.event["sequence"] != 20),
                1 => all.push(Arrival { id: "another".to_owned(), ..all[0].clone() }),
                2 => all.reverse(),
                3 => all[0].event["quantity"] = 9.into(),
                4 => all.iter_mut().for_each(|message| message.traceparent = None),
                _ => all.retain(|message| message.event["kind"] != "returned"),
            },
        }
        assert!(compare(&damaged, events, &[]).is_err(), "damage {damage} was not found");
    }
}

fn drop_copies(messages: &[Arrival]) -> Result<Vec<&Arrival>, String> {
    let (mut known, mut originals) = (HashMap::new(), Vec::new());
    for message in messages {
        match known.insert(&message.id, message) {
            None => originals.push(message),
            Some(earlier) if earlier == message => {}
            Some(earlier) => return Err(format!("one id for {earlier:?} and {message:?}")),
        }
    }
    Ok(originals)
}

fn same_lines(mut found: Vec<String>, mut expected: Vec<String>) -> Result<(), String> {
    found.sort();
    expected.sort();
    if found == expected {
        return Ok(());
    }
    let missing = expected.iter().find(|line| found.binary_search(line).is_err());
    let unknown = found.iter().find(|line| expected.binary_search(line).is_err());
    let twice = found.windows(2).find(|pair| pair[0] == pair[1]).map(|pair| &pair[0]);
    let (found, expected) = (found.len(), expected.len());
    Err(format!(
        "{found} of {expected}\nmissing: {missing:?}\nunknown: {unknown:?}\ntwice: {twice:?}"
    ))
}
