//! Whether a request matches a rule.
//!
//! The door does not know how the shop reads a request. So a rule with rooms matches if *some*
//! server could read the request that way, and a rule that lets it pass only if *all* do.

use std::sync::Arc;

use hyper::{HeaderMap, Method};

use super::query::{QueryPattern, has_method_parameter, has_only};
use crate::host::HostName;
use crate::paths::{PathPattern, RequestPath};
use crate::room::Room;

/// The letters of the headers with which frameworks let a request choose another method.
const OVERRIDE_HEADERS: [&str; 3] = ["xhttpmethodoverride", "xhttpmethod", "xmethodoverride"];

#[derive(Clone)]
pub(crate) enum RuleEffect {
    /// The request needs the badge of one of these.
    Rooms(Vec<Arc<Room>>),
    /// It needs a ticket, a turn or a hold of one of these.
    Turn(Vec<Arc<Room>>),
    /// It has limits, and needs no further badge.
    Open,
    /// It passes without any check, unless an earlier rule has matched.
    Bypass,
}

impl RuleEffect {
    /// `None` if no later rule applies.
    pub(crate) fn rooms(&self) -> Option<&[Arc<Room>]> {
        match self {
            Self::Rooms(rooms) | Self::Turn(rooms) => Some(rooms),
            Self::Open | Self::Bypass => None,
        }
    }
}

pub(super) struct DoorRule {
    pub(super) conditions: RuleConditions,
    pub(super) effect: RuleEffect,
}

/// A request must match one entry of each list that is not empty.
#[derive(Default)]
pub(super) struct RuleConditions {
    pub(super) hosts: Vec<HostName>,
    pub(super) methods: Vec<Method>,
    pub(super) paths: Vec<PathPattern>,
    /// They count as further `paths`, but without what lies below them.
    pub(super) exact_paths: Vec<PathPattern>,
    pub(super) queries: Vec<QueryPattern>,
    /// The only parameters that the request may have.
    pub(super) parameters: Option<Vec<String>>,
}

/// What the rules see of a request.
pub(crate) struct RuledRequest<'a> {
    /// `None` if the shop could take it for any of its hosts.
    host: Option<&'a HostName>,
    method: &'a Method,
    path: RequestPath<'a>,
    query: &'a str,
    headers: &'a HeaderMap,
}

impl<'a> RuledRequest<'a> {
    pub(crate) fn new(
        host: Option<&'a HostName>,
        method: &'a Method,
        target: &'a str,
        headers: &'a HeaderMap,
    ) -> Self {
        let (path, query) = target.split_once('?').unwrap_or((target, ""));
        Self { host, method, path: RequestPath::new(path), query, headers }
    }

    /// Servers answer HEAD with their code for GET.
    fn has_method(&self, own: &Method) -> bool {
        self.method == own || self.method == Method::HEAD && own == Method::GET
    }

    /// A POST can name another method in its body, which the door does not read.
    fn may_have_any_method(&self) -> bool {
        self.method == Method::POST || !is_standard(self.method) || self.has_override()
    }

    fn has_override(&self) -> bool {
        has_method_override(self.headers, self.query)
    }
}

impl DoorRule {
    pub(super) fn is_matched_by(&self, request: &RuledRequest<'_>) -> bool {
        match self.effect {
            RuleEffect::Rooms(_) => self.conditions.may_match(request, QueryPattern::may_match),
            RuleEffect::Turn(_) => self.conditions.may_match(request, QueryPattern::has_values),
            RuleEffect::Open | RuleEffect::Bypass => self.conditions.surely_match(request),
        }
    }
}

impl RuleConditions {
    pub(super) fn is_empty(&self) -> bool {
        self.hosts.is_empty()
            && self.methods.is_empty()
            && !self.has_paths()
            && self.queries.is_empty()
            && self.parameters.is_none()
    }

    fn has_paths(&self) -> bool {
        !self.paths.is_empty() || !self.exact_paths.is_empty()
    }

    fn may_match(
        &self,
        request: &RuledRequest<'_>,
        is_in_query: impl Fn(&QueryPattern, &str) -> bool,
    ) -> bool {
        allows(&self.hosts, |own| request.host.is_none_or(|host| host == own))
            && allows(&self.paths, |own| own.may_match(&request.path))
            && allows(&self.queries, |own| is_in_query(own, request.query))
            && allows(&self.methods, |own| request.has_method(own) || request.may_have_any_method())
    }

    fn surely_match(&self, request: &RuledRequest<'_>) -> bool {
        let has_path = !self.has_paths()
            || self.paths.iter().any(|own| own.surely_matches(&request.path))
            || self.exact_paths.iter().any(|own| own.is_exactly(&request.path));
        has_path
            && allows(&self.hosts, |own| request.host == Some(own))
            && allows(&self.queries, |own| own.surely_matches(request.query))
            && allows(&self.methods, |own| request.has_method(own) && !request.has_override())
            && self.parameters.as_ref().is_none_or(|names| has_only(request.query, names))
    }
}

/// Whether a framework could take the method from one of these.
pub(crate) fn has_method_override(headers: &HeaderMap, query: &str) -> bool {
    let is_override = |name: &str| {
        let letters = name.bytes().filter(u8::is_ascii_alphabetic);
        OVERRIDE_HEADERS.iter().any(|known| letters.clone().eq(known.bytes()))
    };
    headers.keys().any(|name| is_override(name.as_str())) || has_method_parameter(query)
}

pub(super) fn is_standard(method: &Method) -> bool {
    matches!(method.as_str(), "GET" | "HEAD" | "POST" | "PUT" | "PATCH" | "DELETE" | "OPTIONS")
}

fn allows<T>(list: &[T], is_matched: impl FnMut(&T) -> bool) -> bool {
    list.is_empty() || list.iter().any(is_matched)
}
