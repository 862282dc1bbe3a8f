//! The requests of buyers, and the shop's own books of what they have got.

use std::collections::HashMap;

use sluice_client::outcome::Outcome;
use sluice_client::{
    BuyerKey, Cart, ClaimOutcome, Client, KeySecret, Place, Reference, Return, Ticket, TicketIssuer,
};
use sluice_protocol::report::{Report, ReportStatus};

use super::steps::{BuyerAction, BuyingWay, MINUTE, StepSide, YearOrder, YearPart, YearStep, sku};

pub const KEY_ID: u32 = 1;
pub const SHOP_SECRET: KeySecret = KeySecret([7; 32]);

#[derive(Clone, Copy, Debug, PartialEq)]
pub enum OrderStage {
    New,
    Waiting(Place),
    Refused,
    Held,
    Paid,
    Returned,
}

pub struct BookedOrder {
    order: YearOrder,
    /// `None` for a trial.
    pub part: Option<YearPart>,
    pub stage: OrderStage,
    /// The requests that have got units: the first one, and perhaps a change.
    accepted: Vec<OrderEdit>,
    /// That of the cart's last hold.
    reference: Option<Reference>,
}

/// What one request for units says.
#[derive(Clone)]
struct OrderEdit {
    /// Each product with its units.
    items: Vec<(usize, u32)>,
    revision: u64,
    ticket: Option<Ticket>,
}

#[derive(Default)]
pub struct YearBuyers(HashMap<u64, BookedOrder>);

impl YearBuyers {
    /// Returns each request that the step has made, with its answer.
    pub async fn act(
        &mut self,
        client: &Client,
        step: &YearStep,
        order: YearOrder,
        action: BuyerAction,
    ) -> Vec<(&'static str, Report)> {
        let part = (step.side == StepSide::Both).then_some(step.part);
        let new = BookedOrder {
            order,
            part,
            stage: OrderStage::New,
            accepted: Vec::new(),
            reference: None,
        };
        let booked = self.0.entry(order.number).or_insert(new);
        booked.order.lacks_revision = order.lacks_revision;
        booked.act(client, step, action).await
    }

    /// The units of the items for which `counts` is true. It gets their order and their product.
    pub fn units(&self, counts: impl Fn(&BookedOrder, usize) -> bool) -> u64 {
        let units_of = |order: &BookedOrder| -> u64 {
            let items = order.accepted.last().into_iter().flat_map(|edit| &edit.items);
            items.filter(|it| counts(order, it.0)).map(|it| u64::from(it.1)).sum()
        };
        self.0.values().map(units_of).sum()
    }

    /// The deadline that the node now has for an order which the shop has booked as held.
    pub async fn read_deadline(&self, client: &Client, order: YearOrder) -> Option<u64> {
        let held = self.0.get(&order.number).filter(|it| it.stage == OrderStage::Held)?;
        Some(client.order(held.id()).await.unwrap().unwrap().deadline_ms)
    }
}

impl BookedOrder {
    async fn act(
        &mut self,
        client: &Client,
        step: &YearStep,
        action: BuyerAction,
    ) -> Vec<(&'static str, Report)> {
        let YearOrder { user, tier, product, units, .. } = self.order;
        let name = step.part.name();
        match (action, self.stage) {
            (BuyerAction::Join, OrderStage::New | OrderStage::Waiting(_)) => {
                let outcome = client.join_line(name.as_str(), user, tier).await.unwrap();
                self.stage = OrderStage::Waiting(outcome.place().unwrap());
                assert_eq!(outcome.report().late, Some(false), "{step:?}");
                vec![("join", outcome.report())]
            }
            (BuyerAction::Claim, OrderStage::Waiting(place)) => {
                let outcome =
                    client.claim_ticket(name.as_str(), user, &place, units).await.unwrap();
                let mut answers = vec![("claim", outcome.report())];
                if let ClaimOutcome::Admitted { ticket, units, .. } = outcome {
                    self.order.units = units;
                    let request = if tier == 0 { "turn" } else { "member's turn" };
                    answers.push((request, self.hold(client, Some(ticket)).await));
                }
                answers
            }
            (BuyerAction::Hold, _) if tier > 0 => {
                let issuer = TicketIssuer::new(name.as_str(), KEY_ID, &SHOP_SECRET).unwrap();
                let ticket = issuer.issue(user, tier, step.time_ms..=step.time_ms + MINUTE);
                vec![("presale", self.hold(client, Some(ticket)).await)]
            }
            (BuyerAction::Hold, _) => vec![("hold", self.hold(client, None).await)],
            (BuyerAction::ComeEarly(opens_ms), _) => {
                let report = self.hold(client, None).await;
                assert_eq!(report.opens_ms, Some(opens_ms), "{step:?}: {report:?}");
                vec![("hold", report)]
            }
            (BuyerAction::MeetPause, _) => {
                let report = self.hold(client, None).await;
                assert_eq!(report.paused, Some(true), "{step:?}: {report:?}");
                vec![("paused hold", report)]
            }
            (BuyerAction::Add(other), OrderStage::Held) => {
                vec![("addition", self.change(client, vec![(product, units), (other, 1)]).await)]
            }
            (BuyerAction::Swap(other), OrderStage::Held) => {
                vec![("swap", self.change(client, vec![(other, units)]).await)]
            }
            (BuyerAction::CopyDuringHold, OrderStage::Held) => {
                vec![("copy", self.send_copy(client).await)]
            }
            (BuyerAction::CopyAfterPayment, OrderStage::Paid | OrderStage::Returned) => {
                let copy = self.send_copy(client).await;
                vec![("copy", copy), ("repeated payment", self.send_payment(client).await)]
            }
            (BuyerAction::BeginPayment, OrderStage::Held) => {
                let reference = self.reference.unwrap();
                vec![("notice", client.announce_payment(reference, false).await.unwrap().report())]
            }
            (BuyerAction::Pay, OrderStage::Held) if self.part.is_none() => {
                vec![("trial payment", self.pay(client).await)]
            }
            (BuyerAction::Pay, OrderStage::Held) => vec![("payment", self.pay(client).await)],
            (BuyerAction::PayLate, OrderStage::Held) => {
                vec![("late payment", self.pay(client).await)]
            }
            (BuyerAction::Return, OrderStage::Paid) => {
                vec![("return", self.take_back(client).await)]
            }
            _ => Vec::new(),
        }
    }

    async fn hold(&mut self, client: &Client, ticket: Option<Ticket>) -> Report {
        let items = vec![(self.order.product, self.order.units)];
        let edit = OrderEdit { items, revision: 1, ticket };
        let report = self.send(client, &edit).await;
        self.stage = if report.is_success { OrderStage::Held } else { OrderStage::Refused };
        self.accepted.extend(report.is_success.then_some(edit));
        report
    }

    async fn change(&mut self, client: &Client, items: Vec<(usize, u32)>) -> Report {
        let edit = OrderEdit { items, revision: 2, ..self.accepted[0] };
        let report = self.send(client, &edit).await;
        self.accepted.extend(report.is_success.then_some(edit));
        report
    }

    async fn send_copy(&mut self, client: &Client) -> Report {
        // Without the revision, the copy of an outdated request would change the hold back.
        let lacks_revision = self.order.lacks_revision || self.order.way == BuyingWay::Purchase;
        let edit = self.accepted[if lacks_revision { self.accepted.len() - 1 } else { 0 }].clone();
        let before = self.reference;
        let report = self.send(client, &edit).await;
        assert_eq!(self.reference, before, "a copy has a new reference: {:?}", self.order);
        report
    }

    async fn send(&mut self, client: &Client, edit: &OrderEdit) -> Report {
        let result = client.hold_cart(&self.cart(edit)).await.unwrap();
        self.reference = result.reference.or(self.reference);
        result.report()
    }

    async fn pay(&mut self, client: &Client) -> Report {
        let report = self.send_payment(client).await;
        assert_ne!(report.status, ReportStatus::Unknown, "{:?}: {report:?}", self.order);
        self.stage = if report.is_success { OrderStage::Paid } else { OrderStage::Refused };
        report
    }

    async fn send_payment(&self, client: &Client) -> Report {
        let reference = self.reference.unwrap();
        let payment = format!("payment-{}", self.order.number);
        client.settle_payment(reference, &payment, &[self.card()], false).await.unwrap().report()
    }

    async fn take_back(&mut self, client: &Client) -> Report {
        let request = Return::of_purchase(self.reference.unwrap());
        let request = request.with_id(format!("return-of-{}", self.id()));
        let report = client.return_units(&request).await.unwrap().report();
        assert!(report.is_success, "{:?}: {report:?}", self.order);
        self.stage = OrderStage::Returned;
        report
    }

    fn cart(&self, edit: &OrderEdit) -> Cart {
        let mut cart = Cart::new(format!("cart-{}", self.order.number), self.order.user)
            .items(edit.items.iter().map(|(product, units)| (sku(*product), *units)))
            .with_keys([self.card()]);
        if let Some(ticket) = edit.ticket {
            cart = cart.with_ticket(ticket);
        }
        match self.order.way {
            BuyingWay::Purchase => cart,
            BuyingWay::PurchaseWithRevisions => cart.revision(edit.revision),
        }
    }

    /// Two customers share each card.
    fn card(&self) -> BuyerKey {
        BuyerKey::new(&SHOP_SECRET.0, "card", &(self.order.user / 2).to_string()).unwrap()
    }

    fn id(&self) -> String {
        format!("cart-{}#1", self.order.number)
    }
}
