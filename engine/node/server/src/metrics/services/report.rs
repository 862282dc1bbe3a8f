//! The report of a service, and its conversion from and to the request. The numbers of the enums
//! are on the wire, so they never change.

use serde::{Deserialize, Serialize};
use sluice_access::role::Permission;
use sluice_protocol::group::GroupName;
use sluice_protocol::service::ServiceItem;
use strum::{FromRepr, IntoStaticStr, VariantArray};

/// What a service is for.
#[derive(
    Clone,
    Copy,
    Debug,
    PartialEq,
    Eq,
    PartialOrd,
    Ord,
    Serialize,
    Deserialize,
    FromRepr,
    IntoStaticStr,
)]
#[serde(rename_all = "snake_case")]
#[strum(serialize_all = "snake_case")]
#[repr(u8)]
pub enum ServiceKind {
    /// `sluice door`.
    Door = 1,
    /// `sluice postgres-sink` or `mysql-sink`.
    Sink = 2,
    /// `sluice relay`.
    Relay = 3,
    /// `sluice backup --follow`.
    Backup = 4,
}

/// Whether the process of a service runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, FromRepr, IntoStaticStr)]
#[strum(serialize_all = "snake_case")]
#[repr(u8)]
pub enum ServiceState {
    /// It does its work, or tries to.
    Running = 1,
    /// It waits until another relay of its group ends.
    Standby = 2,
    /// A signal has asked it to end.
    Stopped = 3,
    /// It has ended with an error.
    Failed = 4,
    /// The leader gets no more reports.
    Silent = 5,
}

/// Something that a running service finds wrong. Its name is the code of the finding.
#[derive(Clone, Copy, Debug, PartialEq, Eq, IntoStaticStr, VariantArray)]
#[strum(serialize_all = "snake_case")]
#[repr(u32)]
pub enum ServiceSymptom {
    /// It has no result of its first attempt yet.
    Starting = 1,
    /// A sink cannot write.
    DatabaseFails = 1 << 1,
    /// A relay cannot publish.
    DeliveryFails = 1 << 2,
    /// The probes of a door fail.
    ShopFails = 1 << 3,
    /// A door has no probe, or one whose answer proves nothing.
    ShopNotWatched = 1 << 4,
    /// A door keeps its previous rules.
    RulesInvalid = 1 << 5,
    /// A door keeps its previous certificate.
    CertificateInvalid = 1 << 6,
    /// The last attempt to take a backup has failed.
    BackupFails = 1 << 7,
    /// A backup is overdue.
    BackupOld = 1 << 8,
    /// A backup gets no entries from any node.
    LogStalls = 1 << 9,
    /// The newest entries of a backup belong to no backup file, or it stores none.
    NoLog = 1 << 10,
    /// The cluster's own authority has issued the certificate of a door.
    CertificatePrivate = 1 << 11,
    /// The certificate of a door has more than a quarter of its life left. It is no finding.
    CertificateFresh = 1 << 12,
    /// A node has another key than the one that a restore needs.
    KeysDiffer = 1 << 13,
}

/// What stays the same when a service restarts.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct ServiceId {
    /// What it is for.
    pub kind: ServiceKind,
    /// The consumer group of a sink or a relay. Otherwise it is empty.
    pub group: String,
    /// The name of its machine.
    pub host: String,
    /// The port of a door, or 0.
    pub port: u16,
}

/// What a service says about itself. It changes seldom, because each change goes to all nodes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ServiceReport {
    /// Which service it is.
    pub id: ServiceId,
    /// Whether it runs.
    pub state: ServiceState,
    symptoms: u32,
    /// When the certificate of a door expires.
    pub certificate_until_ms: Option<u64>,
    /// When the last backup was stored.
    pub backup_ms: Option<u64>,
}

impl ServiceKind {
    /// The word for people and in JSON.
    pub fn name(self) -> &'static str {
        self.into()
    }
}

impl ServiceState {
    pub(super) fn is_up(self) -> bool {
        matches!(self, Self::Running | Self::Standby)
    }
}

impl ServiceId {
    /// An account may report only on a service that it could run.
    pub(crate) fn permission(&self) -> Permission<'_> {
        match self.kind {
            ServiceKind::Door => Permission::Issue,
            ServiceKind::Sink | ServiceKind::Relay => Permission::Consume(&self.group),
            ServiceKind::Backup => Permission::Backup,
        }
    }

    pub(super) fn has_job_of(&self, other: &Self) -> bool {
        self.kind == other.kind && self.group == other.group
    }
}

impl ServiceReport {
    /// The report of a service on this machine that has just started.
    pub fn starting(kind: ServiceKind, group: &str) -> Self {
        let host = sluice_os::system().host_name().unwrap_or_else(|| "localhost".to_owned());
        Self {
            id: ServiceId { kind, group: group.to_owned(), host, port: 0 },
            state: ServiceState::Running,
            symptoms: ServiceSymptom::Starting as u32,
            certificate_until_ms: None,
            backup_ms: None,
        }
    }

    /// Whether the service has this symptom.
    pub fn has(&self, symptom: ServiceSymptom) -> bool {
        self.symptoms & symptom as u32 != 0
    }

    /// Adds a symptom, or removes it.
    pub fn set(&mut self, symptom: ServiceSymptom, is_present: bool) {
        if is_present {
            self.symptoms |= symptom as u32;
        } else {
            self.symptoms &= !(symptom as u32);
        }
    }

    /// The request. A long name of a host is cut.
    pub fn to_item(&self) -> ServiceItem {
        let mut host = self.id.host.bytes();
        ServiceItem {
            kind: self.id.kind as u8,
            state: self.state as u8,
            port: self.id.port.into(),
            symptoms: self.symptoms.into(),
            certificate_until_ms: self.certificate_until_ms.unwrap_or(0).into(),
            backup_ms: self.backup_ms.unwrap_or(0).into(),
            group: GroupName::new(&self.id.group).unwrap_or(GroupName::NONE),
            host: std::array::from_fn(|_| host.next().unwrap_or(0)),
        }
    }

    /// The names in the result have no character that a terminal or a label would interpret.
    pub(crate) fn from_item(item: &ServiceItem) -> Option<Self> {
        let kind = ServiceKind::from_repr(item.kind)?;
        let group = match kind {
            ServiceKind::Door | ServiceKind::Backup => "",
            ServiceKind::Sink | ServiceKind::Relay if item.group.is_valid() => item.group.as_str(),
            ServiceKind::Sink | ServiceKind::Relay => return None,
        };
        let host = item.host.into_iter().take_while(|byte| *byte != 0).map(plain_letter).collect();
        Some(Self {
            id: ServiceId { kind, group: group.to_owned(), host, port: item.port.get() },
            state: ServiceState::from_repr(item.state)?,
            symptoms: item.symptoms.get(),
            certificate_until_ms: Some(item.certificate_until_ms.get()).filter(|ms| *ms > 0),
            backup_ms: Some(item.backup_ms.get()).filter(|ms| *ms > 0),
        })
    }
}

fn plain_letter(byte: u8) -> char {
    if byte.is_ascii_alphanumeric() || b"-._".contains(&byte) { byte.into() } else { '?' }
}
