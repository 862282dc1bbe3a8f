//! Generates reservation ids. They are UUIDs of version 7 (RFC 9562), which contain their creation
//! time. So a server that has forgotten an id can still see that the id is too old. Apart from
//! version and variant, an id contains:
//!
//! ```text
//! 48 bits  milliseconds since 1970 by this machine's clock
//! 16 bits  counter within the millisecond, with a random start
//! 58 bits  time and counter, scrambled with a random key of this generator
//! ```
//!
//! Time and counter increase with every id, even if the clock stops or goes back a little. So the
//! ids of one generator are sorted by age. Ids are not secrets: a client that can connect to the
//! server can confirm or cancel every id that it knows.
//!
//! If an answer shows that the clock of this machine is too wrong for new ids to be accepted, all
//! generators of the process use the time of the server from then on.

use std::sync::LazyLock;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Instant, SystemTime, UNIX_EPOCH};

use sluice_protocol::{Answer, RefusedField, ReservationId, Status};

/// The number of counter bits.
const COUNTER_BITS: u32 = 16;

/// In each millisecond, the counter starts at a random value in the lower half of its range. So a
/// generator can create at least 32,768 ids in one millisecond before the counter overflows into
/// the time bits.
const START_MASK: u64 = (1 << (COUNTER_BITS - 1)) - 1;

/// The number of scrambled bits.
const SCRAMBLED_BITS: u32 = 58;

/// If the clock goes back by more than this many milliseconds, the time in new ids goes back too.
/// Otherwise new ids would keep the earlier, wrong time, and the servers could refuse them because
/// this time is in the future.
const CLOCK_STEP_MS_MAX: u64 = 10_000;

/// The clock of the ids of this process.
static ID_CLOCK: LazyLock<IdClock> = LazyLock::new(IdClock::new);

/// The system clock, or the time of the server after a correction. The corrected time runs on the
/// monotonic clock, so it stays right when the system clock is set.
#[derive(Debug)]
struct IdClock {
    origin: Instant,
    /// The time of the server at `origin`, in milliseconds since 1970. 0 before a correction.
    origin_ms: AtomicU64,
    /// See [`last_server_time_ms`]. 0 if there is none.
    last_server_ms: AtomicU64,
}

impl IdClock {
    fn new() -> Self {
        let origin_ms = AtomicU64::new(0);
        let last_server_ms = AtomicU64::new(0);
        Self { origin: Instant::now(), origin_ms, last_server_ms }
    }

    fn now_ms(&self) -> u64 {
        match self.origin_ms.load(Ordering::Relaxed) {
            0 => SystemTime::now()
                .duration_since(UNIX_EPOCH)
                .map_or(0, |since| since.as_millis() as u64),
            origin_ms => origin_ms.saturating_add(self.origin.elapsed().as_millis() as u64),
        }
    }

    /// Takes the time in an answer if the server would also reject an id that is created now. An id
    /// that is simply old says nothing about this clock.
    fn observe(&self, answer: &Answer) {
        let accepted_ms = match (answer.status(), answer.refused_field()) {
            (Some(Status::TooOld), _) => answer.remembers_from_ms()..=u64::MAX,
            (Some(Status::Invalid), Some((RefusedField::IdTimeMs, _, low, high))) => low..=high,
            _ => return,
        };
        let server_ms = answer.as_of().time_ms;
        self.last_server_ms.store(server_ms, Ordering::Relaxed);
        if accepted_ms.contains(&server_ms) && !accepted_ms.contains(&self.now_ms()) {
            let elapsed_ms = self.origin.elapsed().as_millis() as u64;
            self.origin_ms.store(server_ms.saturating_sub(elapsed_ms), Ordering::Relaxed);
        }
    }
}

/// Generates unique ids. It is lock-free, and threads can share it.
#[derive(Debug)]
pub struct IdGenerator {
    /// The random key. It is replaced when the time in the ids goes back, so that no id is
    /// repeated.
    key: AtomicU64,
    /// The time and the counter of the last id.
    last: AtomicU64,
}

impl IdGenerator {
    /// Creates a generator with a random key.
    ///
    /// # Panics
    /// If the operating system cannot provide random bytes.
    pub fn new() -> Self {
        Self { key: AtomicU64::new(random_u64()), last: AtomicU64::new(0) }
    }

    /// Returns a new id.
    pub fn next(&self) -> ReservationId {
        self.next_at(ID_CLOCK.now_ms())
    }

    fn next_at(&self, now_ms: u64) -> ReservationId {
        let counter_start = scramble(self.key.load(Ordering::Relaxed) ^ now_ms) & START_MASK;
        let lowest = (now_ms << COUNTER_BITS) | counter_start;
        let mut next = 0;
        let mut key = 0;
        let advance = |last: u64| {
            next = lowest.max(last + 1);
            if last >> COUNTER_BITS > now_ms + CLOCK_STEP_MS_MAX {
                self.key.store(random_u64(), Ordering::Relaxed);
                next = lowest;
            }
            key = self.key.load(Ordering::Relaxed);
            Some(next)
        };
        // `AcqRel`: if a thread sees that the time in `last` went back, it also sees the new key.
        self.last
            .try_update(Ordering::AcqRel, Ordering::Acquire, advance)
            .expect("the closure always returns a value");
        let scrambled = scramble(next.wrapping_add(key)) >> (u64::BITS - SCRAMBLED_BITS);
        ReservationId::with_time(
            next >> COUNTER_BITS,
            u128::from(next) << SCRAMBLED_BITS | u128::from(scrambled),
        )
    }
}

impl Default for IdGenerator {
    fn default() -> Self {
        Self::new()
    }
}

/// Returns a new id from a generator that the whole process shares.
pub fn new_reservation_id() -> ReservationId {
    static SHARED_GENERATOR: LazyLock<IdGenerator> = LazyLock::new(IdGenerator::new);
    SHARED_GENERATOR.next()
}

/// Returns the time of the server in the last answer to this process that rejected the time in an
/// id, such as [`Error::TooOld`](crate::Error::TooOld). It is ledger time, in milliseconds since
/// 1970. `None` if there was no such answer.
///
/// The generators of this crate correct their ids by it. You need it only to create ids yourself.
pub fn last_server_time_ms() -> Option<u64> {
    Some(ID_CLOCK.last_server_ms.load(Ordering::Relaxed)).filter(|time_ms| *time_ms != 0)
}

/// Corrects the time in new ids if this answer shows that the clock of this machine is wrong.
#[inline]
pub(crate) fn observe_answer(answer: &Answer) {
    if matches!(answer.status(), Some(Status::TooOld | Status::Invalid)) {
        ID_CLOCK.observe(answer);
    }
}

/// Returns a random number from the operating system, for keys and seeds.
pub(crate) fn random_u64() -> u64 {
    getrandom::u64().expect("the operating system provides random bytes")
}

/// A one-to-one scrambling of 64 bits in which each output bit depends on all input bits (the
/// finaliser of SplitMix64; Steele, Lea, Flood: Fast Splittable Pseudorandom Number Generators,
/// 2014).
pub(crate) fn scramble(value: u64) -> u64 {
    let value = (value ^ (value >> 30)).wrapping_mul(0xBF58_476D_1CE4_E5B9);
    let value = (value ^ (value >> 27)).wrapping_mul(0x94D0_49BB_1331_11EB);
    value ^ (value >> 31)
}

#[cfg(test)]
mod tests {
    use std::collections::HashSet;
    use std::thread;

    use super::*;

    #[test]
    fn ids_increase_even_if_the_clock_stops_or_goes_back() {
        let generator = IdGenerator::new();
        let mut last = generator.next_at(1_000_000);
        for now_ms in [1_000_000, 1_000_000, 999_000, 1_000_001, 1_000_001] {
            let next = generator.next_at(now_ms);
            assert!(next > last, "{next} after {last}");
            last = next;
        }
    }

    #[test]
    fn an_id_starts_with_the_time() {
        let id = IdGenerator::new().next_at(1_700_000_000_123);
        assert_eq!(id.created_ms(), Some(1_700_000_000_123));
        assert!(id.to_string().starts_with("018bcfe5687b7"), "{id}");
    }

    #[test]
    fn ids_follow_a_corrected_clock_and_do_not_repeat() {
        let generator = IdGenerator::new();
        let [first, _, last] = [1_000, 90_000_000, 1_000].map(|now_ms| generator.next_at(now_ms));
        assert!(last.created_ms() == Some(1_000) && last != first);
    }

    #[test]
    fn ids_stay_unique_if_the_counter_overflows() {
        let generator = IdGenerator::new();
        let unique: HashSet<_> = (0..200_000).map(|_| generator.next_at(7)).collect();
        assert_eq!(unique.len(), 200_000);
    }

    #[test]
    fn threads_and_generators_never_create_the_same_id() {
        let shared_generator = IdGenerator::new();
        let all_ids: Vec<ReservationId> = thread::scope(|scope| {
            let threads: Vec<_> = (0..8)
                .map(|_| {
                    scope.spawn(|| {
                        let own_generator = IdGenerator::new();
                        let shared_ids: Vec<_> =
                            (0..20_000).map(|_| shared_generator.next()).collect();
                        assert!(shared_ids.is_sorted(), "ids increase within one thread");
                        shared_ids
                            .into_iter()
                            .chain((0..20_000).map(|_| own_generator.next()))
                            .collect::<Vec<_>>()
                    })
                })
                .collect();
            threads.into_iter().flat_map(|thread| thread.join().unwrap()).collect()
        });
        let unique: HashSet<_> = all_ids.iter().collect();
        assert_eq!(unique.len(), all_ids.len());
    }

    #[test]
    fn ids_of_the_shared_generator_increase() {
        let ids: Vec<_> = (0..100).map(|_| new_reservation_id()).collect();
        assert!(ids.is_sorted() && ids.windows(2).all(|pair| pair[0] != pair[1]));
    }
}
