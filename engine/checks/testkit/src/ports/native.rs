//! Calls through the native port, with the Rust client. Where one outcome says less than the reply
//! of another port, a second read adds the rest, as a shop would.

use std::time::Duration;

use serde_json::Value;
use sluice_client::entrances::EntranceCache;
use sluice_client::payments::for_buyer;
use sluice_client::{
    BuyerKey, Cart, ClaimOutcome, Client, Count, Error, Place, ProductKey, ProductPut, Reference,
    Replacement, ReservationKey, Return, StockChange, StockTarget, TermsChange, Wish,
};
use sluice_json::carts::cart_view;
use sluice_json::drops::{AvailableJson, TurnJson};
use sluice_json::port::to_value;
use sluice_json::refusals::{with_drop_terms, with_pause_message};
use sluice_json::views::{
    DrawListJson, LineJson, OrderItemsJson, ProductJson, ReturnTermsJson, count_report,
    order_report, replacement_report,
};
use sluice_protocol::outcome::Outcome;
use sluice_protocol::report::{self, Report, ReportStatus, refusal, success};
use tokio::runtime::{Builder, Runtime};

use super::call::{Call, Verb};
use super::{Port, Reply};
use crate::TIMEOUT;

pub struct NativePort {
    client: Client,
    runtime: Runtime,
}

impl NativePort {
    pub fn connect(url: &str) -> Self {
        let runtime = Builder::new_current_thread().enable_all().build().unwrap();
        let client = runtime.block_on(Client::builder().deadline(TIMEOUT / 2).connect(url));
        Self { client: client.unwrap(), runtime }
    }
}

impl Port for NativePort {
    fn send(&mut self, call: &Call) -> Reply {
        match self.runtime.block_on(Box::pin(execute(&self.client, call))) {
            Ok(reply) => reply,
            Err(Error::InvalidSetting { .. }) => refusal(ReportStatus::Invalid).into(),
            Err(Error::MaybeForgotten { .. }) => refusal(ReportStatus::MaybeForgotten).into(),
            Err(error) => panic!("{call:?}: {error}"),
        }
    }
}

impl From<Report> for Reply {
    fn from(report: Report) -> Self {
        Self::from_json(report.status.name(), report.is_success, &to_value(&report))
    }
}

async fn execute(client: &Client, call: &Call) -> Result<Reply, Error> {
    let id = || ReservationKey::from(call.text("id"));
    let product = || call.text("product");
    let sale = || call.text("sale");
    let user = || call.text("user");
    let report = match call.verb {
        Verb::ShowTurn => {
            let turn = TurnJson::from(&client.turn(call.text("drop"), user()).await?);
            return Ok(with_view(success(ReportStatus::Done), &to_value(&turn)));
        }
        Verb::HoldCart => {
            let report = client.hold_cart(&call.to_cart()).await?.report();
            EntranceCache::new(Duration::ZERO).explain(client, report).await
        }
        Verb::ShowCart => {
            let (report, items) = cart_view(&client.read_cart(call.text("cart")).await?);
            return Ok(with_view(report, &to_value(&items)));
        }
        Verb::AnnouncePayment => {
            let is_slow = call.flag("slow") == Some(true);
            for_buyer(client.announce_payment(call.reference()?, is_slow).await?.report())
        }
        Verb::Settle => {
            let payment = call.text("payment");
            let is_anew = call.flag("anew") == Some(true);
            client.settle_payment(call.reference()?, payment, &call.keys(), is_anew).await?.report()
        }
        Verb::ReturnPurchase => {
            let failed = call.fields.get("failed_payment").and_then(|it| it.as_str());
            let request = call.to_return(Return::of_purchase(call.reference()?));
            let refunded = call.fields.get("payment").and_then(|it| it.as_str());
            let request = request.for_payment(refunded).for_failed_payment(failed);
            for_buyer(client.return_units(&request).await?.report())
        }
        Verb::Cancel => {
            client.cancel_order(id(), call.number("reason").unwrap_or(0)).await?.report()
        }
        Verb::Extend => client.extend_order(id(), call.needed("deadline_ms")).await?.report(),
        Verb::Return => {
            client.return_units(&call.to_return(Return::new(call.text("order")))).await?.report()
        }
        Verb::Exchange | Verb::Transfer => {
            replacement_report(client, &client.replace_order(&call.to_replacement()).await?).await
        }
        Verb::Join => client.join_line(sale(), user(), 0).await?.report(),
        Verb::Claim => claim(client, call).await?,
        Verb::Leave => client.leave_line(sale(), user(), &call.place()).await?.report(),
        Verb::Bind => {
            client.bind_ticket(&call.text("ticket").parse().unwrap(), user()).await?.report()
        }
        Verb::MovePlace => {
            client.move_place(sale(), &call.place(), user(), call.text("to")).await?.report()
        }
        Verb::Forget => client.forget_user(user()).await?.report(),
        Verb::PutBeaconValue => {
            client.put_beacon_value(sale(), call.text("value").parse().unwrap()).await?.report()
        }
        Verb::PutProduct | Verb::ChangeTerms | Verb::ReuseName => {
            let report = client.put_product_with_report(call.to_put()).await?.report();
            with_drop_terms(client, &product().into(), report).await
        }
        Verb::Restock => client.restock_with(call.to_stock_change()).await?.report(),
        Verb::WriteOff => client.write_off_with(call.to_stock_change()).await?.report(),
        Verb::Count => count(client, call).await?,
        Verb::SetStock => {
            let target = StockTarget::new(product(), call.needed("stock"));
            client.set_stock(target.with_id(id())).await?.report()
        }
        Verb::Seal => client.seal(product()).await?.report(),
        Verb::Retire => client.retire(product()).await?.report(),
        Verb::SetDraws => client.set_draws(product(), &call.items("draws")).await?.report(),
        Verb::SetReturnTerms => {
            let (period, allows) = (call.duration("period_ms"), call.flag("allow_unverified"));
            client.set_return_terms(product(), period, allows).await?.report()
        }
        Verb::ShowOrder => return show_order(client, id()).await,
        Verb::ShowLine => {
            let room = client.room(sale()).await?;
            let line = client
                .line(sale())
                .await?
                .map(|it| to_value(&LineJson::from(&it).with_room(room.as_ref())));
            return Ok(found_or(line, ReportStatus::UnknownLine));
        }
        Verb::ShowProduct => {
            let found = client.product(product()).await?;
            return Ok(of_product(found.map(|it| to_value(&ProductJson::from(&it)))));
        }
        Verb::ShowAvailable => {
            let found = client.availability(&[product().into()]).await?.remove(0);
            return Ok(of_product(found.map(|it| to_value(&AvailableJson::from(&it)))));
        }
        Verb::ListDraws => {
            let found = client.draws(product()).await?;
            return Ok(of_product(found.map(|it| to_value(&DrawListJson::from(&it)))));
        }
        Verb::ShowReturnTerms => {
            let found = client.return_terms(product()).await?;
            return Ok(of_product(found.map(|it| to_value(&ReturnTermsJson::from(&it)))));
        }
    };
    Ok(with_pause_message(client, report).await.into())
}

async fn claim(client: &Client, call: &Call) -> Result<Report, Error> {
    let [sale, user] = ["sale", "user"].map(|name| call.text(name));
    let place = call.place();
    let outcome = if call.fields.contains_key("items") {
        let items = call.items("items").into_iter();
        let wish = items.fold(Wish::default(), |wish, (product, units)| wish.and(product, units));
        let wish = if call.flag("all") == Some(true) { wish.all_or_wait() } else { wish };
        client.claim_items(sale, user, &place, &wish).await?
    } else {
        client.claim_ticket(sale, user, &place, call.number("quantity").unwrap_or(1)).await?
    };
    if !matches!(outcome, ClaimOutcome::Queueing { .. }) {
        return Ok(outcome.report());
    }
    let line = client.line(sale).await?.unwrap();
    let Some(estimate) = line.estimate(&place) else { return Ok(outcome.report()) };
    Ok(Report {
        phase: Some(line.state.phase.name()),
        ahead_min: Some(report::count(estimate.ahead_min)),
        ahead_max: Some(report::count(estimate.ahead_max)),
        wait_ms_min: Some(report::count(estimate.wait_ms_min)),
        wait_ms_likely: estimate.wait_ms_likely.map(report::count),
        wait_ms_max: estimate.wait_ms_max.map(report::count),
        ..outcome.report().ahead(estimate.ahead)
    })
}

async fn count(client: &Client, call: &Call) -> Result<Report, Error> {
    let count = Count::new(call.text("product"), call.needed("units")).with_id(call.text("id"));
    let counted = client.set_count_with_report(count.taken_at(call.number("taken_ms"))).await?;
    if !counted.report().is_success {
        return Ok(counted.report());
    }
    let product = client.product(call.text("product")).await?.unwrap();
    Ok(count_report(counted.report(), counted.effect, &product, 0))
}

async fn show_order(client: &Client, id: ReservationKey) -> Result<Reply, Error> {
    Ok(match client.whole_order(id).await? {
        Some(it) => with_view(order_report(&it), &to_value(&OrderItemsJson::from(&it))),
        None => refusal(ReportStatus::UnknownReservation).into(),
    })
}

fn of_product(view: Option<Value>) -> Reply {
    found_or(view, ReportStatus::UnknownProduct)
}

fn found_or(view: Option<Value>, unknown: ReportStatus) -> Reply {
    match view {
        Some(view) => with_view(success(ReportStatus::Done), &view),
        None => refusal(unknown).into(),
    }
}

fn with_view(report: Report, view: &Value) -> Reply {
    let mut reply = Reply::from(report);
    reply.fields.extend(Reply::from_json("", true, view).fields);
    reply
}

/// The fields of a call in the types of the client.
impl Call {
    fn text(&self, name: &str) -> &str {
        self.fields[name].as_str().unwrap()
    }

    fn number<T: TryFrom<u64>>(&self, name: &str) -> Option<T> {
        Some(self.fields.get(name)?.as_u64().unwrap().try_into().ok().unwrap())
    }

    fn needed<T: TryFrom<u64>>(&self, name: &str) -> T {
        self.number(name).unwrap()
    }

    fn duration(&self, name: &str) -> Option<Duration> {
        self.number(name).map(Duration::from_millis)
    }

    fn flag(&self, name: &str) -> Option<bool> {
        self.fields.get(name).map(|flag| flag.as_bool().unwrap())
    }

    fn note(&self) -> &str {
        self.fields.get("note").map_or("", |note| note.as_str().unwrap())
    }

    fn reference(&self) -> Result<Reference, Error> {
        let got = self.text("reference").to_owned();
        got.parse().or(Err(Error::InvalidSetting { setting: "reference", got, allowed: "" }))
    }

    fn place(&self) -> Place {
        self.text("place").parse().unwrap()
    }

    fn items(&self, name: &str) -> Vec<(ProductKey, u32)> {
        let items = self.fields.get(name).into_iter().flat_map(|list| list.as_array().unwrap());
        let pair = |item: &Value| {
            (item["product"].as_str().unwrap().into(), item["quantity"].as_u64().unwrap() as u32)
        };
        items.map(pair).collect()
    }

    fn keys(&self) -> Vec<BuyerKey> {
        let keys = self.fields.get("keys").into_iter().flat_map(|list| list.as_array().unwrap());
        keys.map(|key| key.as_str().unwrap().parse().unwrap()).collect()
    }

    fn to_cart(&self) -> Cart {
        let text = |name: &str| self.fields.get(name).and_then(Value::as_str);
        let deals = self.fields["items"].as_array().unwrap().iter().filter(|it| it["deal"] == true);
        let cart = Cart::new(self.text("cart"), self.text("user"))
            .wait(self.flag("wait") == Some(true))
            .with_deals(deals.map(|item| item["product"].as_str().unwrap()))
            .items(self.items("items"))
            .with_note(self.note())
            .with_keys(self.keys())
            .hold_for(self.duration("hold_ms"));
        let mut cart = self.number("revision").into_iter().fold(cart, Cart::revision);
        self.number("tag").into_iter().for_each(|tag| cart.set_tag(tag));
        text("ticket").into_iter().fold(cart, Cart::with_tickets)
    }

    fn to_return(&self, whole: Return) -> Return {
        let request = whole
            .with_id(self.text("id"))
            .items(self.items("items"))
            .write_off(self.flag("write_off") == Some(true))
            .keep_limit(self.flag("keep_limit") == Some(true));
        if self.fields.contains_key("user") { request.user(self.text("user")) } else { request }
    }

    fn to_replacement(&self) -> Replacement {
        let request = match self.verb {
            Verb::Transfer => Replacement::transfer(self.text("order"), self.text("to")),
            _ => Replacement::exchange(self.text("order"), self.items("new_items")),
        };
        let request = (request.with_id(self.text("id")).items(self.items("items")))
            .write_off(self.flag("write_off") == Some(true))
            .keep_limit(self.flag("keep_limit").unwrap_or(matches!(self.verb, Verb::Transfer)))
            .with_keys(self.keys())
            .after_closing(self.flag("after_closing") == Some(true));
        if self.fields.contains_key("user") { request.user(self.text("user")) } else { request }
    }

    fn to_stock_change(&self) -> StockChange {
        StockChange::new(self.text("product"), self.needed("quantity")).with_key(self.text("id"))
    }

    fn to_put(&self) -> ProductPut {
        let put = match self.number("stock") {
            Some(stock) => ProductPut::new(self.text("product"), stock),
            None => ProductPut::existing(self.text("product")),
        };
        let put = if self.verb == Verb::ReuseName { put.reusing_name() } else { put };
        let terms = TermsChange {
            opens_ms: self.number("opens_ms"),
            closes_ms: self.number("closes_ms"),
            per_user_limit: self.number("per_user_limit"),
            hold_ms: self.number("hold_ms"),
        };
        put.terms(terms)
            .late_confirms(self.flag("late_confirms"))
            .hold_age_max(self.duration("hold_age_ms_max"))
    }
}
