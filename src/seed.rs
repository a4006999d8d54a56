//! Derives all of a run's random number streams from one seed.
//!
//! Each random choice uses its own stream, which is identified by a label and a position. Removing
//! one choice from a plan therefore leaves all other choices unchanged.

use proptest::test_runner::{Config, RngAlgorithm, TestRng, TestRunner};
use rand_chacha::ChaCha8Rng;
use rand_chacha::rand_core::SeedableRng;

/// The root of all randomness of a run.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Seed(pub u64);

impl Seed {
    /// The stream `label` at position `n`.
    pub fn stream(self, label: &str, n: u64) -> ChaCha8Rng {
        ChaCha8Rng::from_seed(self.leaf(label, n))
    }

    /// A proptest runner that draws from the stream `label` at position `n`.
    pub fn runner(self, label: &str, n: u64) -> TestRunner {
        let rng = TestRng::from_seed(RngAlgorithm::ChaCha, &self.leaf(label, n));
        TestRunner::new_with_rng(Config::default(), rng)
    }

    /// 256 bits that depend on every bit of the seed, the label and the position.
    fn leaf(self, label: &str, n: u64) -> [u8; 32] {
        let mut state = mix(self.0);
        for byte in label.bytes() {
            state = mix(state ^ u64::from(byte));
        }
        state = mix(state ^ n);
        let mut leaf = [0; 32];
        for chunk in leaf.as_chunks_mut().0 {
            state = mix(state);
            *chunk = state.to_le_bytes();
        }
        leaf
    }
}

/// One step of SplitMix64: advances the counter, then applies the finaliser. See Steele, Lea and
/// Flood, *Fast Splittable Pseudorandom Number Generators*, OOPSLA 2014.
fn mix(state: u64) -> u64 {
    let mut z = state.wrapping_add(0x9e37_79b9_7f4a_7c15);
    z = (z ^ (z >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    z = (z ^ (z >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    z ^ (z >> 31)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn streams_are_stable_and_distinct() {
        let leaf = Seed(7).leaf("op", 3);
        assert_eq!(leaf, Seed(7).leaf("op", 3));
        for other in [
            Seed(8).leaf("op", 3),
            Seed(7).leaf("fault", 3),
            Seed(7).leaf("op", 4),
        ] {
            assert_ne!(leaf, other);
        }
    }

    /// A seed must give the same plan in every build.
    #[test]
    fn the_mapping_is_pinned() {
        assert_eq!(Seed(1).leaf("op", 0)[..4], [88, 141, 191, 172]);
    }
}
