//! Runs `sluice-bench soak`, which makes several sales in a row, with small settings.

use crate::report::report;

mod thorough {
    use super::*;

    /// Two sales of 900 units need 1,800 records, and the node may have only 1,000 at a time. So
    /// the test passes only if the node frees the records of the first sale.
    #[test]
    fn a_node_sells_more_units_than_it_has_records() {
        let report = report(&[
            "soak",
            "--stages",
            "2",
            "--products",
            "1",
            "--units",
            "900",
            "--retention",
            "4s",
            "--",
            "--records-max",
            "1000",
        ]);
        let last = &report["stages"][1];
        assert!(last["sold"] == 1800 && last["restart_seconds"].is_number(), "{report}");
    }
}
