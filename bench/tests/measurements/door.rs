//! Runs `sluice-bench door` with small settings.

mod thorough {
    use crate::report::report_without_server_flags as report;

    #[test]
    #[ignore = "keeps both cores busy for many seconds"]
    fn all_units_sell_no_place_is_lost_and_the_scripts_stop_at_the_door() {
        let command = "door --visitors 300 --units 40 --identities 20 --wave 2 --lock 20 \
                       --side-by-side --cases logins,anonymous,lots";
        let report = report(&command.split(' ').collect::<Vec<_>>());
        let cases = report["cases"].as_array().unwrap();
        assert_eq!(cases.len(), 3, "{report}");
        assert_eq!(cases[2]["script"]["joins"], 20 * 3, "{report}");
        assert_eq!(cases[2]["script_joins_refused"], 20 * 47, "{report}");
        assert_eq!(cases[2]["office"]["captchas"], 57, "{report}");
        assert_eq!(cases[2]["alone"]["captchas"], 0, "{report}");
        for case in cases {
            let number = |name: &str| case[name].as_u64().unwrap();
            assert_eq!(number("sold"), 40, "{report}");
            assert_eq!(number("honest_missed"), 0, "{report}");
            assert_eq!(case["office"]["joins"], 60, "{report}");
            assert!(number("script_requests") >= 80 * 300, "{report}");
            assert!(number("script_requests_at_shop") < number("script_requests"), "{report}");
        }
    }

    #[test]
    #[ignore = "waits until it has the machine to itself"]
    fn places_from_one_network_cost_more_than_places_from_many() {
        let command = "door puzzles --addresses 50 --joins 10 --networks 50,1 --sample 3";
        let report = report(&command.split(' ').collect::<Vec<_>>());
        assert_eq!(report["rows"][0]["hashes"], 500 * 50_000, "{report}");
        assert!(report["rows"][1]["work_factor"].as_f64() > Some(2.0), "{report}");
        assert!(report["sample"]["hashes_per_core_second"].as_f64() > Some(0.0), "{report}");
    }

    #[test]
    #[ignore = "needs PostgreSQL, and installs the packages"]
    fn each_unit_of_a_rush_reaches_postgres_and_a_buyer_joins_with_three_requests() {
        let command = "door rush --buyers 500 --units 50 --arriving 1 --door-time 50";
        let report = report(&command.split(' ').collect::<Vec<_>>());
        assert_eq!([&report["tickets"], &report["sold"]], [50, 50], "{report}");
        assert_eq!(report["arriving"]["requests_per_buyer"], 3.0, "{report}");
        assert!(report["selling"]["cpu_us_per_buyer"]["leader"].as_f64() > Some(0.0), "{report}");
    }

    #[test]
    #[ignore = "keeps both cores busy for many seconds"]
    fn each_job_has_a_cost_with_a_ticket() {
        let report = report(&["ticket-costs", "--rounds", "1", "--buyers", "1000"]);
        let rows = report["rows"].as_array().unwrap();
        assert_eq!(rows.len(), 3, "{report}");
        assert!(rows.iter().all(|row| row["ratio"].as_f64() > Some(0.0)), "{report}");
    }

    #[test]
    #[ignore = "needs nginx and wrk"]
    fn the_door_and_nginx_answer_each_job() {
        let command = "door speed --visitors 200 --rounds 1 --seconds 1";
        let report = report(&command.split(' ').collect::<Vec<_>>());
        let rows = report["rows"].as_array().unwrap();
        assert_eq!(rows.len(), 4, "{report}");
        assert!(rows.iter().all(|row| row["rate_ratio"].as_f64() > Some(0.0)), "{report}");
    }
}
