//! What a door has for each drop or sale that it serves.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use arc_swap::{ArcSwap, ArcSwapOption};
use hyper::header::HeaderValue;
use parking_lot::Mutex;
use sluice_client::SaleName;
use sluice_protocol::door::ExchangeReply;

use crate::bulletin::{Bulletin, BulletinKind};
use crate::refused::RefusedAddresses;
pub(crate) use crate::room_line::{RoomLine, RoomPhase};
pub(crate) use crate::room_view::{PlaceFate, RoomFacts, RoomLines, RoomView};
use crate::seats::SeatKeeper;
use crate::shop_health::ShopSightings;
use crate::turns::TurnFindings;
use crate::visitor::DoorKeys;

/// A waiting page asks about its place more often than this, in milliseconds.
const WAITING_SILENCE_MS: u64 = 20_000;

/// The most bulletins of a room that wait for the next exchange. Further ones are dropped.
const OUTBOX_MAX: usize = 4096;

/// The settings in which the rooms of a door can differ.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct RoomOptions {
    /// The units that a ticket should allow. Each of these two is `None` if the drop decides.
    pub(crate) units: Option<u32>,
    pub(crate) offers_products: Option<bool>,
    /// How long before the early list closes its rules begin to apply. `None` if they always do.
    pub(crate) lead_ms: Option<u64>,
}

/// A room stays the same while the rules around it change.
pub(crate) struct Room {
    pub(crate) sale: String,
    pub(crate) name: SaleName,
    /// The folder of its routes, with a slash at the end.
    pub(crate) base: String,
    /// Its name for the shop. `None` for the only room of a door without a file of rules.
    pub(crate) label: Option<HeaderValue>,
    options: ArcSwap<RoomOptions>,
    /// `None` until the cluster has sent the keys of a line.
    pub(crate) keys: ArcSwapOption<DoorKeys>,
    /// The keys of the line before this one. They only open the badges of buyers who are paying.
    pub(crate) former_keys: ArcSwapOption<DoorKeys>,
    pub(crate) view: ArcSwap<RoomView>,
    /// Whether the last read of the room has failed.
    pub(crate) is_cluster_away: AtomicBool,
    /// When any door has last heard of a waiting visitor.
    pub(crate) waiting_seen_ms: AtomicU64,
    pub(crate) shop: ShopSightings,
    pub(crate) seats: SeatKeeper,
    pub(crate) refused: RefusedAddresses,
    pub(crate) findings: TurnFindings,
    /// What the log has last said about it.
    pub(crate) last_report: Mutex<String>,
    outbox: Mutex<Vec<Bulletin>>,
}

impl Room {
    /// A room that the addresses of its routes name.
    pub(crate) fn named(name: SaleName, options: RoomOptions) -> Self {
        let sale = name.to_string();
        Self {
            base: named_base(&sale),
            label: Some(sale.as_str().try_into().expect("the name of a sale is ASCII")),
            sale,
            name,
            options: ArcSwap::from_pointee(options),
            keys: ArcSwapOption::empty(),
            former_keys: ArcSwapOption::empty(),
            view: ArcSwap::from_pointee(RoomView::new(RoomFacts::Unknown, true, false, 0)),
            is_cluster_away: AtomicBool::new(false),
            waiting_seen_ms: AtomicU64::new(0),
            shop: ShopSightings::default(),
            seats: SeatKeeper::default(),
            refused: RefusedAddresses::default(),
            findings: TurnFindings::default(),
            last_report: Mutex::default(),
            outbox: Mutex::default(),
        }
    }

    /// The room of `--drop`.
    pub(crate) fn only(name: SaleName, options: RoomOptions) -> Self {
        Self { base: "/_sluice/".to_owned(), label: None, ..Self::named(name, options) }
    }

    /// It answers the door's own paths while no rule names a room, and is always off.
    pub(crate) fn stand_in(options: RoomOptions) -> Self {
        let view = RoomView::new(RoomFacts::NoLine { requires_ticket: false }, false, false, 0);
        Self { view: ArcSwap::from_pointee(view), ..Self::only(SaleName::NONE, options) }
    }

    pub(crate) fn options(&self) -> RoomOptions {
        **self.options.load()
    }

    pub(crate) fn set_options(&self, options: RoomOptions) {
        self.options.store(Arc::new(options));
    }

    /// Whether the cluster has ever answered, and has sent the keys if there are any.
    pub(crate) fn is_informed(&self) -> bool {
        let view = self.view.load();
        match view.facts {
            RoomFacts::Unknown => false,
            RoomFacts::NoSale | RoomFacts::Ended(_) | RoomFacts::NoLine { .. } => true,
            RoomFacts::Off(_) | RoomFacts::Line(_) => self.keys.load().is_some(),
        }
    }

    /// Whether its rules need a badge now.
    pub(crate) fn is_guarding(&self, now_ms: u64) -> bool {
        let view = self.view.load();
        view.phase != RoomPhase::Off && !self.is_dormant(&view, now_ms)
    }

    /// Whether its sale is far off or over, so that the shop sells as usual.
    pub(crate) fn is_dormant(&self, view: &RoomView, now_ms: u64) -> bool {
        let Some(lead_ms) = self.options().lead_ms else { return false };
        let Some(front) = view.line() else { return view.facts.has_ended() };
        let state = &front.line.state;
        let list_closes_ms = match state.settings.announcement.early_until_ms {
            0 => state.start_ms,
            time_ms => time_ms.min(state.start_ms),
        };
        now_ms.saturating_add(lead_ms) < list_closes_ms || view.phase == RoomPhase::Closed
    }

    /// Without a line, the old keys still let the admitted visitors in.
    pub(crate) fn take_keys(&self, reply: &ExchangeReply) {
        if !self.keys.load().as_ref().is_some_and(|keys| keys.is_from(reply))
            && let Some(keys) = DoorKeys::from_reply(reply)
        {
            if let Some(old) = self.keys.load_full().filter(|it| it.line_id() != keys.line_id()) {
                self.former_keys.store(Some(old));
            }
            self.keys.store(Some(Arc::new(keys)));
        }
    }

    /// Tells all doors that somebody waits, at most once a second.
    pub(crate) fn note_waiting(&self, now_ms: u64) {
        if self.waiting_seen_ms.load(Ordering::Relaxed) + 1000 < now_ms {
            self.waiting_seen_ms.store(now_ms, Ordering::Relaxed);
            self.post(Bulletin::new(BulletinKind::Waiting, now_ms));
        }
    }

    pub(crate) fn is_anybody_waiting(&self, now_ms: u64) -> bool {
        now_ms < self.waiting_seen_ms.load(Ordering::Relaxed) + WAITING_SILENCE_MS
    }

    /// Whether a newcomer may try to take a seat without joining the line.
    pub(crate) fn has_spare_seat(&self, view: &RoomView, now_ms: u64) -> bool {
        let is_anybody_waiting = self.is_anybody_waiting(now_ms);
        view.phase == RoomPhase::Admitting
            && view.line().is_some_and(|room| room.has_spare_seat(is_anybody_waiting))
    }

    /// Sends a bulletin to the doors of this room alone.
    pub(crate) fn post(&self, bulletin: Bulletin) {
        let mut outbox = self.outbox.lock();
        if outbox.len() < OUTBOX_MAX {
            outbox.push(bulletin);
        }
    }

    pub(crate) fn take_posted(&self, count_max: usize) -> Vec<Bulletin> {
        let mut outbox = self.outbox.lock();
        let count = count_max.min(outbox.len());
        outbox.drain(..count).collect()
    }
}

/// The folder under which each door of a sale has the routes of its room.
pub(crate) fn named_base(sale: &str) -> String {
    format!("/_sluice/rooms/{sale}/")
}
