//! The bots. Each bot tries one trick, and then tries to order.
//!
//! Deliberately not here: whether a trick has worked. The audit decides this from the bot's log.

use std::ops::Range;

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use serde_json::json;
use sluice_client::new_reservation_id;

use super::buyer::CrowdState;
use super::visitor::{PAUSE, Trick, Visitor};
use crate::settings::{PRICE_CENTS, ShopError};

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

/// The bytes of a place that contain its user id.
const PLACE_USER: Range<usize> = 56..64;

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
        visitor.post("/api/join", &proof).await;
    } else if trick != Trick::NoLogin {
        visitor.log_in().await;
    }
    match trick {
        Trick::CopiedWork | Trick::NoTurn => {}
        Trick::NoLogin => {
            visitor.get("/api/challenge").await;
            visitor.post("/api/join", &empty).await;
        }
        Trick::WrongWork => {
            visitor.post("/api/join", &empty).await;
            let challenge = visitor.get("/api/challenge").await.answer;
            let solution = json!({"counter": 1, "derivedKey": "00".repeat(32)});
            visitor.post("/api/join", &json!({"challenge": challenge, "solution": solution})).await;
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
                let body = json!({"order": order, "cents": PRICE_CENTS, "signature": signature});
                visitor.post("/api/payment-callback", &body).await;
            }
        }
    }
    visitor.post("/api/order", &empty).await;
    Ok(())
}

async fn flood(visitor: &Visitor) {
    let empty = json!({});
    let mut rejections = 0;
    for _ in 0..FLOOD_REQUESTS_MAX {
        match visitor.send("/api/order", Some(&empty)).await.status {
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
    for _ in 0..4 {
        visitor.cookies().remove("place");
        is_early &= visitor.post("/api/join", &proof).await.answer["position"].is_null();
        places.extend(visitor.cookies().get("place").cloned());
    }
    if is_early {
        crowd.leaks.subscribe().wait_for(|leaks| leaks.place.is_some() || leaks.is_final).await?;
        for place in places {
            visitor.cookies().insert("place".to_owned(), place);
            visitor.get("/api/me").await;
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
        // With the bot's own user id, only the signature shows that the place is forged.
        let mut bytes = URL_SAFE_NO_PAD.decode(&place)?;
        let user = visitor.log().user();
        let field = bytes.get_mut(PLACE_USER).ok_or("the cookie `place` is too short")?;
        field.copy_from_slice(&user.unwrap_or_default().0.to_le_bytes());
        place = URL_SAFE_NO_PAD.encode(bytes);
    }
    visitor.cookies().insert("place".to_owned(), place);
    let order = visitor.get("/api/me").await.order().unwrap_or_else(new_reservation_id);
    visitor.post("/api/cancel", &json!({ "order": order.to_string() })).await;
    Ok(())
}
