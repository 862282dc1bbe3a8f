//! What all requests and tasks of a door share.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU16};

use arc_swap::ArcSwap;
use parking_lot::Mutex;
use sluice_client::{Client, Error, Product, ReservationId};

use crate::bulletin::{Bulletin, BulletinKind};
use crate::clock::DoorClock;
use crate::error::DoorError;
use crate::gathering::CallGathering;
use crate::health::DoorHealth;
use crate::limits::{DoorLimits, ShopPace};
use crate::metrics::DoorMetrics;
use crate::pages::DoorPages;
use crate::room::Room;
use crate::rules::DoorRules;
use crate::seats::{SeatCart, SeatClaim, SeatRequest, Seating};
use crate::settings::DoorSettings;
use crate::shop_health::ShopVerdict;
use crate::visitor::CaptchaChecker;

pub(crate) struct Door {
    pub(crate) settings: DoorSettings,
    pub(crate) client: Client,
    pub(crate) clock: DoorClock,
    pub(crate) rules: ArcSwap<DoorRules>,
    pub(crate) health: Mutex<DoorHealth>,
    /// Whether the servers now belong to another cluster, as after a restore.
    pub(crate) is_cluster_replaced: AtomicBool,
    pub(crate) is_stopping: AtomicBool,
    pub(crate) shop: Mutex<ShopVerdict>,
    /// The status of the last probe if a broken shop could send it too, and otherwise 0.
    pub(crate) useless_shop_status: AtomicU16,
    pub(crate) limits: DoorLimits,
    pub(crate) pace: ShopPace,
    pub(crate) gathering: CallGathering,
    pub(crate) captcha: Option<CaptchaChecker>,
    pub(crate) pages: DoorPages,
    pub(crate) metrics: DoorMetrics,
}

impl Door {
    pub(crate) fn new(settings: DoorSettings, client: Client) -> Result<Arc<Self>, DoorError> {
        Ok(Arc::new(Self {
            client,
            clock: DoorClock::new(),
            rules: ArcSwap::from_pointee(DoorRules::load(&settings)?),
            health: Mutex::default(),
            is_cluster_replaced: AtomicBool::new(false),
            is_stopping: AtomicBool::new(false),
            shop: Mutex::default(),
            useless_shop_status: AtomicU16::new(0),
            limits: DoorLimits::new(settings.limits),
            pace: ShopPace::new(settings.limits.shop),
            gathering: CallGathering::new(),
            captcha: settings.captcha.as_ref().map(CaptchaChecker::new).transpose()?,
            pages: DoorPages::load(
                &settings.page,
                settings.captcha.is_some(),
                &settings.storefronts,
                settings.login.as_ref().and_then(|login| login.page.as_deref()),
            )?,
            metrics: DoorMetrics::default(),
            settings,
        }))
    }

    /// Whether the cluster has ever answered, and has sent the keys if there are any.
    pub(crate) fn is_informed(&self) -> bool {
        self.rules.load().rooms.iter().all(|room| room.is_informed())
    }

    /// Whether each visitor must pass a captcha or log in.
    pub(crate) fn needs_person(&self) -> bool {
        self.settings.demands_login() || self.settings.demands_captcha()
    }

    pub(crate) fn stay_ms(&self) -> u64 {
        self.settings.stay.as_millis() as u64
    }

    /// Extends the seat of an admission, or takes one.
    pub(crate) async fn keep_seat(
        &self,
        room: &Room,
        seats: &Product,
        holder: &str,
        turn: ReservationId,
        claim: SeatClaim,
    ) -> Result<Seating, Error> {
        // A buyer who has returned to a full shop has no seat, and must not be sent away later.
        let stay_ms = if room.seats.is_active(turn) { u64::MAX } else { self.stay_ms() };
        let request = SeatRequest { seats, sale: &room.sale, holder, turn, claim, stay_ms };
        let now_ms = self.clock.now().ms;
        let seating = request.send(&self.client, now_ms).await?;
        if seating == Seating::Lapsed {
            room.seats.note_lapse(turn, now_ms);
        }
        Ok(seating)
    }

    /// Frees the seat of an admission. All copies of its badge end with it.
    pub(crate) async fn free_seat(&self, room: &Room, turn: ReservationId) -> Result<(), Error> {
        SeatCart::read(&self.client, turn).await?.release(&self.client).await?;
        let now_ms = self.clock.now().ms;
        room.seats.note_lapse(turn, now_ms);
        room.post(Bulletin::new(BulletinKind::Left, now_ms).about(turn.0, 0, 0));
        Ok(())
    }
}
