//! A short checkout with each kind of event that carts and returns cause. Each function panics if
//! the server refuses a step.

use sluice_client::{Cart, Client, ExtendOutcome, ProductTerms, Return};

use crate::buying::hold;

/// Creates the products that are missing, and leaves 7 reservations:
///
/// - The order `A-1#1` of `ann` starts as one `SHOE-42`. Version 2 has two `SHOE-43`, a `SET` and a
///   unit of the unlimited product 33. The `SET` draws two of product 9. It is extended, and paid
///   with `pay-A-1`.
/// - The order `B-1#1` of user 5 holds a `SHOE-42` and a unit of product 9.
pub async fn sell(client: &Client) {
    const ANSWERS: &str = "the server answers";
    for product in ["SHOE-42", "SHOE-43", "SET", "9", "33"] {
        if client.product(product).await.expect(ANSWERS).is_some() {
            continue;
        }
        let unlimited = product == "33";
        let terms = ProductTerms { hold_ms: 600_000, unlimited, ..ProductTerms::default() };
        let put = client.put_product(product, if unlimited { 0 } else { 10 }, terms).await;
        assert!(put.expect(ANSWERS).is_done());
    }
    assert!(client.set_draws("SET", &[("9".into(), 2)]).await.expect(ANSWERS).is_done());
    let of_ann = || Cart::new("A-1", "ann").with_note("gift");
    hold(client, &of_ann().item("SHOE-42", 1)).await;
    let held = hold(client, &of_ann().items([("SHOE-43", 2), ("SET", 1), ("33", 1)])).await;
    hold(client, &Cart::new("B-1", "5").items([("SHOE-42", 1), ("9", 1)])).await;
    let extended = client.extend_order(&held.order, held.deadline_ms + 1_000).await;
    assert!(matches!(extended, Ok(ExtendOutcome::Held { .. })), "{extended:?}");
    let paid = client.settle_payment(held.reference, "pay-A-1", &[], false).await.expect(ANSWERS);
    assert_eq!(paid.order, Some(held.order), "{paid:?}");
}

/// The return `R-1` writes one `SHOE-43` of `A-1#1` off, and keeps the limit.
pub async fn write_one_off(client: &Client) {
    let request = Return::new("A-1#1").with_id("R-1").item("SHOE-43", 1);
    take_back(client, request.write_off(true).keep_limit(true)).await;
}

/// The return `R-2` has 4 items, and puts the rest of `A-1#1` back on sale, also if it is
/// folded.
pub async fn return_the_rest(client: &Client) {
    let items = [("SHOE-43", 1), ("SET", 1), ("33", 1)];
    take_back(client, Return::new("A-1#1").with_id("R-2").items(items)).await;
}

/// All three steps.
pub async fn sell_and_return(client: &Client) {
    sell(client).await;
    write_one_off(client).await;
    return_the_rest(client).await;
}

async fn take_back(client: &Client, request: Return) {
    let outcome = client.return_units(&request.user("ann")).await.expect("the server answers");
    assert!(outcome.is_done(), "{outcome:?}");
}
