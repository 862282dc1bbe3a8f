//! Release 71fa258f had no memory limit. Its shops must not get `Full` in a cgroup that has fitted.

use sluice_client::{ReservationId, Reserve, ReserveOutcome};

use crate::recorded_nodes::RecordedNodes;

#[tokio::test]
async fn a_ledger_of_the_second_release_grows_beyond_a_fifth_of_the_limit() {
    let mut nodes = RecordedNodes::open("71fa258f", "stopped").await;
    nodes.stop();
    nodes.add_flags(["--memory-max", "64MiB"]);
    nodes.start().await;
    let client = nodes.client().await;
    // The fifth has space for about 50,000.
    for first in (1_000_u64..81_000).step_by(1_000) {
        let orders: Vec<_> = (first..first + 1_000)
            .map(|user| Reserve::new(3, user, 1).with_new_id(ReservationId(user.into())))
            .collect();
        for result in client.reserve_many(&orders).await {
            assert!(matches!(result, Ok(ReserveOutcome::Reserved { .. })), "{first}: {result:?}");
        }
    }
}
