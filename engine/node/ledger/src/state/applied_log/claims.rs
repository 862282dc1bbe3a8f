//! A *claim* is a payment from a provider's list to which the restored ledger has no answer. It
//! stays until it has one, or until staff dismiss it.
//!
//! Deliberately not here: the rule that decides them (`borders/restore/claims.rs`).

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::Arc;

use rkyv::{Archive, Deserialize, Serialize};
use sluice_protocol::ProductId;
use sluice_protocol::payment::{PaymentText, Reference, RefundCause, UnknownCause, is_payment_id};
use sluice_protocol::restore::TakeOverItem;
use sluice_protocol::restore::payments::{PaymentHead, PaymentState};
use zerocopy::transmute;

use super::AppliedLog;

/// All claims and their queue must fit into one section of an image.
const CLAIM_BYTES_MAX: usize = 96 << 20;

/// The cart of a claim, and the id of its payment.
pub(crate) type ClaimKey = (u128, Vec<u8>);

/// The newest row of one payment.
#[derive(Archive, Serialize, Deserialize, Clone, Debug, PartialEq, Eq)]
pub struct PaymentClaim {
    reference: [u8; size_of::<Reference>()],
    id: Vec<u8>,
    state: u8,
    time_ms: u64,
    /// The id of the cart's first order. Empty if no list has named the cart.
    pub(crate) cart_text: Vec<u8>,
    user: u64,
    /// Empty if the user is a number.
    pub(crate) user_text: Vec<u8>,
    /// Each ordered product, and its units. Empty if no list has had them.
    goods: Vec<(u64, u32)>,
    pub(crate) standing: ClaimStanding,
}

/// What the rule has found for a claim.
#[derive(Archive, Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq)]
pub enum ClaimStanding {
    /// The rule has not run since its row came.
    Listed,
    /// Its cart holds its goods, and no other payment wants them.
    Clear,
    /// Its cart holds its goods, but another payment may have bought them.
    Contested,
    /// Its goods exceed the stock, a quota or a limit. Its cart holds what there is.
    LacksUnits,
    /// Another claim holds the units of its cart.
    SameCart,
    /// Neither the list nor the ledger says what it has paid for.
    LacksGoods,
    /// A settle would refund it, with the [`RefundCause`] of this number.
    Barred(u8),
    /// It would get `unknown` without any restore, with the [`UnknownCause`] of this number.
    Doubted(u8),
}

/// The steps of the rule. Each visits all claims.
#[derive(Archive, Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ClaimPass {
    Take,
    Contest,
    Sell,
    Rest,
}

/// Why the rule runs.
#[derive(Archive, Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ClaimGoal {
    /// A count in the pause needs the sales that may have left the warehouse.
    Count,
    /// The pause ends afterwards.
    Resume { grace_ms: u32, accepts_risk: bool },
    /// Staff have given a list to a cluster that sells.
    List,
}

/// A run of the rule, which can take several entries.
#[derive(Archive, Serialize, Deserialize, Clone, Debug, PartialEq, Eq)]
pub(crate) struct ClaimRun {
    pub(crate) goal: ClaimGoal,
    pub(crate) pass: ClaimPass,
    /// The claims that this pass has not visited. The next one is the last.
    pub(crate) queue: Vec<ClaimKey>,
}

/// All claims.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct PaymentClaims {
    rows: BTreeMap<ClaimKey, PaymentClaim>,
    bytes: usize,
    pub(crate) run: Option<ClaimRun>,
}

impl PaymentClaim {
    pub(crate) fn new(head: PaymentHead, payment: PaymentText<'_>, run: &[TakeOverItem]) -> Self {
        let goods = run.iter().map(|item| (item.product().0, item.quantity()));
        Self {
            reference: transmute!(payment.reference),
            id: payment.id.to_vec(),
            state: head.state as u8,
            time_ms: head.time_ms,
            cart_text: Vec::new(),
            user: head.user.0,
            user_text: Vec::new(),
            goods: goods.filter(|(product, _)| *product != 0).collect(),
            standing: ClaimStanding::Listed,
        }
    }

    /// What was paid for, and the provider's id.
    pub fn payment(&self) -> PaymentText<'_> {
        PaymentText { reference: transmute!(self.reference), id: &self.id }
    }

    /// What the provider says.
    pub fn state(&self) -> PaymentState {
        PaymentState::from_byte(self.state).expect("the loader has checked it")
    }

    /// What the rule has found.
    pub fn standing(&self) -> ClaimStanding {
        self.standing
    }

    /// The name of its cart. Empty if no list has had it.
    pub fn cart(&self) -> &[u8] {
        self.cart_text.strip_suffix(b"#1").unwrap_or_default()
    }

    pub(crate) fn head(&self) -> PaymentHead {
        let cart = self.payment().reference.cart();
        PaymentHead { cart, user: self.user.into(), state: self.state(), time_ms: self.time_ms }
    }

    pub(crate) fn items(&self) -> Vec<TakeOverItem> {
        let goods = self.goods.iter().map(|(product, units)| (ProductId(*product), *units));
        self.head().items(&goods.collect::<Vec<_>>())
    }

    /// The higher one gets its units first: that which is more likely shipped, and then that whose
    /// reference was the last to get units.
    pub(crate) fn rank(&self) -> (u8, u64) {
        (self.state, self.payment().reference.sequence())
    }

    pub(crate) fn key(&self) -> ClaimKey {
        key_of(self.payment())
    }

    /// Adds what another row of this payment says. The order of the rows does not matter.
    fn merged_with(self, earlier: Self) -> Self {
        let state = self.state.max(earlier.state);
        let standing = earlier.standing;
        let detail = |it: &Self| (it.goods.len(), it.cart_text.len());
        let fuller = if detail(&earlier) > detail(&self) { earlier } else { self };
        Self { state, standing, ..fuller }
    }

    fn bytes(&self) -> usize {
        size_of::<ArchivedPaymentClaim>()
            + self.id.len()
            + self.cart_text.len()
            + self.user_text.len()
            + size_of_val(&self.goods[..])
    }

    fn is_valid(&self) -> bool {
        let has_cause = match self.standing {
            ClaimStanding::Barred(cause) => RefundCause::from_byte(cause).is_some(),
            ClaimStanding::Doubted(cause) => UnknownCause::from_byte(cause).is_some(),
            _ => true,
        };
        has_cause && is_payment_id(&self.id) && PaymentState::from_byte(self.state).is_some()
    }
}

impl PaymentClaims {
    #[inline]
    pub(crate) fn is_empty(&self) -> bool {
        self.rows.is_empty()
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = &PaymentClaim> {
        self.rows.values()
    }

    pub(crate) fn get(&self, key: &ClaimKey) -> Option<&PaymentClaim> {
        self.rows.get(key)
    }

    #[inline]
    pub(crate) fn find(&self, payment: PaymentText<'_>) -> Option<&PaymentClaim> {
        if self.is_empty() { None } else { self.get(&key_of(payment)) }
    }

    /// The claims of a cart that are paid or authorised.
    pub(crate) fn of_cart(&self, cart: u128) -> impl Iterator<Item = &PaymentClaim> {
        let own = self.rows.range((cart, Vec::new())..).take_while(move |(key, _)| key.0 == cart);
        own.map(|(_, claim)| claim).filter(|claim| claim.state().is_live())
    }

    /// The one of these whose goods the cart holds.
    pub(crate) fn first_of_cart(&self, cart: u128) -> Option<&PaymentClaim> {
        let can_sell = |claim: &PaymentClaim| !matches!(claim.standing, ClaimStanding::Barred(_));
        self.of_cart(cart).max_by_key(|claim| (can_sell(claim), claim.rank()))
    }

    /// Whether the cart has such a claim. Its buyer can then change nothing.
    #[inline]
    pub(crate) fn keep(&self, cart: u128) -> bool {
        !self.is_empty() && self.first_of_cart(cart).is_some()
    }

    /// The keys of the claims that pass, with the highest rank last.
    pub(crate) fn queue(&self, passes: impl Fn(&PaymentClaim) -> bool) -> Vec<ClaimKey> {
        let mut chosen: Vec<_> = self.iter().filter(|claim| passes(claim)).collect();
        chosen.sort_by_key(|claim| (claim.rank(), Reverse(claim.time_ms)));
        chosen.into_iter().map(PaymentClaim::key).collect()
    }

    /// Returns whether the claim is new or has changed. `None` if there is no space.
    pub(crate) fn put(&mut self, mut claim: PaymentClaim) -> Option<bool> {
        if self.bytes + claim.bytes() > CLAIM_BYTES_MAX {
            return None;
        }
        let earlier = self.remove(claim.payment());
        if let Some(earlier) = earlier.clone() {
            claim = claim.merged_with(earlier);
        }
        let has_changed = earlier.as_ref() != Some(&claim);
        self.bytes += claim.bytes();
        self.rows.insert(claim.key(), claim);
        Some(has_changed)
    }

    pub(crate) fn remove(&mut self, payment: PaymentText<'_>) -> Option<PaymentClaim> {
        self.rows.remove(&key_of(payment)).inspect(|claim| self.bytes -= claim.bytes())
    }

    pub(crate) fn set_standing(&mut self, key: &ClaimKey, standing: ClaimStanding) {
        self.rows.entry(key.clone()).and_modify(|claim| claim.standing = standing);
    }

    pub(crate) fn erase_name(&mut self, user: u64) {
        for claim in self.rows.values_mut().filter(|claim| claim.user == user) {
            self.bytes -= std::mem::take(&mut claim.user_text).len();
        }
    }

    /// `None` if no ledger can have had these.
    pub(super) fn load(rows: Vec<PaymentClaim>, run: Option<ClaimRun>) -> Option<Self> {
        let mut claims = Self { run, ..Self::default() };
        for claim in rows {
            claim.is_valid().then(|| claims.put(claim))??;
        }
        Some(claims)
    }
}

impl AppliedLog {
    #[inline]
    pub(crate) fn claims(&self) -> &PaymentClaims {
        &self.restore.claims
    }

    pub(crate) fn claims_mut(&mut self) -> &mut PaymentClaims {
        Arc::make_mut(&mut self.restore.claims)
    }
}

pub(super) fn key_of(payment: PaymentText<'_>) -> ClaimKey {
    (payment.reference.cart().0, payment.id.to_vec())
}
