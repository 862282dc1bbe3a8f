//! Answers "can this customer buy this now?". The ledger judges the purchase, and further reads
//! find the names for the sentences.

mod shortage;

use schemars::JsonSchema;
use serde::Serialize;
use sluice_client::{
    BanTerms, Client, Error, Opening, Product, ProductKey, RateLimit, Sale, Status, TicketFault,
    TurnStage, UserKey,
};
use sluice_protocol::drops::{DropStatus, ListObstacle, RoundView};
use sluice_protocol::report::ReportStatus;
use sluice_protocol::staff::{PurchaseItem, PurchaseReply};

use crate::drops::{front_round, read_status, selling_sale};
use crate::keys::UncheckedKeys;
use crate::limits::LimitingOrders;
use crate::lists::{explain_list_obstacle, read_lists, tell_waiting_carts};
use crate::refusals::{ToldRefusal, tell_refusals};
use crate::waiting::read_turn;
use crate::waiting::tell_stays;
use crate::words::{SupportWords, listed};

/// A purchase that somebody asks about.
#[derive(Clone, Debug)]
pub struct PurchaseQuestion {
    /// The customer.
    pub user: UserKey,
    /// The product.
    pub product: ProductKey,
    /// The units.
    pub quantity: u32,
    /// The tier of the customer, or 0.
    pub tier: u8,
}

/// Whether a customer can buy a product now, and why not.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
pub struct PurchaseExplanation {
    /// Whether a hold without keys would succeed.
    pub can_buy: bool,
    /// The kinds of keys, such as `card`, whose limit or ban can still refuse it.
    pub unchecked_keys: Vec<String>,
    /// The status that this hold would get, such as `reserved` or `limit_reached`.
    pub answer: String,
    /// One sentence for each obstacle that was found. The first is that of `answer`.
    pub obstacles: Vec<String>,
    /// The orders that count towards a limit which refuses.
    pub orders: Vec<String>,
    /// Sentences about what the answer assumes, and about the time in the waiting room.
    pub remarks: Vec<String>,
    /// Sentences about the last refusals of the customer that the leader still knows.
    pub refusals: Vec<String>,
    /// The ledger time at which the answer was true.
    pub time_ms: u64,
}

/// What the sentences of one explanation need.
struct JudgedPurchase<'a> {
    client: &'a Client,
    words: &'a SupportWords<'a>,
    user: UserKey,
    quantity: u32,
    product: Product,
    reply: PurchaseReply,
    sale: Option<Sale>,
    status: Option<DropStatus>,
    /// Whether the sale needs a ticket that nobody can issue.
    lacks_issuer: bool,
    /// Whether a turn allows units that no ticket covers. The ledger has judged a request without a
    /// cart, which has no turn.
    relies_on_turn: bool,
    /// What holds up the draw of waiting carts, for which all other buyers must wait.
    late_draw: Option<ListObstacle>,
}

impl PurchaseQuestion {
    /// Takes nothing, and writes nothing to the log. `None` if the product does not exist.
    /// Beside usual orders, the answer is about these, and the remarks explain the deal.
    ///
    /// # Errors
    /// The cluster does not answer.
    pub async fn explain(
        &self,
        client: &Client,
        words: &SupportWords<'_>,
    ) -> Result<Option<PurchaseExplanation>, Error> {
        let Some(mut usual) = self.explain_item(client, words, false).await? else {
            return Ok(None);
        };
        let found = client.availability(std::slice::from_ref(&self.product)).await?;
        let deal = found.into_iter().flatten().find_map(|found| found.deal);
        if let Some(deal) = deal.filter(|deal| deal.has_usual_orders)
            && let Some(asking) = self.explain_item(client, words, true).await?
        {
            usual.remarks.push(format!(
                "This is the answer for a usual order. An item that asks for the deal of {} {}.",
                words.round(deal.round),
                if asking.can_buy { "gets it" } else { "is refused" }
            ));
            usual.remarks.extend(asking.obstacles.into_iter().chain(asking.remarks));
        }
        let user = client.stored_user(&self.user).await?;
        usual.remarks.extend(tell_waiting_carts(client, user.id(), words).await?);
        Ok(Some(usual))
    }

    /// Like [`Self::explain`], for an item that asks for the deal.
    ///
    /// # Errors
    /// The cluster does not answer.
    pub async fn explain_deal(
        &self,
        client: &Client,
        words: &SupportWords<'_>,
    ) -> Result<Option<PurchaseExplanation>, Error> {
        self.explain_item(client, words, true).await
    }

    async fn explain_item(
        &self,
        client: &Client,
        words: &SupportWords<'_>,
        asks_deal: bool,
    ) -> Result<Option<PurchaseExplanation>, Error> {
        let user = client.stored_user(&self.user).await?;
        let Some(product) = client.product(&self.product).await? else { return Ok(None) };
        let quantity = self.quantity;
        let item =
            PurchaseItem::new(product.id, user.id(), quantity, self.tier).with_deal(asks_deal);
        let reply = client.judge_purchase(item).await?;
        let name = reply.sale;
        let sale = if name.is_valid() { client.sale(name.as_str()).await? } else { None };
        let lacks_issuer = match &sale {
            Some(sale) => lacks_issuer(client, sale).await?,
            None => false,
        };
        let status = read_status(client, name).await?;
        let relies_on_turn = reply.line_fault().is_some()
            && match read_turn(client, name, user.id()).await?.map(|turn| turn.stage) {
                Some(TurnStage::Ticket) => gives_turns(status.as_ref()),
                stage => stage == Some(TurnStage::Shopping),
            };
        let judged = JudgedPurchase {
            client,
            words,
            user,
            quantity,
            product,
            reply,
            sale,
            late_draw: read_late_draw(client, status.as_ref()).await?,
            status,
            lacks_issuer,
            relies_on_turn,
        };
        let orders = LimitingOrders::read(client, &judged.user, &reply, asks_deal).await?;
        let obstacles = judged.ticket_obstacle().into_iter().chain(judged.obstacle(&orders).await?);
        let obstacles: Vec<_> = obstacles.collect();
        let refusals = tell_refusals(client, judged.user.id(), words).await?;
        let keys = judged.unchecked_keys(&refusals).await?;
        Ok(Some(PurchaseExplanation {
            can_buy: obstacles.is_empty(),
            unchecked_keys: keys.kinds,
            answer: judged.answer().name().to_owned(),
            obstacles,
            orders: orders.names,
            remarks: [keys.remarks, judged.waiting().await?, judged.remarks()].concat(),
            refusals: refusals.into_iter().map(|refusal| refusal.sentence).collect(),
            time_ms: reply.answer.as_of().time_ms,
        }))
    }
}

fn gives_turns(status: Option<&DropStatus>) -> bool {
    status.and_then(|it| it.terms.as_ref()?.room).is_some_and(|room| room.added.turn_ms > 0)
}

async fn read_late_draw(
    client: &Client,
    status: Option<&DropStatus>,
) -> Result<Option<ListObstacle>, Error> {
    use ListObstacle::{AwaitsBeacon, Drawing, LacksSecret};
    let lists = read_lists(client, status).await?;
    let obstacle = lists.first().filter(|list| list.carts > 0).and_then(|list| list.obstacle);
    Ok(obstacle.filter(|obstacle| matches!(obstacle, AwaitsBeacon | LacksSecret | Drawing)))
}

async fn lacks_issuer(client: &Client, sale: &Sale) -> Result<bool, Error> {
    if !sale.settings.requires_ticket || !sale.keys.is_empty() {
        return Ok(false);
    }
    Ok(client.line(sale.name.as_str()).await?.is_none())
}

impl JudgedPurchase<'_> {
    fn answer(&self) -> ReportStatus {
        match self.reply.verdict.status() {
            _ if self.lacks_issuer || self.line_fault().is_some() => ReportStatus::BadTicket,
            Some(Status::Done) if self.late_draw.is_some() => ReportStatus::Unavailable,
            Some(Status::Done) => ReportStatus::Reserved,
            Some(Status::Queueing) => ReportStatus::Queueing,
            Some(Status::Invalid) => ReportStatus::Invalid,
            Some(Status::Full) | None => ReportStatus::Unavailable,
            Some(status) => ReportStatus::of_refusal(status),
        }
    }

    /// The round that the order would join.
    fn round(&self) -> Option<&RoundView> {
        self.status.as_ref().and_then(front_round)
    }

    /// Such as "drop summer".
    fn seller(&self) -> String {
        format!("{} {}", if self.round().is_some() { "drop" } else { "sale" }, self.reply.sale)
    }

    fn line_fault(&self) -> Option<TicketFault> {
        self.reply.line_fault().filter(|_| !self.relies_on_turn)
    }

    fn ticket_obstacle(&self) -> Option<String> {
        let user = &self.user;
        let seller = self.seller();
        if self.lacks_issuer {
            let lack = "needs a ticket, but has neither a waiting room nor a key to issue one";
            return Some(format!("The {seller} {lack}."));
        }
        Some(match self.line_fault()? {
            TicketFault::TooManyUnits => {
                format!("The waiting room of the {seller} has not promised these units to {user}.")
            }
            _ if gives_turns(self.status.as_ref()) => format!(
                "The waiting room of the {seller} has no turn under the name {user} now. A cart \
                 can still have one that the customer has got as a guest."
            ),
            _ => format!("{user} has no turn in the waiting room of the {seller} now."),
        })
    }

    async fn obstacle(&self, orders: &LimitingOrders) -> Result<Option<String>, Error> {
        let Self { user, words, reply, .. } = self;
        let verdict = reply.verdict;
        let product = self.product.key();
        Ok(Some(match verdict.status() {
            Some(Status::Done) => return Ok(self.raffle()),
            Some(Status::Banned) => {
                let until_ms = verdict.banned_until_ms();
                let terms =
                    BanTerms { until_ms, reason: verdict.ban_reason(), cancels_holds: false };
                format!("{user} {}.", words.ban(&terms))
            }
            Some(Status::NotOpen | Status::Closed) if self.product.is_capacity => {
                format!("{product} is a capacity, which is sold only as a part of other products.")
            }
            Some(Status::NotOpen) if verdict.is_paused() => self.pause(),
            Some(Status::NotOpen) => {
                let cause = self.foreign_part().await?.or_else(|| self.raffle());
                cause.unwrap_or_else(|| self.opening())
            }
            Some(Status::Closed) if self.product.retired => format!("{product} is no longer sold."),
            Some(Status::Closed) => self.closing(),
            Some(Status::LimitReached) => self.limit(&self.refusing_product().await?, orders),
            Some(Status::Insufficient | Status::SoldOut) => {
                self.shortage(&self.refusing_product().await?).await?
            }
            Some(Status::Queueing) => {
                "The order system has fallen behind, so all customers must wait.".to_owned()
            }
            Some(Status::Invalid) => "No order can have this many units.".to_owned(),
            _ => "Sluice sells to nobody at the moment. Ask an operator to check it.".to_owned(),
        }))
    }

    fn raffle(&self) -> Option<String> {
        Some(format!("Waiting carts come first. {}", explain_list_obstacle(self.late_draw?)))
    }

    fn pause(&self) -> String {
        let mut told = format!("Staff have paused the {}.", self.seller());
        if let Some(pause) = self.status.as_ref().and_then(|status| status.pause.as_ref()) {
            told += &format!(" The pause began at {}.", self.words.time(pause.since_ms));
            if !pause.message.is_empty() {
                told += &format!(" Their message: {}", pause.message);
            }
        }
        told
    }

    /// A bundle is not on sale while a drop without it sells one of its parts.
    async fn foreign_part(&self) -> Result<Option<String>, Error> {
        let now_ms = self.reply.answer.as_of().time_ms;
        for (part, _) in self.parts().await? {
            let status =
                read_status(self.client, selling_sale(self.client, part.id).await?).await?;
            if let Some(view) = status.as_ref().and_then(front_round)
                && view.round.drop != self.reply.sale
                && (view.begins_ms..view.closes_ms).contains(&now_ms)
            {
                return Ok(Some(format!(
                    "{} is not on sale while {} sells its part {}.",
                    self.product.key(),
                    self.words.round(view.round),
                    part.key()
                )));
            }
        }
        Ok(None)
    }

    fn opening(&self) -> String {
        let Self { user, words, .. } = self;
        let product = self.product.key();
        let opens_ms = Opening::from_field(self.reply.verdict.opens_ms()).time_ms();
        let is_unfinished = self.product.terms.schedule().opening() == Opening::Unfinished;
        let told = match (self.round(), opens_ms.map(|ms| words.time(ms))) {
            (Some(_), Some(time)) => format!("The {} sells {product} from {time}.", self.seller()),
            (Some(_), None) => format!("The {} has no start yet.", self.seller()),
            _ if is_unfinished => {
                format!("{product} is closed, because a change of its terms is not finished.")
            }
            (None, None) if self.sale.is_none() => format!(
                "{product} is closed outside drops, until staff open it with `sluice product open`."
            ),
            (None, None) => format!("Selling {product} is paused, or has no start yet."),
            (None, Some(time)) => format!("The sale of {product} begins at {time}."),
        };
        let testers = self.status.as_ref().map_or(&[][..], |status| &status.testers);
        if testers.is_empty() || testers.contains(&user.id()) {
            return told;
        }
        format!("{told} Staff are trying it now, and {user} is none of their testers.")
    }

    fn closing(&self) -> String {
        if let Some(ms) = self.status.as_ref().and_then(|status| status.called_off_ms) {
            return format!("The {} was called off at {}.", self.seller(), self.words.time(ms));
        }
        let round = self.round().map(|view| format!(" in {}", self.words.round(view.round)));
        format!(
            "The sale of {}{} ended at {}.{}",
            self.product.key(),
            round.unwrap_or_default(),
            self.words.time(self.reply.verdict.closes_ms()),
            self.next_slot()
        )
    }

    /// A sentence with a blank before it, or nothing.
    fn next_slot(&self) -> String {
        let next = self.status.as_ref().filter(|it| it.trial.is_none()).and_then(|it| it.following);
        let time = next.map(|slot| self.words.time(slot.opens_ms));
        time.map(|time| format!(" The next slot begins at {time}.")).unwrap_or_default()
    }

    fn limit(&self, part: &Product, orders: &LimitingOrders) -> String {
        let Self { user, reply, quantity, words, .. } = self;
        let limit = reply.verdict.limit();
        let owned = reply.verdict.user_units();
        if reply.verdict.key_kind().is_some() {
            let seller = self.seller();
            let time = reply.verdict.renews_ms().map(|ms| format!(" at {}", words.time(ms)));
            if time.is_none() && orders.round.is_some() {
                return format!(
                    "{user} has {owned} of {limit} allowed in all slots of the {seller}."
                );
            }
            return format!(
                "{user} has {owned} of {limit} allowed in the {seller} until its limit renews{}.",
                time.unwrap_or_default()
            );
        }
        let scope = match (reply.limiting_sale.is_valid(), orders.round) {
            (true, Some(round)) => format!("in {}", words.round(round)),
            (true, None) => format!("in the drop {}", reply.limiting_sale),
            (false, Some(round)) => format!("of {} in {}", part.key(), words.round(round)),
            (false, None) => format!("of {}", part.key()),
        };
        if reply.verdict.is_too_many_unpaid() {
            let names = match &orders.names[..] {
                [] => String::new(),
                names => format!(": {}", listed(names)),
            };
            return format!("{user} has {owned} of {limit} unpaid carts allowed {scope}{names}.");
        }
        let source = match (&orders.names[..], orders.units < owned) {
            ([], false) => String::new(),
            ([], true) => ", by earlier purchases".to_owned(),
            ([order], false) => format!(", by order {order}"),
            (names, false) => format!(", by the orders {}", listed(names)),
            (names, true) => format!(", by {} and by earlier purchases", listed(names)),
        };
        let excess = match owned < limit {
            true => format!(" {quantity} × {} would exceed this.", self.product.key()),
            false => String::new(),
        };
        format!("{user} has {owned} of {limit} allowed {scope}{source}.{excess}")
    }

    /// The components of the ordered product, each with its units.
    async fn parts(&self) -> Result<Vec<(Product, u32)>, Error> {
        if self.product.draws == 0 {
            return Ok(Vec::new());
        }
        Ok(self.client.draws(self.product.id).await?.unwrap_or_default())
    }

    async fn refusing_product(&self) -> Result<Product, Error> {
        self.client.product(self.reply.product()).await?.ok_or(Error::Unanswered)
    }

    /// There are none if the purchase fails anyway.
    async fn unchecked_keys(&self, refusals: &[ToldRefusal]) -> Result<UncheckedKeys, Error> {
        let mut keys = UncheckedKeys::default();
        if self.answer() != ReportStatus::Reserved {
            return Ok(keys);
        }
        keys.add_refusals(refusals);
        keys.add_limits(self.client, self.reply.sale).await?;
        for (part, _) in self.parts().await? {
            keys.add_limits(self.client, selling_sale(self.client, part.id).await?).await?;
        }
        Ok(keys)
    }

    async fn waiting(&self) -> Result<Vec<String>, Error> {
        let Some(sale) = &self.sale else { return Ok(Vec::new()) };
        let mut stays = tell_stays(self.client, self.user.id(), self.words).await?;
        stays.retain(|stay| stay.sale.as_deref() == Some(sale.name.as_str()));
        if stays.is_empty() && self.client.line(sale.name.as_str()).await?.is_some() {
            return Ok(vec![format!(
                "Nothing is known of {} in the waiting room. The customer may still have joined: \
                 as a guest, before a restart, or in a very large crowd.",
                self.user
            )]);
        }
        Ok(stays.into_iter().rev().flat_map(|stay| stay.sentences).collect())
    }

    fn remarks(&self) -> Vec<String> {
        let Some(settings) = self.sale.as_ref().map(|sale| sale.settings) else {
            return Vec::new();
        };
        let is_yes = self.answer() == ReportStatus::Reserved;
        let mut remarks = Vec::new();
        if self.reply.tier() > 0 {
            remarks.push(format!("This is the answer for tier {}.", self.reply.tier()));
        }
        if let Some(view) = self.round().filter(|_| is_yes) {
            remarks.push(format!("The order would belong to {}.", self.words.round(view.round)));
        }
        if is_yes && self.relies_on_turn {
            remarks
                .push("Only the cart of the turn gets units, and none promised to others.".into());
        } else if is_yes && settings.requires_ticket {
            remarks.push("The shop must send the customer's ticket with the order.".to_owned());
        }
        if is_yes && [settings.user_rate, settings.sale_rate] != [RateLimit::NONE; 2] {
            remarks.push("If too many requests come at once, the customer must try again.".into());
        }
        remarks
    }
}
