//! Visits a shop as visitors and scripts would, and names what is wrong with its set-up.
//!
//! It sends only GET requests and preflights, joins no line, and takes no unit. Each finding says
//! no more than these requests have shown.
//!
//! - `plan`: what to check, and the results; `run`: sends requests, and collects findings
//! - `routing`: the way to the door, with its caches and proxies
//! - `protection`: the protected paths; `aliases`: their other addresses
//! - `bystanders`: whom else the rules stop; `joining`: logins, captchas and lots
//! - `shop`: its health, forged headers, and ways around the door
//! - `storefront`: requests from another origin
//! - `advice`: settings that work, but have a known weakness

mod advice;
mod aliases;
mod bystanders;
mod joining;
mod plan;
mod protection;
mod routing;
mod run;
mod shop;
mod storefront;

use sluice_client::{Client, Ticket, new_reservation_id};

use crate::error::DoorError;
use crate::http_client::{site_client, tls_for};
use crate::room::{RoomFacts, RoomPhase, named_base};
use crate::staff::{ended_drop, reader_of, unknown_sale};
use crate::visitor::{Badge, DoorKeys, StaffPass, cookies};
pub use plan::{CheckAdvice, CheckFinding, CheckPlan, CheckResult, DoorCheckReport};
use run::{CheckRun, GENUINE_VISITOR};

/// The badge of the check must outlast all requests to a slow shop.
const BADGE_LIFE_MS: u64 = 3_600_000;

/// Runs all checks.
///
/// # Errors
/// The sale does not exist, the cluster does not answer, or the file `trust` is wrong.
pub async fn check(client: &Client, plan: &CheckPlan) -> Result<DoorCheckReport, DoorError> {
    let exchanged = reader_of(client, &plan.sale).await?.exchange(&[]).await?;
    let reply = exchanged.ok_or_else(|| unknown_sale(&plan.sale))?.reply;
    let facts = RoomFacts::read(client, &plan.sale).await?;
    if facts.has_ended() {
        return Err(ended_drop(&plan.sale));
    }
    let secure = plan.origins.iter().find(|origin| origin.is_https()).unwrap_or(&plan.site);
    let mut run = CheckRun {
        plan,
        http: site_client(tls_for(secure, plan.trust.as_deref())?),
        base: named_base(&plan.sale),
        guard_cookie: None,
        report: DoorCheckReport::default(),
    };
    let seen = run.check_routes().await;
    match (DoorKeys::from_reply(&reply).filter(|_| facts.phase() != RoomPhase::Off), seen) {
        (None, _) => run.problem(
            "room",
            format!("The room is off or missing: run `sluice door on {}`.", plan.sale),
        ),
        (Some(keys), Some(seen)) => {
            // With a ticket, the door looks for no seat. This one is invalid, so it buys nothing.
            let badge = Badge {
                visitor: GENUINE_VISITOR.to_owned(),
                turn: new_reservation_id(),
                expires_ms: reply.clock_ms.get() + BADGE_LIFE_MS,
                ticket: Some(Ticket::from_bytes([0; _])),
            };
            let cookie = format!("{}_{}={}", cookies::BADGE, plan.sale, badge.seal(&keys));
            if seen["guards"] == false {
                run.guard_cookie = Some(format!("{}={}", cookies::CHECK, plan.sale));
            }
            let mut refused = None;
            for target in &plan.protected {
                if run.check_protection(target, &cookie).await {
                    refused.get_or_insert(target.as_str());
                }
            }
            let has_tickets = facts.lines().is_some_and(|lines| lines.front().seats.is_none());
            let pass = StaffPass::new(badge.expires_ms).seal(&keys);
            let pass = format!("{}_{}={pass}", cookies::PASS, plan.sale);
            run.check_bystanders(&pass, has_tickets).await;
            run.check_joining(&seen, facts.added()).await;
            run.check_health().await;
            run.check_headers(&cookie).await;
            for storefront in &plan.storefronts {
                run.check_storefront(storefront, refused, &cookie).await;
            }
            run.give_advice(&seen, has_tickets, facts.added()).await;
        }
        (Some(_), None) => {}
    }
    run.check_origins().await;
    Ok(run.report)
}
