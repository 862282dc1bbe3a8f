//! The calls of a `Shop` on a real server.

use std::time::Duration;

use sluice_client::drop_calls::DropCalls;
use sluice_client::shop::{
    HoldResult, OfferResult, PayingResult, RefusalReason as Reason, ReleaseResult, Settlement,
    ShopEvent, ShopRefusal, ShownCart, TakeBack, TakeBackResult,
};
use sluice_client::{
    Binding, Cart, ConsumeError, Error, ListStep, Reference, RefundCause, SaleName, Shop,
    UnknownCause, UserKey,
};
use sluice_protocol::Answer;
use sluice_protocol::drops::{
    DropCalendar, DropChange, DropTerms, ListTerms, NEVER, OfferTerms, RoomTerms,
};
use sluice_protocol::operation::Operation;
use sluice_protocol::response::LedgerPosition;
use sluice_testkit::buying::TestDrop;

use crate::buying::{change_drop, open_drop};
use crate::checkout::{ProxyStep, start, through_proxy};

macro_rules! expect {
    ($call:expr, $($pattern:tt)+) => {
        let result = $call.await;
        assert!(matches!(&result, $($pattern)+), "{result:?}");
    };
}

/// The cart has the name of its user.
fn cart(user: &str, quantity: u32) -> Cart {
    Cart::new(user, user).item("SHOE", quantity)
}

async fn hold(shop: &Shop, cart: Cart) -> Reference {
    match shop.hold(cart).await.unwrap() {
        HoldResult::Held { reference, .. } => reference,
        other => panic!("{other:?}"),
    }
}

async fn refusal(shop: &Shop, cart: Cart) -> ShopRefusal {
    match shop.hold(cart).await.unwrap() {
        HoldResult::Refused(refusal) => refusal,
        other => panic!("{other:?}"),
    }
}

#[tokio::test]
async fn a_cart_sells_once_and_stays_closed_after_its_return() {
    let (_server, client, _) = start(&["SHOE"], 5).await;
    let shop = Shop::new(client);
    let old = hold(&shop, cart("ada", 2)).await;
    assert_eq!(hold(&shop, cart("ada", 2)).await, old);
    expect!(shop.release(cart("ada", 2)), Ok(ReleaseResult::Released { .. }));
    expect!(shop.show("ada"), Ok(ShownCart::Empty { .. }));
    expect!(shop.paying_slowly(old), Ok(PayingResult::NotHeld { .. }));
    let new = hold(&shop, cart("ada", 2)).await;
    expect!(shop.paying(new), Ok(PayingResult::Kept { .. }));
    expect!(shop.show("ada"), Ok(ShownCart::Held { reference: Some(it), .. }) if *it == new);

    expect!(shop.settle(old, "p"), Ok(Settlement::Sold { order, .. }) if *order == "ada#2".into());
    expect!(shop.settle(new, "q"), Ok(Settlement::Refund { reason: RefundCause::PaidTwice, .. }));
    expect!(shop.show("ada"), Ok(ShownCart::Paid { payment: Some(id), .. }) if id == "p");

    let some = |id, units| shop.take_back(TakeBack::items(old, id, [("SHOE", units)]));
    expect!(some("a", 3), Ok(TakeBackResult::Refused(it)) if it.reason == Reason::NotSold);
    expect!(some("b", 1), Ok(TakeBackResult::TakenBack { repeated: false, .. }));
    expect!(shop.settle(old, "p"), Ok(Settlement::Sold { repeated: true, returned_units: 1, .. }));
    expect!(shop.take_back(new), Ok(TakeBackResult::Refused(_)));
    expect!(shop.take_back(old), Ok(TakeBackResult::TakenBack { .. }));
    expect!(shop.settle(old, "p"), Ok(Settlement::Returned { .. }));
    expect!(shop.show("ada"), Ok(ShownCart::Paid { items, .. }) if items[0].returned == 2);
    expect!(shop.hold(cart("ada", 2)), Ok(HoldResult::Paid { .. }));
    expect!(shop.release(cart("ada", 0)), Ok(ReleaseResult::Paid { .. }));
    expect!(shop.paying(new), Ok(PayingResult::Paid { .. }));
}

#[tokio::test]
async fn an_offer_and_a_refusal_say_the_same_and_have_no_time_in_a_pause() {
    let (_server, client, _) = start(&[], 0).await;
    let shop = Shop::new(client.clone());
    let check = async |reasons: [Reason; 2], words: &str, opens: Option<u64>| {
        let offer = shop.offer("SHOE").await.unwrap();
        let OfferResult::NotOnSale { reason, message, opens_ms, .. } = offer else {
            panic!("{offer:?}")
        };
        let refused = refusal(&shop, cart("bo", 1)).await;
        assert_eq!(([reason, refused.reason], [opens_ms, refused.opens_ms]), (reasons, [opens; 2]));
        assert!(message.contains(words) && refused.message.contains(words), "{refused:?}");
    };
    let drop = TestDrop::new("d").product("SHOE", 2).terms(|terms| {
        terms.calendar.opens_ms = NEVER;
        terms.limit = 3;
    });
    drop.apply(&client).await;
    for opens_ms in [None, Some(4_000_000_000_000)] {
        change_drop(&client, "d", |it| it.terms.calendar.opens_ms = opens_ms.unwrap_or(NEVER))
            .await;
        check([Reason::NotOpen; 2], "not started", opens_ms).await;
    }
    open_drop(&client, "d").await;
    assert!(client.pause_sale("d", "Back at noon").await.unwrap().is_done());
    check([Reason::Paused; 2], "Back at noon", None).await;
    assert!(client.resume_sale("d").await.unwrap().is_done());

    expect!(shop.offer("SHOE"), Ok(OfferResult::OnSale { units: Some(2), limit: Some(3), .. }));
    for on in [true, false] {
        change_drop(&client, "d", |it| it.terms.needs_ticket = on).await;
        let new = Shop::new(client.clone());
        expect!(new.offer("SHOE"), Ok(OfferResult::OnSale { needs_ticket: it, .. }) if *it == on);
    }
    expect!(shop.offer("X"), Ok(OfferResult::NotOnSale { reason: Reason::UnknownProduct, .. }));
    assert_eq!(refusal(&shop, cart("bo", 3)).await.items[0].free, Some(2));
    let reference = hold(&shop, cart("ada", 2)).await;
    check([Reason::AllHeld, Reason::Insufficient], "other buyers", None).await;
    expect!(shop.settle(reference, "p"), Ok(Settlement::Sold { .. }));
    check([Reason::SoldOut, Reason::Insufficient], "sold out", None).await;
    assert!(client.restock("SHOE", 4).await.unwrap().is_done());
    assert!(refusal(&shop, cart("bo", 4)).await.message.contains("limit of 3 per customer"));
    assert!(client.close_sale("d").await.unwrap().is_done());
    check([Reason::Closed; 2], "has ended", None).await;
}

#[tokio::test]
async fn only_an_item_that_asks_meets_the_deal_and_its_room() {
    let (_server, client, _) = start(&["SHOE", "CAP"], 5).await;
    let shop = Shop::new(client.clone());
    let asking = |user| cart(user, 2).item("CAP", 1).with_deals(["SHOE"]);
    assert_eq!(refusal(&shop, asking("ada")).await.message, "This deal is no longer offered.");
    let drop = DropCalls { client: &client, name: SaleName::new("d").unwrap() };
    let mut change = DropChange::from(DropTerms::new(DropCalendar::once(1, NEVER)));
    change.offers.push(("SHOE".into(), Some(OfferTerms::new(2))));
    change.terms.added.has_usual_orders = true;
    change.terms.room = Some(RoomTerms::default());
    drop.change(0, &change).await.unwrap().unwrap();
    expect!(
        shop.offer("SHOE"),
        Ok(OfferResult::OnSale { units: Some(3), room: None, deal: Some(deal), .. })
            if deal.has_room && deal.left == 2
    );
    assert_eq!(refusal(&shop, asking("ada")).await.room.as_deref(), Some("d"));
    assert_eq!(refusal(&shop, cart("bo", 4)).await.items[0].binds, Some(Binding::Kept));
    let usual = shop.hold(cart("bo", 1));
    expect!(usual, Ok(HoldResult::Held { items: it, .. }) if it[0].round.is_none());
    assert!(client.switch_room_off("d").await.unwrap().is_done());
    assert!(client.pause_sale("d", "Back at noon").await.unwrap().is_done());
    assert_eq!(refusal(&shop, asking("ada")).await.message, "Back at noon");
    assert!(client.resume_sale("d").await.unwrap().is_done());

    let held = shop.hold(asking("ada")).await.unwrap();
    let HoldResult::Held { reference, items, .. } = held else { panic!("{held:?}") };
    assert_eq!((items[0].round.unwrap().drop, items[1].round), (drop.name, None));
    expect!(shop.settle(reference, "p"), Ok(Settlement::Sold { .. }));
    expect!(shop.show("ada"), Ok(ShownCart::Paid { items: paid, .. }) if *paid == items);
    assert_eq!(refusal(&shop, asking("cy")).await.message, "Sorry, the deal on SHOE is sold out.");
    assert_eq!(drop.refused_buyers(None).await.unwrap().unwrap().all, 2, "bo has not asked");
    let at_door = drop.draws().await.unwrap().offers.into_values();
    assert_eq!(Vec::from_iter(at_door.map(|offer| offer.has_unsold)), [false]);
    hold(&shop, cart("cy", 2)).await;
}

#[tokio::test]
async fn a_mistake_of_the_shop_is_an_error_and_a_sale_without_an_id_is_unknown() {
    let (_server, client, _) = start(&["SHOE"], 2).await;
    let shop = Shop::new(client.clone());
    let reference = hold(&shop, cart("ada", 1)).await;
    expect!(shop.hold(cart("ada", 0)), Err(Error::InvalidSetting { setting: "items", .. }));
    expect!(shop.hold(cart("bo", 1).hold_for(Duration::MAX)), Err(Error::Rejected { .. }));
    expect!(shop.show(""), Err(Error::InvalidSetting { setting: "cart", .. }));
    assert!(client.confirm_order("ada#1").await.unwrap().is_confirmed());
    let nothing = TakeBack::items(reference, "a", [("SHOE", 1); 0]);
    expect!(shop.take_back(nothing), Err(Error::InvalidSetting { setting: "items", .. }));
    let why = UnknownCause::SoldWithoutId;
    expect!(shop.settle(reference, "p"), Ok(Settlement::Unknown { reason, .. }) if *reason == why);
}

#[tokio::test]
async fn a_call_without_an_answer_is_repeated() {
    let (server, client, _) = start(&["SHOE"], 2).await;
    let reference = hold(&Shop::new(client), cart("ada", 1)).await;
    let (_proxy, client, _) = through_proxy(&server, [ProxyStep::HideReply]).await;
    let shop = Shop::new(client);
    expect!(shop.settle(reference, "p"), Ok(Settlement::Sold { repeated: true, .. }));
    let lost = ProxyStep::Answer(Answer::outcome_unknown());
    let (_proxy, client, _) = through_proxy(&server, [lost, ProxyStep::HideReply]).await;
    let shop = Shop::new(client);
    expect!(shop.take_back(reference), Ok(TakeBackResult::TakenBack { repeated: true, .. }));
}

#[tokio::test]
async fn payments_that_share_a_frame_get_their_own_orders() {
    let (_server, client, _) = start(&["SHOE"], 50).await;
    let mut buyers = tokio::task::JoinSet::new();
    for user in (0..50).map(|nth| format!("u{nth}")) {
        let shop = Shop::new(client.clone());
        buyers.spawn(async move {
            let paid = hold(&shop, cart(&user, 1)).await;
            let (one, other) = tokio::join!(shop.settle(paid, "p"), shop.settle(paid, "q"));
            let sold = [one, other].into_iter().filter_map(|result| match result.unwrap() {
                Settlement::Sold { order, .. } => Some(order.to_string()),
                _ => None,
            });
            assert_eq!(sold.collect::<Vec<_>>(), [format!("{user}#1")]);
        });
    }
    buyers.join_all().await;
}

#[tokio::test]
async fn a_consumer_gets_no_part_of_a_bundle_and_a_failed_event_again() {
    let (_server, client, _) = start(&["SHOE", "LACES"], 2).await;
    _ = client.set_draws("SHOE", &[("LACES".into(), 2)]).await.unwrap();
    let shop = Shop::new(client.clone());
    let reference = hold(&shop, cart("ada", 1)).await;
    assert_eq!(client.product("LACES").await.unwrap().unwrap().held, 2);
    _ = shop.settle(reference, "p").await.unwrap();
    _ = shop.take_back(reference).await.unwrap();
    _ = shop.settle(reference, "q").await.unwrap();
    let consumer = tokio::spawn(async move {
        let mut seen = Vec::new();
        for _ in 0..2 {
            let mut record = |event| -> Result<(), ConsumeError> {
                let (word, item) = match event {
                    ShopEvent::ItemSold(item) => ("sold", item),
                    ShopEvent::ItemReturned(item) => ("returned", item),
                    ShopEvent::RefundDue { payment, .. } => {
                        seen.push(payment);
                        return Err(Error::NotSent.into());
                    }
                    other => panic!("{other:?}"),
                };
                let payment = item.payment.unwrap();
                seen.push(format!("{word} {} {} {payment}", item.order, item.product));
                Ok(())
            };
            let result = shop.consume("parcels", |event| std::future::ready(record(event))).await;
            assert_eq!(result, Err(Error::NotSent.into()));
        }
        seen
    });
    assert_eq!(consumer.await.unwrap(), ["sold ada#1 SHOE p", "returned ada#1 SHOE p", "q", "q"]);
}

#[tokio::test]
async fn a_consumer_learns_how_each_wait_has_ended() {
    let (_server, client, _) = start(&["SHOE"], 2).await;
    let shop = Shop::new(client.clone());
    let entry = |user| cart(user, 2).wait(true).with_note(user);
    assert_eq!(refusal(&shop, entry("ada")).await.reason, Reason::NoList);
    let drop = DropCalls { client: &client, name: SaleName::new("d").unwrap() };
    let mut change = DropChange::from(DropTerms::new(DropCalendar::once(1, NEVER)));
    change.offers.push(("SHOE".into(), Some(OfferTerms::new(2))));
    change.terms.added.list = ListTerms { size: 2, answer_ms: 600_000, ..ListTerms::default() };
    drop.change(0, &change).await.unwrap().unwrap();
    hold(&shop, cart("first", 2)).await;
    expect!(shop.hold(entry("ada")), Ok(HoldResult::Waiting { ahead: Some(0), .. }));
    assert_eq!(
        refusal(&shop, Cart::new("x", "ada").item("SHOE", 1).wait(true)).await.reason,
        Reason::AlreadyWaiting
    );
    expect!(shop.hold(entry("bo")), Ok(HoldResult::Waiting { ahead: Some(1), .. }));
    assert_eq!(refusal(&shop, entry("cy")).await.reason, Reason::ListFull);
    expect!(shop.show("bo"), Ok(ShownCart::Waiting { ahead: Some(1), .. }));
    expect!(client.cart_order("bo"), Ok(None));

    let demand = drop.lists().await.unwrap().remove(0).products.remove(0);
    assert_eq!((demand.carts, demand.units), (2, 4));
    let carts = drop.first_carts(demand.id).await.unwrap();
    assert_eq!(drop.carts_of_user(UserKey::from("bo").id()).await.unwrap(), [carts[1].clone()]);

    for user in ["first", "bo"] {
        expect!(shop.release(entry(user)), Ok(ReleaseResult::Released { .. }));
    }
    let mut seen = Vec::new();
    let result: Result<(), ConsumeError> = shop
        .consume("mails", |event| {
            seen.push(event);
            std::future::ready(if seen.len() < 2 { Ok(()) } else { Err(Error::NotSent.into()) })
        })
        .await;
    assert_eq!(result, Err(Error::NotSent.into()));
    let [
        ShopEvent::CartOffered { cart: won, reference, deadline_ms, .. },
        ShopEvent::CartLost { cart: lost, reason: ListStep::Withdrawn, .. },
    ] = &seen[..]
    else {
        panic!("{seen:?}")
    };
    for (cart, user) in [(won, "ada"), (lost, "bo")] {
        assert_eq!((&*cart.name, &cart.user, &cart.note), (user, &user.into(), &Some(user.into())));
        assert_eq!((&cart.product, cart.quantity), (&"SHOE".into(), 2));
        assert_eq!(cart.round.unwrap().drop, drop.name);
    }
    expect!(shop.show("ada"), Ok(ShownCart::Held { deadline_ms: it, .. }) if it == deadline_ms);
    expect!(shop.settle(*reference, "p"), Ok(Settlement::Sold { .. }));
}

#[tokio::test]
async fn an_attempt_without_an_answer_is_given_up_before_its_repeat() {
    let (server, _, _) = start(&["SHOE"], 2).await;
    let lost = ProxyStep::Answer(Answer::outcome_unknown());
    let (_proxy, client, script) = through_proxy(&server, [lost]).await;
    hold(&Shop::new(client), cart("ada", 1)).await;
    let sent: Vec<_> = script.lock().unwrap().seen.iter().map(|(kind, ..)| *kind).collect();
    assert_eq!(sent, [Operation::HoldPurchase, Operation::GiveUpAttempt, Operation::HoldPurchase]);
}

#[tokio::test]
async fn a_failed_payment_opens_its_cart_and_a_full_ledger_is_a_refusal() {
    let (server, client, _) = start(&["SHOE"], 1).await;
    let shop = Shop::new(client);
    let first = hold(&shop, cart("ada", 1)).await;
    expect!(shop.settle(first, "p"), Ok(Settlement::Sold { .. }));
    let failure = TakeBack::failed_payment(first, "p");
    expect!(shop.take_back(failure), Ok(TakeBackResult::TakenBack { repeated: false, .. }));
    expect!(shop.settle(first, "p"), Ok(Settlement::Returned { message, .. }) if message.contains("failed"));

    let (_proxy, client, _) =
        through_proxy(&server, [ProxyStep::Answer(Answer::full(LedgerPosition::default(), 1000))])
            .await;
    let shop = Shop::new(client);
    assert_eq!(refusal(&shop, cart("ada", 1)).await.reason, Reason::Full);
    assert_ne!(hold(&shop, cart("ada", 1)).await, first);
}
