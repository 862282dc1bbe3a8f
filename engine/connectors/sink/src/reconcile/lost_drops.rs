//! Puts the notices about drops together from their pieces, and says what a drop still lacks.

use std::collections::{BTreeMap, BTreeSet};

use sluice_client::drop_calls::DropCalls;
use sluice_client::{Client, Error};
use sluice_protocol::definition::Definition;
use sluice_protocol::drops::{DropNotice, Packed, PieceHead};
use sluice_protocol::restore::rows::{SavedChange, TakeOverRun};
use sluice_protocol::sale::SaleName;

use super::catch_up_report::{CatchUpReport, LostSecret};
use super::lost_products::FoundProducts;

/// A notice of which the record has all pieces.
pub(super) struct SavedNotice<'a> {
    head: PieceHead,
    last_piece: &'a SavedChange,
    notice: DropNotice,
}

/// The whole notices in their order. The others are reported.
pub(super) fn saved_notices<'a>(
    changes: &'a [SavedChange],
    report: &mut CatchUpReport,
) -> Vec<SavedNotice<'a>> {
    let mut pieces = BTreeMap::new();
    for change in changes {
        if let Some(Definition::DropPiece(head, piece)) = Definition::decode(&change.definition) {
            pieces.insert(change.sequence, (head, piece, change));
        }
    }
    let pieces: Vec<_> = pieces.into_values().collect();
    let mut notices = Vec::new();
    let mut begun = BTreeSet::new();
    for own in pieces.chunk_by(|(head, ..), (next, ..)| head.notice == next.notice) {
        let (head, _, last_piece) = own[own.len() - 1];
        let packed: Vec<u8> = own.iter().flat_map(|(_, piece, _)| *piece).copied().collect();
        match DropNotice::from_packed(&packed).filter(|_| packed.len() == head.size as usize) {
            None => report.add_outdated_drop(head.name),
            Some(DropNotice::Beginning) => {
                begun.insert(head.name);
            }
            Some(notice) => {
                // The ledger refuses a revision that does not follow the previous one.
                if matches!(notice, DropNotice::Revision(_)) {
                    begun.remove(&head.name);
                }
                notices.push(SavedNotice { head, last_piece, notice });
            }
        }
    }
    begun.into_iter().for_each(|name| report.add_outdated_drop(name));
    notices
}

impl SavedNotice<'_> {
    /// The items that repeat it, for the present numbers of its products.
    pub(super) fn to_runs(&self, products: &FoundProducts) -> Vec<TakeOverRun> {
        let mut notice = self.notice.clone();
        if let DropNotice::Revision(revision) = &mut notice {
            for (product, _) in &mut revision.offers.0 {
                *product = products.present_source(*product);
            }
        }
        let product = products.present_number(&self.last_piece.product);
        let pieces = notice.pieces(self.head.name, self.head.notice).into_iter();
        pieces
            .map(|(head, piece)| {
                self.last_piece.to_run(product, &Definition::DropPiece(head, &piece))
            })
            .collect()
    }
}

/// Reports the drops that lack their terms, the secret of their draws, or a ticket key.
pub(super) async fn check_drops(
    client: &Client,
    notices: &[SavedNotice<'_>],
    report: &mut CatchUpReport,
) -> Result<(), Error> {
    for sale in client.sales().await? {
        let name = sale.name;
        let status = DropCalls { client, name }.status().await?;
        let Some((status, at)) = status else { continue };
        let Some(terms) = status.terms else { continue };
        report.has_drops = true;
        // It can have had a line while it was another kind of sale.
        report.secrets.retain(|secret| *secret != LostSecret::Line(name));
        if status.revision == 0 {
            report.add_outdated_drop(name);
        }
        if status.called_off_ms.is_some() || terms.calendar.round_at(at.time_ms).is_none() {
            continue;
        }
        report.has_lists |= terms.list().is_some();
        if status.lacks_secret && (terms.room.is_some() || terms.list().is_some()) {
            report.secrets.push(LostSecret::Draws(name));
        }
        for (id, fingerprint) in last_keys(notices, name) {
            if !sale.keys.iter().any(|key| (key.id, key.fingerprint) == (*id, *fingerprint)) {
                report.secrets.push(LostSecret::Key(name, *id));
            }
        }
    }
    Ok(())
}

fn last_keys<'a>(notices: &'a [SavedNotice<'_>], name: SaleName) -> &'a [(u32, u64)] {
    for saved in notices.iter().rev().filter(|saved| saved.head.name == name) {
        match &saved.notice {
            DropNotice::Keys(keys) => return keys,
            DropNotice::Removal => break,
            _ => {}
        }
    }
    &[]
}
