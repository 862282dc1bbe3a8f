//! Tests the hashes that fix the order of a line, and the arithmetic of positions.
//!
//! Python's `hashlib` and `hmac` computed the test vectors. Deliberately not here: the statistical
//! quality of the draw.

use proptest::prelude::*;
use ring::digest::{SHA256, digest};
use sluice_protocol::UserId;
use sluice_protocol::line::order::{
    self, Bytes32, Draw, EARLY_END, HexError, late_position, places_between, position_after,
};

pub(crate) fn ordering_key() -> Bytes32 {
    Bytes32(std::array::from_fn(|at| 32 + at as u8))
}

pub(crate) fn beacon_value() -> Bytes32 {
    Bytes32(std::array::from_fn(|at| 64 + at as u8))
}

/// The root that the crate computes for this early list.
pub(crate) fn merkle_root(users: &[u64]) -> Bytes32 {
    let mut peaks = Vec::new();
    for (user, len) in users.iter().zip(0..) {
        order::push_leaf(&mut peaks, len, UserId(*user));
    }
    assert_eq!(peaks.len(), users.len().count_ones() as usize);
    order::root_of(&peaks)
}

/// A number of any magnitude. It is often at a limit.
pub(crate) fn any_number() -> impl Strategy<Value = u64> {
    prop_oneof![
        0..3_u64,
        EARLY_END - 2..EARLY_END + 3,
        u64::MAX - 2..=u64::MAX,
        (any::<u64>(), 0..64).prop_map(|(number, shift)| number >> shift),
    ]
}

/// The recursive definition of the Merkle tree hash in RFC 6962, section 2.1.
fn recursive_root(users: &[u64]) -> Vec<u8> {
    let input = match users {
        [] => Vec::new(),
        [user] => [&[0], &user.to_be_bytes()[..]].concat(),
        _ => {
            let (left, right) = users.split_at(users.len().next_power_of_two() / 2);
            [vec![1], recursive_root(left), recursive_root(right)].concat()
        }
    };
    digest(&SHA256, &input).as_ref().to_vec()
}

#[test]
fn the_root_is_that_of_rfc_6962_for_each_length() {
    let users: Vec<u64> = (0..130_u64).map(|at| at.wrapping_mul(0x9e37_79b9_7f4a_7c15)).collect();
    for len in 0..=users.len() {
        assert_eq!(merkle_root(&users[..len]).0[..], recursive_root(&users[..len]), "{len} users");
    }
}

#[test]
fn the_hashes_match_the_test_vectors() {
    let root = merkle_root(&[7, 8, 9, 7, u64::MAX]);
    let with_value = Draw::new(&ordering_key(), &root, Some(&beacon_value()));
    let without_value = Draw::new(&ordering_key(), &root, None);
    let commitment = order::commitment(&ordering_key().0);
    for (hash, digits) in [
        (commitment, "72dbb7336c76780023f83da4c355f2eeea85733b13d3477697917790c1229084"),
        (merkle_root(&[]), "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855"),
        (root, "3dcbd8952350a8b671e1a3579a39eca5a74a8ef93c7e116f62a306107030e222"),
        (with_value.seed(), "4cc9f1dd0c8832ace6294c63d9dd6c519f325192c724e1e5cbca0119aeaa340e"),
        (without_value.seed(), "2cf313b6dbb1caf2e3ca90ec6597852a2480f6208ef84a272bdc04d56a7bcee5"),
    ] {
        assert_eq!((hash.to_string().as_str(), digits.parse()), (digits, Ok(hash)));
        assert_eq!(digits[1..].parse::<Bytes32>(), Err(HexError));
    }
    let positions = |draw: Draw| [0, 7, u64::MAX].map(|user| draw.position(UserId(user)));
    assert_eq!(
        positions(with_value),
        [664_439_702_866_460, 2_182_039_514_842_307, 1_852_083_540_894_292]
    );
    assert_eq!(
        positions(without_value),
        [3_732_564_451_074_206, 2_725_625_838_891_113, 3_469_171_148_321_643]
    );
}

#[test]
fn late_users_follow_the_early_crowd() {
    assert_eq!([1, 2, u64::MAX].map(late_position), [1 << 52, (1 << 52) + 1, u64::MAX]);
    assert_eq!(places_between(0, EARLY_END / 4, 1000), 250);
    assert_eq!(places_between(0, late_position(1), 1000), 1000);
    assert_eq!(places_between(EARLY_END / 2, late_position(8), 1000), 507);
    assert_eq!(position_after(EARLY_END / 2, 507, 1000), late_position(8));
    assert_eq!(position_after(0, 3, 0), late_position(4));
}

proptest! {
    #![proptest_config(ProptestConfig { cases: ProptestConfig::default().cases * 16, ..ProptestConfig::default() })]

    #[test]
    fn the_places_of_two_ranges_add_up(
        mut positions in [any_number(), any_number(), any_number()],
        crowd in any_number(),
    ) {
        positions.sort_unstable();
        let [from, middle, to] = positions;
        let parts =
            places_between(from, middle, crowd).saturating_add(places_between(middle, to, crowd));
        // Each part is rounded down.
        prop_assert!((parts..=parts.saturating_add(1)).contains(&places_between(from, to, crowd)));
        prop_assert_eq!(places_between(to, from, crowd), 0);
    }

    #[test]
    fn position_after_reverses_places_between(
        [from, places, more, crowd] in [any_number(), any_number(), any_number(), any_number()],
    ) {
        let position = position_after(from, places, crowd);
        prop_assert!(from <= position);
        prop_assert!(position <= position_after(from, places.saturating_add(more), crowd));
        let counted = places_between(from, position, crowd);
        prop_assert!(counted <= places);
        if crowd <= EARLY_END && position < u64::MAX {
            prop_assert!(places - counted <= 1);
        }
    }
}
