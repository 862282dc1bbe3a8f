//! Tells what is known of a customer's time in the waiting rooms. A node can have lost any step, so
//! no sentence concludes from a missing one that it has not happened.

use schemars::JsonSchema;
use serde::Serialize;
use sluice_client::{Client, Error, SaleName, Status, TurnStage, UserId, UserTurn};
use sluice_protocol::line::LinePhase;
use sluice_protocol::sale::NOT_SCHEDULED;
use sluice_protocol::staff::{VisitReply, VisitStep};

use crate::words::SupportWords;

/// What a customer has done in one line. Each draw of a drop has its own.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub(crate) struct ToldStay {
    /// The drop or the sale. `None` if it is no longer known.
    pub(crate) sale: Option<String>,
    /// The oldest comes first.
    pub(crate) sentences: Vec<String>,
}

pub(crate) async fn tell_stays(
    client: &Client,
    user: UserId,
    words: &SupportWords<'_>,
) -> Result<Vec<ToldStay>, Error> {
    let visits = client.line_visits(user).await?;
    let mut stays = Vec::new();
    for rows in visits.chunk_by(is_same_line) {
        let mut sentences: Vec<_> =
            rows.iter().filter_map(|it| tell_step(it, rows, words)).collect();
        if has_step(rows, VisitStep::Waits) || has_step(rows, VisitStep::HasClaimed) {
            sentences.extend(tell_standstill(client, &rows[0]).await?.map(str::to_owned));
        }
        let sale = rows[0].sale;
        let last_ticket = visits
            .iter()
            .filter(|it| it.sale == sale && it.step() == Some(VisitStep::GotTicket))
            .max_by_key(|it| it.time_ms());
        if last_ticket.is_some_and(|it| is_same_line(it, &rows[0])) {
            let turn = read_turn(client, sale, user).await?;
            sentences.extend(turn.and_then(|turn| tell_turn(turn, words)));
        }
        stays.push(ToldStay { sale: sale.is_valid().then(|| sale.to_string()), sentences });
    }
    Ok(stays)
}

/// `None` without a sale.
pub(crate) async fn read_turn(
    client: &Client,
    sale: SaleName,
    user: UserId,
) -> Result<Option<UserTurn>, Error> {
    if !sale.is_valid() {
        return Ok(None);
    }
    client.turn(sale.as_str(), user).await.map(Some)
}

/// What has become of the cart that has used a ticket.
fn tell_turn(turn: UserTurn, words: &SupportWords<'_>) -> Option<String> {
    let time = words.time(turn.time_ms);
    Some(match turn.stage {
        TurnStage::Shopping => format!("The turn goes on, and its cart can grow until {time}."),
        TurnStage::Holding => format!("The turn is over, but its cart can be paid until {time}."),
        TurnStage::Paid => format!("The cart of this turn was paid at {time}."),
        TurnStage::Over => format!("The turn ended at {time}, and its cart holds nothing."),
        _ => return None,
    })
}

fn is_same_line(row: &VisitReply, next: &VisitReply) -> bool {
    row.line_id() == next.line_id()
}

fn has_step(rows: &[VisitReply], step: VisitStep) -> bool {
    rows.iter().any(|row| row.step() == Some(step))
}

fn tell_step(row: &VisitReply, all: &[VisitReply], words: &SupportWords<'_>) -> Option<String> {
    use VisitStep::*;
    let time = words.time(row.time_ms());
    let number = row.number();
    let has_ended_turn = [UsedTicket, GaveAway, Left].iter().any(|step| has_step(all, *step));
    Some(match row.step()? {
        JoinedEarly => format!("Joined the waiting room at {time}, in time for the draw."),
        JoinedLate => format!(
            "Joined the waiting room at {time}, as number {number} of those who came too late \
             for the draw."
        ),
        GotEarlyPlace | GotLatePlace => {
            format!("Took over the place of a guest or of another customer at {time}.")
        }
        GotTicket => format!("Got a turn at {time}, with a ticket until {}.", words.time(number)),
        UsedTicket => format!("Used the turn for an order at {time}."),
        GaveAway => format!("Passed the place on to another account at {time}."),
        Left => format!("Gave up the turn at {time}."),
        TurnedAway => {
            format!("The waiting room turned the customer away at {time}: {}.", cause_of(number))
        }
        AwaitsDraw if number == NOT_SCHEDULED => {
            "Waits for the draw, which has no time yet.".into()
        }
        AwaitsDraw => format!("Waits for the draw at {}.", words.time(number)),
        Waits if number <= 1 => "Is waiting, and is among the next.".into(),
        Waits => format!("Is waiting, with about {number} places ahead."),
        IsCalled => "Is being called, and the waiting page has not answered yet.".into(),
        HasClaimed => "Has answered the call, and waits for a ticket.".into(),
        HasTicket => format!("Has the turn now, and can order until {}.", words.time(number)),
        CanReturn => {
            "Has missed the turn, and still gets one by opening the waiting page soon.".into()
        }
        IsPassed if has_ended_turn => return None,
        IsPassed if has_step(all, GotTicket) => {
            "The ticket has ended, and no order with it is known. The customer must join again."
                .into()
        }
        IsPassed => {
            "The waiting room has passed this place, and no ticket is known. A customer without \
             an order has missed the turn, and must join again."
                .into()
        }
        LineEnded if has_ended_turn || has_step(all, GotTicket) => {
            "This waiting room has closed.".into()
        }
        LineEnded => "This waiting room has closed, and no turn of the customer is known.".into(),
    })
}

fn cause_of(status: u64) -> &'static str {
    match Status::from_byte(status as u8) {
        Some(Status::Banned) => "the customer was banned",
        Some(Status::LimitReached) => "the customer had all units that the limits allow",
        Some(Status::Closed) => "the waiting room had closed",
        _ => "the turn was over",
    }
}

async fn tell_standstill(client: &Client, row: &VisitReply) -> Result<Option<&'static str>, Error> {
    let line = client.line(row.sale.as_str()).await?.map(|line| line.state);
    Ok(match line.filter(|line| line.id == row.line_id()).map(|line| line.phase) {
        Some(LinePhase::Paused) => {
            Some("The waiting room is paused, and everybody keeps their place.")
        }
        Some(LinePhase::AllTaken) => Some("The waiting room stands still until units become free."),
        Some(LinePhase::NoStock) => {
            Some("The waiting room stands still, because all units are sold.")
        }
        _ => None,
    })
}
