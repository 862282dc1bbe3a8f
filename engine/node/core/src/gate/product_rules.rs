//! The published sale, tiers and components of a product, which do not fit into its seqlock.
//!
//! Deliberately not here: the checks that use them (`frontend`).

use std::hash::BuildHasher;
use std::sync::Arc;

use sluice_ledger::{DropMarks, JointUnits};
use sluice_protocol::ProductId;
use sluice_protocol::sale::{RateLimit, SaleSettings};
use sluice_protocol::ticket::TicketKey;

use super::product_state::PublishedProductState;
use super::rate_buckets::SaleBucket;
use super::room_tickets::RoomTickets;
use crate::hash_key::HashKey;
use crate::ledger::{LedgerSale, ProductTiers};

/// The whole state of a product that has a sale, tiers or components. The replica replaces it
/// after each change of the product. So all its parts belong to the same log index.
#[derive(Debug)]
pub(crate) struct ProductRules {
    pub(crate) state: PublishedProductState,
    pub(crate) sale: Option<Arc<PublishedSale>>,
    pub(crate) tiers: ProductTiers,
    /// The number of the round whose offer it has. 0 outside drops.
    pub(crate) round: u32,
    pub(crate) components: Box<[(ProductId, u32)]>,
    /// The limit of its sale for each user. 0 = none.
    pub(crate) sale_limit: u32,
    /// The lowest limit of its sale for buyer keys or periods. 0 = none.
    pub(crate) key_limit: u32,
    /// Its own quota in its round.
    pub(crate) quota: Option<u64>,
    /// What its orders share with those of other products.
    pub(crate) joint: Option<JointUnits>,
    /// What an item meets instead that asks for the deal.
    pub(crate) deal: Option<Arc<ProductRules>>,
}

impl ProductRules {
    /// What the product's drop tells the net threads.
    #[inline]
    pub(crate) fn marks(&self) -> Option<&DropMarks> {
        self.sale.as_ref()?.source.marks.as_ref()
    }

    /// The id of the product's sale, or 0.
    #[inline]
    pub(crate) fn sale_id(&self) -> u64 {
        self.sale.as_ref().map_or(0, |sale| sale.source.id)
    }
}

/// One version of a sale, prepared for the net threads. All products of the sale share it.
#[derive(Debug)]
pub(crate) struct PublishedSale {
    pub(crate) source: Arc<LedgerSale>,
    pub(crate) settings: SaleSettings,
    /// The keys, each with its fingerprint.
    keys: Vec<(TicketKey, u64)>,
    /// A hash of the sale's id and its rate limit for each user. Together with the user id, it
    /// selects a user's bucket. So all users get a new, full bucket when the limit changes.
    pub(crate) user_limit_id: u64,
    /// `None` if there is no limit for the whole sale.
    pub(crate) bucket: Option<Arc<SaleBucket>>,
    /// `None` without a line.
    pub(crate) tickets: Option<Arc<RoomTickets>>,
}

impl PublishedSale {
    /// Prepares a sale. It keeps the bucket and the tickets of its `previous` version if the limit
    /// and the line are the same.
    pub(crate) fn new(source: Arc<LedgerSale>, previous: Option<&Self>, hash_key: HashKey) -> Self {
        let settings = source.settings();
        let user_limit_id = hash_key.hash_one((source.id, settings.user_rate));
        let bucket = match previous {
            Some(sale) if sale.settings.sale_rate == settings.sale_rate => sale.bucket.clone(),
            _ if settings.sale_rate == RateLimit::NONE => None,
            _ => Some(Arc::new(SaleBucket::new(settings.sale_rate))),
        };
        let keys = source
            .accepted_keys()
            .into_iter()
            .map(|key| (key.clone(), key.fingerprint()))
            .collect();
        let tickets = source.line_id().map(|line_id| {
            let kept = previous.and_then(|sale| sale.tickets.clone());
            let kept = kept.filter(|tickets| tickets.line_id == line_id);
            kept.unwrap_or_else(|| Arc::new(RoomTickets::new(line_id, hash_key)))
        });
        Self { source, settings, keys, user_limit_id, bucket, tickets }
    }

    /// The key with this id, and its fingerprint.
    pub(crate) fn key(&self, id: u32) -> Option<&(TicketKey, u64)> {
        self.keys.iter().find(|(key, _)| key.id() == id)
    }
}
