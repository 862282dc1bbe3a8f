//! The bots. Each bot tries one trick, and then tries to order.
//!
//! Deliberately not here: whether a trick has worked. The audit decides this from the bot's log.

use serde_json::json;
use sluice_client::new_reservation_id;

use super::state::CrowdState;
use super::visitor::{DOOR_JOIN, PAUSE, Trick, Visitor};
use crate::settings::ShopError;

/// All tricks, with their names in the report. The bots use them in turn.
pub(super) const TRICKS: [(Trick, &str); 9] = [
    (Trick::NoLogin, "no login"),
    (Trick::WrongWork, "no or wrong proof of work"),
    (Trick::CopiedWork, "copied proof of work"),
    (Trick::Flood, "flood from one address"),
    (Trick::CopiedPlace, "copied place"),
    (Trick::ForgedPlace, "forged place"),
    (Trick::NoTurn, "order without a turn"),
    (Trick::ManyJoins, "many joins"),
    (Trick::ForgedCallback, "forged payment callback"),
];

/// A flooding bot stops after this many answers with the status 429.
const FLOOD_REJECTIONS: usize = 50;

/// A flooding bot that the gateway does not limit stops after this many requests.
const FLOOD_REQUESTS_MAX: usize = 5000;

/// Its name ends with that of the drop.
pub(super) const PLACE_COOKIE: &str = "sluice_place_drop";

/// Runs one bot to its end.
pub(super) async fn cheat(
    visitor: &Visitor,
    trick: Trick,
    crowd: &CrowdState,
) -> Result<(), ShopError> {
    let empty = json!({});
    if trick == Trick::CopiedWork {
        let name = format!("helper of {}", visitor.log().name);
        visitor.post("/api/login", &json!({ "name": name })).await;
        let proof = visitor.prove_work().await?;
        visitor.log_in().await;
        visitor.post(DOOR_JOIN, &proof).await;
    } else if trick != Trick::NoLogin {
        visitor.log_in().await;
    }
    match trick {
        Trick::CopiedWork | Trick::NoTurn => {}
        Trick::NoLogin => {
            visitor.ask_door().await;
            visitor.post("/api/size", &json!({ "size": "41" })).await;
            visitor.post(DOOR_JOIN, &json!({ "puzzle": "", "answer": 0 })).await;
        }
        Trick::WrongWork => {
            visitor.post(DOOR_JOIN, &empty).await;
            visitor.post(DOOR_JOIN, &json!({ "puzzle": "A".repeat(98), "answer": 0 })).await;
        }
        Trick::Flood => {
            flood(visitor).await;
            return Ok(());
        }
        Trick::CopiedPlace | Trick::ForgedPlace => use_other_place(visitor, trick, crowd).await?,
        // This bot has a valid place, so an order could succeed without any cheating.
        Trick::ManyJoins => return join_many_times(visitor, crowd).await,
        Trick::ForgedCallback => {
            let mut leaks = crowd.leaks.subscribe();
            leaks.wait_for(|leaks| leaks.unpaid_order.is_some() || leaks.is_final).await?;
            let order = leaks.borrow().unpaid_order.clone();
            let order = order.unwrap_or_else(|| new_reservation_id().to_string().into());
            for signature in [String::new(), "A".repeat(43), "0".repeat(64)] {
                let body = json!({"order": order, "reference": "", "signature": signature});
                visitor.post("/api/payment-callback", &body).await;
            }
        }
    }
    visitor.post("/api/order", &empty).await;
    Ok(())
}

async fn flood(visitor: &Visitor) {
    let mut rejections = 0;
    for _ in 0..FLOOD_REQUESTS_MAX {
        match visitor.send("/api/me", None).await.status {
            Some(429) if rejections + 1 == FLOOD_REJECTIONS => return,
            Some(429) => rejections += 1,
            Some(_) => {}
            None => tokio::time::sleep(PAUSE).await,
        }
    }
}

/// An early join has no position yet. So after the draw, the bot shows each of its places.
async fn join_many_times(visitor: &Visitor, crowd: &CrowdState) -> Result<(), ShopError> {
    let proof = visitor.prove_work().await?;
    let mut places = Vec::new();
    let mut is_early = true;
    for _ in 0..3 {
        visitor.cookies().remove(PLACE_COOKIE);
        is_early &= visitor.post(DOOR_JOIN, &proof).await.answer["position"].is_null();
        places.extend(visitor.cookies().get(PLACE_COOKIE).cloned());
    }
    if is_early {
        crowd.leaks.subscribe().wait_for(|leaks| leaks.place.is_some() || leaks.is_final).await?;
        for place in places {
            visitor.cookies().insert(PLACE_COOKIE.to_owned(), place);
            visitor.ask_door().await;
        }
    }
    Ok(())
}

/// Waits until a buyer is admitted, and uses the buyer's place with the bot's own session.
async fn use_other_place(
    visitor: &Visitor,
    trick: Trick,
    crowd: &CrowdState,
) -> Result<(), ShopError> {
    let mut leaks = crowd.leaks.subscribe();
    leaks.wait_for(|leaks| leaks.place.is_some() || leaks.is_final).await?;
    let Some(mut place) = leaks.borrow().place.clone() else { return Ok(()) };
    if trick == Trick::ForgedPlace {
        // The signature is at the end.
        let at = place.len().checked_sub(10).ok_or("the place cookie is too short")?;
        place.replace_range(at..=at, if place[at..].starts_with('A') { "B" } else { "A" });
    }
    visitor.cookies().insert(PLACE_COOKIE.to_owned(), place);
    if trick == Trick::ForgedPlace {
        visitor.ask_door().await;
    }
    let order = visitor.get("/api/me").await.order().unwrap_or_else(new_reservation_id);
    visitor.post("/api/cancel", &json!({ "order": order.to_string() })).await;
    Ok(())
}
