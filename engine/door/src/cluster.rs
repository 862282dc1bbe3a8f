//! The two tasks that keep a door current: one reads the room, and one exchanges bulletins. While
//! the cluster is away, the door keeps what it knows.

use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use sluice_client::SaleName;
use sluice_protocol::door::BULLETINS_MAX;
use tokio::time::sleep;

use crate::bulletin::{Bulletin, BulletinKind, BulletinReader, Exchanged};
use crate::door::Door;
use crate::limits::AddressBan;
use crate::room::{RoomFacts, RoomPhase, RoomView};
use crate::visitor::DoorKeys;

const READ_INTERVAL: Duration = Duration::from_millis(250);
pub(crate) const EXCHANGE_INTERVAL: Duration = Duration::from_millis(100);

/// The time between two signs of life, in milliseconds.
const ALIVE_INTERVAL_MS: u64 = 500;

/// A door or a command that is silent for this many milliseconds has ended.
const SILENCE_MS: u64 = 3000;

pub(crate) async fn follow_room(door: Arc<Door>) {
    let sale = &door.settings.sale;
    let mut last_report = String::new();
    loop {
        let read = RoomFacts::read(&door.client, sale).await;
        let report = match &read {
            Ok(facts) => describe(facts, sale),
            Err(error) => format!("cannot read the sale, so nobody new is admitted: {error}"),
        };
        let is_away = read.is_err();
        let was_away = door.is_cluster_away.swap(is_away, Ordering::Relaxed);
        if report != last_report && !(is_away && was_away) {
            match &read {
                Ok(RoomFacts::Line(_)) => tracing::info!("{report}"),
                _ => tracing::warn!("{report}"),
            }
        }
        last_report = report;
        let now_ms = door.clock.now().ms;
        let is_draining = now_ms < door.draining_seen_ms.load(Ordering::Relaxed) + SILENCE_MS;
        let facts = read.unwrap_or_else(|_| door.room.load().facts.clone());
        let view = RoomView::new(facts, is_away || is_draining, door.settings.offers_products);
        door.room.store(Arc::new(view));
        sleep(READ_INTERVAL).await;
    }
}

fn describe(facts: &RoomFacts, sale: &str) -> String {
    match (facts, facts.phase()) {
        (RoomFacts::Unknown | RoomFacts::NoSale, _) => format!(
            "the sale {sale} does not exist, so protected paths are closed: check --sale, or run \
             `sluice line put` or `sluice door capacity`"
        ),
        (_, RoomPhase::Off) => {
            format!("the room is off, so everybody passes: `sluice door on {sale}` changes this")
        }
        (RoomFacts::NoLine { .. }, _) => format!(
            "the sale {sale} needs tickets and has no line, so protected paths are closed: run \
             `sluice line put {sale}`"
        ),
        (RoomFacts::Line(_), _) => format!("the room of the sale {sale} is on"),
    }
}

pub(crate) async fn exchange_bulletins(door: Arc<Door>, sale: SaleName) {
    let mut reader = BulletinReader::new(door.client.clone(), sale);
    let mut neighbours = Neighbours::default();
    loop {
        let now_ms = door.clock.now().ms;
        let mut own = Vec::new();
        if now_ms.abs_diff(neighbours.greeted_ms) >= ALIVE_INTERVAL_MS {
            neighbours.greeted_ms = now_ms;
            own.push(Bulletin::new(BulletinKind::Alive, now_ms));
            door.limits.bans.forgive(now_ms);
            door.seats.forget_absent(now_ms);
        }
        own.extend(door.limits.take_posted(BULLETINS_MAX - own.len()));
        let has_more = match reader.exchange(&own).await {
            Ok(Some(exchanged)) => {
                neighbours.take_in(&door, &exchanged);
                own.len().max(exchanged.reply.bulletins().len()) == BULLETINS_MAX
            }
            // The other task reports the cause. Only bans are worth a second attempt.
            Ok(None) | Err(_) => {
                neighbours.connected_ms = None;
                false
            }
        };
        if !has_more {
            sleep(EXCHANGE_INTERVAL).await;
        }
    }
}

/// What this door knows about the others.
#[derive(Default)]
struct Neighbours {
    /// The last sign of life of each.
    alive_ms: HashMap<u32, u64>,
    greeted_ms: u64,
    /// Since when this door has been in contact with one leader.
    connected_ms: Option<u64>,
}

impl Neighbours {
    fn take_in(&mut self, door: &Door, Exchanged { reply, news, is_new_board }: &Exchanged) {
        door.clock.follow(reply.clock_ms.get());
        let now = door.clock.now();
        // Without a line, the old keys still let the admitted visitors in.
        if !door.keys.load().as_ref().is_some_and(|keys| keys.is_from(reply))
            && let Some(keys) = DoorKeys::from_reply(reply)
        {
            if let Some(old) = door.keys.load_full().filter(|it| it.line_id() != keys.line_id()) {
                door.former_keys.store(Some(old));
            }
            door.keys.store(Some(Arc::new(keys)));
        }
        let mut must_repeat_bans = false;
        if *is_new_board || self.connected_ms.is_none() {
            self.connected_ms = Some(now.ms);
            door.limits.post(Bulletin::new(BulletinKind::Hello, now.ms));
            must_repeat_bans = true;
        }
        for bulletin in news {
            let time_ms = bulletin.time_ms.get().min(now.ms);
            let is_recent = now.ms < time_ms + SILENCE_MS;
            match bulletin.kind() {
                Some(BulletinKind::Alive) if is_recent => {
                    self.alive_ms.insert(bulletin.sender.get(), time_ms);
                }
                Some(BulletinKind::Hello) => must_repeat_bans |= is_recent,
                Some(BulletinKind::Used) => door.limits.take_used(bulletin, now),
                Some(BulletinKind::Ban) => {
                    door.limits.bans.merge(AddressBan::from_bulletin(bulletin));
                }
                Some(BulletinKind::Waiting) => {
                    door.waiting_seen_ms.fetch_max(time_ms, Ordering::Relaxed);
                }
                Some(BulletinKind::Draining) => {
                    door.draining_seen_ms.fetch_max(time_ms, Ordering::Relaxed);
                }
                Some(BulletinKind::Alive) | None => {}
            }
        }
        if must_repeat_bans {
            door.limits.bans.all().into_iter().for_each(|ban| door.limits.post(ban.to_bulletin()));
        }
        // After an election, the others need some time to find the leader too.
        if self.connected_ms.is_some_and(|since_ms| since_ms + SILENCE_MS < now.ms) {
            self.alive_ms.retain(|_, alive_ms| now.ms < *alive_ms + SILENCE_MS);
        }
        door.pace.set_doors(self.alive_ms.len() as u32 + 1);
    }
}
