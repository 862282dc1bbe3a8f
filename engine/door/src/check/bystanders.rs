//! Names the rules that stop others than they should: payers, and the buyers of other goods.

use std::collections::BTreeSet;

use serde_json::from_value;

use super::run::{CheckRun, json_of};
use crate::rules::RuleOutline;

const OPEN: &str = "open";

impl CheckRun<'_> {
    /// The rules name coming drops, so a door shows them only for the cookie of a staff `pass`.
    pub(super) async fn check_bystanders(&mut self, pass: &str, has_tickets: bool) {
        let probe = json_of(&self.ask_door("probe", &[("cookie", pass)]).await);
        let Ok(rules) = from_value::<Vec<RuleOutline>>(probe["rules"].clone()) else {
            let message = "The door has not shown its rules, so they may stop payers or other \
                customers.";
            return self.not_checked(OPEN, message);
        };
        for target in &self.plan.open {
            match self.rules_of(target, pass, &rules).await.as_deref().map(names_of) {
                None => self.not_checked(OPEN, format!("The door has not judged {target}.")),
                Some(None) => self.ok(OPEN, format!("No rule of a drop stops {target}.")),
                Some(Some(names)) => self.problem(
                    OPEN,
                    format!(
                        "{target} is closed by {names}. Protect only the request that puts the \
                         drop's goods into a cart."
                    ),
                ),
            }
        }
        if has_tickets {
            self.check_other_rooms(pass, &rules).await;
            self.advise_on_rules(&rules);
        }
    }

    async fn check_other_rooms(&mut self, pass: &str, rules: &[RuleOutline]) {
        let sale = &self.plan.sale;
        let mut meetings = Vec::new();
        for rule in rules {
            for other in rule.meets.iter().filter_map(|nth| rules.get(*nth)) {
                meetings.extend(rule.rooms.iter().map(|room| (room, other)));
            }
        }
        for target in &self.plan.protected {
            let met = self.rules_of(target, pass, rules).await.unwrap_or_default();
            meetings.extend(met.into_iter().map(|rule| (sale, rule)));
        }
        meetings.retain(|(room, rule)| !rule.rooms.is_empty() && !rule.rooms.contains(room));
        meetings.retain(|(room, rule)| *room == sale || rule.rooms.contains(sale));
        let message = |(room, rule): (&String, &RuleOutline)| {
            format!(
                "The buyers of {room} are stopped by {} while {} is near or running. Give each \
                 drop a query of its own, or name both in one rule with `turn`.",
                rule.name,
                rule.rooms.join(" or ")
            )
        };
        for message in meetings.into_iter().map(message).collect::<BTreeSet<_>>() {
            self.problem("other_rooms", message);
        }
    }

    fn advise_on_rules(&mut self, rules: &[RuleOutline]) {
        let sale = &self.plan.sale;
        let wide: Vec<_> =
            rules.iter().filter(|it| it.is_wide && it.rooms.contains(sale)).collect();
        let by_badge: Vec<_> = wide.iter().copied().filter(|it| it.needs_badge).collect();
        if let Some(names) = names_of(&by_badge) {
            let message = format!(
                "Whoever has filled a cart while the room was off has no badge, and cannot pay \
                 under {names}. Use a rule with `turn` for the request that holds."
            );
            self.advise("payers", message);
        }
        if let Some(names) = names_of(&wide).filter(|_| self.plan.open.is_empty()) {
            let message = format!(
                "All customers must wait under {names}, whatever they buy. If you sell other \
                 goods there, use a rule with query = \"drop={sale}\". To check their requests, \
                 name them with --open."
            );
            self.advise("other_customers", message);
        }
    }

    /// The rules of drops that a target must pass. `None` if the door does not tell.
    async fn rules_of<'r>(
        &self,
        target: &str,
        pass: &str,
        rules: &'r [RuleOutline],
    ) -> Option<Vec<&'r RuleOutline>> {
        let probe = json_of(&self.ask_door(&format!("probe?{target}"), &[("cookie", pass)]).await);
        let positions: Vec<usize> = from_value(probe["meets"].clone()).ok()?;
        let mut met: Vec<_> = positions.iter().map(|nth| rules.get(*nth)).collect::<Option<_>>()?;
        met.retain(|rule| !rule.rooms.is_empty());
        Some(met)
    }
}

fn names_of(rules: &[&RuleOutline]) -> Option<String> {
    let names: Vec<_> = rules.iter().map(|rule| rule.name.as_str()).collect();
    (!names.is_empty()).then(|| names.join(" and "))
}
