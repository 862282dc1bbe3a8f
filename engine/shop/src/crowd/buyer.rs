//! An honest buyer. It sends the same requests as the shop's page.

use std::sync::atomic::Ordering;

use serde_json::{Value, json};
use tokio::time::sleep;

use super::state::CrowdState;
use super::visitor::{DOOR_LEAVE, Exchange, PAUSE, Visitor};
use super::waiting::wait_for_turn;
use crate::settings::{SOCKS_MAX, ShopError};

/// The size that the buyers want first, in turn. Nobody asks for a fourth size, so changes and late
/// payments find free pairs of it.
const DEMAND: [usize; 7] = [1, 2, 1, 0, 1, 2, 1];

/// One of this many purchases comes back. Its buyer then wants another pair.
const RETURN_EVERY: u64 = 20;

/// Runs buyer number `index` until it has paid, has left, or is told that it can get no unit.
pub(super) async fn buy(
    visitor: &Visitor,
    index: u32,
    crowd: &CrowdState,
) -> Result<(), ShopError> {
    let mut size = DEMAND[index as usize % DEMAND.len()];
    let mut socks = crowd.catalogue.socks().map_or(0, |_| index / 2 % (SOCKS_MAX + 1));
    visitor.log_in().await;
    let mut last = visitor.post("/api/size", &json!({ "size": crowd.size(size) })).await;
    // The order for which the buyer has acted, and whether the provider has charged it.
    let mut handled = None;
    let mut is_charged = false;
    loop {
        let is_owed = is_charged && last.answer["payment"] != "refunded";
        let has_left = visitor.log().has_left;
        last = match (last.state(), last.answer["reason"].as_str()) {
            ("paid", _) if last.answer["recorded"] == true => {
                if !crowd.purchases.fetch_add(1, Ordering::Relaxed).is_multiple_of(RETURN_EVERY) {
                    return Ok(());
                }
                return_twice(visitor, &last.answer).await
            }
            ("refused", Some("sold_out" | "closed" | "banned" | "limit_reached")) => return Ok(()),
            ("expired" | "cancelled", _) if is_owed => poll(visitor).await,
            ("expired" | "cancelled", _) if has_left => return Ok(()),
            ("new" | "passed" | "expired" | "cancelled" | "returned", _) => {
                is_charged = false;
                visitor.post(DOOR_LEAVE, &json!({})).await;
                let is_impatient = index % 10 == 9 && handled.is_none();
                if !wait_for_turn(visitor, crowd, &mut size, is_impatient).await? {
                    return Ok(());
                }
                visitor.get("/api/me").await
            }
            ("admitted", _) => {
                let place = visitor.cookies().get(super::bots::PLACE_COOKIE).cloned();
                crowd.leaks.send_modify(|leaks| leaks.place = place);
                if last.answer["unavailable"].is_array() {
                    // The buyer first does without socks, and then tries the next size.
                    size += usize::from(std::mem::take(&mut socks) == 0);
                }
                let cart = json!({ "size": crowd.size(size), "socks": socks });
                let order = || visitor.post("/api/order", &cart);
                let is_double_click = index.is_multiple_of(3);
                if is_double_click { tokio::join!(order(), order()).1 } else { order().await }
            }
            ("held", _) if handled != last.order() => {
                handled = last.order();
                is_charged = act_on_hold(visitor, &last.answer, crowd).await;
                visitor.get("/api/me").await
            }
            ("held" | "paid" | "refused", _) => poll(visitor).await,
            // The audit reports this answer.
            _ => return Ok(()),
        };
    }
}

/// Sends the return of a paid order twice at the same time, like a double click.
async fn return_twice(visitor: &Visitor, paid: &Value) -> Exchange {
    let body = json!({ "order": paid["order"] });
    let send_back = || visitor.post("/api/return", &body);
    tokio::join!(send_back(), send_back()).1
}

async fn poll(visitor: &Visitor) -> Exchange {
    sleep(PAUSE * 2).await;
    visitor.get("/api/me").await
}

/// Changes the cart, pays, cancels or does nothing. Returns whether the buyer was charged.
///
/// The number of the hold decides, and not chance. So the first twelve holds show each behaviour.
async fn act_on_hold(visitor: &Visitor, held: &Value, crowd: &CrowdState) -> bool {
    let number = crowd.holds.fetch_add(1, Ordering::Relaxed);
    let behaviour = if number < crowd.varied_holds { number % 20 } else { u64::MAX };
    visitor.log().has_left = matches!(behaviour, 1 | 4 | 5 | 6);
    let order = json!({ "order": held["order"] });
    let spare = || json!(crowd.size(3));
    let start = async || {
        sleep(PAUSE).await;
        visitor.post("/api/pay", &order).await.answer["version"].clone()
    };
    let charge = async |version: Value, behaviour: &'static str| {
        let body = json!({ "order": held["order"], "version": version, "behaviour": behaviour });
        matches!(
            visitor.post("/provider/charge", &body).await.state(),
            "authorised" | "charged" | "voided"
        )
    };
    let pay = async |behaviour| charge(start().await, behaviour).await;
    let change = async |size: Value| {
        let body = json!({ "order": held["order"], "version": 1, "size": size, "socks": 0 });
        visitor.post("/api/change", &body).await
    };
    match behaviour {
        // The buyer changes the cart in one tab, and pays both the old one and the new one.
        0 => {
            let version = start().await;
            change(spare()).await;
            charge(version, "succeed").await;
        }
        1 => _ = tokio::join!(change(spare()), change(spare())),
        3 => _ = change(json!(crowd.size(DEMAND[0]))).await,
        5 => crowd.leaks.send_modify(|leaks| leaks.unpaid_order = Some(held["order"].clone())),
        7 => _ = visitor.post("/api/cancel", &order).await,
        9 => _ = pay("fail").await,
        // The buyer asks for a second pair.
        11 => _ = visitor.post("/api/order", &json!({ "size": spare() })).await,
        // The buyer keeps the size, and takes no socks.
        _ if number % 4 == 2 => _ = change(held["items"][0]["size"].clone()).await,
        _ => {}
    }
    match behaviour {
        1 | 4 => pay("late").await,
        5 | 7 => false,
        6 => pay("fail").await,
        8 => pay("twice").await,
        10 => tokio::join!(pay("succeed"), pay("succeed")).1,
        _ => pay("succeed").await,
    }
}
