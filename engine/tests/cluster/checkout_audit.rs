//! The audit of checkouts notices lost steps, false refusals, and a drop that sells too much.

use std::cell::RefCell;

use sluice_client::{Client, Reference};
use sluice_protocol::drops::{DropChange, DropTerms, OfferTerms};
use sluice_testkit::TestServer;
use sluice_testkit::harness::checkout::audit::audit;
use sluice_testkit::harness::checkout::log::{CheckoutLog, StepAnswer, StepResult};
use sluice_testkit::harness::checkout::offers::{CheckoutOffer, HOLD_MS, LIMIT, create_drop};
use sluice_testkit::harness::checkout::order::EditStamp::{Revision, Tagged};
use sluice_testkit::harness::checkout::order::{OrderContents, OrderStep};
use sluice_testkit::harness::checkout::request::send_step;
use sluice_testkit::harness::run;

const DROP: &str = "drop";
const SHOE: &str = "drop/shoe";
const LACES: &str = "drop/laces";

/// Two users can have their limit of it, but not three.
const SCARCE: &str = "drop/größe 42";

struct AuditedShop {
    client: Client,
    log: RefCell<CheckoutLog>,
}

impl AuditedShop {
    fn run(test: impl AsyncFnOnce(Self)) {
        let server = TestServer::start();
        run(async {
            let client = Client::connect(&server.url()).await.unwrap();
            create_drop(&client, DROP).await.unwrap();
            test(Self { client, log: CheckoutLog::new(DROP).into() }).await;
        });
    }

    async fn send(&self, order: &str, step: OrderStep) -> StepAnswer {
        send_step(&self.client, &self.log, order, &step).await.unwrap().unwrap()
    }

    async fn lose_then_send(&self, order: &str, step: OrderStep) -> StepAnswer {
        let mut with_loss = self.log.borrow().clone();
        with_loss.record_sent(order, &step);
        self.audit(&with_loss).await.expect("the step has no answer yet");
        with_loss.record_result(order, &step, StepResult::Done, None);
        let error = self.audit(&with_loss).await.unwrap_err();
        assert!(error.contains(&format!("the order {order} is")), "{step:?}: {error}");
        let answer = self.send(order, step).await;
        self.audit(&with_loss).await.unwrap();
        answer
    }

    /// Gives the drop other terms than the audit expects.
    async fn set_terms(&self, quota: u64, limit: u32) {
        let calls = self.client.drop_calls(DROP).unwrap();
        let (status, _) = calls.status().await.unwrap().unwrap();
        let mut change = DropChange::from(DropTerms { limit, ..status.terms.unwrap() });
        let offer = OfferTerms { hold_ms: HOLD_MS, ..OfferTerms::new(quota) };
        change.offers.push((SCARCE.into(), Some(offer)));
        calls.change(status.revision, &change).await.unwrap().unwrap();
    }

    async fn audit(&self, log: &CheckoutLog) -> Result<(), String> {
        audit(&self.client, log).await.map(drop)
    }

    async fn check(&self) -> Result<(), String> {
        let log = self.log.borrow().clone();
        self.audit(&log).await
    }

    async fn assert_finds(&self, words: &str) {
        let error = self.check().await.unwrap_err();
        assert!(error.contains(words), "{error}");
    }
}

fn contents(user: &str, items: &[(&str, u32)]) -> OrderContents {
    let items = items.iter().map(|(product, units)| ((*product).to_owned(), *units)).collect();
    OrderContents { user: user.to_owned(), note: "gift".to_owned(), items }
}

fn cart(revision: u64, user: &str, items: &[(&str, u32)]) -> OrderStep {
    OrderStep::Cart { stamp: Revision(revision), contents: contents(user, items) }
}

fn empty(revision: u64, user: &str) -> OrderStep {
    OrderStep::Empty { stamp: Revision(revision), user: user.to_owned() }
}

fn reference_in(answer: &StepAnswer) -> Reference {
    let StepAnswer::Held { reference, .. } = answer else { panic!("{answer:?}") };
    *reference
}

fn return_of(id: &str, reference: Option<Reference>, products: &[&str]) -> OrderStep {
    let products = products.iter().map(|product| (*product).to_owned()).collect();
    OrderStep::Return { id: id.to_owned(), reference, products, writes_off: true }
}

#[test]
fn each_lost_step_of_an_order_fails_the_audit() {
    AuditedShop::run(async |shop| {
        shop.lose_then_send("a#1", cart(1, "ann", &[(SHOE, 1)])).await;
        shop.lose_then_send("a#1", empty(2, "ann")).await;
        shop.lose_then_send("a#2", cart(3, "ann", &[(SHOE, 1)])).await;
        let held = shop.lose_then_send("a#2", cart(4, "ann", &[(SHOE, 2), (LACES, 1)])).await;
        let reference = reference_in(&held);
        shop.lose_then_send("a#2", OrderStep::Pay { reference }).await;
        shop.lose_then_send("a#2", return_of("R-1", None, &[SHOE])).await;
        shop.lose_then_send("a#2", return_of("R-2", Some(reference), &[LACES])).await;

        let shoes = |units| contents("bob", &[(SHOE, units)]);
        let abandon = OrderStep::Abandon { stamp: Revision(1), contents: shoes(1) };
        shop.lose_then_send("b#1", abandon).await;
        let tagged = |number, contents| OrderStep::Cart { stamp: Tagged(number), contents };
        let held = shop.lose_then_send("c#1", tagged(1, shoes(1))).await;
        let StepAnswer::Held { deadline_ms, .. } = held else { panic!("{held:?}") };
        shop.lose_then_send("c#1", OrderStep::Extend { deadline_ms: deadline_ms + 1 }).await;
        shop.lose_then_send("c#1", tagged(2, shoes(2))).await;
        shop.lose_then_send("c#1", tagged(3, contents("cem", &[(SHOE, 2)]))).await;
        shop.lose_then_send("c#1", OrderStep::Cancel).await;
        assert_eq!(shop.check().await, Ok(()));

        assert!(shop.client.restock(LACES, 1).await.unwrap().is_done());
        shop.assert_finds("the orders add up to").await;
    });
}

#[test]
fn units_beyond_the_quota_or_the_limit_fail_the_audit_even_after_they_are_gone() {
    let quota = CheckoutOffer::of_product(SCARCE).quota.unwrap();
    for (item, rule, figures) in [
        ((SCARCE, 5), "than the quota allows", "had 21 units at event"),
        ((SHOE, LIMIT + 1), "more units than the limit", "had 9 units at event"),
    ] {
        AuditedShop::run(async |shop| {
            shop.set_terms(quota + 1, LIMIT + 1).await;
            shop.assert_finds("but its results are").await;
            shop.send("a#1", cart(1, "ann", &[(SCARCE, LIMIT)])).await;
            shop.send("b#1", cart(1, "bob", &[(SCARCE, LIMIT)])).await;
            shop.send("c#1", cart(1, "cem", &[item])).await;
            shop.set_terms(quota, LIMIT).await;
            shop.assert_finds(rule).await;
            let mut without_answers = shop.log.borrow().clone();
            without_answers.orders.values_mut().flatten().for_each(|sent| sent.answer = None);
            assert!(shop.audit(&without_answers).await.unwrap_err().contains(rule));
            shop.send("c#1", empty(2, "cem")).await;
            shop.assert_finds(figures).await;
        });
    }
}

#[test]
fn a_false_refusal_fails_the_audit() {
    AuditedShop::run(async |shop| {
        shop.send("a#1", cart(1, "ann", &[(SCARCE, LIMIT)])).await;
        shop.send("b#1", cart(1, "bob", &[(SCARCE, LIMIT)])).await;
        let refusal = shop.send("c#1", cart(1, "cem", &[(SCARCE, 5)])).await;
        let StepAnswer::TooFewUnits { index, free: 4, .. } = refusal else { panic!("{refusal:?}") };
        let emptied = shop.send("a#1", empty(2, "ann")).await.event().unwrap().index.unwrap();
        assert_eq!(shop.check().await, Ok(()));

        let too_few = |index, free| StepAnswer::TooFewUnits { index, product: SCARCE.into(), free };
        for (falsified, words) in [
            (too_few(index, 5), "although enough units were free"),
            (too_few(index, 3), "never true at that index"),
            (too_few(emptied + 1, 4), "never true at that index"),
            (StepAnswer::LimitReached { index, user_units: 4 }, "that its user never had"),
        ] {
            shop.log.borrow_mut().orders.get_mut("c#1").unwrap()[0].answer = Some(falsified);
            shop.assert_finds(words).await;
        }
    });
}

#[test]
fn steps_whose_first_answers_were_lost_pass_the_audit() {
    AuditedShop::run(async |shop| {
        let send_twice = async |order: &str, step: OrderStep| {
            send_step(&shop.client, &RefCell::default(), order, &step).await.unwrap();
            let answer = shop.send(order, step).await;
            assert_eq!(answer.event().unwrap().index, None);
            assert_eq!(shop.check().await, Ok(()));
            answer
        };
        for (name, stamp) in [("a", Revision as fn(u64) -> _), ("b", Tagged)] {
            let [first, second] = [1, 2].map(|number| format!("{name}#{number}"));
            let hold = |number, items| OrderStep::Cart {
                stamp: stamp(number),
                contents: contents(name, items),
            };
            send_twice(&first, hold(1, &[(SHOE, 1)])).await;
            send_twice(&first, OrderStep::Empty { stamp: stamp(2), user: name.to_owned() }).await;
            send_twice(&second, hold(3, &[(SHOE, 1)])).await;
            let held = send_twice(&second, hold(4, &[(SHOE, LIMIT - 1), (LACES, 1)])).await;
            let reference = reference_in(&held);
            send_twice(&second, OrderStep::Pay { reference }).await;
            send_twice(&second, return_of(name, Some(reference), &[SHOE, LACES])).await;
        }
    });
}
