//! Describes the rules for `sluice door check`: whom each stops, and which share a request.

use hyper::{HeaderMap, Method};
use serde::{Deserialize, Serialize};

use super::DoorRules;
use super::conditions::{DoorRule, RuleEffect, RuledRequest};
use super::query::QueryPattern;
use crate::host::HostName;
use crate::paths::PathPattern;
use crate::room::{Room, RoomPhase};

/// Each example of a rule is compared with all rules.
const EXAMPLES_MAX: usize = 256;

#[derive(Serialize, Deserialize)]
pub(crate) struct RuleOutline {
    /// Such as `rule 2 (/checkout)`.
    pub(crate) name: String,
    /// Its rooms that still have units to sell, and the one that is checked.
    pub(crate) rooms: Vec<String>,
    /// Whether it has the effect `room`, which knows nothing of holds.
    pub(crate) needs_badge: bool,
    /// Whether it has neither a query nor a host that could tell the drop's buyers from others.
    pub(crate) is_wide: bool,
    /// The positions of the rules that its own requests must pass.
    pub(crate) meets: Vec<usize>,
}

impl DoorRules {
    /// One for each rule, in their order.
    pub(crate) fn outline(&self, checked: &Room) -> Vec<RuleOutline> {
        let outline = |(nth, rule): (usize, &DoorRule)| {
            let conditions = &rule.conditions;
            let examples = examples_of(rule);
            let rooms = rule.effect.rooms().unwrap_or_default().iter();
            let rooms = rooms.filter(|room| room.sale == checked.sale || will_sell(room));
            let host = conditions.hosts.first().or(self.hosts.first());
            let met = examples.iter().map(|target| self.met_by(host, target));
            let mut meets: Vec<_> = met.filter(|all| all.contains(&nth)).flatten().collect();
            meets.sort_unstable();
            meets.dedup();
            RuleOutline {
                name: match (self.text.is_empty(), conditions.is_empty()) {
                    (true, _) => format!("--protect {}", examples[0]),
                    (false, true) => "[otherwise]".to_owned(),
                    (false, false) => format!("rule {} ({})", nth + 1, examples[0]),
                },
                rooms: rooms.map(|room| room.sale.clone()).collect(),
                needs_badge: matches!(rule.effect, RuleEffect::Rooms(_)),
                is_wide: conditions.queries.is_empty() && conditions.hosts.is_empty(),
                meets,
            }
        };
        self.rules.iter().enumerate().map(outline).collect()
    }

    /// The positions of the rules with rooms that a POST must pass. It stands for any method.
    pub(crate) fn met_by(&self, host: Option<&HostName>, target: &str) -> Vec<usize> {
        let headers = HeaderMap::new();
        let request = RuledRequest::new(host, &Method::POST, target, &headers);
        let matched = self.rules.iter().enumerate().filter(|(_, it)| it.is_matched_by(&request));
        matched.map_while(|(nth, rule)| rule.effect.rooms().map(|_| nth)).collect()
    }
}

fn will_sell(room: &Room) -> bool {
    let view = room.view.load();
    view.phase != RoomPhase::Closed && view.line().is_some_and(|line| line.seats.is_none())
}

/// At least one target that the rule matches.
fn examples_of(rule: &DoorRule) -> Vec<String> {
    let mut paths: Vec<_> = rule.conditions.paths.iter().map(PathPattern::example).collect();
    if paths.is_empty() {
        paths.push("/".to_owned());
    }
    if rule.conditions.queries.is_empty() {
        paths.truncate(EXAMPLES_MAX);
        return paths;
    }
    let queries = rule.conditions.queries.iter().map(QueryPattern::example);
    let targets = queries.flat_map(|query| paths.iter().map(move |path| format!("{path}?{query}")));
    targets.take(EXAMPLES_MAX).collect()
}
