//! Opens the data directories of the second release (71fa258f).

use crate::replay::{replay, replay_with};

const RELEASE: &str = "71fa258f";

#[tokio::test]
async fn a_node_that_was_stopped_opens_whole() {
    replay(RELEASE, "stopped").await;
}

#[tokio::test]
async fn a_node_that_was_killed_opens_whole() {
    replay(RELEASE, "killed").await;
}

#[tokio::test]
async fn a_node_with_its_log_in_sled_opens_whole() {
    replay(RELEASE, "sled").await;
}

#[tokio::test]
async fn a_cluster_with_a_replaced_node_opens_whole() {
    replay(RELEASE, "cluster").await;
}

#[tokio::test]
async fn the_holds_of_a_node_that_was_down_for_years_expire() {
    replay(RELEASE, "aged").await;
}

/// That release has read `007` as user 7.
#[tokio::test]
async fn users_with_leading_zeros_get_the_same_answers() {
    replay_with(RELEASE, "killed", |command| command.replace("--user ", "--user 00")).await;
}
