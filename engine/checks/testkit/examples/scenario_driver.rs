//! Lets the suite in `engine/tests/clients` use the Rust client. Its `driver.py` has the protocol.

use std::collections::HashMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use serde_json::{Value as Json, json};
use sluice_client::{
    Basket, Client, ClientTls, ConsumerMessage, Error, NamedReserve, Return, TicketIssuer,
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
        "reserve" | "basket" | "change" | "return_units" => return take(&client, command).await,
        _ => return follow_up(&client, command).await,
    }
    Ok(json!({}))
}

fn open(command: &Command) -> Result<Client, Failure> {
    let mut builder = Client::builder()
        .token(command.text("token"))
        .deadline(command.time("timeout_ms").ok_or("no timeout")?)
        .resolve_budget(command.time("resolve_timeout_ms").ok_or("no timeout")?);
    if let Some(file) = command.option("ca_file") {
        builder = builder.tls(ClientTls::from_ca_file(file)?);
    }
    let url = serde_json::from_value::<Vec<String>>(command.0["nodes"].clone())?.join(",");
    let connector = builder.tcp_connector(&url)?;
    Ok(builder.start_over(connector, &url)?.failing_fast())
}

async fn take(client: &Client, command: &Command) -> Result<Json, Failure> {
    let (id, user) = (command.option("id").into_iter(), command.text("user"));
    let ticket = command.option("ticket").map(str::parse).transpose()?.into_iter();
    let (note, hold) = (command.text("note"), command.time("hold_ms"));
    let (key, result) = match command.text("call") {
        "reserve" => {
            let quantity = command.number("quantity").unwrap_or(1) as u32;
            let order = NamedReserve::new(command.text("product"), user, quantity);
            let order = id.fold(order.with_note(note).hold_for(hold), NamedReserve::with_id);
            let order = ticket.fold(order, NamedReserve::with_ticket);
            let result = match command.0["in_batch"] == true {
                true => client.reserve_orders(std::slice::from_ref(&order)).await.remove(0),
                false => client.reserve_order(&order).await,
            };
            (order.key(), result.map(|it| it.report()))
        }
        "return_units" => {
            let back = Return::new(command.text("order")).items(command.items());
            let back = id.fold(back.write_off(command.0["write_off"] == true), Return::with_id);
            (back.key(), client.return_units(&back).await.map(|it| it.report()))
        }
        _ => {
            let basket = Basket::new(user)
                .items(command.items())
                .version(command.number("version").unwrap_or(1) as u16)
                .confirm_at_once(command.0["confirm"] == true);
            let basket = id.fold(basket.with_note(note).hold_for(hold), Basket::with_id);
            let basket = ticket.fold(basket, Basket::with_ticket);
            (basket.key(), client.reserve_basket(&basket).await.map(|it| it.report()))
        }
    };
    Ok(reply(&key.to_string(), result))
}

async fn follow_up(client: &Client, command: &Command) -> Result<Json, Failure> {
    let [id, sale, user, place] = ["id", "sale", "user", "place"].map(|name| command.text(name));
    let deadline_ms = command.number("deadline_ms").unwrap_or(0);
    let result = match (command.text("call"), command.number("version")) {
        ("extend", _) => client.extend_order(id, deadline_ms).await.map(|it| it.report()),
        ("confirm", None) => client.confirm_order(id).await.map(|it| it.report()),
        ("confirm", Some(version)) => {
            client.confirm_version(id, version as u16).await.map(|it| it.report())
        }
        ("cancel", _) => client.cancel_order(id, 0).await.map(|it| it.report()),
        ("resolve", _) => client.resolve_order(id).await.map(|it| it.report()),
        ("join", _) => client.join_line(sale, user, 0).await.map(|it| it.report()),
        ("claim", _) => {
            client.claim_ticket(sale, user, &place.parse()?, 1).await.map(|it| it.report())
        }
        ("leave", _) => client.leave_line(sale, user, &place.parse()?).await.map(|it| it.report()),
        _ => return Err("unknown call".into()),
    };
    Ok(reply(id, result))
}

/// A gateway in Rust signs tickets itself. All sales of the suite have this key.
async fn issue_ticket(client: &Client, command: &Command) -> Result<Json, Failure> {
    let (sale, user) = (command.text("sale"), command.text("user"));
    let issuer = TicketIssuer::new(sale, 1, &"0123456789abcdef".repeat(4).parse()?)?;
    let now_ms = client.sale(sale).await?.ok_or("unknown sale")?.at.time_ms;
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
        let event = to_value(&EventJson::new(delivery.true_event(), delivery.texts()));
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
    let mut line = match result {
        Ok(report) => to_value(&report),
        Err(error) => {
            let (kind, status) = match error {
                Error::Aborted { .. } => ("aborted", None),
                Error::Unresolved { .. } | Error::Unanswered => ("outcome_unknown", None),
                Error::TooOld { .. } => ("rejected", Some("too_old")),
                Error::InvalidSetting { .. } => ("rejected", Some("invalid")),
                Error::TokenRefused { .. } => ("rejected", Some("unauthenticated")),
                Error::Forbidden { .. } => ("rejected", Some("forbidden")),
                _ => ("unavailable", None),
            };
            json!({"error": kind, "status": status, "message": error.to_string()})
        }
    };
    if line["status"] == "invalid" {
        line["error"] = "rejected".into();
    }
    line["id"] = id.into();
    line
}
