//! The proof of work, after Back's Hashcash.
//!
//! A puzzle has a random *seed*. Its answer is a number for which the SHA-256 of the seed and the
//! number, both as text, begins with four bytes that are less than 2^32 / `work`. The seed is also
//! the id of an anonymous visitor. So a repeated answer buys the same id again, and the line knows
//! whether this id has had its turn.

use ring::digest;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use sluice_client::ReservationId;
use zerocopy::little_endian::{U32, U64, U128};
use zerocopy::{FromBytes, Immutable, IntoBytes};

use super::keys::{DoorKeys, SealPurpose};
use super::state::Invitation;

/// How long a puzzle is valid, in milliseconds. A slow phone needs a minute for the hardest one.
const LIFE_MS: u64 = 5 * 60_000;

const VISITOR_PREFIX: &str = "visitor-";

#[derive(Clone, Copy, Debug, FromBytes, IntoBytes, Immutable)]
#[repr(C)]
pub(crate) struct Puzzle {
    seed: U128,
    pub(crate) issued_ms: U64,
    /// The number of the account that may use the answer. 0 for an anonymous visitor.
    pub(crate) account: U64,
    pub(crate) work: U32,
}

impl Puzzle {
    pub(crate) fn new(work: u32, account: u64, now_ms: u64) -> Self {
        let mut seed = [0; 16];
        getrandom::fill(&mut seed).expect("the operating system provides random bytes");
        let seed = U128::from_bytes(seed);
        Self { seed, issued_ms: now_ms.into(), account: account.into(), work: work.into() }
    }

    /// `None` if it is forged or has expired.
    pub(crate) fn open(
        keys: &DoorKeys,
        purpose: SealPurpose,
        sealed: &[u8],
        now_ms: u64,
    ) -> Option<Self> {
        let puzzle = Self::read_from_bytes(&keys.open(purpose, sealed)?).ok()?;
        (now_ms < puzzle.issued_ms.get() + LIFE_MS).then_some(puzzle)
    }

    pub(crate) fn seal(&self, keys: &DoorKeys, purpose: SealPurpose) -> String {
        keys.seal(purpose, self.as_bytes())
    }

    pub(crate) fn to_invitation(self, keys: &DoorKeys) -> Invitation {
        Invitation {
            puzzle: self.seal(keys, SealPurpose::Puzzle),
            seed: self.seed_text(),
            work: self.work.get(),
            captcha: None,
            has_badge: false,
            reason: None,
            login_page: None,
            line_id: keys.line_id(),
        }
    }

    pub(crate) fn is_solved_by(&self, answer: u64) -> bool {
        is_answer(&self.seed_text(), self.work.get(), answer)
    }

    pub(crate) fn seed(&self) -> u128 {
        self.seed.get()
    }

    pub(crate) fn visitor(&self) -> String {
        format!("{VISITOR_PREFIX}{}", self.seed_text())
    }

    /// Whether a name has the form of [`Self::visitor`].
    pub(crate) fn is_visitor(name: &str) -> bool {
        let is_seed = |text: &str| text.len() == 32 && u128::from_str_radix(text, 16).is_ok();
        name.strip_prefix(VISITOR_PREFIX).is_some_and(is_seed)
    }

    /// The id of the admission of a visitor who enters without a place.
    pub(crate) fn turn(&self) -> ReservationId {
        ReservationId::with_time(self.issued_ms.get(), self.seed())
    }

    fn seed_text(&self) -> String {
        format!("{:032x}", self.seed())
    }
}

/// The body of a join.
#[derive(Clone, Debug, Deserialize, Serialize)]
pub struct SolvedPuzzle {
    /// The sealed puzzle, as the door has sent it.
    pub puzzle: String,
    /// The number that solves it.
    pub answer: u64,
    /// The token of the captcha, if the door asks for one.
    pub captcha: Option<String>,
}

impl SolvedPuzzle {
    /// Solves a puzzle as a visitor's page does. `None` if this JSON is no puzzle.
    pub fn solve(puzzle: &Value) -> Option<Self> {
        let seed = puzzle["seed"].as_str()?;
        let work = puzzle["work"].as_u64()?.try_into().ok()?;
        let answer = (0..u64::MAX).find(|answer| is_answer(seed, work, *answer))?;
        Some(Self { puzzle: puzzle["puzzle"].as_str()?.to_owned(), answer, captcha: None })
    }
}

fn is_answer(seed: &str, work: u32, answer: u64) -> bool {
    let hash = digest::digest(&digest::SHA256, format!("{seed}{answer}").as_bytes());
    let start = u32::from_be_bytes(*hash.as_ref().first_chunk().expect("a hash has 32 bytes"));
    u64::from(start) * u64::from(work) < 1 << 32
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn about_one_of_work_numbers_is_an_answer() {
        let answers = (0..20_000).filter(|answer| is_answer("seed", 100, *answer)).count();
        assert!((150..250).contains(&answers), "{answers}");
    }

    #[test]
    fn a_puzzle_expires() {
        let keys = DoorKeys::at_period(9);
        let sealed = Puzzle::new(1, 0, 1000).seal(&keys, SealPurpose::Puzzle);
        let open = |now_ms| Puzzle::open(&keys, SealPurpose::Puzzle, sealed.as_bytes(), now_ms);
        assert!(open(LIFE_MS).is_some() && open(1000 + LIFE_MS).is_none());
    }
}
