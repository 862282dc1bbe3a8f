//! Names on their way through the frontend and the log.

use sluice_core::session::RequestItems;
use sluice_protocol::request::PutProductItem;
use sluice_protocol::text::TextFields;
use sluice_protocol::{ProductId, Status};

use crate::support::carts::{CartLine, cart};
use crate::support::{TERMS, TestNode, status};

fn send_put(node: &mut TestNode, name: &str, stock: u64) {
    let put = [PutProductItem::new(ProductId(0), Some(stock), TERMS)];
    let texts = TextFields { product: name.as_bytes(), ..TextFields::NONE };
    node.send_named(RequestItems::PutProduct(&put), &[texts]);
}

fn named(sku: &'static str) -> CartLine {
    CartLine { sku, ..cart(1, 0, 7, 1) }
}

#[test]
fn a_refusal_by_name_costs_no_log_entry() {
    let mut node = TestNode::new();
    send_put(&mut node, "SKU", 0);
    node.run_until_idle();
    let index = node.last_index();
    for (name, expected) in [("SKU", Status::Insufficient), ("sku", Status::UnknownProduct)] {
        let correlation = node.send_holds(&[named(name)]);
        assert_eq!(status(node.answers(correlation)[0]), expected);
    }
    node.run_until_idle();
    assert_eq!(node.last_index(), index);
}

#[test]
fn a_retry_that_overtakes_the_number_of_its_product_takes_no_units_without_tokens() {
    let mut node = TestNode::new();
    send_put(&mut node, "SKU", 1);
    let retry = [named("SKU").retried()];
    assert_eq!(status(node.hold_all(&retry)[0]), Status::Busy);
    assert_eq!(status(node.hold_all(&retry)[0]), Status::Reserved);
    assert_eq!(node.tokens(8_000_000_000_000_000), 0);
}

#[test]
fn a_name_with_leading_zeros_is_not_a_number() {
    let mut node = TestNode::new();
    node.put(99, 10, TERMS);
    assert_eq!(status(node.hold_all(&[named("099")])[0]), Status::UnknownProduct);
}
