//! `POST /v1/batch`: many calls in one request. Each call gets the document that its own route
//! would send, and an invalid call fails alone.
//!
//! The calls run concurrently, in *groups*. A call starts a new group if the present one has a call
//! for the same cart or id, so the calls for one id take effect in their order. If the leader
//! has not answered a call, later groups do not run, because they could overtake it.
//!
//! If no call has an answer, the whole batch gets a 503. A load balancer then tries another node.

use std::collections::{HashSet, VecDeque};
use std::ops::Range;
use std::sync::LazyLock;

use hyper::StatusCode;
use serde::Deserialize;
use serde_json::Value as Json;
use serde_json::value::RawValue;
use sluice_client::ReservationId;
use sluice_protocol::report::{ReportStatus, StatusClass, success};

use super::attempts::stamp_hold;
use super::caller::HttpCaller;
use super::frequent_replies::{FREQUENT_REPLY_BYTES, write_frequent_reply};
use super::problem::{HttpProblem, frequent_conflict, problem_of};
use super::request::parse_body;
use super::routes::{HttpRoute, ROUTES, TRACE_HEADER};
use super::short_calls::{ShortAnswers, parse_short_call, read_short_call};
use crate::command::{
    AdapterCommand, AdapterReply, Argument, ArgumentError, BatchReply, CALLS_MAX, CommandSubject,
    check_names,
};

pub(super) const BATCH_PATH: &str = "/v1/batch";

/// Few calls are shorter.
const USUAL_CALL_BYTES: usize = 64;

/// The field of a call that names its operation.
pub(super) const CALL_FIELD: &str = "call";

/// What buyers and consumers cause. A long poll would delay the other calls, and pages of lists
/// would make a response huge. A proxy can still keep the routes of operators from a shop.
const BATCHED_COMMANDS: [&str; 21] = [
    "HoldCart",
    "Settle",
    "AnnouncePayment",
    "Cancel",
    "Extend",
    "ReturnUnits",
    "ReturnPurchase",
    "ShowCart",
    "ShowReservation",
    "ShowOrder",
    "ShowProduct",
    "ShowAvailable",
    "IssueTicket",
    "JoinLine",
    "ClaimTicket",
    "BindTicket",
    "MovePlace",
    "LeaveLine",
    "Ack",
    "Nak",
    "AckEvents",
];

/// The routes of these commands, each with the names of its fields.
static BATCHED_ROUTES: LazyLock<[(&HttpRoute, Vec<&str>); 21]> = LazyLock::new(|| {
    BATCHED_COMMANDS.map(|name| {
        let route = ROUTES.iter().find(|route| route.command.name == name);
        let route = route.expect("the table has the command");
        (route, route.fields.keys().map(String::as_str).collect())
    })
});

/// The calls of one request, and its response so far. While [`Self::group`] has commands, execute
/// them and call [`Self::complete_group`]. Then call [`Self::into_body`].
pub(super) struct CallBatch {
    caller: HttpCaller,
    call_count: usize,
    commands: Vec<AdapterCommand>,
    /// For each command, its index among all calls if it is a short call.
    short_indexes: Vec<Option<usize>>,
    short_answers: ShortAnswers,
    /// The invalid calls, each with the number of the commands before it.
    problems: VecDeque<(usize, HttpProblem)>,
    group: Range<usize>,
    body: String,
    /// How many calls lack an answer of the leader, and the problem that is true for all of them.
    unanswered: usize,
    outage: Option<HttpProblem>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct BatchBody<'a> {
    #[serde(borrow)]
    calls: Vec<&'a RawValue>,
}

impl CallBatch {
    pub(super) fn parse(body: &str) -> Result<Self, HttpProblem> {
        let mut batch = match Self::parse_usual(body) {
            Some(batch) => batch,
            None => {
                let mut batch = Self::for_body(body);
                for call in split(body)? {
                    batch.add_first_call(call.get()).expect("the call is JSON");
                }
                batch
            }
        };
        batch.body.reserve(FREQUENT_REPLY_BYTES * batch.call_count + 32);
        batch.body.push_str(r#"{"status":"done","answers":["#);
        batch.start_group();
        Ok(batch)
    }

    fn for_body(body: &str) -> Self {
        let calls = body.len().div_ceil(USUAL_CALL_BYTES).min(CALLS_MAX);
        Self {
            caller: HttpCaller::Other,
            call_count: 0,
            commands: Vec::with_capacity(calls),
            short_indexes: Vec::with_capacity(calls),
            short_answers: ShortAnswers::default(),
            problems: VecDeque::new(),
            group: 0..0,
            body: String::new(),
            unanswered: 0,
            outage: None,
        }
    }

    /// Reads a body without blanks around its list in one pass. After `None`, [`split`] reads it,
    /// or says what is wrong.
    fn parse_usual(body: &str) -> Option<Self> {
        let mut rest = body.strip_prefix(r#"{"calls":["#)?.strip_suffix("]}")?;
        let mut batch = Self::for_body(body);
        while batch.call_count < CALLS_MAX {
            match batch.add_first_call(rest)? {
                "" => return Some(batch),
                later => rest = later.strip_prefix(',')?,
            }
        }
        None
    }

    /// Returns the text after the call. `None` unless the text starts with a value of JSON.
    fn add_first_call<'a>(&mut self, text: &'a str) -> Option<&'a str> {
        let (command, is_short, rest) = match first_value::<Argument<'_>>(text) {
            Some((Argument::List(call), rest)) => {
                (read_short_call(&call).map_err(HttpProblem::from), true, rest)
            }
            Some((Argument::Object(call), rest)) => (read_command(call), false, rest),
            _ => {
                let (call, rest) = first_value::<&RawValue>(text)?;
                (parse_unusual_call(call.get()), call.get().starts_with('['), rest)
            }
        };
        match command {
            Ok(command) => {
                self.commands.push(command);
                self.short_indexes.push(is_short.then_some(self.call_count));
            }
            Err(problem) => self.problems.push_back((self.commands.len(), problem)),
        }
        self.call_count += 1;
        Some(rest)
    }

    pub(super) fn sent_by(mut self, caller: HttpCaller, attempt: Option<u64>) -> Self {
        self.commands.iter_mut().for_each(|command| stamp_hold(command, caller, attempt));
        Self { caller, ..self }
    }

    /// The commands to execute now. It is empty when all have their replies.
    pub(super) fn group(&self) -> &[AdapterCommand] {
        &self.commands[self.group.clone()]
    }

    pub(super) fn has_later_group(&self) -> bool {
        self.group.end < self.commands.len()
    }

    /// Takes one reply for each command of the group.
    pub(super) fn complete_group(&mut self, replies: &mut dyn Iterator<Item = BatchReply>) {
        self.write_replies(replies);
        self.start_group();
        if self.unanswered > 0 {
            let detail = "an earlier call of the batch has no answer: send the same call again";
            let skipped = BatchReply::Other(AdapterReply::error(ReportStatus::Unavailable, detail));
            self.group.end = self.commands.len();
            self.write_replies(&mut std::iter::repeat(skipped));
            self.start_group();
        }
    }

    pub(super) fn into_body(mut self) -> Result<String, HttpProblem> {
        if let Some(outage) = self.outage.take().filter(|_| self.unanswered == self.call_count) {
            return Err(outage);
        }
        self.write_problems_before(self.commands.len());
        self.body.truncate(self.body.trim_end_matches(',').len());
        Ok(self.body + "]}")
    }

    fn write_replies(&mut self, replies: &mut dyn Iterator<Item = BatchReply>) {
        for index in self.group.clone() {
            self.write_problems_before(index);
            let mut reply = replies.next().expect("each command has a reply");
            if let BatchReply::Other(reply) = &mut reply {
                self.caller.adapt_reply(reply);
            }
            if let BatchReply::Other(reply) = &reply
                && reply.report.status.class() == StatusClass::Unanswered
            {
                self.count_unanswered(reply);
            }
            match self.short_indexes[index] {
                Some(call) => self.short_answers.write(reply, call, &mut self.body),
                None => write_reply(reply, &self.commands[index], &mut self.body),
            }
            self.body.push(',');
        }
    }

    fn count_unanswered(&mut self, reply: &AdapterReply) {
        self.unanswered += 1;
        if self.outage.is_none() || reply.report.status == ReportStatus::OutcomeUnknown {
            self.outage = Some(reply.clone().into());
        }
    }

    fn start_group(&mut self) {
        let start = self.group.end;
        let rest = &self.commands[start..];
        let mut ids = HashSet::with_capacity(rest.len());
        let is_repeated = |command| ids_of(command).into_iter().flatten().any(|id| !ids.insert(id));
        // The two ids of a return can be equal, and a group must not be empty.
        let len = rest.iter().position(is_repeated).map_or(rest.len(), |len| len.max(1));
        self.group = start..start + len;
    }

    fn write_problems_before(&mut self, command: usize) {
        while let Some((_, problem)) = self.problems.pop_front_if(|(at, _)| *at <= command) {
            self.body.push_str(&problem.into_body());
            self.body.push(',');
        }
    }
}

/// The response to this body if each valid call is `done`. The fuzz target `http_request` calls it.
pub fn answer_batch(body: &str) -> Result<String, HttpProblem> {
    let mut batch = CallBatch::parse(body)?;
    let done = BatchReply::Other(success(ReportStatus::Done).into());
    while !batch.group().is_empty() {
        batch.complete_group(&mut std::iter::repeat(done.clone()));
    }
    batch.into_body()
}

/// Whether a batch can have calls of this route.
pub(super) fn is_batched(route: &HttpRoute) -> bool {
    BATCHED_COMMANDS.contains(&route.command.name)
}

/// Returns the text of each call.
fn split(body: &str) -> Result<Vec<&RawValue>, HttpProblem> {
    let invalid = |cause: &str| {
        let detail = format!(r#"the body must have the form {{"calls": [...]}}: {cause:.200}"#);
        HttpProblem::invalid(StatusCode::BAD_REQUEST, detail)
    };
    // serde would also read a struct from an array.
    if !body.trim_start().starts_with('{') {
        return Err(invalid("it is no JSON object"));
    }
    let BatchBody { calls } = serde_json::from_str(body).map_err(|it| invalid(&it.to_string()))?;
    if calls.len() > CALLS_MAX {
        let why = format!("must have at most {CALLS_MAX} calls");
        return Err(ArgumentError { field: "calls".into(), why }.into());
    }
    Ok(calls)
}

/// The value at the start of a text, and the text after it.
fn first_value<'a, T: Deserialize<'a>>(text: &'a str) -> Option<(T, &'a str)> {
    let mut values = serde_json::Deserializer::from_str(text).into_iter::<T>();
    let value = values.next()?.ok()?;
    Some((value, &text[values.byte_offset()..]))
}

/// Reads a call in which a string has an escape, or a field is repeated.
fn parse_unusual_call(text: &str) -> Result<AdapterCommand, HttpProblem> {
    if text.starts_with('[') {
        return parse_short_call(text);
    }
    if !text.starts_with('{') {
        let detail = "a call must be an object or an array";
        return Err(HttpProblem::invalid(StatusCode::BAD_REQUEST, detail));
    }
    let object = parse_body(text.as_bytes())?;
    let fields = object.iter().map(|(name, value): (_, &Json)| (name.as_str(), value.into()));
    read_command(fields.collect())
}

fn read_command(mut fields: Vec<(&str, Argument<'_>)>) -> Result<AdapterCommand, HttpProblem> {
    let mut take = |name| {
        let at = fields.iter().position(|(other, _)| *other == name)?;
        Some(fields.swap_remove(at).1)
    };
    let operation = take(CALL_FIELD);
    let trace = take(TRACE_HEADER);
    if let Some(Argument::Text("resolve")) = operation {
        return Err(HttpProblem::of_resolve());
    }
    let is_named = |(route, _): &&(&HttpRoute, _)| matches!(operation, Some(Argument::Text(name)) if name == route.operation);
    let (route, names) = BATCHED_ROUTES.iter().find(is_named).ok_or_else(unknown_operation)?;
    let shown = fields.iter().map(|(name, _)| *name).filter(|name| !route.hidden.contains(name));
    check_names(shown, names)?;
    if let Some(Argument::Text(trace)) = trace
        && route.command.is_traced()
    {
        fields.push((TRACE_HEADER, Argument::Word(trace.as_bytes())));
    }
    Ok((route.command.parse)(&Argument::Object(fields))?)
}

fn unknown_operation() -> ArgumentError {
    let known: Vec<_> = BATCHED_ROUTES.iter().map(|(route, _)| route.operation.as_str()).collect();
    ArgumentError {
        field: CALL_FIELD.into(),
        why: format!("must be one of [{}]", known.join(", ")),
    }
}

fn ids_of(command: &AdapterCommand) -> [Option<ReservationId>; 2] {
    match (command, command.subject()) {
        (AdapterCommand::ReturnUnits(input), _) => input.own_id_and_order().map(Some),
        (AdapterCommand::ReturnPurchase(input), _) => input.own_id_and_cart().map(Some),
        (_, CommandSubject::Reservation(id)) => [Some(id), None],
        _ => [None, None],
    }
}

fn write_reply(reply: BatchReply, command: &AdapterCommand, body: &mut String) {
    if write_frequent_reply(&reply, body) {
        return;
    }
    if let Some(document) = frequent_conflict(&reply) {
        return body.push_str(document);
    }
    let reply = AdapterReply::from(reply);
    if reply.report.is_success {
        body.push_str(&sluice_json::port::to_string(&reply));
    } else {
        body.push_str(&problem_of(reply, command).into_body());
    }
}

#[cfg(test)]
mod tests {
    use sluice_protocol::report::ReportStatus::{OutcomeUnknown, SoldOut, Unavailable};

    use super::*;

    /// The status of the whole batch, unless it succeeds.
    fn problem_after(calls: &str, statuses: &[ReportStatus]) -> Option<ReportStatus> {
        let mut batch = CallBatch::parse(&format!(r#"{{"calls":[{calls}]}}"#)).unwrap();
        batch.complete_group(&mut statuses.iter().map(|it| BatchReply::Other((*it).into())));
        batch.into_body().err().map(|problem| problem.reply.report.status)
    }

    #[test]
    fn a_batch_fails_as_a_whole_only_if_no_call_has_an_answer() {
        let calls = r#"{"call":"cancel","id":"a"},{"call":"cancel","id":"b"}"#;
        assert_eq!(problem_after(calls, &[Unavailable, Unavailable]), Some(Unavailable));
        assert_eq!(problem_after(calls, &[Unavailable, OutcomeUnknown]), Some(OutcomeUnknown));
        assert_eq!(problem_after(calls, &[OutcomeUnknown, Unavailable]), Some(OutcomeUnknown));
        assert_eq!(problem_after(calls, &[Unavailable, SoldOut]), None);
        assert_eq!(problem_after(&format!("7,{calls}"), &[Unavailable, Unavailable]), None);
    }

    #[test]
    fn no_call_overtakes_one_without_an_answer() {
        let calls = r#"{"calls":[{"call":"cancel","id":"a"},
            {"call":"returnUnits","id":"r","order":"b"},
            {"call":"showOrder","id":"r"},{"call":"returnUnits","id":"a","order":"a"}]}"#;
        let mut batch = CallBatch::parse(calls).unwrap();
        assert_eq!(batch.group().len(), 2);
        let replies = [SoldOut, OutcomeUnknown].map(|status| BatchReply::Other(status.into()));
        batch.complete_group(&mut replies.into_iter());
        assert_eq!(batch.group(), []);
        assert_eq!(batch.into_body().unwrap().matches(r#""code":"unavailable""#).count(), 2);
        assert_eq!(answer_batch(calls).unwrap().matches("done").count(), 1 + 4);
    }
}
