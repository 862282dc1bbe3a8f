//! Turns the report of a service into sentences. They contain no age, because an alert has its
//! sentence as a label, and would start anew with each change.

use std::fmt;
use std::iter::repeat;
use std::time::Duration;

use prometheus_client::encoding::DescriptorEncoder;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use strum::VariantArray;

use super::report::{ServiceId, ServiceReport, ServiceState, ServiceSymptom};
use crate::metrics::export::series;

/// The code of the only problem that does no harm yet.
pub const CERTIFICATE_EXPIRES: &str = "certificate_expires";

/// One service, and what is wrong with it.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct ServiceStats {
    /// `door`, `sink`, `relay` or `backup`.
    pub kind: String,
    /// The consumer group of a sink or a relay. Otherwise it is empty.
    pub group: String,
    /// The name of its machine, with the port of a door.
    pub host: String,
    /// `running`, `standby`, `stopped`, `failed` or `silent`.
    pub state: String,
    /// Whether it runs or stands by.
    pub is_up: bool,
    /// When the certificate of a door expires.
    pub certificate_until_ms: Option<u64>,
    /// The time since the last backup was stored.
    pub backup_age_ms: Option<u64>,
    /// Empty if all is well.
    pub findings: Vec<ServiceFinding>,
}

/// One thing that an operator should know about a service.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct ServiceFinding {
    /// A word for programs.
    pub code: String,
    /// Otherwise it is a hint, which raises no alert and changes no exit code.
    pub is_problem: bool,
    /// What is wrong, and what to do.
    pub message: String,
}

impl ServiceStats {
    /// Its kind, with the group if it has one.
    pub fn title(&self) -> String {
        format!("{} {}", self.kind, self.group).trim_end().to_owned()
    }

    fn add_problem(&mut self, code: &str, predicate: &str) {
        self.findings.push(self.problem(code, predicate));
    }

    fn add_hint(&mut self, code: &str, predicate: &str) {
        self.findings.push(ServiceFinding { is_problem: false, ..self.problem(code, predicate) });
    }

    fn problem(&self, code: &str, predicate: &str) -> ServiceFinding {
        let message = format!("The {} on {} {predicate}", self.title(), self.host);
        ServiceFinding { code: code.to_owned(), is_problem: true, message }
    }

    fn add_end(&mut self, code: &str, predicate: &str) {
        let advice = format!("If you have removed it, run `sluice status --forget {}`.", self.kind);
        self.add_problem(code, &format!("{predicate} {advice}"));
    }

    fn add_symptom(&mut self, symptom: ServiceSymptom) {
        let code = symptom.into();
        match symptom {
            ServiceSymptom::Starting => self.add_hint(code, "is still starting."),
            ServiceSymptom::DatabaseFails => self.add_problem(
                code,
                "cannot write to its database. Check the database. The log of the sink has the \
                 error.",
            ),
            ServiceSymptom::DeliveryFails => self.add_problem(
                code,
                "cannot deliver events. Check its broker or webhook. The log of the relay has the \
                 error.",
            ),
            ServiceSymptom::ShopFails => self.add_problem(
                code,
                "cannot reach the shop, or gets errors from it. Start the shop, or correct \
                 --upstream or --shop-health.",
            ),
            ServiceSymptom::ShopNotWatched => self.add_hint(
                code,
                "cannot tell whether the shop works. Give --shop-health a page that answers with \
                 200.",
            ),
            ServiceSymptom::RulesInvalid => self.add_problem(
                code,
                "cannot use its changed rules, and keeps the previous ones. Its log has the error.",
            ),
            ServiceSymptom::CertificateInvalid => self.add_problem(
                code,
                "cannot use its changed certificate or key, and would not start again. Its log has \
                 the error.",
            ),
            ServiceSymptom::BackupFails => self.add_problem(
                code,
                "has failed to take its last backup, and tries again. Its log has the error.",
            ),
            ServiceSymptom::BackupOld => {
                self.add_problem(code, "is overdue. Check its disk and its network.");
            }
            ServiceSymptom::LogStalls => self.add_problem(
                code,
                "gets no log from the nodes, so a restore would lack the last sales. Its own log \
                 has the error.",
            ),
            ServiceSymptom::NoLog => self.add_problem(
                code,
                "cannot restore the newest sales until it has a new backup with its log. Its own \
                 log has the cause.",
            ),
            ServiceSymptom::KeysDiffer => self.add_problem(
                code,
                "has found nodes with different backup keys. Give all the same, and keep the old \
                 key until then.",
            ),
            ServiceSymptom::CertificatePrivate => self.add_hint(
                code,
                "has a certificate of the cluster's own authority, which no browser trusts. Get a \
                 public one, unless a gateway stands before it.",
            ),
            ServiceSymptom::CertificateFresh => {}
        }
    }

    fn add_expiry(&mut self, left: Duration, warning: Duration) {
        if left.is_zero() {
            let text = "has an expired certificate, so browsers refuse it. Renew the certificate.";
            self.add_problem("certificate_expired", text);
        } else if left < warning {
            self.add_problem(CERTIFICATE_EXPIRES, "has a certificate that expires soon. Renew it.");
        }
    }
}

/// Writes the metrics of all services.
pub(crate) fn encode(all: &[ServiceStats], encoder: &mut DescriptorEncoder<'_>) -> fmt::Result {
    series! {
        encoder, for it in all.iter()
            => [("kind", &it.kind), ("group", &it.group), ("host", &it.host)];
        /// 1 if a door, a sink, a relay or a backup runs, and 0 if it has ended.
        "sluice_service_up": Gauge = u64::from(it.is_up);
    }
    let findings = all.iter().flat_map(|service| repeat(&service.kind).zip(&service.findings));
    series! {
        encoder, for (kind, it) in findings.filter(|(_, it)| it.is_problem)
            => [("kind", kind), ("code", &it.code), ("message", &it.message)];
        /// Each problem of a service that `sluice status` names: 2, or 1 if it does no harm yet.
        "sluice_service_problem": Gauge = if it.code == CERTIFICATE_EXPIRES { 1_u64 } else { 2 };
    }
    Ok(())
}

pub(super) fn judge(
    report: &ServiceReport,
    is_relieved: bool,
    now_ms: u64,
    expiry_warning: Duration,
) -> ServiceStats {
    let ServiceId { kind, group, host, port } = &report.id;
    let mut stats = ServiceStats {
        kind: kind.name().to_owned(),
        group: group.clone(),
        host: if *port == 0 { host.clone() } else { format!("{host}:{port}") },
        state: <&str>::from(report.state).to_owned(),
        is_up: report.state.is_up(),
        certificate_until_ms: report.certificate_until_ms,
        backup_age_ms: report.backup_ms.map(|time_ms| now_ms.saturating_sub(time_ms)),
        findings: Vec::new(),
    };
    match report.state {
        ServiceState::Running | ServiceState::Standby => {
            for symptom in ServiceSymptom::VARIANTS.iter().filter(|it| report.has(**it)) {
                stats.add_symptom(*symptom);
            }
            if let Some(until_ms) = report.certificate_until_ms {
                let left = Duration::from_millis(until_ms.saturating_sub(now_ms));
                // certbot renews a certificate when a third of its life is left.
                let is_fresh = report.has(ServiceSymptom::CertificateFresh);
                stats.add_expiry(left, if is_fresh { Duration::ZERO } else { expiry_warning });
            }
        }
        ServiceState::Stopped if is_relieved => {
            stats.add_hint("service_stopped", "was stopped. Another one still runs.");
        }
        ServiceState::Stopped => {
            stats.add_end("service_stopped", "was stopped, and no other one runs. Start it.");
        }
        ServiceState::Failed => {
            stats.add_end("service_failed", "has ended with an error. Its log says what to do.");
        }
        ServiceState::Silent => {
            stats.add_end("service_silent", "has stopped reporting. Check its host and its log.");
        }
    }
    stats
}
