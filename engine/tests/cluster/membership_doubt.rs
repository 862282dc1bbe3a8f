//! A change of the membership whose leader loses its majority is unknown, and never a final no.

use sluice_testkit::command::run_sluice;
use sluice_testkit::harness::{ClusterHarness, run, seed};

#[test]
fn a_removal_without_a_majority_is_unknown_and_its_repetition_succeeds() {
    run(async {
        let mut harness = ClusterHarness::start(seed(), &[]).await;
        let launch = harness.launch.clone();
        let learner = harness.cluster.add_node(&launch).await.unwrap().to_string();
        let leader = harness.leader().await;
        let address = harness.cluster.node(leader).peer_address().to_string();
        let remove = |deadline| {
            run_sluice(&["node", "remove", &learner, "--cluster", &address, "--deadline", deadline])
        };
        let followers = || {
            let others = (1..=3).filter(|id| *id != leader);
            others.map(|id| harness.cluster.node(id).process().unwrap())
        };
        followers().for_each(|process| process.pause().unwrap());
        let unknown = remove("3s");
        assert_eq!(unknown.code, 3, "{unknown:?}");
        assert!(unknown.message().contains("may have been made"), "{unknown:?}");
        followers().for_each(|process| process.resume().unwrap());
        for _ in 0..2 {
            let result = remove("60s");
            assert_eq!(result.code_and_outcome(), (0, "removed"), "{result:?}");
        }
    });
}
