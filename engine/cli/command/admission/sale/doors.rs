//! Asks the running doors whether they can enforce what the file of a drop demands.

use sluice_client::Client;
use sluice_drop::{ProblemSeverity, SaleProblem};
use sluice_protocol::drops::AddedRoom;

use crate::command::output::CommandError;

const NOT_ASKED: SaleProblem = SaleProblem {
    severity: ProblemSeverity::Hint,
    code: "doors_not_checked",
    message: "This account or this small build cannot ask the doors, so they may lack what the \
        file needs. Let an operator repeat the check.",
    products: Vec::new(),
};

/// It takes a second, unless the drop demands nothing of its doors.
pub(crate) async fn door_problems(
    client: &Client,
    name: &str,
) -> Result<Vec<SaleProblem>, CommandError> {
    let status = match client.drop_calls(name)?.status().await {
        Err(sluice_client::Error::NeedsUpgrade) => None,
        status => status?,
    };
    let room = status.and_then(|(status, _)| Some(status.terms?.room?.added));
    match room {
        Some(room) if room.restricts_joins() => ask_doors(client, name, room).await,
        _ => Ok(Vec::new()),
    }
}

#[cfg(feature = "full")]
async fn ask_doors(
    client: &Client,
    name: &str,
    room: AddedRoom,
) -> Result<Vec<SaleProblem>, CommandError> {
    let survey = match sluice_door::staff::survey(client, name).await.map_err(CommandError::from) {
        Err(error) if error.is("forbidden") => return Ok(vec![NOT_ASKED]),
        survey => survey?,
    };
    let mut problems = Vec::new();
    let mut add = |severity, code, message| {
        problems.push(SaleProblem { severity, code, message, products: Vec::new() });
    };
    if survey.older_doors > 0 {
        let message = "A door runs an older release, which cannot enforce `login`, `captcha`, \
            `list_opens` or `lots_per_address`. Nobody can join through it. Upgrade it.";
        add(ProblemSeverity::Error, "older_door", message);
    }
    if room.needs_login && survey.doors_without_login > 0 {
        let message = "The drop needs a login, but a door cannot send visitors to one. Give it \
            --login-page.";
        add(ProblemSeverity::Error, "door_without_login", message);
    }
    if room.needs_captcha && survey.doors_without_captcha > 0 {
        let message = "The drop needs a captcha, but a door has none. Give it --captcha.";
        add(ProblemSeverity::Error, "door_without_captcha", message);
    }
    if room.lots_per_address > 0 && survey.doors_without_either > 0 {
        let message = "A door has neither a captcha nor a login page, so visitors cannot join \
            once their address has used its lots.";
        add(ProblemSeverity::Hint, "no_way_past_lots", message);
    }
    Ok(problems)
}

#[cfg(not(feature = "full"))]
fn ask_doors(
    _: &Client,
    _: &str,
    _: AddedRoom,
) -> std::future::Ready<Result<Vec<SaleProblem>, CommandError>> {
    std::future::ready(Ok(vec![NOT_ASKED]))
}
