//! Accounts that share cards buy, exchange, give away and are forgotten while leaders are killed.
//! The checkers compare each answer with the model. Support reads their stories on each node.

use std::cell::Cell;

use futures_util::future::join_all;
use sluice_client::{
    Basket, BuyerKey, Client, ConfirmOutcome, Error, KeyLimit, LineChange, ProductId, ProductTerms,
    Replacement, SaleChange,
};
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
        open_sale(&client).await.unwrap();

        let (rounds, is_over) = (Cell::new(0), Cell::new(false));
        let scalp = async {
            while !is_over.get() {
                let cards = (0..CARDS).map(|card| format!("{}-{card}", rounds.get()));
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
        open_sale(&client).await.unwrap();
        let key = [BuyerKey::new(b"the secret of the shop", "card", "one").unwrap()];
        for user in ["ann", "bob"] {
            let basket = Basket::new(user).with_new_id(user).item(SIZES[0], LIMIT);
            assert!(client.reserve_basket(&basket).await.unwrap().is_reserved());
            let outcome = client.confirm_with_keys(user, None, &key).await.unwrap().outcome;
            assert_eq!(matches!(outcome, ConfirmOutcome::LimitReached { .. }), user == "bob");
        }
        let transfer = Replacement::transfer("ann", "bob");
        assert!(client.replace_order(&transfer).await.unwrap().outcome.is_done());
        assert!(client.put_line("drop", LineChange::default()).await.unwrap().is_done());
        let _ = client.join_line("drop", "bob", 0).await.unwrap();
        let leader = harness.leader().await;
        harness.kill(leader);

        let told = [
            ("ann", "Transferred 2 × 42 to bob"),
            ("bob", "ann paid in the order ann"),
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

async fn open_sale(client: &Client) -> Result<(), Error> {
    for size in SIZES {
        let terms = ProductTerms { hold_ms: 600_000, ..ProductTerms::default() };
        assert!(client.put_product(size, 1_000_000, terms).await?.is_done());
    }
    assert!(client.put_sale("drop", SaleChange::default()).await?.is_done());
    client.add_sale_products("drop", &SIZES).await;
    let limit = KeyLimit::new("card".parse().unwrap(), LIMIT).required(true);
    assert!(client.set_key_limit("drop", limit, None).await?.is_done());
    assert!(client.open_sale("drop").await?.is_done());
    Ok(())
}

/// All accounts of one card pay at once.
async fn use_card(client: &Client, card: String) -> Result<(), Error> {
    let key = [BuyerKey::new(b"the secret of the shop", "card", &card).unwrap()];
    let buy = async |nth: u32| -> Result<Option<String>, Error> {
        let (order, account) = (format!("order-{card}-{nth}"), format!("account-{card}-{nth}"));
        let basket = Basket::new("guest").with_new_id(order.as_str()).item(SIZES[0], 1);
        assert!(client.reserve_basket(&basket).await?.is_reserved());
        assert!(client.move_hold(order.as_str(), "guest", account).await?.is_moved());
        match client.confirm_with_keys(order.as_str(), None, &key).await?.outcome {
            ConfirmOutcome::Confirmed { .. } => Ok(Some(order)),
            ConfirmOutcome::LimitReached { .. } => Ok(None),
            other => panic!("{order}: {other:?}"),
        }
    };
    let results: Result<Vec<_>, _> =
        join_all((0..ACCOUNTS_PER_CARD).map(buy)).await.into_iter().collect();
    let paid: Vec<String> = results?.into_iter().flatten().collect();
    let [first, second] = &paid[..] else { panic!("the card has paid for {paid:?}") };

    let friend = format!("friend-{card}");
    let exchange = Replacement::exchange(first.as_str(), [(SIZES[1], 1)]);
    for request in [exchange, Replacement::transfer(second.as_str(), friend.as_str())] {
        let outcome = client.replace_order(&request).await?.outcome;
        assert!(outcome.is_done(), "{outcome:?}");
    }
    // A lost reply leaves this request open, and a repeat is harmless.
    while let Err(Error::Unanswered) = client.forget_user(friend.as_str()).await {}
    Ok(())
}
