//! What staff do to all doors of a sale. Each function can be repeated after an interruption.

use std::collections::BTreeSet;
use std::time::Duration;

use sluice_client::drop_calls::DropCalls;
use sluice_client::outcome::Outcome;
use sluice_client::{
    Client, LineChange, LineOutcome, Product, SaleChange, SaleName, TermsChange, UserKey,
};
use sluice_protocol::door::BULLETINS_MAX;
use tokio::time::sleep;

use crate::address::Subscriber;
use crate::bulletin::{Bulletin, BulletinKind, BulletinReader};
use crate::cluster::EXCHANGE_INTERVAL;
use crate::error::DoorError;
pub use crate::limits::AddressBan;
use crate::limits::BanTable;
use crate::room::{RoomFacts, RoomLines, RoomPhase, named_base};
use crate::seats::SeatNames;
use crate::visitor::{DoorKeys, KeptPlace, SealPurpose};

/// All doors react to a bulletin within this time.
const REACTION: Duration = Duration::from_secs(1);

/// Whether the sale has stock, and a line that is on. [`switch_off`] then lets anybody buy.
///
/// # Errors
/// As [`switch_off`].
pub async fn guards_stock(client: &Client, sale: &str) -> Result<bool, DoorError> {
    Ok(seats_of(client, sale).await?.is_none() && client.line(sale).await?.is_some())
}

/// Whether the room counts visitors, in place of giving tickets.
///
/// # Errors
/// The cluster does not answer.
pub async fn counts_visitors(client: &Client, sale: &str) -> Result<bool, DoorError> {
    Ok(seats_in(&RoomFacts::read(client, sale).await?).is_some())
}

/// Whether the sale has a room, which may be off.
///
/// # Errors
/// The cluster does not answer.
pub async fn has_room(client: &Client, sale: &str) -> Result<bool, DoorError> {
    Ok(client.room(sale).await?.is_some())
}

/// Lets everybody pass.
///
/// # Errors
/// The sale does not exist, or the cluster refuses a step.
pub async fn switch_off(client: &Client, sale: &str) -> Result<(), DoorError> {
    if let Some(seats) = seats_of(client, sale).await? {
        let closes_ms = Some(seats.at.time_ms);
        return done(
            &client
                .change_terms(seats.id, TermsChange { closes_ms, ..TermsChange::default() })
                .await?,
        );
    }
    match client.switch_room_off(sale).await? {
        // Staff have removed the room, and the tickets are still required.
        LineOutcome::UnknownLine { .. } => {
            let optional = SaleChange { requires_ticket: Some(false), ..SaleChange::default() };
            done(&client.put_sale(sale, optional).await?)
        }
        outcome => done(&outcome),
    }
}

/// Makes visitors wait again. A sale with stock and without a line gets a new one.
///
/// # Errors
/// As [`switch_off`].
pub async fn switch_on(client: &Client, sale: &str) -> Result<(), DoorError> {
    match seats_of(client, sale).await? {
        Some(seats) => {
            let terms = TermsChange { closes_ms: Some(0), ..TermsChange::default() };
            done(&client.change_terms(seats.id, terms).await?)
        }
        None => done(&client.put_line(sale, LineChange::default()).await?),
    }
}

/// Joins the trial of a drop for a tester. Returns the path with which a browser gets this place.
///
/// # Errors
/// No trial with a waiting room runs, the user is not its tester, or the cluster refuses the join.
pub async fn trial_path(client: &Client, sale: &str, user: &UserKey) -> Result<String, DoorError> {
    let keys = keys_of(client, sale).await?;
    let facts = RoomFacts::read(client, sale).await?;
    let trial =
        facts.lines().filter(|it| it.is_trial(it.joined_by(Some(user.id()), 0).line.state.id));
    let no_trial = || {
        DoorError::Refused(format!(
            "{sale} has no trial with a waiting room for {user}: see `sluice drop show {sale}`"
        ))
    };
    let (lines, keys) = trial.zip(keys).ok_or_else(no_trial)?;
    let outcome = client.join_line(sale, user, 0).await?;
    done(&outcome)?;
    let place =
        outcome.place().filter(|it| lines.is_trial(it.claims().line_id)).ok_or_else(no_trial)?;
    let kept = KeptPlace { visitor: user.to_string(), place, was_admitted: false };
    Ok(format!("{}try?{}", named_base(sale), kept.seal_for(SealPurpose::Trial, &keys)))
}

/// Whether the sale is a drop with a waiting room.
///
/// # Errors
/// The cluster does not answer.
pub async fn has_draws(client: &Client, sale: &str) -> Result<bool, DoorError> {
    Ok(RoomFacts::read(client, sale).await?.lines().is_some_and(RoomLines::is_drop))
}

/// What the doors of a sale say about themselves.
#[derive(Clone, Debug)]
pub struct DoorSurvey {
    /// The phase in the public state, such as `admitting` or `off`.
    pub phase: &'static str,
    /// The number of doors that run.
    pub doors: usize,
    /// The active and the allowed visitors, if the shop keeps its stock elsewhere.
    pub visitors: Option<[u64; 2]>,
    /// The bans in force, sorted by address.
    pub bans: Vec<AddressBan>,
    /// The time of the cluster.
    pub now_ms: u64,
}

/// Asks the doors of a sale. It takes a second.
///
/// # Errors
/// The sale does not exist, or the cluster does not answer.
pub async fn survey(client: &Client, sale: &str) -> Result<DoorSurvey, DoorError> {
    let mut reader = reader_of(client, sale).await?;
    let asked_ms = read_clock(&mut reader_of(client, sale).await?, sale).await?;
    let mut own = vec![Bulletin::new(BulletinKind::Hello, asked_ms)];
    let bans = BanTable::default();
    let mut doors = BTreeSet::new();
    let now_ms = loop {
        let exchanged = reader.exchange(&std::mem::take(&mut own)).await?;
        let exchanged = exchanged.ok_or_else(|| unknown_sale(sale))?;
        for bulletin in &exchanged.news {
            if bulletin.kind() == Some(BulletinKind::Ban) {
                bans.merge(AddressBan::from_bulletin(bulletin));
            }
            // The clock of a door can be a little behind.
            if bulletin.kind() == Some(BulletinKind::Alive)
                && bulletin.time_ms.get() + 500 > asked_ms
            {
                doors.insert(bulletin.sender.get());
            }
        }
        let now_ms = exchanged.reply.clock_ms.get();
        if exchanged.reply.bulletins().len() < BULLETINS_MAX {
            if now_ms > asked_ms + REACTION.as_millis() as u64 {
                break now_ms;
            }
            sleep(EXCHANGE_INTERVAL).await;
        }
    };
    let mut bans: Vec<_> = bans.all().into_iter().filter(|ban| now_ms < ban.until_ms).collect();
    bans.sort_by_key(|ban| ban.address);
    let facts = RoomFacts::read(client, sale).await?;
    let mut visitors = None;
    if let Some(seats) = seats_in(&facts) {
        let active = count_visitors(client, sale, &seats).await?;
        visitors = Some([active, seats.stock - seats.shortfall]);
    }
    Ok(DoorSurvey {
        phase: RoomPhase::into(facts.phase()),
        doors: doors.len(),
        visitors,
        bans,
        now_ms,
    })
}

/// Lifts the ban of an address at all doors, and forgets its earlier ones. Returns whether it had
/// a ban.
///
/// # Errors
/// As [`survey`].
pub async fn lift_ban(client: &Client, sale: &str, address: Subscriber) -> Result<bool, DoorError> {
    let find = |survey: &DoorSurvey| survey.bans.iter().find(|ban| ban.address == address).copied();
    let before = survey(client, sale).await?;
    let Some(ban) = find(&before) else { return Ok(false) };
    let lift = AddressBan::lifted(address, before.now_ms.max(ban.since_ms + 1));
    reader_of(client, sale).await?.exchange(&[lift.to_bulletin()]).await?;
    match find(&survey(client, sale).await?) {
        None => Ok(true),
        Some(_) => Err(DoorError::Refused(format!(
            "{address} still has a ban. It may exceed its limit again: see `sluice door show`"
        ))),
    }
}

pub(crate) async fn reader_of(client: &Client, sale: &str) -> Result<BulletinReader, DoorError> {
    let name = SaleName::new(sale).ok_or_else(|| unknown_sale(sale))?;
    let mut reader = BulletinReader::new(client.clone(), name);
    reader.has_ended = DropCalls { client, name }.ended().await?.is_some();
    Ok(reader)
}

pub(crate) async fn keys_of(client: &Client, sale: &str) -> Result<Option<DoorKeys>, DoorError> {
    let exchanged = reader_of(client, sale).await?.exchange(&[]).await?;
    Ok(DoorKeys::from_reply(&exchanged.ok_or_else(|| unknown_sale(sale))?.reply))
}

pub(crate) fn unknown_sale(sale: &str) -> DoorError {
    DoorError::Refused(format!("the drop {sale} does not exist: see `sluice drop list`"))
}

pub(crate) fn ended_drop(sale: &str) -> DoorError {
    DoorError::Refused(format!(
        "the drop {sale} is over, and only its name is left: remove it from the door's rules, or \
         apply a new drop with this name"
    ))
}

async fn read_clock(reader: &mut BulletinReader, sale: &str) -> Result<u64, DoorError> {
    Ok(reader.exchange(&[]).await?.ok_or_else(|| unknown_sale(sale))?.reply.clock_ms.get())
}

/// It includes those who have returned to a full shop.
pub(crate) async fn count_visitors(
    client: &Client,
    sale: &str,
    seats: &Product,
) -> Result<u64, DoorError> {
    let extra = client.product(SeatNames::of(sale).extra).await?;
    Ok(seats.held + extra.map_or(0, |extra| extra.held))
}

async fn seats_of(client: &Client, sale: &str) -> Result<Option<Product>, DoorError> {
    match RoomFacts::read(client, sale).await? {
        RoomFacts::Unknown | RoomFacts::NoSale => Err(unknown_sale(sale)),
        RoomFacts::Ended(_) => Err(ended_drop(sale)),
        facts => Ok(seats_in(&facts)),
    }
}

fn seats_in(facts: &RoomFacts) -> Option<Product> {
    facts.lines()?.front().seats
}

pub(crate) fn done(outcome: &impl Outcome) -> Result<(), DoorError> {
    let report = outcome.report();
    if report.is_success {
        return Ok(());
    }
    Err(DoorError::Refused(report.explanation().to_owned()))
}
