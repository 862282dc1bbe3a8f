//! The data of a node that release 93e47def could not start again. `data/README.md` has its
//! history.

use crate::recorded_nodes::RecordedNodes;

/// The bug: a change of a room removed a drop that nothing kept, and then used its sale.
#[tokio::test]
async fn a_log_that_changes_an_overdue_drop_opens() {
    let nodes = RecordedNodes::open("aborted", "overdue-drop").await;
    let product = nodes.answer("product show SHOE");
    assert_eq!([&product["sold"], &product["free"]], [2, 3]);
    let drop = nodes.run("drop show sneakers");
    assert!(drop.to_string().contains("unknown_sale"), "{drop}");
}
