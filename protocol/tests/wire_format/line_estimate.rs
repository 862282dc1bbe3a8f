//! Tests the estimate of a place and its wait. A client computes it from the bytes of a reply, so
//! no value in these bytes may cause a panic.
//!
//! Deliberately not here: a comparison with the real waits in a line.

use proptest::prelude::*;
use sluice_protocol::UserId;
use sluice_protocol::line::order::{Bytes32, EARLY_END, late_position};
use sluice_protocol::line::{
    FULL_TURNOUT_PPM, LinePhase, LineSettings, LineView, PlaceClaims, TierProgress,
};
use sluice_protocol::sale::SaleName;

use crate::line_order::any_number;

const NOW_MS: u64 = 50_000;

/// A line with 10,000 early users and 5,000 units, just after its draw. Each wave of 10 seconds
/// issues 1,000 tickets.
fn drawn_line() -> LineView {
    let progress = TierProgress {
        turnout_ppm: FULL_TURNOUT_PPM / 2,
        called_below: EARLY_END / 5,
        spare_units: 5000,
        ..TierProgress::default()
    };
    LineView {
        name: SaleName::NONE,
        settings: LineSettings::default(),
        phase: LinePhase::Admitting,
        id: 1,
        start_ms: NOW_MS,
        early_joins: 10_000,
        crowd: 10_000,
        late_joins: 9,
        first_sequence: 1,
        last_sequence: 10_000,
        listed_ms: NOW_MS,
        wave_ends_ms: 0,
        applicants: 0,
        tickets: 0,
        issued: 0,
        used: 0,
        commitment: Bytes32::default(),
        root: Some(Bytes32::default()),
        beacon_value: None,
        ordering_key: Some(Bytes32::default()),
        tiers: vec![progress],
    }
}

fn place(tier: u8, is_late: bool, number: u64) -> PlaceClaims {
    let (sale, user) = (SaleName::NONE, UserId(number));
    PlaceClaims { sale, line_id: 1, user, tier, is_late, number, joined_ms: 0 }
}

fn any_u32() -> impl Strategy<Value = u32> {
    any_number().prop_map(|number| number as u32)
}

fn any_progress() -> impl Strategy<Value = TierProgress> {
    (0..3_u8, any_u32(), [any_number(), any_number(), any_number()]).prop_map(
        |(tier, turnout_ppm, [passed_below, called_below, spare_units])| TierProgress {
            tier,
            turnout_ppm,
            passed_below,
            called_below,
            spare_units,
        },
    )
}

prop_compose! {
    fn any_view()(
        [rate_per_minute, wave_ms] in [any_u32(), any_u32()],
        phase in prop_oneof![Just(LinePhase::Admitting), prop::sample::select(LinePhase::ALL)],
        [start_ms, wave_ends_ms] in [any_number(), any_number()],
        [early_joins, crowd, applicants] in [any_number(), any_number(), any_number()],
        ordering_key in prop::option::weighted(0.8, any::<[u8; 32]>().prop_map(Bytes32)),
        tiers in prop::collection::vec(any_progress(), 0..4),
    ) -> LineView {
        let settings = LineSettings { rate_per_minute, wave_ms, ..LineSettings::default() };
        let view = LineView { settings, phase, start_ms, wave_ends_ms, ..drawn_line() };
        LineView { early_joins, crowd, applicants, ordering_key, tiers, ..view }
    }
}

#[test]
fn an_early_user_has_no_place_before_the_draw() {
    let line = LineView { ordering_key: None, phase: LinePhase::Gathering, ..drawn_line() };
    let estimate = line.estimate(&place(0, false, 1), NOW_MS - 4000);
    assert_eq!((estimate.ahead, estimate.ahead_min, estimate.ahead_max), (None, 0, 10_000));
    assert_eq!((estimate.should_claim, estimate.wait_ms_min), (false, 14_000));
    assert_eq!((estimate.wait_ms_likely, estimate.wait_ms_max), (None, None));
    assert_eq!(line.estimate(&place(0, true, 3), NOW_MS).ahead, Some(10_002));
}

#[test]
fn a_wait_is_given_only_while_the_units_can_last() {
    let summary = |line: &LineView, position| {
        let estimate = line.estimate_position(position, 0, NOW_MS);
        let waits = [estimate.wait_ms_likely, estimate.wait_ms_max];
        (estimate.ahead, estimate.should_claim, waits.map(|wait_ms| wait_ms.is_some()))
    };
    let line = drawn_line();
    assert_eq!(summary(&line, EARLY_END / 8), (Some(1250), true, [true, true]));
    assert_eq!(summary(&line, EARLY_END / 4), (Some(2500), false, [true, true]));
    // The units last only if half of the users stay away.
    assert_eq!(summary(&line, EARLY_END / 4 * 3), (Some(7500), false, [true, false]));
    assert_eq!(summary(&line, late_position(9)), (Some(10_008), false, [false, false]));
    let paused = LineView { phase: LinePhase::Paused, ..line };
    assert_eq!(summary(&paused, EARLY_END / 4), (Some(2500), false, [false, false]));
}

#[test]
fn the_users_of_a_slower_tier_are_ahead_once_the_line_calls_them() {
    let mut line = drawn_line();
    let (passed_below, position) = (EARLY_END / 4, EARLY_END / 4 + 1);
    line.tiers.push(TierProgress {
        tier: 1,
        turnout_ppm: 1,
        passed_below,
        called_below: passed_below,
        spare_units: 5000,
    });
    let (member, other) =
        (line.estimate_position(position, 1, NOW_MS), line.estimate_position(position, 0, NOW_MS));
    assert_eq!((member.ahead, member.ahead_max), (Some(2500), other.ahead_max));
    assert_eq!(member.wait_ms_likely, other.wait_ms_likely);
    // The sale is not open for the other users yet.
    line.tiers[0] = TierProgress::default();
    assert_eq!(line.estimate_position(position, 1, NOW_MS).ahead, Some(0));
}

#[test]
fn a_wave_that_ends_at_the_largest_time_causes_no_overflow() {
    let line = LineView { wave_ends_ms: u64::MAX, ..drawn_line() };
    assert_eq!(line.estimate_position(EARLY_END, 0, 0).wait_ms_min, u64::MAX);
}

proptest! {
    #![proptest_config(ProptestConfig { cases: ProptestConfig::default().cases * 16, ..ProptestConfig::default() })]

    #[test]
    fn each_estimate_is_within_its_range(
        view in any_view(),
        (tier, is_late) in (0..3_u8, any::<bool>()),
        [number, now_ms] in [any_number(), any_number()],
    ) {
        let of_place = view.estimate(&place(tier, is_late, number), now_ms);
        for estimate in [of_place, view.estimate_position(number, tier, now_ms)] {
            let ahead = [Some(estimate.ahead_min), estimate.ahead, Some(estimate.ahead_max)];
            let waits = [Some(estimate.wait_ms_min), estimate.wait_ms_likely, estimate.wait_ms_max];
            prop_assert!(ahead.iter().flatten().is_sorted(), "{estimate:?}");
            prop_assert!(waits.iter().flatten().is_sorted(), "{estimate:?}");
            prop_assert!(estimate.wait_ms_likely.is_some() || estimate.wait_ms_max.is_none());
        }
    }
}
