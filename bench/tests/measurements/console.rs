//! Runs `sluice-bench console` with small settings.

use crate::report::report;

mod thorough {
    use super::*;

    #[test]
    fn staff_search_explain_and_upload_beside_a_sale() {
        let report = report(&["console", "--customers", "2000", "--pairs", "1"]);
        assert!(report["rate_beside_staff"].as_f64().unwrap() > 0.0, "{report}");
    }
}
