//! The applicants and the valid, unused tickets of one room. A user has at most one of them.
//!
//! Deliberately not here: which users become applicants, and when they get tickets (`waves`).

use std::collections::{BTreeMap, BTreeSet};

use rkyv::{Archive, Deserialize, Serialize};

use super::watch::HolderWatch;
use crate::containers::{HashKey, SplitMap};

/// The expiry of an applicant. It sorts after those of all tickets.
pub(super) const NO_TICKET_YET: u64 = u64::MAX;

/// An applicant or a ticket. The order of the fields sorts the admissions of a tier: first the
/// tickets by their expiry, then the applicants by their position.
#[derive(Archive, Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct RoomAdmission {
    pub(super) tier: u8,
    /// The last millisecond of the ticket in room time, or [`NO_TICKET_YET`].
    pub(super) expires_ms: u64,
    pub(super) position: u64,
    pub(super) user: u64,
    /// The units that are promised to the user.
    pub(super) units: u32,
}

impl RoomAdmission {
    pub(super) fn is_applicant(&self) -> bool {
        self.expires_ms == NO_TICKET_YET
    }
}

/// The units of one product that are promised to a user who has named products.
#[derive(Archive, Serialize, Deserialize, Clone, Copy, Debug)]
pub(crate) struct ProductPromise {
    pub(super) user: u64,
    pub(super) product: u64,
    pub(super) units: u32,
    /// The tier of the user for this product.
    pub(super) tier: u8,
}

/// The admissions of one room, with their indexes and sums.
pub(super) struct RoomAdmissions {
    hash_key: HashKey,
    by_user: SplitMap<u64, RoomAdmission>,
    by_tier: BTreeMap<u8, TierAdmissions>,
    applicants: u64,
    /// By user and product id.
    promises: BTreeMap<(u64, u64), ProductPromise>,
    /// Their sums, by product id and tier.
    promised: BTreeMap<(u64, u8), u64>,
    pub(super) watch: HolderWatch,
}

/// The admissions of one tier.
#[derive(Default)]
struct TierAdmissions {
    sorted: BTreeSet<RoomAdmission>,
    units: u64,
}

impl RoomAdmissions {
    pub(super) fn new(hash_key: HashKey) -> Self {
        let (by_user, by_tier, promises, promised, watch) = Default::default();
        Self { hash_key, by_user, by_tier, applicants: 0, promises, promised, watch }
    }

    pub(super) fn applicants(&self) -> u64 {
        self.applicants
    }

    pub(super) fn tickets(&self) -> u64 {
        self.by_user.len() as u64 - self.applicants
    }

    pub(super) fn is_empty(&self) -> bool {
        self.by_user.len() == 0
    }

    pub(super) fn sorted_by_user(&self) -> Vec<RoomAdmission> {
        self.by_user.sorted_values()
    }

    /// All admissions, tier by tier.
    pub(super) fn iter(&self) -> impl Iterator<Item = &RoomAdmission> {
        self.by_tier.values().flat_map(|of_tier| &of_tier.sorted)
    }

    pub(super) fn get(&self, user: u64) -> Option<&RoomAdmission> {
        self.by_user.get(user)
    }

    pub(super) fn ticket(&self, user: u64) -> Option<&RoomAdmission> {
        self.get(user).filter(|admission| !admission.is_applicant())
    }

    /// The units that are promised to the users of a tier.
    pub(super) fn units_of(&self, tier: u8) -> u64 {
        self.by_tier.get(&tier).map_or(0, |admissions| admissions.units)
    }

    /// The ticket of a tier that expires first, or else its first applicant.
    pub(super) fn first_of(&self, tier: u8) -> Option<RoomAdmission> {
        self.by_tier.get(&tier)?.sorted.first().copied()
    }

    /// The last applicant of a tier, or else its ticket that expires last.
    pub(super) fn last_of(&self, tier: u8) -> Option<RoomAdmission> {
        self.by_tier.get(&tier)?.sorted.last().copied()
    }

    pub(super) fn positions_of_applicants(&self) -> impl Iterator<Item = u64> {
        let from_last = self.by_tier.values().map(|of_tier| of_tier.sorted.iter().rev());
        from_last.flat_map(|all| all.take_while(|it| it.is_applicant())).map(|it| it.position)
    }

    /// All promises of products, sorted by user and product.
    pub(super) fn promises(&self) -> impl ExactSizeIterator<Item = &ProductPromise> {
        self.promises.values()
    }

    /// Whether the admission of a user names its products.
    pub(super) fn is_named(&self, user: u64) -> bool {
        self.first_promise(user).is_some()
    }

    pub(super) fn first_promise(&self, user: u64) -> Option<&ProductPromise> {
        self.promises.range((user, 0)..=(user, u64::MAX)).next().map(|(_, promise)| promise)
    }

    pub(super) fn promised_to(&self, user: u64, product: u64) -> u64 {
        self.promises.get(&(user, product)).map_or(0, |promise| promise.units.into())
    }

    /// Each tier with its promised units of a product.
    pub(super) fn promised_of(&self, product: u64) -> impl Iterator<Item = (u8, u64)> {
        let sums = self.promised.range((product, 0)..=(product, u8::MAX));
        sums.map(|((_, tier), units)| (*tier, *units))
    }

    /// Like [`Self::put`], and replaces the products of the user.
    pub(super) fn put_named(&mut self, admission: RoomAdmission, promises: Vec<ProductPromise>) {
        self.remove(admission.user);
        self.put(admission);
        promises.into_iter().for_each(|promise| self.add_promise(promise));
    }

    /// Moves the admission of `owner` with its products to `user`.
    pub(super) fn hand_over(&mut self, owner: u64, user: u64) {
        let admission = RoomAdmission { user, ..*self.get(owner).expect("the owner is admitted") };
        let promises = self.promises.range((owner, 0)..=(owner, u64::MAX));
        let promises = promises.map(|(_, promise)| ProductPromise { user, ..*promise }).collect();
        self.remove(owner);
        self.put_named(admission, promises);
    }

    /// Adds units of a product to an admission.
    pub(super) fn add_promise(&mut self, promise: ProductPromise) {
        let ProductPromise { user, product, units, tier } = promise;
        self.watch.note(user);
        self.promises.entry((user, product)).and_modify(|it| it.units += units).or_insert(promise);
        *self.promised.entry((product, tier)).or_default() += u64::from(units);
    }

    /// Adds an admission, or replaces that of the same user, whose products stay.
    pub(super) fn put(&mut self, admission: RoomAdmission) {
        self.unlist(admission.user);
        let of_tier = self.by_tier.entry(admission.tier).or_default();
        of_tier.sorted.insert(admission);
        of_tier.units += u64::from(admission.units);
        self.applicants += u64::from(admission.is_applicant());
        self.by_user.insert(admission.user, admission, self.hash_key);
        if !admission.is_applicant() {
            self.watch.note(admission.user);
        }
    }

    pub(super) fn remove(&mut self, user: u64) {
        self.unlist(user);
        while let Some((&key, &promise)) = self.promises.range((user, 0)..=(user, u64::MAX)).next()
        {
            self.promises.remove(&key);
            *self.promised.entry((promise.product, promise.tier)).or_default() -=
                u64::from(promise.units);
        }
    }

    fn unlist(&mut self, user: u64) {
        let Some(admission) = self.by_user.remove(user) else { return };
        let of_tier = self.by_tier.get_mut(&admission.tier).expect("each admission has its tier");
        of_tier.sorted.remove(&admission);
        of_tier.units -= u64::from(admission.units);
        self.applicants -= u64::from(admission.is_applicant());
        if !admission.is_applicant() {
            self.watch.note(user);
        }
    }
}
