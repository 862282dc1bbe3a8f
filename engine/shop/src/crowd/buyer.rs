//! An honest buyer. It sends the same requests as the shop's page.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use serde_json::{Value, json};
use tokio::sync::watch;
use tokio::time::sleep;

use super::visitor::{Exchange, PAUSE, Visitor};
use crate::settings::ShopError;

/// The time after which a waiting buyer asks for a new estimate.
const ESTIMATE_INTERVAL: Duration = Duration::from_secs(10);

/// What the visitors of one run share.
#[derive(Debug)]
pub(super) struct CrowdState {
    /// The number of holds that buyers have got so far.
    pub(super) holds: AtomicU64,
    /// Only this many of the first holds can stay unpaid. Each unpaid hold blocks its unit for the
    /// whole hold time, so a run would otherwise take many hold times.
    pub(super) varied_holds: u64,
    pub(super) leaks: watch::Sender<Leaks>,
}

/// What the bots have learnt from the buyers.
#[derive(Clone, Debug, Default)]
pub(super) struct Leaks {
    /// The `place` cookie of the last admitted buyer.
    pub(super) place: Option<String>,
    /// An order that its buyer will never pay.
    pub(super) unpaid_order: Option<Value>,
    /// Whether all buyers have finished, so that the bots can learn nothing more.
    pub(super) is_final: bool,
}

/// Runs buyer number `index` until it has paid, has left, or is told that it can get no unit.
pub(super) async fn buy(
    visitor: &Visitor,
    index: u32,
    crowd: &CrowdState,
) -> Result<(), ShopError> {
    let empty = json!({});
    let mut last = visitor.log_in().await;
    // The order for which the buyer has acted, and whether the provider has charged it.
    let (mut handled, mut is_charged) = (None, false);
    loop {
        let is_owed = is_charged && last.answer["payment"] != "refunded";
        let has_left = visitor.log().has_left;
        last = match (last.state(), last.answer["reason"].as_str()) {
            ("paid", _) if last.answer["recorded"] == true => return Ok(()),
            ("refused", Some("sold_out" | "closed" | "banned" | "limit_reached")) => return Ok(()),
            ("expired" | "cancelled", _) if is_owed => poll(visitor).await,
            ("expired" | "cancelled", _) if has_left => return Ok(()),
            ("new" | "passed" | "expired" | "cancelled", _) => {
                is_charged = false;
                visitor.post("/api/join", &visitor.prove_work().await?).await
            }
            ("waiting", _) if index % 10 == 9 => {
                visitor.log().has_left = true;
                return Ok(());
            }
            ("waiting", _) => wait_for_call(visitor, &last.answer).await,
            ("admitted", _) => {
                let place = visitor.cookies().get("place").cloned();
                crowd.leaks.send_modify(|leaks| leaks.place = place);
                let order = || visitor.post("/api/order", &empty);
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

async fn poll(visitor: &Visitor) -> Exchange {
    sleep(PAUSE * 2).await;
    visitor.get("/api/me").await
}

/// Polls the public state of the sale until there is a reason to ask for the buyer's own state.
async fn wait_for_call(visitor: &Visitor, waiting: &Value) -> Exchange {
    if waiting["called"] == true {
        let pause = Duration::from_millis(waiting["retry_after_ms"].as_u64().unwrap_or(0));
        sleep(pause.clamp(PAUSE, ESTIMATE_INTERVAL)).await;
        return visitor.get("/api/me").await;
    }
    let (since, mut pause) = (Instant::now(), PAUSE);
    while since.elapsed() < ESTIMATE_INTERVAL {
        sleep(pause).await;
        let sale = visitor.sale().await;
        let has_news = match (sale["phase"].as_str(), waiting["position"].as_u64()) {
            (None | Some("gathering" | "awaiting_draw"), _) => false,
            (Some("no_stock" | "closed"), _) | (_, None) => true,
            (_, position) => position < sale["called_below"].as_u64(),
        };
        if has_news {
            break;
        }
        let wave = Duration::from_millis(sale["wave_ms"].as_u64().unwrap_or(0));
        pause = (wave / 3).clamp(PAUSE, PAUSE * 4);
    }
    visitor.get("/api/me").await
}

/// Pays, cancels or does nothing. Returns whether the provider has charged the order.
///
/// The number of the hold decides, and not chance. So the first eight holds show each behaviour.
async fn act_on_hold(visitor: &Visitor, held: &Value, crowd: &CrowdState) -> bool {
    let charge = |behaviour| charge(visitor, held, behaviour);
    let number = crowd.holds.fetch_add(1, Ordering::Relaxed);
    let behaviour = if number < crowd.varied_holds { number % 20 } else { 0 };
    visitor.log().has_left = matches!(behaviour, 1..=3);
    match behaviour {
        1 => charge("late").await,
        2 => charge("fail").await,
        3 => {
            crowd.leaks.send_modify(|leaks| leaks.unpaid_order = Some(held["order"].clone()));
            false
        }
        4 => {
            visitor.post("/api/cancel", &json!({ "order": held["order"] })).await;
            false
        }
        5 => charge("twice").await,
        6 => charge("fail").await || charge("succeed").await,
        7 => tokio::join!(charge("succeed"), charge("succeed")).1,
        _ => charge("succeed").await,
    }
}

async fn charge(visitor: &Visitor, held: &Value, behaviour: &'static str) -> bool {
    let body = json!({"order": held["order"], "behaviour": behaviour});
    matches!(visitor.post("/provider/charge", &body).await.state(), "charged" | "refunded")
}
