//! Accounts that share cards buy, exchange, give away and are forgotten while leaders are killed.
//! The checkers compare each answer with the model. Support reads their stories on each node.

use std::cell::Cell;

use futures_util::future::join_all;
use sluice_client::payments::SettleOutcome;
use sluice_client::{
    BuyerKey, Cart, Client, Error, KeyLimit, ProductId, RefundCause, Replacement, ReservationKey,
};
use sluice_testkit::buying::{HeldCart, TestDrop, hold};
use sluice_testkit::harness::{ClusterHarness, run, seed};
use sluice_testkit::{http_request, until};

use crate::evidence::{check_and_report, start_checked, stop_for_evidence};
use crate::statements::ops_address;

const SIZES: [ProductId; 2] = [ProductId(42), ProductId(43)];
const CARDS: u32 = 8;
const ACCOUNTS_PER_CARD: u32 = 6;
const LIMIT: u32 = 2;

#[test]
fn a_card_buys_exactly_its_limit_while_leaders_are_killed() {
    run(async {
        let flags = ["--snapshot-every-bytes", "1GiB"];
        let mut harness = start_checked(seed(), &flags).await;
        let client = harness.client().await;
        open_drop(&client).await;

        let (rounds, is_over) = (Cell::new(0), Cell::new(false));
        let scalp = async {
            while !is_over.get() {
                let cards =
                    (0..CARDS).map(|card| rounds.get() * u64::from(CARDS) + u64::from(card));
                let results = join_all(cards.map(|card| use_card(&client, card))).await;
                results.into_iter().for_each(Result::unwrap);
                rounds.set(rounds.get() + 1);
            }
        };
        let kill = async {
            for _ in 0..2 {
                let before = rounds.get();
                until("a round of purchases", async || rounds.get() > before).await;
                let leader = harness.leader().await;
                harness.kill(leader);
                harness.restart(leader).await;
            }
            is_over.set(true);
        };
        tokio::join!(scalp, kill);

        let mut sold = 0;
        for size in SIZES {
            sold += client.product(size).await.unwrap().unwrap().sold;
        }
        assert_eq!(sold, rounds.get() * u64::from(CARDS * LIMIT));
        harness.wait_until_caught_up().await;
        let evidence = stop_for_evidence(&mut harness).await;
        check_and_report(&evidence, || harness.log_output());
    });
}

#[test]
fn each_node_tells_a_transfer_a_refused_card_and_a_join_after_the_leader_has_died() {
    run(async {
        let mut harness = ClusterHarness::start(seed(), &[]).await;
        let client = harness.client().await;
        open_drop(&client).await;
        for user in ["ann", "bob"] {
            let held = hold(&client, &Cart::new(user, user).item(SIZES[0], LIMIT)).await;
            assert_eq!(pay(&client, &held, 1).await.unwrap().is_none(), user == "bob");
        }
        let transfer = Replacement::transfer("ann#1", "bob");
        assert!(client.replace_order(&transfer).await.unwrap().outcome.is_done());
        crate::sales::apply(
            &harness.url,
            None,
            "drop = 'hats'\nproducts.8.stock = 9\n[waiting_room]",
        );
        let _ = client.join_line("hats", "bob", 0).await.unwrap();
        let leader = harness.leader().await;
        harness.kill(leader);

        let told = [
            ("ann", "Transferred 2 × 42 to bob"),
            ("bob", "ann paid in the order ann#1"),
            ("bob", "the limit for each card"),
            ("bob", "Joined the waiting room"),
        ];
        for node in harness.running() {
            let ops = ops_address(&harness, node);
            for (customer, words) in told {
                let request = format!(r#"POST /console/api/customer {{"customer":"{customer}"}}"#);
                let headers = [("Content-Type", "application/json")];
                let story = || http_request::send(&ops, None, &request, headers);
                until(words, async || story().text().contains(words)).await;
            }
        }
    });
}

async fn open_drop(client: &Client) {
    let limit = KeyLimit::new("card".parse().unwrap(), LIMIT).required(true);
    let drop = TestDrop::new("drop").product(SIZES[0], 1_000_000).product(SIZES[1], 1_000_000);
    drop.terms(|terms| terms.key_limits.push(limit)).apply(client).await;
}

/// Returns the sold order, or `None` if the card has reached its limit.
async fn pay(client: &Client, held: &HeldCart, card: u64) -> Result<Option<ReservationKey>, Error> {
    let key = [BuyerKey::new(b"the secret of the shop", "card", &card.to_string()).unwrap()];
    let result = client.settle_payment(held.reference, "paid", &key, false).await?;
    match result.outcome {
        SettleOutcome::Sold { .. } => Ok(result.order),
        SettleOutcome::Refund { refund_cause: RefundCause::LimitReached, .. } => Ok(None),
        other => panic!("{held:?}: {other:?}"),
    }
}

/// All accounts of one card pay at once.
async fn use_card(client: &Client, card: u64) -> Result<(), Error> {
    let buy = async |nth: u32| {
        let name = format!("cart-{}", card * u64::from(ACCOUNTS_PER_CARD) + u64::from(nth));
        hold(client, &Cart::new(&name, "guest").item(SIZES[0], 1)).await;
        let of_account = Cart::new(&name, format!("account-{card}-{nth}")).item(SIZES[0], 1);
        pay(client, &hold(client, &of_account).await, card).await
    };
    let results: Result<Vec<_>, _> =
        join_all((0..ACCOUNTS_PER_CARD).map(buy)).await.into_iter().collect();
    let paid: Vec<_> = results?.into_iter().flatten().collect();
    let [first, second] = &paid[..] else { panic!("the card has paid for {paid:?}") };

    let friend = format!("friend-{card}");
    let exchange = Replacement::exchange(first, [(SIZES[1], 1)]);
    for request in [exchange, Replacement::transfer(second, friend.as_str())] {
        let outcome = client.replace_order(&request).await?.outcome;
        assert!(outcome.is_done(), "{outcome:?}");
    }
    // A lost reply leaves this request open, and a repeat is harmless.
    while let Err(Error::Unanswered) = client.forget_user(friend.as_str()).await {}
    Ok(())
}
