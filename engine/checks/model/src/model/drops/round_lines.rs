//! The lines of all rounds, in pages.
//!
//! The timeline copies the state at each index, and each order recounts its quota and its limit. A
//! run of a real cluster has too many lines to visit them all each time. So copies share their
//! unchanged pages, and a page keeps what was counted in it until one of its lines changes.

use std::collections::BTreeMap;
use std::ops::{Index, IndexMut};
use std::sync::{Arc, OnceLock};

use super::state::{RoundId, RoundLine};

/// Longer pages make a change dearer, and shorter ones a count.
const PAGE_LINES: usize = 128;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct RoundLines(Vec<Arc<RoundLinePage>>);

#[derive(Clone, Debug, Default, Eq)]
struct RoundLinePage {
    lines: Vec<Arc<RoundLine>>,
    /// The user of each line, who never changes.
    users: Vec<u64>,
    units: OnceLock<PageUnits>,
}

/// The held and the sold units of each product in each round.
type PageUnits = BTreeMap<(RoundId, u64), (u64, u64)>;

impl RoundLines {
    pub(super) fn push(&mut self, line: Arc<RoundLine>) {
        if self.len().is_multiple_of(PAGE_LINES) {
            self.0.push(Arc::default());
        }
        let page = self.page_mut(self.0.len() - 1);
        page.users.push(line.user);
        page.lines.push(line);
    }

    pub(super) fn len(&self) -> usize {
        self.0.last().map_or(0, |last| (self.0.len() - 1) * PAGE_LINES + last.lines.len())
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = &Arc<RoundLine>> {
        self.0.iter().flat_map(|page| &page.lines)
    }

    pub(super) fn of_user(&self, user: u64) -> impl Iterator<Item = &Arc<RoundLine>> {
        let pages = self.0.iter().filter(move |page| page.users.contains(&user));
        pages.flat_map(|page| &page.lines).filter(move |line| line.user == user)
    }

    pub(super) fn held_and_sold(&self, round: RoundId, product: u64) -> (u64, u64) {
        let of_pages = self.0.iter().filter_map(|page| page.units().get(&(round, product)));
        of_pages.fold((0, 0), |sum, (held, sold)| (sum.0 + held, sum.1 + sold))
    }

    fn page_mut(&mut self, nth: usize) -> &mut RoundLinePage {
        let page = Arc::make_mut(&mut self.0[nth]);
        page.units.take();
        page
    }
}

impl Index<usize> for RoundLines {
    type Output = Arc<RoundLine>;

    fn index(&self, nth: usize) -> &Self::Output {
        &self.0[nth / PAGE_LINES].lines[nth % PAGE_LINES]
    }
}

impl IndexMut<usize> for RoundLines {
    fn index_mut(&mut self, nth: usize) -> &mut Self::Output {
        &mut self.page_mut(nth / PAGE_LINES).lines[nth % PAGE_LINES]
    }
}

impl RoundLinePage {
    fn units(&self) -> &PageUnits {
        self.units.get_or_init(|| {
            let mut units = BTreeMap::new();
            for line in &self.lines {
                let (held, sold) = units.entry((line.round, line.product)).or_insert((0, 0));
                *held += line.units.held;
                *sold += line.units.sold;
            }
            units
        })
    }
}

impl PartialEq for RoundLinePage {
    fn eq(&self, other: &Self) -> bool {
        self.lines == other.lines
    }
}
