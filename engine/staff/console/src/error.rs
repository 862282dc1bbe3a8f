//! Why a call has failed, in words for the person who has made it.

use std::fmt::Display;

use schemars::JsonSchema;
use serde::Serialize;
use sluice_client::Error;
use sluice_client::outcome::Outcome;
use sluice_drop::DropError;

use crate::wording::{without_commands, without_keys};

pub(crate) type ConsoleResult<T> = Result<T, ConsoleError>;

/// The failure of a call, and the body of its response.
#[derive(Debug, Serialize, JsonSchema)]
pub(crate) struct ConsoleError {
    /// The HTTP status.
    #[serde(skip)]
    pub(crate) status: u16,
    code: &'static str,
    #[serde(rename = "error")]
    pub(crate) message: String,
    /// The keys that lead to the wrong value in the form of a drop.
    field: Vec<String>,
}

impl ConsoleError {
    pub(crate) fn invalid(message: impl Display) -> Self {
        Self::new(400, "invalid", message.to_string())
    }

    pub(crate) fn forbidden(message: impl Display) -> Self {
        Self::new(403, "forbidden", message.to_string())
    }

    pub(crate) fn not_found(message: impl Display) -> Self {
        Self::new(404, "not_found", message.to_string())
    }

    /// The state of the cluster does not allow the change. Nothing was done.
    pub(crate) fn refused(message: impl Display) -> Self {
        Self::new(409, "refused", message.to_string())
    }

    /// The ledger has forgotten the id of a change, so a repeat cannot tell its outcome.
    pub(crate) fn forgotten(message: impl Display) -> Self {
        Self::new(410, "forgotten", message.to_string())
    }

    /// The state is not the one that the page has shown. Nothing was done.
    pub(crate) fn outdated(message: impl Display) -> Self {
        Self::new(412, "outdated", message.to_string())
    }

    /// A change may have been made, in whole or in part.
    pub(crate) fn unavailable(message: impl Display) -> Self {
        Self::new(503, "unavailable", message.to_string())
    }

    pub(crate) fn at(self, field: Vec<String>) -> Self {
        Self { field, ..self }
    }

    pub(crate) fn code(&self) -> &'static str {
        self.code
    }

    /// An error unless the ledger has done what a request asked for.
    pub(crate) fn check(outcome: &impl Outcome) -> ConsoleResult<()> {
        let report = outcome.report();
        if report.is_success {
            Ok(())
        } else {
            Err(Self::refused(without_commands(report.explanation())))
        }
    }

    fn new(status: u16, code: &'static str, message: String) -> Self {
        Self { status, code, message, field: Vec::new() }
    }
}

impl From<Error> for ConsoleError {
    fn from(error: Error) -> Self {
        match error {
            Error::InvalidSetting { .. } => Self::invalid(error),
            Error::NeedsUpgrade => Self::refused(
                "This needs the new release on all servers. Ask an operator to finish the upgrade.",
            ),
            _ => Self::unavailable(format_args!(
                "The cluster has not completed the request: {error}"
            )),
        }
    }
}

impl From<DropError> for ConsoleError {
    fn from(error: DropError) -> Self {
        match error {
            DropError::File { message, .. } => Self::invalid(without_keys(&message)),
            DropError::Refused(why) => Self::refused(without_commands(&why)),
            DropError::Cluster(error) => error.into(),
        }
    }
}
