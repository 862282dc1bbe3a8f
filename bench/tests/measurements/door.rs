//! Runs `sluice-bench door` with small settings.

mod thorough {
    use crate::report::report_without_server_flags as report;

    #[test]
    #[ignore = "keeps both cores busy for many seconds"]
    fn all_units_sell_and_the_scripts_stop_at_the_door() {
        let command =
            "door --visitors 300 --units 40 --identities 20 --wave 2 --cases logins,anonymous";
        let report = report(&command.split(' ').collect::<Vec<_>>());
        let cases = report["cases"].as_array().unwrap();
        assert_eq!(cases.len(), 2, "{report}");
        for case in cases {
            let number = |name: &str| case[name].as_u64().unwrap();
            assert_eq!(number("sold"), 40, "{report}");
            assert!(number("script_requests") >= 19 * number("honest_requests"), "{report}");
            assert!(number("script_requests_at_shop") < number("script_requests"), "{report}");
        }
    }

    #[test]
    #[ignore = "needs nginx and wrk"]
    fn the_door_and_nginx_answer_each_job() {
        let report = report(&["door", "speed", "--rounds", "1", "--seconds", "1"]);
        let rows = report["rows"].as_array().unwrap();
        assert_eq!(rows.len(), 4, "{report}");
        assert!(rows.iter().all(|row| row["rate_ratio"].as_f64() > Some(0.0)), "{report}");
    }
}
