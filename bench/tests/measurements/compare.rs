//! Runs each row of `sluice-bench compare` once. Redis stands in for Valkey.

use crate::report::report_alone;

mod thorough {
    use super::*;

    #[test]
    #[ignore = "needs redis-server and PostgreSQL"]
    fn each_row_has_the_ratio_of_its_two_sides() {
        let command = "compare --valkey redis-server --rounds 1 --seconds 0.05";
        let report = report_alone(&command.split(' ').collect::<Vec<_>>());
        let rows = report["rows"].as_array().unwrap();
        assert_eq!(rows.len(), 9);
        for row in rows {
            let figure = row["figure"].as_str().unwrap().replace("cpu", "cpu_us");
            let [first, second] = [0, 1].map(|side| row["sides"][side][&figure].as_f64().unwrap());
            assert!((row["ratio"].as_f64().unwrap() * second / first - 1.0).abs() < 1e-9, "{row}");
            let has_front = row["name"].as_str().unwrap().starts_with("front");
            assert_eq!(row["sides"][0]["front_cpu_us"].is_number(), has_front, "{row}");
        }
    }
}
