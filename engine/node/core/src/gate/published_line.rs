//! The copy of a line that net threads read.
//!
//! Deliberately not here: the checks that use it (`frontend`).

use std::sync::Arc;

use sluice_protocol::Answer;
use sluice_protocol::line::order::{Draw, late_position, places_between};
use sluice_protocol::line::{LINE_KEY_ID, LineView, Place, PlaceClaims, WaitStage};
use sluice_protocol::sale::SaleName;
use sluice_protocol::ticket::{Ticket, TicketKey};

use super::product_rules::PublishedSale;
use crate::hash_key::HashKey;
use crate::ledger::settings::line_poll_ms;
use crate::ledger::{JoinRules, Ledger, PlaceGivers};

/// All lines, by the name of their sale.
pub(crate) type PublishedLines = papaya::HashMap<SaleName, Arc<PublishedLine>, HashKey>;

/// One version of a line. Its thresholds are those of the applied index. Its counts of joins and
/// tickets can be one step older.
#[derive(Debug)]
pub(crate) struct PublishedLine {
    pub(crate) sale: Arc<PublishedSale>,
    pub(crate) view: LineView,
    pub(crate) joins: JoinRules,
    /// `None` before the start.
    pub(crate) draw: Option<Draw>,
    /// A ticket whose signed end is earlier has expired. The ledger decides about the others.
    pub(crate) earliest_ticket_end_ms: u64,
    presale_keys: Vec<TicketKey>,
    /// Those of this line and of the later ones, each with the id of its line.
    givers: Vec<(u64, PlaceGivers)>,
    /// A place from before this ledger time can be one of a lost cluster. 0 without a restore.
    restored_ms: u64,
}

impl PublishedLine {
    pub(crate) fn new(sale: Arc<PublishedSale>, view: LineView, ledger: &Ledger) -> Self {
        let earliest_ticket_end_ms = ledger.earliest_ticket_end_ms(&sale.source);
        let givers = ledger.place_givers(&sale.source);
        let restored_ms = ledger.restore_status().map_or(0, |status| status.counts_from_ms());
        let presale_keys = ledger.presale_keys(&sale.source);
        Self {
            joins: ledger.join_rules(&sale.source),
            sale,
            draw: view.draw(),
            view,
            earliest_ticket_end_ms,
            presale_keys,
            givers,
            restored_ms,
        }
    }

    /// Whether a presale has signed a ticket, and the line has taken over its tickets.
    #[cold]
    pub(crate) fn is_of_presale(&self, ticket: &Ticket) -> bool {
        self.presale_keys.iter().any(|key| key.has_signed(ticket))
    }

    /// Whether the holder of a place has given it away.
    pub(crate) fn is_void(&self, place: &Place) -> bool {
        let claims = place.claims();
        let position = if claims.is_late { late_position(claims.number) } else { 0 };
        let mut own = self.givers.iter().filter(|(line_id, _)| *line_id == claims.line_id);
        own.any(|(_, givers)| givers.is_void(place.holder().0, position))
    }

    /// The draw that orders a place. `None` before it, and so for a place of a later line.
    pub(crate) fn draw_for(&self, place: &PlaceClaims) -> Option<&Draw> {
        self.draw.as_ref().filter(|_| place.line_id == self.view.id)
    }

    /// The position of a place that the line has called or passed, or that it lacks since a
    /// restore. Otherwise its answer.
    pub(crate) fn called_position(&self, claims: &PlaceClaims) -> Result<u64, Answer> {
        let poll_ms = line_poll_ms(&self.view.settings);
        let Some(draw) = self.draw_for(claims) else {
            return Err(Answer::waiting_in_line(WaitStage::BeforeDraw, 0, poll_ms));
        };
        let position = claims.position(draw);
        let is_uncounted = claims.is_late && claims.number > self.view.late_joins;
        if is_uncounted && claims.joined_ms < self.restored_ms {
            return Ok(position);
        }
        match self.view.tier(claims.tier) {
            Some(progress) if position >= progress.called_below => {
                let ahead = places_between(self.view.front(progress), position, self.view.crowd);
                Err(Answer::waiting_in_line(WaitStage::NotCalled, ahead, poll_ms))
            }
            _ => Ok(position),
        }
    }

    /// The key that signs the places and tickets of this line.
    pub(crate) fn key(&self) -> &TicketKey {
        &self.sale.key(LINE_KEY_ID).expect("a sale with a line has the key of the line").0
    }
}
