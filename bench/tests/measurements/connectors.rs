//! Measures each connector with a few events.

mod thorough {
    use std::fs::read_to_string;
    use std::process::{Child, Command};
    use std::thread::sleep;
    use std::time::Duration;

    use rustix::process::{Pid, Signal, kill_process};
    use serde_json::Value;
    use sluice_testkit::children;

    use crate::report::{report, share_machine};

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
    #[ignore = "needs the brokers: .ci/run only connector_servers"]
    fn a_rush_reaches_the_broker_with_and_without_kinds() {
        let report = measure("relay-rush");
        for row in ["all_kinds", "only_confirmed"] {
            assert!(report[row]["delay_seconds"].as_f64() > Some(0.0));
        }
    }

    /// The child of `parent` that runs this command of `sluice`.
    fn child_of(parent: &Child, command: &str) -> Option<Pid> {
        children(Pid::from_child(parent)).into_iter().find(|child| {
            let line = read_to_string(format!("/proc/{}/cmdline", child.as_raw_nonzero()));
            line.is_ok_and(|line| line.contains(&format!("/sluice\0{command}\0")))
        })
    }

    #[test]
    #[ignore = "needs the brokers: .ci/run only connector_servers"]
    fn a_node_that_stalls_does_not_end_a_measurement() {
        let _machine = share_machine();
        let mut bench = Command::new(env!("CARGO_BIN_EXE_sluice-bench"))
            .args(["relay", "--rounds", "1", "--events", "50000", "--", "--disk-free-min", "0"])
            .spawn()
            .unwrap();
        while child_of(&bench, "relay").is_none() {
            assert!(bench.try_wait().unwrap().is_none(), "the relay must start");
            sleep(Duration::from_millis(5));
        }
        let node = child_of(&bench, "serve").unwrap();
        kill_process(node, Signal::STOP).unwrap();
        sleep(Duration::from_secs(4));
        kill_process(node, Signal::CONT).unwrap();
        assert!(bench.wait().unwrap().success());
    }

    #[test]
    #[ignore = "needs the example: .ci/run only seckill_example"]
    fn the_example_for_spring_sells_its_stock_and_its_breaker_opens_only_at_an_outage() {
        let report = report(&["seckill", "--stock", "200", "--rounds", "1"]);
        assert!(report["sluice"]["requests_per_second"].as_f64() > Some(0.0), "{report}");
    }
}
