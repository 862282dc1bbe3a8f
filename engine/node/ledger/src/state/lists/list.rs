//! One list. Its raffle has the early list and the hashes of a room, and shows the public state of
//! one. So the same program proves both.

use rkyv::{Archive, Deserialize, Serialize};
use sluice_protocol::DropRound;
use sluice_protocol::drops::Packed;
use sluice_protocol::line::order::{self, Bytes32, Draw, late_position};
use sluice_protocol::line::{LinePhase, LineSettings, LineSettingsRecord, LineView};
use sluice_protocol::ticket::KeySecret;
use sluice_protocol::waiting::ListStep;

use super::queues::{CartQueues, WaitingCart, without_visitors};
use crate::state::early_list::EarlyList;
use crate::vocabulary::command::WireBytes;

/// What an image has of a list. It has no secret, because its key follows from that of its drop.
#[derive(Archive, Serialize, Deserialize, Clone, Debug)]
pub(crate) struct ListState {
    /// No other list and no room has the same.
    pub(crate) id: u64,
    pub(crate) sale: u64,
    pub(crate) round: u32,
    /// The name of its round, which can be forgotten before the last cart has its event.
    pub(crate) label: Vec<u8>,
    /// When it has got its key: at its creation, or at a restore.
    pub(super) keyed_ms: u64,
    /// Only their announcement has a meaning.
    #[rkyv(with = WireBytes<72>)]
    pub(super) settings: LineSettingsRecord,
    /// Whether it was created too late to close its raffle before the start.
    pub(super) is_hurried: bool,
    pub(crate) raffle: EarlyList,
    /// When the raffle has closed.
    pub(crate) listed_ms: Option<u64>,
    pub(crate) beacon_value: Option<[u8; 32]>,
    /// The planned time of the draw, and later its real time.
    pub(super) start_ms: u64,
    /// The ordering key, once the draw has made it public.
    pub(crate) drawn_key: Option<[u8; 32]>,
    /// The positions that it has given at its back.
    pub(super) late_joins: u64,
    pub(super) offers: u64,
    pub(crate) carts: u32,
    /// Whether a cart still had units when the list was last served.
    pub(crate) is_offering: bool,
    pub(crate) has_ended: bool,
    pub(super) is_called_off: bool,
}

pub(crate) struct CartList {
    pub(crate) state: ListState,
    pub(crate) queues: CartQueues,
    /// Whether net threads send entries straight to the log.
    pub(super) is_inviting: bool,
}

impl ListState {
    pub(crate) fn new(id: u64, sale: u64, round: u32, now_ms: u64) -> Self {
        Self {
            id,
            sale,
            round,
            label: Vec::new(),
            keyed_ms: now_ms,
            settings: LineSettings::default().into(),
            is_hurried: true,
            raffle: EarlyList::default(),
            listed_ms: None,
            beacon_value: None,
            start_ms: now_ms,
            drawn_key: None,
            late_joins: 0,
            offers: 0,
            carts: 0,
            is_offering: false,
            has_ended: false,
            is_called_off: false,
        }
    }

    pub(crate) fn name(&self) -> DropRound {
        DropRound::from_text(&self.label).expect("the label was checked when the list was loaded")
    }

    pub(crate) fn has_beacon(&self) -> bool {
        LineSettings::from(self.settings).announcement.beacon.is_some()
    }

    /// What its remaining carts are told, if it has ended.
    pub(crate) fn last_step(&self) -> Option<ListStep> {
        self.has_ended.then_some(if self.is_called_off {
            ListStep::CalledOff
        } else {
            ListStep::Lost
        })
    }

    /// `None` before the draw, if a restore has lost the secret of the drop.
    pub(crate) fn ordering_key(&self, secret: Option<&KeySecret>) -> Option<[u8; 32]> {
        let purpose = [b"list", &(self.id, self.keyed_ms).to_packed()[..]].concat();
        self.drawn_key.or_else(|| Some(secret?.derive(&purpose).0))
    }

    pub(crate) fn draw(&self) -> Option<Draw> {
        let value = self.beacon_value.map(Bytes32);
        Some(Draw::new(&Bytes32(self.drawn_key?), &self.raffle.root(), value.as_ref()))
    }

    pub(crate) fn view(&self, secret: Option<&KeySecret>) -> LineView {
        let phase = match () {
            () if self.has_ended => LinePhase::Closed,
            () if self.listed_ms.is_none() => LinePhase::Gathering,
            () if self.drawn_key.is_none() => LinePhase::AwaitingDraw,
            () => LinePhase::Admitting,
        };
        LineView {
            name: self.name().drop,
            settings: self.settings.into(),
            phase,
            id: self.id,
            start_ms: self.start_ms,
            early_joins: self.raffle.len,
            crowd: self.raffle.crowd(),
            late_joins: self.late_joins,
            first_sequence: self.raffle.sequences.0,
            last_sequence: self.raffle.sequences.1,
            listed_ms: self.listed_ms.unwrap_or(0),
            wave_ends_ms: 0,
            applicants: 0,
            tickets: 0,
            issued: self.offers,
            used: self.offers,
            commitment: self
                .ordering_key(secret)
                .as_ref()
                .map(order::commitment)
                .unwrap_or_default(),
            root: self.listed_ms.map(|_| self.raffle.root()),
            beacon_value: self.beacon_value.map(Bytes32),
            ordering_key: self.drawn_key.map(Bytes32),
            tiers: Vec::new(),
        }
    }
}

impl CartList {
    /// Whether it is drawn, and each cart has its position.
    pub(crate) fn is_ordered(&self) -> bool {
        self.state.drawn_key.is_some() && self.queues.unranked().next().is_none()
    }

    pub(super) fn ahead_of(&self, cart: &WaitingCart) -> Option<u64> {
        if !self.is_ordered() {
            return None;
        }
        // Each new cart asks, and needs no counting.
        let late_joins = self.state.late_joins;
        if late_joins > 0 && without_visitors(cart.position) == late_position(late_joins) {
            return Some((self.queues.sums()[&cart.product].carts - 1).into());
        }
        Some(self.queues.count_ahead(cart))
    }
}
