//! The report of a run: the funnel and the result of the audit, as text or as one JSON object.

use std::collections::BTreeSet;

use indicatif::HumanCount;
use serde_json::{Map, Value, json};
use sluice_audit::BookedUnits;
use sluice_client::ReservationId;

use super::books::{ShopBooks, add_up_pairs};
use super::bots::TRICKS;
use super::history::{AuditRule, ReplayedOrder, SaleHistory};
use super::visitor::{DOOR_STATE, Exchange, VisitorLog};
use crate::database::{OrderStage, PaymentId};

/// The text shows at most this many violations of each rule.
const VIOLATIONS_SHOWN: usize = 3;

/// A line of the funnel: its name, its count, and the parts of this count.
type FunnelLine = (&'static str, usize, Vec<(&'static str, usize)>);

/// The result of a run.
#[derive(Debug)]
pub(super) struct CrowdReport {
    funnel: Vec<FunnelLine>,
    /// The counters and the rules, or the reason why no audit was made.
    audit: Result<(BookedUnits, Vec<AuditRule>), String>,
}

impl CrowdReport {
    pub(super) fn new(logs: &[VisitorLog], books: Result<ShopBooks, String>) -> Self {
        let mut funnel = funnel_of_answers(logs);
        funnel.extend(books.iter().flat_map(|books| funnel_of_orders(logs, books)));
        Self {
            funnel,
            audit: books.map(|books| {
                (add_up_pairs(&books.units, &books.catalogue), super::audit::audit(logs, &books))
            }),
        }
    }

    /// Whether the audit was made, and has found nothing.
    pub(super) fn is_ok(&self) -> bool {
        self.audit.as_ref().is_ok_and(|(_, rules)| rules.iter().all(|r| r.violations.is_empty()))
    }

    pub(super) fn json(&self) -> Value {
        let lines = self.funnel.iter().flat_map(|(name, count, parts)| {
            [(name.trim_start_matches("→ "), *count)].into_iter().chain(parts.iter().copied())
        });
        let funnel: Map<_, _> = lines.map(|(name, n)| (name.replace(' ', "_"), json!(n))).collect();
        let mut report = json!({"ok": self.is_ok(), "funnel": funnel});
        match &self.audit {
            Ok((BookedUnits { stock, free, held, sold }, rules)) => {
                report["units"] = json!({"stock": stock, "free": free, "held": held, "sold": sold});
                report["audit"] = json!(rules);
            }
            Err(reason) => report["error"] = json!(reason),
        }
        report
    }

    pub(super) fn text(&self) -> String {
        let number = |count: usize| HumanCount(count as u64).to_string();
        let mut lines = Vec::new();
        for (name, count, parts) in &self.funnel {
            lines.extend((!name.starts_with('→')).then(String::new));
            lines.push(format!("  {name:<23}{:>12}", number(*count)));
            lines.extend(
                parts.iter().map(|(name, n)| format!("      {name:<31}{:>12}", number(*n))),
            );
        }
        lines.push(String::new());
        let (BookedUnits { stock, free, held, sold }, rules) = match &self.audit {
            Ok(audit) => audit,
            Err(reason) => {
                lines.push(wrap("  ", &format!("NO AUDIT WAS MADE: {reason}")));
                return lines.join("\n");
            }
        };
        lines.push(format!("  stock {stock} = {free} free + {held} held + {sold} sold\n"));
        for AuditRule { name, checked, violations } in rules {
            let mark = match (checked, violations.len()) {
                (0, _) => "unused",
                (_, 0) => "ok",
                _ => "FAILED",
            };
            lines.push(format!("  {mark:<7}{name:<50}{:>10} checks", number(*checked as usize)));
            let shown = violations.iter().take(VIOLATIONS_SHOWN);
            lines.extend(shown.map(|violation| wrap("           ", violation)));
        }
        let violations: usize = rules.iter().map(|rule| rule.violations.len()).sum();
        lines.push(match violations {
            0 => "\n  The audit has found no violation.".to_owned(),
            count => format!("\n  THE AUDIT HAS FAILED. Violations: {count}. --json lists all."),
        });
        lines.join("\n")
    }
}

fn funnel_of_answers(logs: &[VisitorLog]) -> Vec<FunnelLine> {
    let requests = |is_counted: &dyn Fn(&Exchange) -> bool| {
        logs.iter().flat_map(|log| &log.exchanges).filter(|exchange| is_counted(exchange)).count()
    };
    let status = |status| requests(&|exchange| exchange.status == Some(status));
    let served = status(200);
    let lost = requests(&Exchange::is_unanswered);
    let mut reasons = vec![
        ("too many requests", status(429)),
        ("not logged in", status(401)),
        ("wrong proof or signature", status(403)),
    ];
    let rejected = requests(&|_| true) - served - lost;
    reasons.push(("invalid", rejected - reasons.iter().map(|(_, count)| count).sum::<usize>()));
    let bots = |trick| logs.iter().filter(|log| log.trick == Some(trick)).count();
    let buyers = || logs.iter().filter(|log| log.trick.is_none());
    let buyers_with = |is_counted: &dyn Fn(&Exchange) -> bool| {
        buyers().filter(|log| log.exchanges.iter().any(is_counted)).count()
    };
    let in_line = |e: &Exchange| matches!(e.state(), "waiting" | "admitted");
    let left = buyers().filter(|log| log.has_left && log.last_state().is_some_and(in_line));
    let tricks = TRICKS.map(|(trick, name)| (name, bots(trick))).to_vec();
    vec![
        ("requests", served + lost + rejected, vec![]),
        ("→ rejected", rejected, reasons),
        ("→ lost and repeated", lost, vec![]),
        ("→ served", served, vec![]),
        ("bots", logs.len() - buyers().count(), tricks),
        ("buyers", buyers().count(), vec![]),
        ("→ joined the line", buyers_with(&in_line), vec![]),
        ("→ left the line", left.count(), vec![]),
        ("→ missed a turn", buyers_with(&|e| matches!(e.state(), "passed" | "missed")), vec![]),
        (
            "→ size sold out",
            buyers_with(&|e| e.path == DOOR_STATE && e.refusal().is_none()),
            vec![],
        ),
        ("→ sold out", buyers_with(&|e| e.refusal() == Some("sold_out")), vec![]),
        ("→ admitted", buyers_with(&|e| e.state() == "admitted"), vec![]),
        ("→ cart refused", buyers_with(&|e| e.answer["unavailable"].is_array()), vec![]),
    ]
}

fn funnel_of_orders(logs: &[VisitorLog], books: &ShopBooks) -> Vec<FunnelLine> {
    let users: BTreeSet<_> = logs.iter().filter_map(VisitorLog::user).collect();
    let (history, _) = SaleHistory::replay(books);
    let count = |is_counted: &dyn Fn(ReservationId, &ReplayedOrder) -> bool| {
        let orders = history.orders.iter().filter(|(_, order)| users.contains(&order.user));
        orders.filter(|(id, order)| is_counted(**id, order)).count()
    };
    let is_refunded = |order, version| {
        books.charges.get(&PaymentId { order, version }).is_some_and(|it| it.state == "voided")
    };
    let is_too_late = |id, it: &ReplayedOrder| !it.is_paid() && is_refunded(id, it.version);
    let in_stage = |stage| {
        count(&|id, it| it.stage == Some(stage) && it.returned.is_empty() && !is_too_late(id, it))
    };
    let size = |order: &ReplayedOrder, version| {
        books.catalogue.shoes().position(|shoe| order.cart(version).contains_key(&shoe.id))
    };
    let parts = vec![
        ("cancelled", in_stage(OrderStage::Cancelled)),
        ("expired", in_stage(OrderStage::Expired)),
        ("paid too late and refunded", count(&is_too_late)),
        ("returned", count(&|_, it| !it.returned.is_empty())),
        ("paid", in_stage(OrderStage::Paid)),
    ];
    vec![
        ("orders", count(&|_, _| true), parts),
        ("→ with socks", count(&|_, it| it.cart(it.version).len() > 1), vec![]),
        ("→ changed the size", count(&|_, it| size(it, 1) != size(it, it.version)), vec![]),
        (
            "→ paid an old cart",
            count(&|id, it| {
                it.is_from_old_payment(id) || (1..it.version).any(|old| is_refunded(id, old))
            }),
            vec![],
        ),
        ("→ accepted late", count(&|_, it| it.is_paid() && it.has_expired), vec![]),
    ]
}

/// Breaks a text into indented lines of at most 80 columns.
fn wrap(indent: &str, text: &str) -> String {
    textwrap::indent(&textwrap::fill(text, 80 - indent.len()), indent)
}
