//! Answers one request: checks it against web pages, checks its token, and executes its command.

use std::pin::pin;
use std::sync::Arc;

use axum::body::Body;
use hyper::header::{
    AUTHORIZATION, CACHE_CONTROL, CONNECTION, CONTENT_TYPE, HOST, HeaderValue, ORIGIN,
};
use hyper::http::request::Parts;
use hyper::{Method, Response, StatusCode};
use sluice_access::RECHECK_INTERVAL;
use sluice_access::accounts::Login;
use sluice_access::role::Permission;
use sluice_access::web_guard::{WebGuardError, WebRequest};
use sluice_drop::{DropError, check_json_size};
use sluice_protocol::report::ReportStatus;

use super::attempts::{attempt_in, give_up_listed};
use super::batch::{BATCH_PATH, CallBatch};
use super::caller::HttpCaller;
use super::leader_hint::{LEADER_HEADER, leader_hint};
use super::openapi::{OPENAPI, OPENAPI_PATH};
use super::problem::{CACHEABLE, HttpProblem, JSON, problem_of, response};
use super::request::{body_text, find_route, parse_request};
use super::shop_frame::{SHOP_FRAME, answer_frame, is_frame_type, read_frame};
use super::{event_stream, lookup_csv};
use crate::command::{
    AdapterCommand, AdapterReply, DROP_FILE_BODY_BYTES_MAX, DROP_FILE_PATH, PortBatch,
    ReplyDelivery, authorize_again, execute, execute_batch,
};
use crate::context::AdapterContext;

/// Answers and counts a request, and ends its connection if the node stops.
pub(super) async fn respond_on_port(
    context: &Arc<AdapterContext>,
    is_late: bool,
    head: Parts,
    body: Vec<u8>,
) -> Response<Body> {
    context.node.metrics.http_requests.inc();
    let response = try_respond(Arc::clone(context), head, body).await;
    let mut response = response.unwrap_or_else(HttpProblem::into_response);
    if response.status() == StatusCode::SERVICE_UNAVAILABLE {
        context.node.metrics.requests_unanswered.inc();
    }
    if let Some(hint) = leader_hint(&context.node, &mut itoa::Buffer::new()) {
        let value = HeaderValue::from_str(hint).expect("a hint has only letters or digits");
        response.headers_mut().insert(LEADER_HEADER, value);
    }
    if context.node.drain.is_last_response(is_late) {
        response.headers_mut().insert(CONNECTION, HeaderValue::from_static("close"));
    }
    response
}

/// The limit for the body of a request, if it is higher than usual. Only staff can fill the memory.
pub(super) fn large_body_limit(context: &AdapterContext, head: &Parts) -> Option<usize> {
    if head.uri.path() != DROP_FILE_PATH {
        return None;
    }
    let token = bearer_token(head.headers.get(AUTHORIZATION).map(HeaderValue::as_bytes))?;
    let login = context.node.access.accounts.log_in(token).ok()?;
    login.account().check(Permission::Merchandise).is_ok().then_some(DROP_FILE_BODY_BYTES_MAX)
}

async fn try_respond(
    context: Arc<AdapterContext>,
    head: Parts,
    body: Vec<u8>,
) -> Result<Response<Body>, HttpProblem> {
    let is_json = check_web_guard(&context, &head)?;
    if head.uri.path() == OPENAPI_PATH {
        return match head.method {
            Method::GET | Method::HEAD => Ok(response(JSON, OPENAPI.as_str())),
            _ => Err(HttpProblem::wrong_method(&["GET", "HEAD"])),
        };
    }
    // A wrong path or method is reported first, because no other correction would help.
    if head.uri.path() == BATCH_PATH {
        return respond_to_batch(&context, &head, is_json, &body).await;
    }
    let route = find_route(&head)?;
    let login = log_in(&context, &head)?;
    require_json(is_json)?;
    if head.uri.path() == DROP_FILE_PATH {
        let refuse = |error: DropError| {
            HttpProblem::invalid(StatusCode::PAYLOAD_TOO_LARGE, error.to_string())
        };
        check_json_size(&body).map_err(refuse)?;
    }
    let mut command = parse_request(route, &head, &body)?;
    if let AdapterCommand::ApplyDrop(input) = &mut command {
        input.sender = Some(login.account().clone());
    }
    if let AdapterCommand::StreamEvents(input) = command {
        return event_stream::open(context, login, input).await;
    }
    if matches!(command, AdapterCommand::HoldCart(_)) {
        give_up_listed(&context, &login, &head.headers, HttpCaller::of(&head.headers)).await?;
    }
    let mut reply = run(context, login, &command).await;
    HttpCaller::of(&head.headers).adapt_reply(&mut reply);
    if !reply.report.is_success {
        return Err(problem_of(reply, &command));
    }
    if let Some(page) = reply.reservation_page()
        && wants_csv(&command)
    {
        return Ok(lookup_csv::respond(page));
    }
    let mut response = response(JSON, sluice_json::port::to_string(&reply));
    if route.command.reply.delivery == ReplyDelivery::Cacheable {
        response.headers_mut().insert(CACHE_CONTROL, HeaderValue::from_static(CACHEABLE));
    }
    Ok(response)
}

async fn respond_to_batch(
    context: &AdapterContext,
    head: &Parts,
    is_json: bool,
    body: &[u8],
) -> Result<Response<Body>, HttpProblem> {
    if head.method != Method::POST {
        return Err(HttpProblem::wrong_method(&["POST"]));
    }
    let login = log_in(context, head)?;
    let is_frame = is_frame_type(head.headers.get(CONTENT_TYPE).map(HeaderValue::as_bytes));
    require_json(is_json || is_frame)?;
    if head.uri.query().is_some_and(|query| !query.is_empty()) {
        return Err(HttpProblem::invalid(StatusCode::BAD_REQUEST, "this path takes no query"));
    }
    let attempt = attempt_in(&head.headers)?;
    if is_frame {
        let frame = read_frame(body, attempt)?;
        give_up_listed(context, &login, &head.headers, HttpCaller::KnowsTags).await?;
        let command = |index| PortBatch::Frame(&frame).to_command(index);
        let commands: Vec<_> = (0..frame.len()).map(command).collect();
        let replies = execute_batch(context, &login, &commands).await;
        return Ok(response(SHOP_FRAME, answer_frame(frame, &mut replies.into_iter())?));
    }
    let caller = HttpCaller::of(&head.headers);
    let mut batch = CallBatch::parse(&body_text(body)?)?.sent_by(caller, attempt);
    give_up_listed(context, &login, &head.headers, caller).await?;
    while !batch.group().is_empty() {
        let replies = execute_batch(context, &login, batch.group()).await;
        batch.complete_group(&mut replies.into_iter());
    }
    Ok(response(JSON, batch.into_body()?))
}

fn require_json(is_json: bool) -> Result<(), HttpProblem> {
    if is_json {
        return Ok(());
    }
    Err(HttpProblem::invalid(StatusCode::UNSUPPORTED_MEDIA_TYPE, WebGuardError::NotJson))
}

/// The token in the header `Authorization`. Empty without the header, and `None` if it has another
/// scheme.
pub(super) fn bearer_token(header: Option<&[u8]>) -> Option<&[u8]> {
    let Some(value) = header else { return Some(&[]) };
    let (scheme, token) = value.split_at_checked("Bearer ".len())?;
    scheme.eq_ignore_ascii_case(b"Bearer ").then(|| token.trim_ascii())
}

fn wants_csv(command: &AdapterCommand) -> bool {
    match command {
        AdapterCommand::ListUserReservations(input) => input.wants_csv(),
        AdapterCommand::ListProductReservations(input) => input.wants_csv(),
        _ => false,
    }
}

/// Checks the host and the origin. Returns `false` if the request is a change without JSON.
fn check_web_guard(context: &AdapterContext, head: &Parts) -> Result<bool, HttpProblem> {
    let header = |name| head.headers.get(name).map(HeaderValue::as_bytes);
    let request = WebRequest {
        method: head.method.as_str(),
        host: header(HOST),
        origin: header(ORIGIN),
        content_type: header(CONTENT_TYPE),
    };
    match context.node.access.web_guard.check(&request) {
        Ok(()) => Ok(true),
        Err(WebGuardError::NotJson) => Ok(false),
        Err(error) => Err(AdapterReply::error(ReportStatus::Forbidden, error).into()),
    }
}

fn log_in(context: &AdapterContext, head: &Parts) -> Result<Login, HttpProblem> {
    let refuse = |detail: String| {
        context.node.metrics.logins_refused.inc();
        HttpProblem::from(AdapterReply::error(ReportStatus::Unauthenticated, detail))
    };
    let token = bearer_token(head.headers.get(AUTHORIZATION).map(HeaderValue::as_bytes))
        .ok_or_else(|| refuse("send the header as Authorization: Bearer TOKEN".to_owned()))?;
    context.node.access.accounts.log_in(token).map_err(|error| refuse(error.to_string()))
}

async fn run(context: Arc<AdapterContext>, login: Login, command: &AdapterCommand) -> AdapterReply {
    if matches!(command, AdapterCommand::Poll(_) | AdapterCommand::TakeEvents(_)) {
        return poll(&context, &login, command).await;
    }
    if !command.is_audited(login.account()) {
        return execute(&context, login.account(), command).await;
    }
    let command = command.clone();
    let executed = async move { execute(&context, login.account(), &command).await };
    // hyper drops a request when its connection is reset. In a task, the change is still logged.
    tokio::spawn(executed).await.unwrap_or_else(|_| {
        AdapterReply::error(ReportStatus::OutcomeUnknown, "the node stops: send the request again")
    })
}

/// Executes a long poll. If the account loses its permission, the poll ends without events, and no
/// longer keeps its member in the group.
async fn poll(context: &AdapterContext, login: &Login, command: &AdapterCommand) -> AdapterReply {
    let mut current = login.clone();
    let mut executed = pin!(execute(context, login.account(), command));
    loop {
        let reply = match tokio::time::timeout(RECHECK_INTERVAL, &mut executed).await {
            Ok(failure) if !failure.report.is_success => return failure,
            reply => reply.ok(),
        };
        if let Err(refusal) = authorize_again(context, &mut current, command) {
            return refusal;
        }
        if let Some(reply) = reply {
            return reply;
        }
    }
}
