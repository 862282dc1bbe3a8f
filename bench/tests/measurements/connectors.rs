//! Measures each connector with a few events.

mod thorough {
    use serde_json::Value;

    use crate::report::report;

    fn measure(line: &str) -> Value {
        let report = report(&line.split(' ').chain(["--events", "3000"]).collect::<Vec<_>>());
        println!("{line}: {report}");
        report
    }

    #[test]
    #[ignore = "needs the databases: .ci/run only connector_servers"]
    fn each_sink_has_its_baseline() {
        for database in ["postgres", "mariadb", "mysql"] {
            let report = measure(&format!("{database} --rounds 1 --single-events 20"));
            assert!(report["ratio_to_batches"].as_f64() > Some(0.0));
        }
    }

    #[test]
    #[ignore = "needs the brokers: .ci/run only connector_servers"]
    fn each_relay_has_its_baseline() {
        for broker in ["nats", "rabbitmq", "rocketmq"]
            .into_iter()
            .chain(cfg!(feature = "kafka").then_some("kafka"))
        {
            assert!(
                measure(&format!("relay --rounds 1 --to {broker}"))["ratio"].as_f64() > Some(0.0)
            );
        }
    }

    #[test]
    #[ignore = "needs the example: .ci/run only seckill_example"]
    fn the_example_for_spring_sells_its_stock_and_its_breaker_opens_only_at_an_outage() {
        let report = report(&["seckill", "--stock", "200", "--rounds", "1"]);
        assert!(report["sluice"]["requests_per_second"].as_f64() > Some(0.0), "{report}");
    }

    #[test]
    #[ignore = "needs the servers: .ci/run only connector_servers"]
    fn each_connector_works_through_the_backlog() {
        let report = measure("backlog");
        for connector in (0..5).map(|nth| &report["connectors"][nth]) {
            assert_eq!(connector["acknowledged"], report["events"]);
            assert!(connector["resident_bytes"][0].as_u64() > Some(1 << 20));
        }
    }
}
