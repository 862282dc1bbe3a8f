//! The audit of checkouts notices a step that was answered, but that the server does not have.

use std::cell::RefCell;
use std::rc::Rc;

use sluice_client::Client;
use sluice_testkit::TestServer;

use crate::harness::checkout::audit::audit;
use crate::harness::checkout::customer::{StepAnswer, put_products, send_step};
use crate::harness::checkout::log::{CheckoutLog, StepResult};
use crate::harness::checkout::order::OrderStep;
use crate::harness::run;

const ORDER: &str = "A-1";

#[test]
fn each_lost_step_of_an_order_fails_the_audit() {
    let server = TestServer::start();
    run(async {
        let client = Client::connect(&server.url()).await.unwrap();
        let products = [("shoe".to_owned(), 9), ("laces".to_owned(), 9)].into();
        let log = Rc::new(RefCell::new(CheckoutLog { products, ..CheckoutLog::default() }));
        put_products(&client, &log).await.unwrap();
        let lose_then_send = async |step: OrderStep| {
            let mut with_loss = log.borrow().clone();
            with_loss.record_sent(ORDER, &step);
            assert_eq!(audit(&client, &with_loss).await, Ok(()), "{step:?} has no answer yet");
            with_loss.record_result(ORDER, &step, StepResult::Done);
            let error = audit(&client, &with_loss).await.unwrap_err();
            assert!(error.contains("the order A-1 is"), "{step:?}: {error}");
            let answer = send_step(&client, &log, ORDER, &step).await.unwrap();
            assert_eq!(audit(&client, &with_loss).await, Ok(()), "{step:?}");
            answer
        };
        let basket = |version, items: &[(&str, u32)]| OrderStep::Basket {
            version,
            user: "ann".to_owned(),
            note: b"gift".to_vec(),
            items: items.iter().map(|(product, units)| ((*product).to_owned(), *units)).collect(),
        };

        let StepAnswer::Held(deadline_ms) = lose_then_send(basket(1, &[("shoe", 1)])).await else {
            panic!("the basket is refused")
        };
        lose_then_send(OrderStep::Extend { deadline_ms: deadline_ms + 1 }).await;
        lose_then_send(basket(2, &[("shoe", 2), ("laces", 1)])).await;
        lose_then_send(OrderStep::Confirm { version: 2 }).await;
        let products = vec!["shoe".to_owned()];
        lose_then_send(OrderStep::Return { id: "R-1".to_owned(), products, writes_off: true })
            .await;

        assert!(client.restock("laces", 1).await.unwrap().is_done());
        let log = log.take();
        let error = audit(&client, &log).await.unwrap_err();
        assert!(error.contains("the orders add up to"), "{error}");
    });
}
