//! Runs `sluice-bench names` and `sluice-bench console` with small settings.

use crate::report::report;

mod thorough {
    use super::*;

    #[test]
    fn numbers_and_texts_are_sold_and_found() {
        let report = report(&["names", "--live", "3000", "--rounds", "1"]);
        for naming in ["numbers", "texts"] {
            assert!(report[naming]["reserved_per_second"].as_f64().unwrap() > 0.0, "{report}");
        }
    }

    #[test]
    fn staff_search_explain_and_upload_beside_a_sale() {
        let report = report(&["console", "--customers", "2000", "--pairs", "1"]);
        assert!(report["rate_beside_staff"].as_f64().unwrap() > 0.0, "{report}");
    }
}
