//! Runs `sluice-bench load --workload bots` with small settings.

use crate::report::report;

mod thorough {
    use super::*;

    #[test]
    fn each_kind_of_script_gets_its_rejection_and_no_unit() {
        let command = "load --workload bots --rate 2000 --connections 4 --pipeline 64 --bans 3000 \
                       --rounds 1 --warm-up 0.2 --seconds 1";
        let report = report(&command.split_whitespace().collect::<Vec<_>>());
        assert_eq!(report["wrong_answers"], 0, "{report}");
        assert_eq!(report["unexplained_units"], 0, "{report}");
        assert!(report["honest_buyers"]["served"].as_u64() > Some(0), "{report}");
        let scripts = report["scripts"].as_array().unwrap();
        for (sender, answer) in [
            ("no_ticket", "BadTicket: Missing"),
            ("forged", "BadTicket: BadSignature"),
            ("other_user", "BadTicket: WrongUser"),
            ("other_id", "BadTicket: WrongReservation"),
            ("replay", "Already"),
            ("banned", "Banned"),
            ("too_many", "Limited: User"),
        ] {
            let is_row =
                |row: &serde_json::Value| row["sender"] == sender && row["answer"] == answer;
            assert!(scripts.iter().any(is_row), "{sender}: {report}");
        }
        assert_eq!(report["costs"].as_array().unwrap().len(), 12, "{report}");
        assert!(report["attack_p99_ratio"].is_number(), "{report}");
        assert!(report["control_p99_ratio"].is_number(), "{report}");
        assert!(report["bans_p99_ratio"].is_number(), "{report}");
    }
}
