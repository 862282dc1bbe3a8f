//! Lets the suite in `engine/tests/clients` use the Rust client. Its `driver.py` has the protocol.

use std::collections::HashMap;
use std::fmt::Debug;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use serde_json::{Value as Json, json};
use sluice_client::shop::{
    HoldResult, PayingResult, ReleaseResult, Settlement, ShopRefusal, ShownCart, TakeBack,
    TakeBackResult,
};
use sluice_client::{
    Cart, Client, ClientTls, ConsumerMessage, Error, Reference, Return, Shop, TicketIssuer,
    new_reservation_id,
};
use sluice_json::event::EventJson;
use sluice_json::port::to_value;
use sluice_protocol::outcome::Outcome;
use sluice_protocol::report::Report;
use tokio::sync::Notify;

/// Each client by its name, with the signal that stops its consumer.
type Clients = Mutex<HashMap<String, (Client, Arc<Notify>)>>;
type Failure = Box<dyn std::error::Error + Send + Sync>;

struct Command(Json);

impl Command {
    fn option(&self, name: &str) -> Option<&str> {
        self.0[name].as_str()
    }

    fn text(&self, name: &str) -> &str {
        self.option(name).unwrap_or_default()
    }

    fn number(&self, name: &str) -> Option<u64> {
        self.0[name].as_u64()
    }

    fn time(&self, name: &str) -> Option<Duration> {
        self.number(name).map(Duration::from_millis)
    }

    fn items(&self) -> impl Iterator<Item = (&str, u32)> {
        let items = self.0["items"].as_array().into_iter().flatten();
        items.filter_map(|it| Some((it["product"].as_str()?, it["quantity"].as_u64()? as u32)))
    }

    fn cart(&self) -> Cart {
        let cart = Cart::new(self.text("cart"), self.text("user")).items(self.items());
        let cart = self.option("note").into_iter().fold(cart, Cart::with_note);
        let cart = self.option("ticket").into_iter().fold(cart, Cart::with_tickets);
        self.number("revision").into_iter().fold(cart, Cart::revision)
    }

    fn say(&self, mut line: Json) {
        line["n"] = self.0["n"].clone();
        println!("{line}");
    }
}

fn main() -> Result<(), Failure> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let (tasks, clients) = (runtime.handle().clone(), Arc::new(Clients::default()));
    std::thread::spawn(move || runtime.block_on(std::future::pending::<()>()));
    for line in std::io::stdin().lines() {
        let (command, clients) = (Command(serde_json::from_str(&line?)?), Arc::clone(&clients));
        tasks.spawn(async move {
            let other = |error: Failure| json!({"error": "other", "message": error.to_string()});
            command.say(execute(&clients, &command).await.unwrap_or_else(other));
        });
    }
    Ok(())
}

async fn execute(clients: &Clients, command: &Command) -> Result<Json, Failure> {
    let (clients, name) = (|| clients.lock().expect("no task panics"), command.text("client"));
    if command.text("call") == "open" {
        clients().insert(name.to_owned(), (open(command)?, Arc::default()));
        return Ok(json!({}));
    }
    let (client, stop) = clients().get(name).cloned().ok_or("unknown client")?;
    match command.text("call") {
        "close" => drop(clients().remove(name)),
        "stop" => stop.notify_one(),
        "consume" => consume(&client, &stop, command).await?,
        "new_id" => return Ok(json!({"id": new_reservation_id().to_string()})),
        "ticket" => return issue_ticket(&client, command).await,
        "return_units" => return Ok(return_units(&client, command).await),
        call if call.starts_with("shop_") => return call_shop(&Shop::new(client), command).await,
        _ => return follow_up(&client, command).await,
    }
    Ok(json!({}))
}

fn open(command: &Command) -> Result<Client, Failure> {
    let mut builder = Client::builder()
        .token(command.text("token"))
        .deadline(command.time("timeout_ms").ok_or("no timeout")?);
    if let Some(file) = command.option("ca_file") {
        builder = builder.tls(ClientTls::from_ca_file(file)?);
    }
    let url = serde_json::from_value::<Vec<String>>(command.0["nodes"].clone())?.join(",");
    let connector = builder.tcp_connector(&url)?;
    Ok(builder.start_over(connector, &url)?.failing_fast())
}

async fn call_shop(shop: &Shop, command: &Command) -> Result<Json, Failure> {
    let reference = || command.text("reference").parse::<Reference>();
    let result = match command.text("call") {
        "shop_hold" => shop.hold(command.cart()).await.map(describe_hold),
        "shop_release" => shop.release(command.cart()).await.map(describe_release),
        "shop_paying" => shop.paying(reference()?).await.map(describe_notice),
        "shop_settle" => {
            shop.settle(reference()?, command.text("payment")).await.map(describe_settlement)
        }
        "shop_show" => shop.show(command.text("cart")).await.map(describe_cart),
        "shop_take_back" => {
            let units = match command.option("id") {
                Some(id) => TakeBack::items(reference()?, id, command.items()),
                None => TakeBack::all(reference()?),
            };
            shop.take_back(units).await.map(describe_return)
        }
        _ => return Err("unknown call".into()),
    };
    Ok(result.unwrap_or_else(|error| describe_error(&error)))
}

fn describe_hold(result: HoldResult) -> Json {
    match result {
        HoldResult::Held { reference, order, deadline_ms, .. } => json!({
            "status": "held",
            "reference": reference.to_string(),
            "order": order.to_string(),
            "deadline_ms": deadline_ms,
        }),
        HoldResult::Paid { .. } => json!({"status": "paid"}),
        HoldResult::Refused(refusal) => describe_refusal(&refusal),
        other => describe_unexpected(&other),
    }
}

fn describe_release(result: ReleaseResult) -> Json {
    match result {
        ReleaseResult::Released { .. } => json!({"status": "released"}),
        other => describe_unexpected(&other),
    }
}

fn describe_notice(result: PayingResult) -> Json {
    match result {
        PayingResult::Kept { deadline_ms, .. } => {
            json!({"status": "kept", "deadline_ms": deadline_ms})
        }
        PayingResult::NotHeld { .. } => json!({"status": "not_held"}),
        other => describe_unexpected(&other),
    }
}

fn describe_settlement(result: Settlement) -> Json {
    match result {
        Settlement::Sold { order, repeated, .. } => {
            json!({"status": "sold", "order": order.to_string(), "repeated": repeated})
        }
        Settlement::Refund { reason, .. } => json!({"status": "refund", "reason": reason.name()}),
        other => describe_unexpected(&other),
    }
}

fn describe_cart(cart: ShownCart) -> Json {
    let (status, reference, user) = match cart {
        ShownCart::Held { reference, user, .. } => ("held_cart", reference, user),
        ShownCart::Paid { reference, user, .. } => ("paid_cart", reference, user),
        ShownCart::Empty { .. } => return json!({"status": "empty_cart"}),
        other => return describe_unexpected(&other),
    };
    let reference = reference.map(|it| it.to_string());
    json!({"status": status, "reference": reference, "user": user.to_string()})
}

fn describe_return(result: TakeBackResult) -> Json {
    match result {
        TakeBackResult::TakenBack { repeated, .. } => {
            json!({"status": "taken_back", "repeated": repeated})
        }
        other => describe_unexpected(&other),
    }
}

fn describe_refusal(refusal: &ShopRefusal) -> Json {
    let items = refusal.items.iter().map(|it| {
        json!({"product": it.product.to_string(), "reason": it.reason.to_string(), "free": it.free})
    });
    let items: Vec<Json> = items.collect();
    json!({"status": "refused", "reason": refusal.reason.to_string(), "items": items})
}

/// No scenario for Rust expects this result.
fn describe_unexpected(result: &dyn Debug) -> Json {
    json!({"status": format!("{result:?}")})
}

async fn return_units(client: &Client, command: &Command) -> Json {
    let back = Return::new(command.text("order")).items(command.items());
    let back = back.write_off(command.0["write_off"] == true);
    let back = command.option("id").into_iter().fold(back, Return::with_id);
    reply(&back.key().to_string(), client.return_units(&back).await.map(|it| it.report()))
}

async fn follow_up(client: &Client, command: &Command) -> Result<Json, Failure> {
    let [id, sale, user, place] = ["id", "sale", "user", "place"].map(|name| command.text(name));
    let deadline_ms = command.number("deadline_ms").unwrap_or(0);
    let result = match command.text("call") {
        "extend" => client.extend_order(id, deadline_ms).await.map(|it| it.report()),
        "cancel" => client.cancel_order(id, 0).await.map(|it| it.report()),
        "join" => client.join_line(sale, user, 0).await.map(|it| it.report()),
        "claim" => client.claim_ticket(sale, user, &place.parse()?, 1).await.map(|it| it.report()),
        "leave" => client.leave_line(sale, user, &place.parse()?).await.map(|it| it.report()),
        _ => return Err("unknown call".into()),
    };
    Ok(reply(id, result))
}

/// A gateway in Rust signs tickets itself. All drops of the suite have this key.
async fn issue_ticket(client: &Client, command: &Command) -> Result<Json, Failure> {
    let (sale, user) = (command.text("sale"), command.text("user"));
    let issuer = TicketIssuer::new(sale, 1, &"0123456789abcdef".repeat(4).parse()?)?;
    let now_ms = client.sale(sale).await?.ok_or("unknown drop")?.at.time_ms;
    let period = now_ms..=now_ms + command.number("valid_ms").unwrap_or(60_000);
    let ticket = match command.0["single_use"] == true {
        true => issuer.issue_single_use(user, 0, period),
        false => issuer.issue(user, 0, period),
    };
    Ok(json!({"status": "done", "ticket": ticket.to_string()}))
}

async fn consume(client: &Client, stop: &Notify, command: &Command) -> Result<(), Failure> {
    let mut consumer = client.consume(command.text("group")).open().await?;
    let mut failures = command.number("fail_times").unwrap_or(0);
    loop {
        let message = tokio::select! {
            biased;
            () = stop.notified() => break,
            message = consumer.next() => message.ok_or("the consumer has ended")?,
        };
        let delivery = match message {
            Ok(ConsumerMessage::Event(delivery)) => delivery,
            Err(error) if !error.is_transient() => return Err(error.into()),
            _ => continue,
        };
        tokio::time::sleep(command.time("handler_ms").unwrap_or_default()).await;
        let event = to_value(&EventJson::new(delivery.event(), delivery.texts()));
        // A revoked event comes again.
        let _ = if failures > 0 && event["id"] == command.0["fail_id"] {
            failures -= 1;
            delivery.nak(0)
        } else {
            command.say(json!({"event": event}));
            delivery.ack()
        };
    }
    Ok(consumer.close().await?)
}

fn reply(id: &str, result: Result<Report, Error>) -> Json {
    let mut line = result.map_or_else(|error| describe_error(&error), |report| to_value(&report));
    if line["status"] == "invalid" {
        line["error"] = "rejected".into();
    }
    line["id"] = id.into();
    line
}

fn describe_error(error: &Error) -> Json {
    let (kind, status) = match error {
        Error::Unresolved { .. } | Error::Unanswered => ("outcome_unknown", None),
        Error::Rejected { status, .. } => ("rejected", Some(*status)),
        Error::TooOld { .. } => ("rejected", Some("too_old")),
        Error::InvalidSetting { .. } => ("rejected", Some("invalid")),
        Error::TokenRefused { .. } => ("rejected", Some("unauthenticated")),
        Error::Forbidden { .. } => ("rejected", Some("forbidden")),
        _ => ("unavailable", None),
    };
    json!({"error": kind, "status": status, "message": error.to_string()})
}
