//! One HTTP connection on a net thread. It serves one request at a time: a hot one itself, and any
//! other one through a tunnel to hyper.

use std::cell::RefCell;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use bytes::Buf;
use hyper::StatusCode;
use sluice_access::accounts::Login;
use sluice_access::web_guard::WebGuardError;

use super::batch::CallBatch;
use super::caller::HttpCaller;
use super::connection::PORT_RULES;
use super::frequent_replies::{FREQUENT_REPLY_BYTES, write_frequent_reply};
use super::handler::bearer_token;
use super::hot_request::{self, HotContent, HotMiss};
use super::leader_hint::{LEADER_HEADER, leader_hint};
use super::problem::{HttpProblem, JSON, PROBLEM_JSON, frequent_conflict, problem_of};
use super::shop_frame::{SHOP_FRAME, answer_frame, read_frame};
use super::tunnel::HyperTunnel;
use crate::command::{AdapterCommand, AdapterReply, BatchReply, CallFrame, PortBatch};
use crate::link::PortLink;
use crate::session::{PortSession, SessionInput, SessionNeed};

thread_local! {
    /// A second since 1970, and its text for the header `Date`.
    static DATE: RefCell<(u64, String)> = const { RefCell::new((u64::MAX, String::new())) };
}

/// The commands of a hot request that lacks its response.
enum HotWork {
    Command([AdapterCommand; 1], HttpCaller),
    Batch(CallBatch),
    Frame(CallFrame),
}

pub(crate) struct HttpSession<'a> {
    link: &'a PortLink,
    connection: u64,
    request: Option<(Login, HotWork)>,
    tunnel: Option<HyperTunnel>,
    /// A new connection must send its first request within the timeout of a request.
    is_new: bool,
    /// Whether the node was draining when the connection was opened.
    is_late: bool,
    output: Vec<u8>,
}

impl<'a> HttpSession<'a> {
    pub(crate) fn new(link: &'a PortLink, connection: u64) -> Self {
        Self {
            link,
            connection,
            request: None,
            tunnel: None,
            is_new: true,
            is_late: link.node.drain.is_draining(),
            output: Vec::new(),
        }
    }

    /// Returns the length of the request. hyper explains and counts each refused one.
    fn accept_hot(&mut self, bytes: &[u8]) -> Result<usize, HotMiss> {
        let request = hot_request::parse(bytes)?;
        let access = &self.link.node.access;
        match (access.web_guard.check(&request.web), &request.content) {
            (Ok(()), _) | (Err(WebGuardError::NotJson), HotContent::Frame(..)) => {}
            _ => return Err(HotMiss::Unusual),
        }
        let token = bearer_token(request.authorization).ok_or(HotMiss::Unusual)?;
        let login = access.accounts.log_in(token).map_err(|_| HotMiss::Unusual)?;
        let work = match request.content {
            HotContent::Command(command, caller) => HotWork::Command([command], caller),
            HotContent::Batch(body, caller, attempt) => match CallBatch::parse(body) {
                Ok(batch) if !batch.group().is_empty() => {
                    HotWork::Batch(batch.sent_by(caller, attempt))
                }
                Ok(_) | Err(_) => return Err(HotMiss::Unusual),
            },
            HotContent::Frame(body, attempt) => match read_frame(body, attempt) {
                Ok(frame) if frame.len() > 0 => HotWork::Frame(frame),
                Ok(_) | Err(_) => return Err(HotMiss::Unusual),
            },
        };
        self.request = Some((login, work));
        Ok(request.len)
    }

    /// Whether the request needs another step after the replies to its present commands.
    fn has_later_group(&self) -> bool {
        matches!(&self.request, Some((_, HotWork::Batch(batch))) if batch.has_later_group())
    }

    fn refuse(&mut self, problem: HttpProblem) -> bool {
        self.respond(problem.status, problem.retry_after_s(), &problem.into_body())
    }

    fn respond(&mut self, status: StatusCode, retry_after_s: Option<u32>, body: &str) -> bool {
        let media_type = if status == StatusCode::OK { JSON } else { PROBLEM_JSON };
        self.respond_with(status, retry_after_s, media_type, body.as_bytes())
    }

    /// Writes the same headers as hyper does, in the same order. Returns whether the connection
    /// stays open.
    fn respond_with(
        &mut self,
        status: StatusCode,
        retry_after_s: Option<u32>,
        media_type: &str,
        body: &[u8],
    ) -> bool {
        let is_last = self.link.node.drain.is_last_response(self.is_late);
        let mut write = |parts: &[&str]| {
            parts.iter().for_each(|part| self.output.extend_from_slice(part.as_bytes()));
        };
        write(&["HTTP/1.1 ", status.as_str(), " ", status.canonical_reason().unwrap_or_default()]);
        write(&["\r\ncontent-type: ", media_type, "\r\ncache-control: no-store"]);
        if let Some(seconds) = retry_after_s {
            write(&["\r\nretry-after: ", itoa::Buffer::new().format(seconds)]);
        }
        if let Some(hint) = leader_hint(&self.link.node, &mut itoa::Buffer::new()) {
            write(&["\r\n", LEADER_HEADER, ": ", hint]);
        }
        if is_last {
            write(&["\r\nconnection: close"]);
        }
        write(&["\r\ncontent-length: ", itoa::Buffer::new().format(body.len())]);
        let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
        DATE.with_borrow_mut(|date| {
            if date.0 != now.as_secs() {
                *date = (now.as_secs(), httpdate::fmt_http_date(UNIX_EPOCH + now));
            }
            write(&["\r\ndate: ", &date.1, "\r\n\r\n"]);
        });
        self.output.extend_from_slice(body);
        !is_last
    }
}

impl PortSession for HttpSession<'_> {
    fn step(&mut self, mut input: SessionInput<'_>) -> SessionNeed {
        use SessionNeed::{NextRequest, RestOfRequest, Step};
        if self.tunnel.is_none() && self.request.is_none() {
            // Some clients send an empty line after a body.
            while input.bytes.starts_with(b"\r\n") {
                input.bytes.advance(2);
            }
            if input.bytes.is_empty() {
                return if self.is_new { RestOfRequest } else { NextRequest };
            }
            self.is_new = false;
            match self.accept_hot(input.bytes) {
                Ok(len) => input.bytes.advance(len),
                Err(HotMiss::Incomplete) if !input.has_ended && input.now < input.deadline => {
                    return RestOfRequest;
                }
                Err(_) => {
                    self.tunnel = Some(HyperTunnel::open(
                        self.link,
                        self.connection,
                        self.is_late,
                        &mut input,
                    ));
                }
            }
        }
        if let Some(tunnel) = &mut self.tunnel
            && let Some(need) = tunnel.step(&mut input, &mut self.output)
        {
            return need;
        }
        self.tunnel = None;
        if input.bytes.is_empty() && !self.has_later_group() { NextRequest } else { Step }
    }

    fn batch(&self) -> Option<(&Login, PortBatch<'_>)> {
        self.request.as_ref().map(|(login, work)| match work {
            HotWork::Command(command, _) => (login, PortBatch::Commands(command)),
            HotWork::Batch(batch) => (login, PortBatch::Commands(batch.group())),
            HotWork::Frame(frame) => (login, PortBatch::Frame(frame)),
        })
    }

    fn complete(&mut self, replies: &mut dyn Iterator<Item = BatchReply>) -> bool {
        let (command, caller) = match self.request.take().expect("a reply has a request") {
            (_, HotWork::Command([command], caller)) => (command, caller),
            (_, HotWork::Frame(frame)) => {
                return match answer_frame(frame, replies) {
                    Ok(body) => self.respond_with(StatusCode::OK, None, SHOP_FRAME, &body),
                    Err(problem) => self.refuse(problem),
                };
            }
            (login, HotWork::Batch(mut batch)) => {
                batch.complete_group(replies);
                if batch.group().is_empty() {
                    return match batch.into_body() {
                        Ok(body) => self.respond(StatusCode::OK, None, &body),
                        Err(problem) => self.refuse(problem),
                    };
                }
                self.request = Some((login, HotWork::Batch(batch)));
                return true;
            }
        };
        let reply = replies.next().expect("each command has a reply");
        if let Some(document) = frequent_conflict(&reply) {
            return self.respond(StatusCode::CONFLICT, None, document);
        }
        let mut body = String::with_capacity(FREQUENT_REPLY_BYTES);
        if write_frequent_reply(&reply, &mut body) {
            return self.respond(StatusCode::OK, None, &body);
        }
        let mut reply = AdapterReply::from(reply);
        caller.adapt_reply(&mut reply);
        if reply.report.is_success {
            return self.respond(StatusCode::OK, None, &sluice_json::port::to_string(&reply));
        }
        self.refuse(problem_of(reply, &command))
    }

    fn outgoing(&self) -> &[u8] {
        &self.output
    }

    fn output(&mut self) -> &mut Vec<u8> {
        &mut self.output
    }

    fn shrink(&mut self) {
        self.output.shrink_to_fit();
    }

    fn needs_login(&self) -> bool {
        false
    }

    fn may_buffer_replies(&self) -> bool {
        false
    }

    fn idle_max(&self) -> Option<Duration> {
        Some(PORT_RULES.idle_max)
    }
}
