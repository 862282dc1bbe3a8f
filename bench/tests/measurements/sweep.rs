//! Runs `sluice-bench sweep`, mostly with tiny ledgers. Its limit is so high or so low that no
//! measured time decides a test.

use std::collections::BTreeSet;
use std::process::{Command, Output};

use serde_json::Value;
use sluice_protocol::operation::Operation;

use crate::report::read_report;

fn sweep_of_usual_size(arguments: &str) -> Output {
    let mut command = Command::new(env!("CARGO_BIN_EXE_sluice-bench"));
    command.args(["sweep", "--rounds", "1"]).args(arguments.split(' '));
    command.output().unwrap()
}

fn sweep(arguments: &str) -> Output {
    sweep_of_usual_size(&format!("--size 1 {arguments}"))
}

fn report(arguments: &str) -> Value {
    let output = sweep(&format!("--json --ratio-max inf {arguments}"));
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    serde_json::from_slice(&output.stdout).unwrap()
}

/// The different values of a field of the cells, each up to its first comma.
fn values<'a>(report: &'a Value, field: &str) -> BTreeSet<&'a str> {
    let cells = report["cells"].as_array().unwrap().iter();
    cells.map(|cell| cell[field].as_str().unwrap().split(',').next().unwrap()).collect()
}

mod thorough {
    use super::*;

    #[test]
    fn each_request_has_a_row_or_a_reason_after_each_order_of_set_up() {
        let report = report("--dimension drop-products");
        assert_eq!(values(&report, "order").len(), 5);
        let measured = values(&report, "request");
        for name in Operation::ALL.iter().map(|operation| operation.name()) {
            assert!(
                measured.contains(name) != report["unmeasured"][name].is_string(),
                "{name} needs either a script or a reason in bench/src/sweep/scripts"
            );
        }
    }

    #[test]
    fn an_aged_ledger_gets_the_largest_commands_and_the_scripts() {
        let report =
            read_report(&Vec::from_iter("sweep --aged --orders 99 --products 9 --json".split(' ')));
        assert!(
            values(&report, "request").is_superset(&["fold the orders", "hold_purchase"].into())
        );
    }

    #[test]
    fn the_ledger_grows_along_each_dimension() {
        assert_eq!(values(&report("--order restarted"), "dimension").len(), 15);
    }

    #[test]
    fn a_ratio_above_the_limit_is_flagged_unless_it_is_expected() {
        let output = sweep("--dimension drop-products --order limit-last --ratio-max 0");
        assert_eq!(output.status.code(), Some(1));
        let text = String::from_utf8(output.stdout).unwrap();
        let (expected, flagged) = text.split_once("FLAGGED").unwrap();
        assert!(flagged.contains("\nhold_purchase ") && !flagged.contains("close_sale"), "{text}");
        assert!(expected.contains("it changes each product of the drop"), "{text}");
    }

    #[test]
    fn a_limit_that_must_wait_for_its_buyers_is_repeated() {
        let output =
            sweep_of_usual_size("--dimension drop-products --order limit-last --ratio-max inf");
        assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    }

    #[test]
    #[ignore = "takes minutes"]
    fn each_large_ledger_can_be_set_up_in_each_order() {
        let output = sweep_of_usual_size("--ratio-max inf");
        assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    }
}
