//! The two tasks that keep a door current: one reads its rooms, and one exchanges bulletins.
//! While the cluster is away, the door keeps what it knows.

use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use futures_util::future::join_all;
use sluice_client::drop_calls::DropCalls;
use sluice_client::{Error, ReservationId, SaleName, ServerAttempt, ServerFailure};
use sluice_protocol::door::{BULLETINS_MAX, CHECKS_JOINS, HAS_CAPTCHA, HAS_LOGIN_PAGE};
use tokio::time::sleep;

use crate::bulletin::{Bulletin, BulletinKind, BulletinReader, Exchanged, new_sender};
use crate::door::Door;
use crate::limits::AddressBan;
use crate::room::{Room, RoomFacts, RoomPhase, RoomView};
use crate::seats::extend_seats;

const READ_INTERVAL: Duration = Duration::from_millis(250);
pub(crate) const EXCHANGE_INTERVAL: Duration = Duration::from_millis(100);

/// The time between two signs of life, in milliseconds.
const ALIVE_INTERVAL_MS: u64 = 500;

/// A door or a command that is silent for this many milliseconds has ended.
const SILENCE_MS: u64 = 3000;

/// The part of an exchange that is kept for the bulletins of its own room.
const ROOM_BULLETINS_MIN: usize = 16;

/// A client never changes its cluster, because a wrong address could lead to one with other stock.
pub(crate) const REPLACED_ADVICE: &str = "The servers now belong to another cluster, so nobody \
    new is admitted. If you have restored the cluster, restart this door.";

pub(crate) async fn follow_rooms(door: Arc<Door>) {
    loop {
        let rules = door.rules.load_full();
        join_all(rules.rooms.iter().map(|room| read_room(&door, room))).await;
        sleep(READ_INTERVAL).await;
    }
}

async fn read_room(door: &Door, room: &Room) {
    let sale = &room.sale;
    let mut read = RoomFacts::read(&door.client, sale).await;
    // A new drop can take the name between the requests of a read, which must not close its paths.
    let has_ended = room.view.load().facts.has_ended();
    if has_ended && read.as_ref().is_ok_and(|facts| facts.phase() == RoomPhase::NotReady) {
        read = RoomFacts::read(&door.client, sale).await;
    }
    note_cluster(door, read.as_ref().err());
    // With a line and without its keys, the door would be unhealthy until the next exchange.
    if matches!(read, Ok(RoomFacts::Line(_) | RoomFacts::Off(_))) && room.keys.load().is_none() {
        _ = fetch_keys(door, room).await;
    }
    let offers_products =
        |facts: &RoomFacts| room.options().offers_products.unwrap_or_else(|| facts.has_sizes());
    if let Ok(facts) = &mut read {
        let calls = DropCalls { client: &door.client, name: room.name };
        let earlier = room.view.load_full();
        facts.add_offer_terms(calls, &earlier.facts).await;
        if offers_products(facts) {
            facts.add_titles(calls, &earlier.facts).await;
        }
    }
    let missing = read.as_ref().ok().and_then(|facts| missing_flag(door, facts));
    let report = match &read {
        Ok(_) if let Some(flag) = missing => {
            format!("visitors cannot join {sale}, because its file needs a door with {flag}")
        }
        Ok(facts) => describe(facts, sale),
        Err(error) => format!("cannot read the drop {sale}, so nobody new is admitted: {error}"),
    };
    let is_away = read.is_err();
    let was_away = room.is_cluster_away.swap(is_away, Ordering::Relaxed);
    let mut last_report = room.last_report.lock();
    if report != *last_report && !(is_away && was_away) {
        match &read {
            Ok(RoomFacts::Line(_) | RoomFacts::Ended(_)) if missing.is_none() => {
                tracing::info!("{report}");
            }
            _ => tracing::warn!("{report}"),
        }
    }
    *last_report = report;
    let now_ms = door.clock.now().ms;
    let facts = read.unwrap_or_else(|_| room.view.load().facts.clone());
    let offers_products = offers_products(&facts);
    let view = RoomView::new(facts, is_away, offers_products, now_ms);
    keep_seats_in_standstill(door, room, &view, now_ms);
    room.view.store(Arc::new(view));
}

fn keep_seats_in_standstill(door: &Door, room: &Room, view: &RoomView, now_ms: u64) {
    let Some(seats) = view.line().and_then(|line| line.seats) else { return };
    let stands_still = view.phase == RoomPhase::Paused;
    let turns = room.seats.note_standstill(stands_still, seats.terms.hold_ms, now_ms);
    if !turns.is_empty() {
        tokio::spawn(extend_seats(door.client.clone(), seats, turns, now_ms));
    }
}

/// Gets the keys and the state of a new room, before any request meets it. An error says why not.
pub(crate) async fn prepare_room(door: &Door, room: &Room) -> Result<(), String> {
    let sale = &room.sale;
    let unread = || format!("the cluster has not answered about the drop {sale}");
    let ended = DropCalls { client: &door.client, name: room.name }.ended().await;
    let has_ended = ended.map_err(|_| unread())?.is_some();
    if !has_ended && !fetch_keys(door, room).await.map_err(|_| unread())? {
        return Err(format!("the drop {sale} does not exist: check its name, or apply its file"));
    }
    read_room(door, room).await;
    if room.is_informed() { Ok(()) } else { Err(unread()) }
}

/// Returns whether the sale exists.
async fn fetch_keys(door: &Door, room: &Room) -> Result<bool, Error> {
    let exchanged = BulletinReader::new(door.client.clone(), room.name).exchange(&[]).await?;
    Ok(exchanged.inspect(|it| room.take_keys(&it.reply)).is_some())
}

fn note_cluster(door: &Door, error: Option<&Error>) {
    let is_other = |it: &ServerAttempt| matches!(it.failure, ServerFailure::WrongCluster { .. });
    let is_replaced = match error {
        None => false,
        Some(Error::WrongCluster { .. }) => true,
        Some(Error::NoServer { tried }) if tried.iter().any(is_other) => true,
        Some(_) => return,
    };
    if !door.is_cluster_replaced.swap(is_replaced, Ordering::Relaxed) && is_replaced {
        tracing::error!("{REPLACED_ADVICE}");
    }
}

fn missing_flag(door: &Door, facts: &RoomFacts) -> Option<&'static str> {
    let terms = facts.added();
    if terms.needs_captcha && door.captcha.is_none() {
        return Some("--captcha");
    }
    (terms.needs_login && door.settings.login_page().is_none()).then_some("--login-page")
}

fn describe(facts: &RoomFacts, sale: &str) -> String {
    match (facts, facts.phase()) {
        (RoomFacts::Unknown | RoomFacts::NoSale, _) => format!(
            "the drop {sale} does not exist, so protected paths are closed: check its name, or run \
             `sluice apply` or `sluice door capacity`"
        ),
        (RoomFacts::Ended(_), _) => format!("the drop {sale} is over: you can remove its rules"),
        (RoomFacts::Off(_), _) | (_, RoomPhase::Off) => {
            format!("the room is off, so everybody passes: `sluice door on {sale}` changes this")
        }
        (RoomFacts::NoLine { .. }, _) => format!(
            "the drop {sale} needs tickets and has no room, so protected paths are closed: run \
             `sluice door on {sale}`"
        ),
        (RoomFacts::Line(_), _) => format!("the room of the drop {sale} is on"),
    }
}

/// The limits are those of the whole door, so it posts them in each of its rooms.
pub(crate) async fn exchange_bulletins(door: Arc<Door>) {
    let sender = new_sender();
    let abilities = CHECKS_JOINS
        + HAS_CAPTCHA * u8::from(door.captcha.is_some())
        + HAS_LOGIN_PAGE * u8::from(door.settings.login_page().is_some());
    let mut boards: HashMap<SaleName, RoomBoard> = HashMap::new();
    let mut neighbours = Neighbours::default();
    loop {
        let rules = door.rules.load_full();
        boards.retain(|_, board| rules.rooms.iter().any(|room| Arc::ptr_eq(room, &board.room)));
        for room in &rules.rooms {
            boards.entry(room.name).or_insert_with(|| RoomBoard {
                room: Arc::clone(room),
                reader: BulletinReader::of_sender(door.client.clone(), room.name, sender),
                is_connected: false,
            });
        }
        if boards.is_empty() {
            // Doors meet only in rooms, so this one would never learn that another has stopped.
            door.pace.set_doors(1);
        }
        let now_ms = door.clock.now().ms;
        let mut own = Vec::new();
        if now_ms.abs_diff(neighbours.greeted_ms) >= ALIVE_INTERVAL_MS {
            neighbours.greeted_ms = now_ms;
            own.push(Bulletin::new(BulletinKind::Alive, now_ms).about(0, abilities, 0));
            door.limits.bans.forgive(now_ms);
            for room in &rules.rooms {
                room.seats.forget_absent(now_ms);
            }
        }
        own.extend(door.limits.take_posted(BULLETINS_MAX - ROOM_BULLETINS_MIN - own.len()));
        let results = join_all(boards.values_mut().map(|board| board.exchange(&own))).await;
        let mut has_more = false;
        for (room, exchanged) in results.iter().flatten() {
            neighbours.take_in(&door, room, exchanged);
            let count = own.len().max(exchanged.reply.bulletins().len());
            has_more |= count >= BULLETINS_MAX - ROOM_BULLETINS_MIN;
        }
        if neighbours.must_repeat_bans {
            neighbours.must_repeat_bans = false;
            door.limits.bans.all().into_iter().for_each(|ban| door.limits.post(ban.to_bulletin()));
        }
        if !has_more {
            sleep(EXCHANGE_INTERVAL).await;
        }
    }
}

/// The exchange with the other doors of one room.
struct RoomBoard {
    room: Arc<Room>,
    reader: BulletinReader,
    is_connected: bool,
}

impl RoomBoard {
    /// The other task reports why one fails. The board then counts as new, so bans are sent again.
    async fn exchange(&mut self, shared: &[Bulletin]) -> Option<(Arc<Room>, Exchanged)> {
        let own = [shared, &self.room.take_posted(BULLETINS_MAX - shared.len())].concat();
        self.reader.has_ended = self.room.view.load().facts.has_ended();
        let exchanged = self.reader.exchange(&own).await.ok().flatten();
        let was_connected = std::mem::replace(&mut self.is_connected, exchanged.is_some());
        let mut exchanged = exchanged?;
        exchanged.is_new_board |= !was_connected;
        Some((Arc::clone(&self.room), exchanged))
    }
}

/// What this door knows about the others.
#[derive(Default)]
struct Neighbours {
    /// The last sign of life of each.
    alive_ms: HashMap<u32, u64>,
    /// The one room in which the tokens of each count, and when it has last reported some there.
    sources: HashMap<u32, (SaleName, u64)>,
    greeted_ms: u64,
    /// Since when this door has been in contact with one leader.
    connected_ms: u64,
    must_repeat_bans: bool,
}

impl Neighbours {
    fn take_in(&mut self, door: &Door, room: &Room, exchanged: &Exchanged) {
        let Exchanged { reply, news, is_new_board } = exchanged;
        door.clock.follow(reply.clock_ms.get());
        let now = door.clock.now();
        room.take_keys(reply);
        if *is_new_board {
            self.connected_ms = now.ms;
            room.post(Bulletin::new(BulletinKind::Hello, now.ms));
            self.must_repeat_bans = true;
        }
        for bulletin in news {
            let time_ms = bulletin.time_ms.get().min(now.ms);
            let is_recent = now.ms < time_ms + SILENCE_MS;
            match bulletin.kind() {
                Some(BulletinKind::Alive) if is_recent => {
                    self.alive_ms.insert(bulletin.sender.get(), time_ms);
                }
                Some(BulletinKind::Hello) => self.must_repeat_bans |= is_recent,
                Some(BulletinKind::Used) => {
                    let source =
                        self.sources.entry(bulletin.sender.get()).or_insert((room.name, 0));
                    if source.0 == room.name {
                        source.1 = time_ms;
                        door.limits.take_used(bulletin, now);
                    }
                }
                Some(BulletinKind::Ban) => {
                    door.limits.bans.merge(AddressBan::from_bulletin(bulletin));
                }
                Some(BulletinKind::Waiting) => {
                    room.waiting_seen_ms.fetch_max(time_ms, Ordering::Relaxed);
                }
                Some(BulletinKind::Left) => {
                    room.seats.note_lapse(ReservationId(bulletin.subject.get()), time_ms);
                }
                Some(BulletinKind::ShopUp) => room.shop.take_in(bulletin, time_ms),
                Some(BulletinKind::Alive) | None => {}
            }
        }
        self.sources.retain(|_, (_, used_ms)| now.ms < *used_ms + SILENCE_MS);
        // After an election, the others need some time to find the leader too.
        if self.connected_ms + SILENCE_MS < now.ms {
            self.alive_ms.retain(|_, alive_ms| now.ms < *alive_ms + SILENCE_MS);
        }
        door.pace.set_doors(self.alive_ms.len() as u32 + 1);
    }
}
