//! Checks that a door serves the waiting room. Only `sluice door check` can see whether the paths
//! of the shop lead through it.

use sluice_client::{Client, Standstill};
use sluice_drop::{DropDemand, ProblemSeverity};
use sluice_server::metrics::services::{ServiceKind, ServiceStats};

use super::report::DropFinding;
use crate::command::admission::sale::doors::door_problems;
use crate::command::output::CommandError;

pub(super) async fn check(
    client: &Client,
    name: &str,
    demand: &DropDemand,
    services: &[ServiceStats],
) -> Result<Vec<DropFinding>, CommandError> {
    if !demand.has_room {
        return Ok(vec![DropFinding::ok("It has no waiting room, so it needs no door.")]);
    }
    let doors = count_doors(client, name).await?;
    let reporting =
        services.iter().filter(|it| it.is_up && it.kind == ServiceKind::Door.name()).count();
    let mut findings = Vec::new();
    match doors {
        0 => {
            let text = format!(
                "No door serves its waiting room. Add a rule with turn = \"{name}\" to the \
                rules of your doors. With your own waiting page, pass --skip door."
            );
            findings.push(DropFinding::error("no_door", text));
        }
        1 => {
            findings.push(DropFinding::hint("one_door", "Only one door runs. Start a second one."));
        }
        _ if reporting < doors => {}
        _ => findings.push(DropFinding::ok(format!("{doors} doors serve its waiting room."))),
    }
    if reporting < doors {
        let text = format!(
            "Of the doors that serve its waiting room, {reporting} of {doors} report on the shop \
             and the certificate. Upgrade the doors and the nodes, or run `sluice door check`."
        );
        findings.push(DropFinding::hint("no_report", text));
    }
    for problem in door_problems(client, name).await? {
        findings.push(match problem.severity {
            ProblemSeverity::Error => DropFinding::error(problem.code, problem.message),
            ProblemSeverity::Hint => DropFinding::hint(problem.code, problem.message),
        });
    }
    let standstill = client.room(name).await?.and_then(|room| room.standstill);
    if standstill == Some(Standstill::Off) {
        let text = format!("The room is off, so everybody passes. Run `sluice door on {name}`.");
        findings.push(DropFinding::error("room_off", text));
    }
    if standstill == Some(Standstill::ShopDown) {
        let text = "The doors cannot reach the shop, so they admit nobody. Start the shop, or \
            correct their --upstream or --shop-health.";
        findings.push(DropFinding::error("shop_down", text));
    }
    Ok(findings)
}

/// A busy door can miss one survey.
#[cfg(feature = "full")]
async fn count_doors(client: &Client, name: &str) -> Result<usize, CommandError> {
    use sluice_door::staff::survey;

    match survey(client, name).await?.doors {
        0 => Ok(survey(client, name).await?.doors),
        doors => Ok(doors),
    }
}

#[cfg(not(feature = "full"))]
fn count_doors(_: &Client, _: &str) -> std::future::Ready<Result<usize, CommandError>> {
    use crate::command::output::Exit;

    let message = "this small build cannot ask the doors. `cargo build` makes the whole program";
    std::future::ready(Err(CommandError::new(Exit::Usage, "not_built", message)))
}
