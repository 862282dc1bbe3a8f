//! Checks that a door serves the waiting room. Only `sluice door check` can see whether the paths
//! of the shop lead through it.

use sluice_client::{Client, SaleName};
use sluice_drop::{DropDemand, RoomDoors};
use sluice_server::metrics::services::{ServiceKind, ServiceStats};

use super::report::DropFinding;
use crate::command::output::CommandError;

pub(super) async fn check(
    client: &Client,
    name: SaleName,
    demand: &DropDemand,
    services: &[ServiceStats],
) -> Result<Vec<DropFinding>, CommandError> {
    if !demand.has_room {
        return Ok(vec![DropFinding::ok("It has no waiting room, so it needs no door.")]);
    }
    let room = RoomDoors::read(client, name).await?;
    let doors = room.count();
    let reporting =
        services.iter().filter(|it| it.is_up && it.kind == ServiceKind::Door.name()).count();
    let mut findings = Vec::new();
    for problem in room.problems() {
        findings.push(match problem.code {
            // Unlike other checks, this one can be told that the shop has its own page.
            "no_door" => DropFinding::error(
                "no_door",
                format!("{} In that case, pass --skip door.", problem.message),
            ),
            _ => DropFinding::of_problem(&problem),
        });
    }
    if doors == 1 {
        findings.push(DropFinding::hint("one_door", "Only one door runs. Start a second one."));
    } else if (2..=reporting).contains(&doors) {
        findings.push(DropFinding::ok(format!("{doors} doors serve its waiting room.")));
    }
    if reporting < doors {
        let text = format!(
            "Of the doors that serve its waiting room, {reporting} of {doors} report on the shop \
             and the certificate. Upgrade the doors and the nodes, or run `sluice door check`."
        );
        findings.push(DropFinding::hint("no_report", text));
    }
    Ok(findings)
}
