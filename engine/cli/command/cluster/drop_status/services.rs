//! Adds what the services report about themselves. Only the end of a certificate depends on the
//! drop.

use sluice_client::Sale;
use sluice_protocol::schedule::Schedule;
use sluice_server::metrics::services::{
    CERTIFICATE_EXPIRES, ServiceKind, ServiceStats, ServiceSymptom,
};

use super::report::{DropCheck, DropFinding, DropReport};
use crate::command::input::time::Utc;

/// `sale` is `None` if the drop could not be read.
pub(super) fn add_findings(report: &mut DropReport, all: &[ServiceStats], sale: Option<&Sale>) {
    let schedule = sale.map(|sale| sale.settings.schedule());
    let opens_ms = schedule.and_then(|it| it.opening().time_ms());
    let closes_ms = schedule.and_then(Schedule::closing_ms);
    for service in all {
        let check = match &service.kind {
            kind if kind == ServiceKind::Door.name() => DropCheck::Door,
            kind if kind == ServiceKind::Backup.name() => DropCheck::Backup,
            _ => DropCheck::Sink,
        };
        let until_ms = service.certificate_until_ms;
        let outlasts_drop = closes_ms.is_some() && until_ms > closes_ms;
        for finding in &service.findings {
            let code = finding.code.clone();
            let message = &finding.message;
            let finding = if code == <&str>::from(ServiceSymptom::Starting) {
                DropFinding::unknown(code, message)
            } else if !finding.is_problem || code == CERTIFICATE_EXPIRES && outlasts_drop {
                DropFinding::hint(code, message)
            } else {
                DropFinding::error(code, message)
            };
            report.append(check, finding);
        }
        if let Some(hint) = renewal_hint(service, closes_ms.or(opens_ms)) {
            report.append(check, hint);
        }
    }
}

/// A certificate that is not due yet is no error, because most are renewed automatically.
fn renewal_hint(door: &ServiceStats, needed_ms: Option<u64>) -> Option<DropFinding> {
    let until_ms = door.certificate_until_ms?;
    if !door.is_up || until_ms > needed_ms? || door.findings.iter().any(|it| it.is_problem) {
        return None;
    }
    let text = format!(
        "The certificate of the door on {} expires at {}, before the drop ends. See that it is \
         renewed.",
        door.host,
        Utc(until_ms)
    );
    Some(DropFinding::hint("certificate_ends_first", text))
}
