//! What a ledger remembers about its restores, and for them. An image has it in the appendix of
//! its header.
//!
//! Deliberately not here: its changes (`pause`), and the rules of a restored ledger (`restore`).

use std::collections::BTreeMap;
use std::sync::Arc;

use rkyv::with::Skip;
use rkyv::{Archive, Deserialize, Serialize, rancor};
use sluice_protocol::limits::STOCK_MAX;
use sluice_protocol::restore::RestoreStatus;

use super::claims::{ClaimRun, PaymentClaim, PaymentClaims};
use super::unknown_payments::{UnknownPayment, UnknownPayments};
use crate::vocabulary::image_parts::ImageError;

const INVALID: ImageError = ImageError::Damaged("the record of its restore is invalid");

/// The start of an appendix with the fields of format 3. One of format 2 starts with a sequence.
const LATER_FIELDS: [u8; 8] = [0xff; 8];

/// The start of the same fields in a ledger that records admissions, which needs format 4.
const WITH_ADMISSIONS: [u8; 8] = [0xfe; 8];

/// The start of an appendix of format 5, which has [`CompleteRestores`] and one of the others.
const WITH_COMPLETE: [u8; 8] = [0xfd; 8];

/// The start of an appendix of format 6, which has [`RestoreSources`], the unknown payments, and
/// one of the others.
const WITH_SOURCES: [u8; 8] = [0xfc; 8];

/// The start of an appendix of format 7, which has the claims, their run, and one of the others.
const WITH_CLAIMS: [u8; 8] = [0xfb; 8];

/// [`RestoreStatus`] explains most fields. The default is a ledger that was never restored.
#[derive(Archive, Serialize, Deserialize, Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct RestoreState {
    pub(crate) is_paused: bool,
    pub(crate) is_caught_up: bool,
    pub(crate) origin: u128,
    pub(crate) previous: u128,
    pub(crate) last_known: u64,
    pub(crate) missing_from_ms: u64,
    pub(crate) counts_from_ms: u64,
    /// The first and the last sequence that each restore has skipped, in ascending order.
    pub(crate) skipped: Vec<(u64, u64)>,
    /// For the slot of a product, the units that its stock lacked for the orders of the takeover.
    /// Units that become free in the pause replace them, so that none exists twice.
    pub(crate) added_units: BTreeMap<u32, u64>,
    /// Format 2 lacks it, so it has an archive of its own.
    #[rkyv(with = Skip)]
    pub(crate) catalogue: CatalogueState,
    /// Format 2 lacks it too.
    #[rkyv(with = Skip)]
    pub(crate) old_nodes: Vec<OldNode>,
    /// Whether tiers and moved tickets cause events. This starts with the first `RecordCatalogue`
    /// in format 4, so a stream whose connectors are gone gets no further events.
    #[rkyv(with = Skip)]
    pub(crate) records_admissions: bool,
    #[rkyv(with = Skip)]
    pub(crate) complete: CompleteRestores,
    #[rkyv(with = Skip)]
    pub(crate) sources: RestoreSources,
    /// A ledger that was never restored can have some too.
    #[rkyv(with = Skip)]
    pub(crate) unknown: Arc<UnknownPayments>,
    #[rkyv(with = Skip)]
    pub(crate) claims: Arc<PaymentClaims>,
}

/// What restores have had besides their backups and the orders of a catch-up.
#[derive(Archive, Serialize, Deserialize, Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct RestoreSources {
    /// Whether the last one has applied a log that lacks only the last instant.
    pub(crate) has_log: bool,
    /// The last skipped sequence of each one that has had a provider's list of all payments.
    pub(crate) with_payments: Vec<u64>,
}

/// The last skipped sequence of each restore that lacks no answer to a payment.
#[derive(Archive, Serialize, Deserialize, Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct CompleteRestores {
    pub(crate) lossless: Vec<u64>,
    /// The operator has said that the catch-up had all events.
    pub(crate) vouched: Vec<u64>,
}

/// A node of a cluster that a restore has replaced. Without any address, it stands for all nodes
/// of a cluster whose addresses are unknown.
#[derive(Archive, Serialize, Deserialize, Clone, Debug, Default, PartialEq, Eq)]
pub struct OldNode {
    /// The id of its cluster.
    pub cluster: u128,
    /// Its peer port. Empty if it had none.
    pub peer_address: String,
    /// Its client port.
    pub client_address: String,
    /// Whether the restore ran on the machine that wrote the backup. Elsewhere, the same addresses
    /// can lead to other nodes.
    pub is_from_here: bool,
}

/// How changes of the catalogue survive the loss of a cluster.
#[derive(Archive, Serialize, Deserialize, Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct CatalogueState {
    /// Whether events have definitions.
    pub(crate) is_recorded: bool,
    /// Whether bans have changed while there was no product for their events.
    pub(crate) has_omitted_bans: bool,
    /// `is_recorded` at the time of the backup.
    pub(crate) was_recorded: bool,
    /// Whether a takeover has had all changes after the backup.
    pub(crate) is_complete: bool,
    /// For each subject of a change, the sequence of the last one that the takeover has repeated.
    pub(crate) repeated: BTreeMap<(u16, u64), u64>,
}

impl RestoreState {
    pub(crate) fn gap_end(&self) -> u64 {
        self.skipped.last().map_or(0, |(_, last)| *last)
    }

    /// Whether an event with this sequence is one of a lost cluster, which a takeover has repeated.
    pub(crate) fn has_skipped(&self, sequence: u64) -> bool {
        self.skipped.iter().any(|(first, last)| (*first..=*last).contains(&sequence))
    }

    /// The last skipped sequence of the first restore that may have lost events after this one.
    pub(crate) fn first_loss_after(&self, sequence: u64) -> Option<u64> {
        self.losses_after(sequence).next()
    }

    /// Whether a lost cluster may have ended the hold that has begun with this event.
    #[inline]
    pub(crate) fn doubts_hold(&self, sequence: u64) -> bool {
        self.losses_after(sequence).any(|gap_end| !self.complete.vouched.contains(&gap_end))
    }

    /// Whether each restore since this event has had a list of all payments. There must be one.
    #[inline]
    pub(crate) fn has_payments_after(&self, sequence: u64) -> bool {
        let listed = &self.sources.with_payments;
        listed.last().is_some_and(|gap_end| sequence <= *gap_end)
            && self.losses_after(sequence).all(|gap_end| listed.contains(&gap_end))
    }

    /// Whether only the clusters that the last pause has replaced can have had this event.
    pub(crate) fn has_lost(&self, sequence: u64) -> bool {
        sequence > self.last_known && self.has_skipped(sequence)
    }

    #[inline]
    fn losses_after(&self, sequence: u64) -> impl Iterator<Item = u64> {
        let ends = self.skipped.iter().map(|(_, last)| *last);
        ends.filter(move |last| *last >= sequence && !self.complete.lossless.contains(last))
    }

    pub(crate) fn status(&self) -> RestoreStatus {
        let numbers = [self.last_known, self.gap_end(), self.missing_from_ms, self.counts_from_ms];
        let clusters = [self.origin, self.previous];
        let status = RestoreStatus::new(clusters, numbers, self.is_caught_up, !self.is_paused);
        if self.skipped.is_empty() {
            return status;
        }
        let has_payments = self.sources.with_payments.contains(&self.gap_end());
        status.with_catalogue(self.catalogue.was_recorded, self.catalogue.is_complete).with_sources(
            self.sources.has_log,
            has_payments,
            self.claims.run.is_some(),
        )
    }

    /// A state that format 2 can have gets the bytes of this format.
    pub(crate) fn to_appendix(&self) -> Vec<u8> {
        if self.claims.is_empty() && self.claims.run.is_none() {
            return self.to_appendix_without_claims();
        }
        let rows: Vec<PaymentClaim> = self.claims.iter().cloned().collect();
        let parts = (rows, self.claims.run.clone(), self.to_appendix_without_claims());
        let archive = rkyv::to_bytes::<rancor::Failure>(&parts).expect("memory has space");
        [&WITH_CLAIMS[..], &archive].concat()
    }

    fn to_appendix_without_claims(&self) -> Vec<u8> {
        let unknown: Vec<UnknownPayment> = self.unknown.rows().cloned().collect();
        if self.sources == RestoreSources::default() && unknown.is_empty() {
            return self.to_appendix_without_sources();
        }
        let parts = (self.sources.clone(), unknown, self.to_appendix_without_sources());
        let archive = rkyv::to_bytes::<rancor::Failure>(&parts).expect("memory has space");
        [&WITH_SOURCES[..], &archive].concat()
    }

    fn to_appendix_without_sources(&self) -> Vec<u8> {
        if self.complete == CompleteRestores::default() {
            return self.to_older_appendix();
        }
        let parts = (self.complete.clone(), self.to_older_appendix());
        let archive = rkyv::to_bytes::<rancor::Failure>(&parts).expect("memory has space");
        [&WITH_COMPLETE[..], &archive].concat()
    }

    fn to_older_appendix(&self) -> Vec<u8> {
        if self.catalogue != CatalogueState::default() || !self.old_nodes.is_empty() {
            let parts = (self.clone(), self.catalogue.clone(), self.old_nodes.clone());
            let archive = rkyv::to_bytes::<rancor::Failure>(&parts).expect("memory has space");
            let start = if self.records_admissions { WITH_ADMISSIONS } else { LATER_FIELDS };
            return [&start[..], &archive].concat();
        }
        if self.skipped.is_empty() {
            Vec::new()
        } else {
            rkyv::to_bytes::<rancor::Failure>(self).expect("memory has space").to_vec()
        }
    }

    /// `sequence` is that of the image.
    pub(crate) fn from_appendix(bytes: &[u8], sequence: u64) -> Result<Self, ImageError> {
        let Some(archive) = bytes.strip_prefix(&WITH_CLAIMS) else {
            return Self::from_appendix_without_claims(bytes, sequence);
        };
        let (rows, run, older): (Vec<PaymentClaim>, Option<ClaimRun>, Vec<u8>) =
            rkyv::from_bytes::<_, rancor::Failure>(archive).map_err(|_| INVALID)?;
        let claims = Arc::new(PaymentClaims::load(rows, run).ok_or(INVALID)?);
        Ok(Self { claims, ..Self::from_appendix_without_claims(&older, sequence)? })
    }

    fn from_appendix_without_claims(bytes: &[u8], sequence: u64) -> Result<Self, ImageError> {
        let Some(archive) = bytes.strip_prefix(&WITH_SOURCES) else {
            return Self::from_appendix_without_sources(bytes, sequence);
        };
        let (sources, unknown, older): (RestoreSources, Vec<UnknownPayment>, Vec<u8>) =
            rkyv::from_bytes::<_, rancor::Failure>(archive).map_err(|_| INVALID)?;
        let unknown = Arc::new(UnknownPayments::load(unknown).ok_or(INVALID)?);
        Ok(Self { sources, unknown, ..Self::from_appendix_without_sources(&older, sequence)? })
    }

    fn from_appendix_without_sources(bytes: &[u8], sequence: u64) -> Result<Self, ImageError> {
        if bytes.is_empty() {
            return Ok(Self::default());
        }
        let state = Self::decode(bytes).map_err(|_| INVALID)?;
        if !state.is_valid(sequence) {
            return Err(INVALID);
        }
        Ok(state)
    }

    fn decode(bytes: &[u8]) -> Result<Self, rancor::Failure> {
        let Some(archive) = bytes.strip_prefix(&WITH_COMPLETE) else {
            return Self::decode_older(bytes);
        };
        let (complete, older) = rkyv::from_bytes::<(CompleteRestores, Vec<u8>), _>(archive)?;
        Ok(Self { complete, ..Self::decode_older(&older)? })
    }

    fn decode_older(bytes: &[u8]) -> Result<Self, rancor::Failure> {
        let Some((start @ (&LATER_FIELDS | &WITH_ADMISSIONS), archive)) =
            bytes.split_first_chunk::<8>()
        else {
            return rkyv::from_bytes::<Self, _>(bytes);
        };
        let (state, catalogue, old_nodes) =
            rkyv::from_bytes::<(Self, CatalogueState, Vec<OldNode>), _>(archive)?;
        let records_admissions = *start == WITH_ADMISSIONS && catalogue.is_recorded;
        Ok(Self { catalogue, old_nodes, records_admissions, ..state })
    }

    fn is_valid(&self, sequence: u64) -> bool {
        if self.skipped.is_empty() {
            return *self
                == Self {
                    catalogue: self.catalogue.clone(),
                    records_admissions: self.records_admissions,
                    ..Self::default()
                };
        }
        (1..=sequence).contains(&self.gap_end())
            && self.skipped.iter().all(|(first, last)| (1..=*last).contains(first))
            && self.skipped.is_sorted_by(|gap, next| gap.1 < next.0)
            && self.added_units.values().all(|units| *units <= STOCK_MAX)
    }
}
