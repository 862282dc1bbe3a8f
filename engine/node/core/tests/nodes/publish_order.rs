//! Tests the order in which the replica publishes its state, while another thread reads it.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use sluice_protocol::ProductId;

use crate::support::carts::{CARTS_PER_FRAME, cart};
use crate::support::{TERMS, TestNode};

/// Each entry changes all these products. Their number is large, so that a reader can observe the
/// publication in progress.
const PRODUCTS: u64 = CARTS_PER_FRAME as u64;

/// The reader checks only every `CHECKED_STEP`-th product.
const CHECKED_STEP: usize = 64;

/// The number of entries that are applied while the reader runs.
const ENTRIES: u64 = 400;

/// Suppose that entry N changes a product. A thread that sees the applied index N must also see
/// this change. Refusals depend on this order.
#[test]
fn product_states_are_published_before_the_applied_index() {
    let mut node = TestNode::new();
    for product in 1..=PRODUCTS {
        node.put(product, ENTRIES, TERMS);
    }
    let hold_all_products = |round: u64, node: &mut TestNode| {
        let item = |product| cart(round * PRODUCTS + product, product, 1, 1);
        node.hold_all(&(1..=PRODUCTS).map(item).collect::<Vec<_>>());
    };
    // After this entry, every further one changes all products.
    hold_all_products(1, &mut node);
    let (published, is_done) = (Arc::clone(&node.published), AtomicBool::new(false));
    std::thread::scope(|scope| {
        let reader = scope.spawn(|| {
            let gate = published.gate().expect("the gate is open");
            let products = (1..=PRODUCTS).step_by(CHECKED_STEP);
            let product_gates: Vec<_> = products
                .map(|product| gate.product_gate(ProductId(product)).expect("the product exists"))
                .collect();
            while !is_done.load(Ordering::Relaxed) {
                let applied = published.applied().index;
                for product_gate in &product_gates {
                    let index = product_gate.state.read().index;
                    assert!(
                        index >= applied,
                        "applied index {applied} was visible with a product state of index {index}"
                    );
                }
            }
        });
        for round in 2..=ENTRIES {
            hold_all_products(round, &mut node);
        }
        is_done.store(true, Ordering::Relaxed);
        reader.join().expect("no index was published too early");
    });
}
