//! What to check, and the results.

use std::path::PathBuf;

use serde::Serialize;

use crate::http_client::SiteUrl;

/// What to check.
#[derive(Clone, Debug)]
pub struct CheckPlan {
    /// The sale.
    pub sale: String,
    /// The shop as visitors reach it.
    pub site: SiteUrl,
    /// The paths that should need a badge. Each can have a query.
    pub protected: Vec<String>,
    /// The paths of payers and other customers, which should need none.
    pub open: Vec<String>,
    /// The shop's own servers, which visitors should not reach.
    pub origins: Vec<SiteUrl>,
    /// The origins whose pages call the site.
    pub storefronts: Vec<SiteUrl>,
    /// A path that is not protected, and prints the header `Sluice-Visitor`.
    pub echo: Option<String>,
    /// The certificate authorities of these sites, instead of those of the operating system.
    pub trust: Option<PathBuf>,
}

/// How one check has ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum CheckResult {
    /// It has found nothing wrong.
    Ok,
    /// Something must change.
    Problem,
    /// It could not be made.
    NotChecked,
}

/// One check and its result.
#[derive(Clone, Debug, Serialize)]
pub struct CheckFinding {
    /// Its name, for programs.
    pub code: &'static str,
    /// How it has ended.
    pub result: CheckResult,
    /// What it has found, and what to do.
    pub message: String,
}

/// A weakness that the operator may accept.
#[derive(Clone, Debug, Serialize)]
pub struct CheckAdvice {
    /// Its name, for programs.
    pub code: &'static str,
    /// What can happen, and what would prevent it.
    pub message: String,
}

/// The results of all checks.
#[derive(Clone, Debug, Default)]
pub struct DoorCheckReport {
    /// In the order of the checks.
    pub findings: Vec<CheckFinding>,
    /// None of it is a failure.
    pub advice: Vec<CheckAdvice>,
}
