//! The part of a round that members can buy early. The ledger applies a number of units, and keeps
//! the share beside it, so that each plan can compute the number again.

use sluice_protocol::drops::{AddedTerms, OfferTerms};

use crate::remarks::units;

pub(crate) const SHARE_OF_UNLIMITED: &str =
    "is unlimited, so a percentage needs a quota: add one, or write a number of units";

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct PresalePart {
    /// `None` for all units, and for a share of a stock that only the cluster knows.
    pub(crate) units: Option<u64>,
    /// 0 unless it is a share.
    pub(crate) percent: u8,
}

impl PresalePart {
    pub(crate) fn of_offer(offer: &OfferTerms) -> Self {
        Self { units: offer.presale, percent: offer.added.presale_percent }
    }

    pub(crate) fn of_drop(added: &AddedTerms) -> Self {
        let units = Some(added.shared_presale).filter(|units| *units > 0);
        Self { units, percent: added.shared_presale_percent }
    }

    pub(crate) fn put_into_offer(self, offer: &mut OfferTerms) {
        offer.presale = self.units;
        offer.added.presale_percent = self.percent;
    }

    /// It gets at least one unit, because the ledger would take 0 for all.
    pub(crate) fn put_into_drop(self, added: &mut AddedTerms) {
        added.shared_presale = self.units.map_or(0, |units| units.max(1));
        added.shared_presale_percent = self.percent;
    }

    /// Computes the units of a share, rounded down. A number stays.
    pub(crate) fn within(self, whole: Option<u64>) -> Self {
        match u64::from(self.percent) {
            0 => self,
            percent => Self { units: whole.map(|whole| whole * percent / 100), ..self },
        }
    }

    pub(crate) fn words(self) -> String {
        match (self.units, self.percent) {
            (None, 0) => "all units".to_owned(),
            (None, percent) => format!("{percent}%"),
            (Some(count), 0) => units(count),
            (Some(count), percent) => format!("{} ({percent}%)", units(count)),
        }
    }
}
