//! The health of the *services*: doors, sinks, relays and following backups.
//!
//! Each service reports to the leader, which passes the roster on to its peers. Nothing is written
//! to the log. `sluice status`, the console and the alerts only show the findings of this module.
//!
//! - `report`: what a service says about itself
//! - `roster`: which services exist, and which have ended
//! - `findings`: what operators are told, as JSON and as metrics

mod findings;
mod report;
mod roster;
#[cfg(test)]
mod tests;

pub(crate) use self::findings::encode;
pub use self::findings::{CERTIFICATE_EXPIRES, ServiceFinding, ServiceStats};
pub use self::report::{ServiceId, ServiceKind, ServiceReport, ServiceState, ServiceSymptom};
pub use self::roster::ServiceBoard;
pub(crate) use self::roster::ServiceRoster;
