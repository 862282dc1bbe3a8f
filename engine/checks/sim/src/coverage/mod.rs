//! Counts what happened in the runs of a campaign: how often each path was taken, how often the log
//! answered each request, and how often clients received each status. A path is an event that
//! should occur in some of the runs, such as a kind of fault or a rare situation.
//!
//! - `paths`: all paths

mod paths;

use std::collections::BTreeMap;
use std::fmt;

use sluice_model::model::{CheckoutCase, PaymentCase};
use sluice_protocol::Status;
use sluice_protocol::operation::{Effect, Operation};

pub use self::paths::{PATHS, Path};

/// Only the commands of stored logs cause these cases. The model's test `comparison` requires them.
const STORED_CASES: [CheckoutCase; 11] = [
    CheckoutCase::ConfirmedAtOnce,
    CheckoutCase::LaterItemFailed,
    CheckoutCase::SaleLimitReached,
    CheckoutCase::Changed,
    CheckoutCase::ChangeRefused,
    CheckoutCase::OlderVersion,
    CheckoutCase::OtherVersionPaid,
    CheckoutCase::Moved,
    CheckoutCase::FoldedRepeated,
    CheckoutCase::OtherCartPaid,
    CheckoutCase::CartReused,
];

/// The counts of all paths and statuses, for one run or for a campaign.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Coverage {
    paths: Vec<u64>,
    statuses: BTreeMap<u8, u64>,
    requests: BTreeMap<Operation, u64>,
    checkout_cases: [u64; CheckoutCase::ALL.len()],
    payment_cases: [u64; PaymentCase::ALL.len()],
}

impl Default for Coverage {
    fn default() -> Self {
        Self {
            paths: vec![0; PATHS.len()],
            statuses: BTreeMap::new(),
            requests: BTreeMap::new(),
            checkout_cases: [0; CheckoutCase::ALL.len()],
            payment_cases: [0; PaymentCase::ALL.len()],
        }
    }
}

impl Coverage {
    /// Counts a path.
    pub fn hit(&mut self, path: Path) {
        self.paths[path as usize] += 1;
    }

    /// Counts a rare case of a checkout. See [`Self::missing`].
    pub fn count_case(&mut self, case: CheckoutCase) {
        self.checkout_cases[case as usize] += 1;
    }

    /// Counts a rare case of a payment.
    pub fn count_payment(&mut self, case: PaymentCase) {
        self.payment_cases[case as usize] += 1;
    }

    /// Counts a status that a client received.
    pub fn count_status(&mut self, status: u8) {
        *self.statuses.entry(status).or_default() += 1;
    }

    /// Counts requests whose answers the model has computed from the log.
    pub fn count_requests(&mut self, counts: &BTreeMap<Operation, u64>) {
        for (operation, count) in counts {
            *self.requests.entry(*operation).or_default() += count;
        }
    }

    /// Returns each request that the protocol declares as a write, with its count.
    pub fn writes(&self) -> impl Iterator<Item = (Operation, u64)> {
        let all = Operation::ALL.iter().copied();
        let writes = all.filter(|it| matches!(it.declaration().effect, Effect::Write(_)));
        writes.map(|operation| (operation, self.requests.get(&operation).copied().unwrap_or(0)))
    }

    /// Returns how often a path occurred.
    pub fn count(&self, path: Path) -> u64 {
        self.paths[path as usize]
    }

    /// Adds the counts of another run.
    pub fn absorb(&mut self, other: &Self) {
        let cases = self.checkout_cases.iter_mut().zip(&other.checkout_cases);
        let cases = cases.chain(self.payment_cases.iter_mut().zip(&other.payment_cases));
        for (own, added) in self.paths.iter_mut().zip(&other.paths).chain(cases) {
            *own += added;
        }
        self.count_requests(&other.requests);
        for (status, count) in &other.statuses {
            *self.statuses.entry(*status).or_default() += count;
        }
    }

    /// Returns all counts with their names.
    pub fn rows(&self) -> Vec<(String, u64)> {
        // The simulated nodes have no accounts, and no stored sales.
        let impossible = [Status::Forbidden, Status::InOtherSale];
        let possible = Status::ALL.iter().filter(|status| !impossible.contains(status));
        let statuses = possible.map(|status| {
            (
                format!("status: {status:?}"),
                self.statuses.get(&(*status as u8)).copied().unwrap_or(0),
            )
        });
        let paths =
            PATHS.iter().zip(&self.paths).map(|((_, name, _), count)| ((*name).to_owned(), *count));
        let cases = CheckoutCase::ALL.iter().zip(self.checkout_cases);
        let cases = cases.filter(|(case, _)| !STORED_CASES.contains(case));
        let cases = cases.map(|(case, count)| (format!("checkout: {case:?}"), count));
        let writes = self.writes().map(|(it, count)| (format!("request: {it:?}"), count));
        // The model's test `comparison` requires the other cases.
        let payments = PaymentCase::ALL.iter().filter(|it| **it <= PaymentCase::PaymentFailed);
        let payments = payments.map(|case| format!("payment: {case:?}")).zip(self.payment_cases);
        paths.chain(cases).chain(payments).chain(writes).chain(statuses).collect()
    }

    /// Returns the names of required paths, requests and statuses that never occurred.
    pub fn missing(&self) -> Vec<String> {
        let mut optional: Vec<&str> =
            PATHS.iter().filter(|(.., required)| !required).map(|(_, name, _)| *name).collect();
        // It needs two retention times of one id. The model's test `comparison` requires it.
        optional.push("checkout: FoldedSuperseded");
        let unused = self.rows().into_iter().filter(|(_, count)| *count == 0).map(|(name, _)| name);
        unused.filter(|name| !optional.contains(&name.as_str())).collect()
    }
}

impl fmt::Display for Coverage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (name, count) in self.rows() {
            writeln!(f, "  {name:<44} {count:>12}")?;
        }
        Ok(())
    }
}
