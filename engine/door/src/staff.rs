//! What staff do to all doors of a sale. Each function can be repeated after an interruption.

use std::time::Duration;

use sluice_client::drop_calls::DropCalls;
use sluice_client::outcome::Outcome;
use sluice_client::{
    Client, Count, Error, LineChange, LineOutcome, Product, ProductPut, RateLimit, SaleChange,
    SaleName, TermsChange, UserKey,
};
use sluice_protocol::door::{BULLETINS_MAX, CHECKS_JOINS, HAS_CAPTCHA, HAS_LOGIN_PAGE};
use sluice_protocol::limits::LINE_PERIOD_MS_MAX;
use tokio::time::{Instant, sleep};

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

/// A short wave admits waiting visitors soon. A ticket is only needed until its page asks again.
const SEATS_WAVE_MS: u32 = 3000;
const SEATS_TICKET_MS: u32 = 30_000;

/// Without a puzzle, an address gets this part of the seats, and at least those of a household.
const ADDRESS_SHARES: u32 = 10;
const ADDRESS_SEATS_MIN: u32 = 4;

/// The limits of a room for a shop that keeps its stock elsewhere.
#[derive(Clone, Copy, Debug)]
pub struct RoomCapacity {
    /// The most visitors who are active at once.
    pub visitors: u32,
    /// The rate of admissions.
    pub rate: RateLimit,
    /// A visitor who sends no request for this long is no longer active.
    pub idle: Duration,
}

/// Creates such a room, or changes its limits. Returns the number of active visitors.
///
/// # Errors
/// The sale has products of its own, or the cluster refuses a step.
pub async fn set_capacity(
    client: &Client,
    sale: &str,
    capacity: RoomCapacity,
) -> Result<u64, DoorError> {
    let names = SeatNames::of(sale);
    if SaleName::new(&names.entrance).is_none() {
        return Err(DoorError::Setting("choose a name of at most 27 characters".to_owned()));
    }
    let products = client.sale_products(sale).await?.unwrap_or_default();
    if products.iter().any(|product| product.key().text() != Some(&names.turns)) {
        return Err(DoorError::Refused(format!(
            "the drop {sale} has products, so its stock decides how many visitors enter. Change \
             its rate with `sluice room put`, or choose another name"
        )));
    }
    let seats = put_seats(client, &names, capacity).await?;

    done(&client.put_product_with(ProductPut::unlimited(&names.turns)).await?)?;
    let turns = find_product(client, &names.turns).await?;
    if turns.draws == 0 {
        done(&client.set_draws(turns.id, &[(seats.id.into(), 1)]).await?)?;
    }
    done(&client.put_sale(sale, SaleChange::default()).await?)?;
    done(&client.add_sale_products(sale, &[turns.id]).await.remove(0)?)?;
    let RateLimit { requests, period_ms, .. } = capacity.rate;
    let per_minute =
        (u64::from(requests) * 60_000).checked_div(period_ms.into()).unwrap_or(u64::MAX);
    let old = client.line(sale).await?.map(|line| line.state.settings);
    // A ticket must also last until the rate allows the next seat.
    let gap_ms = period_ms.checked_div(requests).unwrap_or(0);
    let ticket_ms = SEATS_TICKET_MS.saturating_add(gap_ms).min(LINE_PERIOD_MS_MAX);
    let line = LineChange {
        rate_per_minute: Some(per_minute.clamp(1, u32::MAX.into()) as u32),
        wave_ms: old.is_none().then_some(SEATS_WAVE_MS),
        ticket_ms: old.is_none_or(|old| old.ticket_ms <= gap_ms).then_some(ticket_ms),
        announcement: None,
    };
    done(&client.put_line(sale, line).await?)?;
    if client.sale(sale).await?.is_some_and(|it| it.settings.schedule().is_unscheduled()) {
        done(&client.open_sale(sale).await?)?;
    }
    count_visitors(client, sale, &seats).await
}

/// The present [`RoomCapacity::idle`] of a room, if it exists.
///
/// # Errors
/// The cluster does not answer.
pub async fn idle_time(client: &Client, sale: &str) -> Result<Option<Duration>, DoorError> {
    let seats = client.product(SeatNames::of(sale).seats).await?;
    Ok(seats.map(|seats| Duration::from_millis(seats.terms.hold_ms.into())))
}

async fn put_seats(
    client: &Client,
    names: &SeatNames,
    capacity: RoomCapacity,
) -> Result<Product, DoorError> {
    let hold_ms = Some(capacity.idle.as_millis().try_into().unwrap_or(u32::MAX));
    let put = match client.product(&names.seats).await? {
        Some(_) => ProductPut::existing(&names.seats),
        None => ProductPut::new(&names.seats, 0),
    };
    let share = (capacity.visitors / ADDRESS_SHARES).max(ADDRESS_SEATS_MIN);
    for (put, per_user_limit) in [(put, Some(share)), (ProductPut::unlimited(&names.extra), None)] {
        let put = put
            .terms(TermsChange { hold_ms, per_user_limit, ..TermsChange::default() })
            .late_confirms(false)
            .hold_age_max(Duration::from_millis(DoorKeys::LIFE_MS));
        done(&client.put_product_with(put).await?)?;
    }
    // No seat is ever sold, so a count sets the whole stock. Active visitors keep theirs.
    done(&client.set_count(Count::new(&names.seats, capacity.visitors)).await?)?;
    let seats = find_product(client, &names.seats).await?;
    let rate = SaleChange { sale_rate: Some(capacity.rate), ..SaleChange::default() };
    done(&client.put_sale(&names.entrance, rate).await?)?;
    done(&client.add_sale_products(&names.entrance, &[seats.id]).await.remove(0)?)?;
    done(&client.open_sale(&names.entrance).await?)?;
    Ok(seats)
}

/// Whether the sale has stock, and a line that is on. [`switch_off`] then lets anybody buy.
///
/// # Errors
/// As [`switch_off`].
pub async fn guards_stock(client: &Client, sale: &str) -> Result<bool, DoorError> {
    Ok(seats_of(client, sale).await?.is_none() && client.line(sale).await?.is_some())
}

/// Whether the sale has a line that keeps its places and tickets while it is off. Servers of
/// earlier releases can only remove one.
///
/// # Errors
/// The cluster does not answer.
pub async fn keeps_line(client: &Client, sale: &str) -> Result<bool, DoorError> {
    Ok(client.room(sale).await?.is_some())
}

/// Lets everybody pass. If it must remove the line, the admitted visitors first get the time to use
/// their tickets, and `progress` gets the number of these.
///
/// # Errors
/// The sale does not exist, or the cluster refuses a step.
pub async fn switch_off(
    client: &Client,
    sale: &str,
    progress: impl FnMut(u64),
) -> Result<(), DoorError> {
    if let Some(seats) = seats_of(client, sale).await? {
        let closes_ms = Some(seats.at.time_ms);
        return done(
            &client
                .change_terms(seats.id, TermsChange { closes_ms, ..TermsChange::default() })
                .await?,
        );
    }
    match client.switch_room_off(sale).await {
        Ok(LineOutcome::UnknownLine { .. }) => {}
        Err(Error::NeedsUpgrade) => drain_and_remove_line(client, sale, progress).await?,
        outcome => return done(&outcome?),
    }
    let optional = SaleChange { requires_ticket: Some(false), ..SaleChange::default() };
    done(&client.put_sale(sale, optional).await?)
}

async fn drain_and_remove_line(
    client: &Client,
    sale: &str,
    mut progress: impl FnMut(u64),
) -> Result<(), DoorError> {
    let mut reader = reader_of(client, sale).await?;
    let began = Instant::now();
    while let Some(line) = client.line(sale).await? {
        let now_ms = read_clock(&mut reader, sale).await?;
        reader.exchange(&[Bulletin::new(BulletinKind::Draining, now_ms)]).await?;
        let state = line.state;
        // The tickets of a line that stands still never expire, and nobody can use them.
        let is_over = state.phase == sluice_client::LinePhase::Closed;
        let is_empty = state.tickets + state.applicants == 0 && state.wave_ends_ms == 0;
        if began.elapsed() > REACTION && (is_empty || is_over) {
            done(&client.remove_line(sale).await?)?;
            break;
        }
        progress(state.tickets + state.applicants);
        sleep(REACTION / 4).await;
    }
    Ok(())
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
    /// Those of earlier releases, which cannot enforce the settings of a drop.
    pub older_doors: usize,
    /// Those of the others that have no captcha.
    pub doors_without_captcha: usize,
    /// Those of the others that have no login page.
    pub doors_without_login: usize,
    /// Those of the others that have neither.
    pub doors_without_either: usize,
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
    let mut doors = std::collections::BTreeMap::new();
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
                doors.insert(bulletin.sender.get(), bulletin.level);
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
    let without =
        |bits: u8| doors.values().filter(|it| **it & (CHECKS_JOINS | bits) == CHECKS_JOINS).count();
    Ok(DoorSurvey {
        phase: RoomPhase::into(facts.phase()),
        doors: doors.len(),
        older_doors: doors.len() - without(0),
        doors_without_captcha: without(HAS_CAPTCHA),
        doors_without_login: without(HAS_LOGIN_PAGE),
        doors_without_either: without(HAS_CAPTCHA | HAS_LOGIN_PAGE),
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
async fn count_visitors(client: &Client, sale: &str, seats: &Product) -> Result<u64, DoorError> {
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

async fn find_product(client: &Client, name: &str) -> Result<Product, DoorError> {
    let missing = || DoorError::Refused(format!("the product {name} has disappeared"));
    client.product(name).await?.ok_or_else(missing)
}

pub(crate) fn done(outcome: &impl Outcome) -> Result<(), DoorError> {
    let report = outcome.report();
    if report.is_success {
        return Ok(());
    }
    Err(DoorError::Refused(report.explanation().to_owned()))
}
