//! The only source of randomness in the simulator. The project has its own implementation, because
//! a new version of a library could generate other numbers. Then a seed would no longer give the
//! same run.
//!
//! Splitmix64 initialises the state from a seed, and xoshiro256** generates the numbers (both by
//! Blackman and Vigna, public domain). Each part of the simulator uses its own fork of the
//! generator. A fork depends on the seed and on a name, but not on the numbers that were generated
//! before. So an additional random number in one part does not change the numbers in other parts.
//! Only integers are used, because floating-point results can depend on the compiler.

/// A deterministic random generator.
#[derive(Clone, Debug)]
pub struct SimRng {
    seed: u64,
    state: [u64; 4],
}

fn splitmix(state: &mut u64) -> u64 {
    *state = state.wrapping_add(0x9e37_79b9_7f4a_7c15);
    let mut word = *state;
    word = (word ^ (word >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    word = (word ^ (word >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    word ^ (word >> 31)
}

impl SimRng {
    /// A generator for this seed.
    pub fn new(seed: u64) -> Self {
        let mut mixer = seed;
        let state = std::array::from_fn(|_| splitmix(&mut mixer));
        Self { seed, state }
    }

    /// A separate generator for the purpose that `name` and `number` identify.
    pub fn fork(&self, name: &str, number: u64) -> Self {
        let mut mixer = self.seed ^ number.wrapping_mul(0xd6e8_feb8_6659_fd93);
        for byte in name.bytes() {
            mixer = splitmix(&mut mixer) ^ u64::from(byte);
        }
        Self::new(splitmix(&mut mixer))
    }

    /// A random 64-bit number.
    pub fn next_u64(&mut self) -> u64 {
        let state = &mut self.state;
        let number = state[1].wrapping_mul(5).rotate_left(7).wrapping_mul(9);
        let shifted = state[1] << 17;
        state[2] ^= state[0];
        state[3] ^= state[1];
        state[1] ^= state[2];
        state[0] ^= state[3];
        state[2] ^= shifted;
        state[3] = state[3].rotate_left(45);
        number
    }

    /// A number below `bound`. 0 if `bound` is 0.
    pub fn below(&mut self, bound: u64) -> u64 {
        ((u128::from(self.next_u64()) * u128::from(bound)) >> 64) as u64
    }

    /// A number from `low` to `high`, both inclusive.
    pub fn between(&mut self, low: u64, high: u64) -> u64 {
        low + self.below(high.saturating_sub(low).saturating_add(1))
    }

    /// A number from `low` (at least 1) to `high`, both inclusive. Small and large numbers are
    /// equally likely: first a random number of bits is chosen, and then a number of this length.
    pub fn log_uniform(&mut self, low: u64, high: u64) -> u64 {
        let (low, high) = (low.max(1), high.max(low).max(1));
        let bits = self.between(u64::from(low.ilog2()), u64::from(high.ilog2()));
        let floor = 1_u64 << bits;
        self.between(floor.max(low), (floor * 2 - 1).clamp(low, high))
    }

    /// Returns true with the probability `part` / `whole`.
    pub fn chance(&mut self, part: u64, whole: u64) -> bool {
        self.below(whole) < part
    }

    /// A random index. The probability of each index is proportional to its weight.
    pub fn weighted(&mut self, weights: &[u64]) -> usize {
        let mut remaining = self.below(weights.iter().sum());
        for (index, weight) in weights.iter().enumerate() {
            if remaining < *weight {
                return index;
            }
            remaining -= weight;
        }
        weights.len().saturating_sub(1)
    }

    /// A random element.
    ///
    /// # Panics
    /// If the slice is empty.
    pub fn pick<'a, T>(&mut self, elements: &'a [T]) -> &'a T {
        &elements[self.below(elements.len() as u64) as usize]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_seed_always_gives_the_same_numbers() {
        let mut random = SimRng::new(7);
        let numbers: Vec<u64> = (0..3).map(|_| random.next_u64()).collect();
        assert_eq!(
            numbers,
            [12_923_355_070_828_475_994, 5_142_052_590_334_782_674, 15_488_392_906_492_639_638]
        );
    }

    #[test]
    fn forks_do_not_depend_on_earlier_numbers() {
        let mut random = SimRng::new(7);
        let before = random.fork("disk", 3).next_u64();
        random.next_u64();
        assert_eq!(random.fork("disk", 3).next_u64(), before);
        assert_ne!(random.fork("disk", 4).next_u64(), before);
        assert_ne!(random.fork("net", 3).next_u64(), before);
    }

    #[test]
    fn numbers_are_within_their_bounds() {
        let mut random = SimRng::new(1);
        for _ in 0..10_000 {
            assert!(random.below(3) < 3);
            assert!((5..=9).contains(&random.between(5, 9)));
            assert!((10..=1000).contains(&random.log_uniform(10, 1000)));
            assert!(random.weighted(&[0, 2, 0, 1]) % 2 == 1);
        }
        assert_eq!(random.below(0), 0);
    }
}
