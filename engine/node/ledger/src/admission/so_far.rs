//! What the other products of a request have taken or given back. Products that share a quota
//! depend on it.

/// What a request does to one product in one round. Negative units are given back.
pub(crate) struct UnitChange {
    pub(crate) slot: u32,
    pub(crate) round: u32,
    pub(crate) of_stock: i64,
    pub(crate) of_quota: i64,
    pub(crate) ordered: i64,
}

/// What a request has done by the time that one of its products takes its units.
#[derive(Default)]
pub(crate) struct RequestSoFar {
    pub(super) changes: Vec<UnitChange>,
    /// The units of this product that it has had on the same terms. It can always keep them.
    pub(crate) replaced: u64,
    pub(crate) ordered_before: u64,
    /// The units of this product that a shared quota does not count.
    pub(crate) as_component: u64,
    pub(crate) is_only_component: bool,
    /// Only `keep_back` keeps units from staff.
    pub(crate) is_by_staff: bool,
}

impl RequestSoFar {
    pub(crate) fn sum(&self, units: impl Fn(&UnitChange) -> Option<i64>) -> i64 {
        self.changes.iter().filter_map(units).sum()
    }

    pub(crate) fn of_quota(&self, round: u32, slot: u32) -> i64 {
        self.sum(|it| ((it.round, it.slot) == (round, slot)).then_some(it.of_quota))
    }
}
