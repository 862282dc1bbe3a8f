//! What all requests and tasks of a door share.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use arc_swap::{ArcSwap, ArcSwapOption};
use sluice_client::{Client, Error, Product, ReservationId};

use crate::bulletin::{Bulletin, BulletinKind};
use crate::clock::DoorClock;
use crate::error::DoorError;
use crate::limits::{DoorLimits, ShopPace};
use crate::metrics::DoorMetrics;
use crate::pages::DoorPages;
use crate::room::{RoomFacts, RoomPhase, RoomView};
use crate::seats::{SeatKeeper, SeatRequest, Seating};
use crate::settings::DoorSettings;
use crate::visitor::{CaptchaChecker, DoorKeys};

/// A waiting page asks about its place more often than this, in milliseconds.
const WAITING_SILENCE_MS: u64 = 20_000;

pub(crate) struct Door {
    pub(crate) settings: DoorSettings,
    pub(crate) client: Client,
    pub(crate) clock: DoorClock,
    /// `None` until the cluster has sent the keys of a line.
    pub(crate) keys: ArcSwapOption<DoorKeys>,
    /// The keys of the line before this one. They only open the badges of buyers who are paying.
    pub(crate) former_keys: ArcSwapOption<DoorKeys>,
    pub(crate) room: ArcSwap<RoomView>,
    /// Whether the last read of the room has failed.
    pub(crate) is_cluster_away: AtomicBool,
    pub(crate) is_stopping: AtomicBool,
    /// When any door has last heard of a waiting visitor.
    pub(crate) waiting_seen_ms: AtomicU64,
    /// When staff have last said that the room is draining.
    pub(crate) draining_seen_ms: AtomicU64,
    pub(crate) limits: DoorLimits,
    pub(crate) pace: ShopPace,
    pub(crate) seats: SeatKeeper,
    pub(crate) captcha: Option<CaptchaChecker>,
    pub(crate) pages: DoorPages,
    pub(crate) metrics: DoorMetrics,
}

impl Door {
    pub(crate) fn new(settings: DoorSettings, client: Client) -> Result<Arc<Self>, DoorError> {
        Ok(Arc::new(Self {
            client,
            clock: DoorClock::new(),
            keys: ArcSwapOption::empty(),
            former_keys: ArcSwapOption::empty(),
            room: ArcSwap::from_pointee(RoomView::new(RoomFacts::Unknown, true, false)),
            is_cluster_away: AtomicBool::new(false),
            is_stopping: AtomicBool::new(false),
            waiting_seen_ms: AtomicU64::new(0),
            draining_seen_ms: AtomicU64::new(0),
            limits: DoorLimits::new(settings.limits),
            pace: ShopPace::new(settings.limits.shop),
            seats: SeatKeeper::default(),
            captcha: settings.captcha.as_ref().map(CaptchaChecker::new).transpose()?,
            pages: DoorPages::load(&settings.page, settings.captcha.is_some())?,
            metrics: DoorMetrics::default(),
            settings,
        }))
    }

    /// Whether the cluster has ever answered, and has sent the keys if there are any.
    pub(crate) fn is_informed(&self) -> bool {
        let view = self.room.load();
        !matches!(view.facts, RoomFacts::Unknown)
            && (view.line().is_none() || self.keys.load().is_some())
    }

    pub(crate) fn stay_ms(&self) -> u64 {
        self.settings.stay.as_millis() as u64
    }

    /// Tells all doors that somebody waits, at most once a second.
    pub(crate) fn note_waiting(&self, now_ms: u64) {
        if self.waiting_seen_ms.load(Ordering::Relaxed) + 1000 < now_ms {
            self.waiting_seen_ms.store(now_ms, Ordering::Relaxed);
            self.limits.post(Bulletin::new(BulletinKind::Waiting, now_ms));
        }
    }

    /// Whether a newcomer may try to take a seat without joining the line.
    pub(crate) fn has_spare_seat(&self, view: &RoomView, now_ms: u64) -> bool {
        let is_anybody_waiting =
            now_ms < self.waiting_seen_ms.load(Ordering::Relaxed) + WAITING_SILENCE_MS;
        view.phase == RoomPhase::Admitting
            && view.line().is_some_and(|room| room.has_spare_seat(is_anybody_waiting))
    }

    /// Extends the seat of an admission. With `may_begin`, it also takes the first one.
    pub(crate) async fn keep_seat(
        &self,
        seats: &Product,
        visitor: &str,
        turn: ReservationId,
        may_begin: bool,
    ) -> Result<Seating, Error> {
        // A buyer who has returned to a full shop has no seat, and must not be sent away later.
        let stay_ms = if self.seats.is_active(turn) { u64::MAX } else { self.stay_ms() };
        let request = SeatRequest { seats, visitor, turn, may_begin, stay_ms };
        let now_ms = self.clock.now().ms;
        let seating = request.send(&self.client, now_ms).await?;
        if seating == Seating::Lapsed {
            self.seats.note_lapse(turn, now_ms);
        }
        Ok(seating)
    }
}
