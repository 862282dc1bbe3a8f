//! Tells where a cart stands in its list, why a list offers nothing, and how a wait has ended.

use sluice_client::drop_calls::DropCalls;
use sluice_client::{Client, Error, LineView, ProductId, SaleName, UserId};
use sluice_protocol::DropRound;
use sluice_protocol::drops::{DropStatus, ListObstacle, ListSummary, WaitingCartView};
use sluice_protocol::waiting::ListStep;

use crate::words::SupportWords;

/// The last event of a waiting cart. The ledger does not keep it.
#[derive(Clone, Copy, Debug)]
pub struct EndedWait {
    /// Who has waited.
    pub user: UserId,
    /// The round of the list.
    pub round: DropRound,
    /// What the cart has waited for.
    pub product: ProductId,
    /// Its units.
    pub quantity: u64,
    /// An offer or a loss.
    pub step: ListStep,
    /// The time of the event.
    pub time_ms: u64,
}

/// The lists of a drop that have not ended. That of a trial is first.
///
/// # Errors
/// The cluster does not answer.
pub async fn read_lists(
    client: &Client,
    status: Option<&DropStatus>,
) -> Result<Vec<ListSummary>, Error> {
    match status {
        Some(DropStatus { name, terms: Some(terms), .. }) if terms.list().is_some() => {
            DropCalls { client, name: *name }.lists().await
        }
        _ => Ok(Vec::new()),
    }
}

/// Whether a draw of a round is that of a list, and not of a room. `open` is from [`read_lists`].
pub fn is_list_draw(draw: &LineView, open: &[ListSummary]) -> bool {
    // A round keeps an ended list only if it had carts. In a room, each join has a tier.
    (draw.tiers.is_empty() && draw.early_joins + draw.late_joins > 0)
        || open.iter().filter_map(|list| list.draw.view()).any(|own| own.id == draw.id)
}

/// Why no cart gets an offer, and what changes this.
pub fn explain_list_obstacle(obstacle: ListObstacle) -> &'static str {
    match obstacle {
        ListObstacle::NotOpen => "The offers begin at the public start of the drop.",
        ListObstacle::AwaitsBeacon => {
            "The raffle waits for the value of its beacon, and nobody can buy until an operator \
             passes it in."
        }
        ListObstacle::LacksSecret => {
            "A restore has lost the secret of the raffle. Apply the drop's file again, or save it \
             in the console."
        }
        ListObstacle::Drawing => "The raffle is being drawn. This takes a few seconds.",
        ListObstacle::Paused => "The drop is paused. Each cart keeps its place.",
        ListObstacle::HeldUp => {
            "An order system lags, the ledger or a disk is full, or a restore is not complete. \
             Ask an operator."
        }
        ListObstacle::TooLate => "The product has closed.",
        ListObstacle::NoUnits => "Too few units are free in the stock or in the quota.",
        ListObstacle::Promised => "Visitors of the waiting room come first for the free units.",
    }
}

/// One text for each cart of a user that waits now.
pub(crate) async fn tell_waiting_carts(
    client: &Client,
    user: UserId,
    words: &SupportWords<'_>,
) -> Result<Vec<String>, Error> {
    let mut told = Vec::new();
    for cart in (DropCalls { client, name: SaleName::NONE }).carts_of_user(user).await? {
        let lists = DropCalls { client, name: cart.round.drop }.lists().await?;
        let own = lists.iter().filter(|list| list.round == cart.round);
        let demand = own.flat_map(|list| &list.products).find(|it| it.product == cart.product);
        let mut text = tell_place(&cart, words);
        if let Some(obstacle) = demand.and_then(|demand| demand.obstacle) {
            text += &format!(" {}", explain_list_obstacle(obstacle));
        }
        told.push(text);
    }
    Ok(told)
}

impl EndedWait {
    pub(crate) async fn tell(
        &self,
        client: &Client,
        words: &SupportWords<'_>,
    ) -> Result<String, Error> {
        let product = client.product(self.product).await?.ok_or(Error::Unanswered)?.key();
        let end = match self.step {
            ListStep::Offered => "The cart then got its offer",
            ListStep::Withdrawn => "The cart was withdrawn, or got its units in another way",
            ListStep::CalledOff => "The drop was called off",
            ListStep::Banned => {
                "When it was next, the customer or a key such as the card was banned"
            }
            ListStep::LimitReached => "When it was next, the cart would have exceeded a limit",
            ListStep::Forgotten => "The customer was forgotten",
            _ => "The list ended before the cart got an offer",
        };
        Ok(format!(
            "Waited for {} × {product} in {} until {}. {end}.",
            self.quantity,
            words.round(self.round),
            words.time(self.time_ms)
        ))
    }
}

fn tell_place(view: &WaitingCartView, words: &SupportWords<'_>) -> String {
    let WaitingCartView { cart, quantity, product, .. } = view;
    let place = match view.ahead {
        None => "It learns its place at the draw".to_owned(),
        Some(ahead) => format!("It is number {} for this product", ahead + 1),
    };
    let round = words.round(view.round);
    format!("The cart {cart} waits for {quantity} × {product} in {round}. {place}.")
}
