//! Enables the mutants (`sluice_ledger::fault`) that a mutation test requests. The mutation test
//! then sees which check fails.

/// Reads a comma-separated list of names from SLUICE_MUTANTS. Has no effect without the feature
/// `failpoints`.
pub(crate) fn enable_from_env() {
    #[cfg(feature = "failpoints")]
    {
        #[allow(
            clippy::disallowed_methods,
            reason = "the test reads the environment, not the crate"
        )]
        let names = std::env::var("SLUICE_MUTANTS").unwrap_or_default();
        // The names of mutants in other crates are accepted too, but have no effect in these tests.
        for name in names.split(',').filter(|name| !name.is_empty()) {
            assert!(sluice_ledger::fault::switch_on(name), "there is no mutant {name:?}");
        }
    }
}
