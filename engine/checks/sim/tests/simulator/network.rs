//! Tests that the simulated network treats messages as its conditions specify.

use sluice_sim::net::{Endpoint, LinkCondition, SimNet};
use sluice_sim::random::SimRng;

const A: Endpoint = Endpoint::Host(1);
const B: Endpoint = Endpoint::Host(2);

fn net() -> SimNet {
    SimNet::new(SimRng::new(5))
}

#[test]
fn a_network_without_faults_delivers_each_message_once() {
    let mut net = net();
    for _ in 0..1000 {
        let result = net.send(A, B, 100, 7_000);
        let at_us = result.at_us.expect("no message is lost");
        assert!((7_020..=7_400).contains(&at_us) && result.duplicate_at_us.is_none());
    }
}

#[test]
fn a_cut_blocks_one_direction_until_all_its_cuts_are_removed() {
    let mut net = net();
    net.cut(A, B);
    net.cut(A, B);
    assert!(net.send(A, B, 1, 0).at_us.is_none() && net.send(B, A, 1, 0).at_us.is_some());
    net.remove_cut(A, B);
    assert!(!net.is_open(A, B));
    net.remove_cut(A, B);
    assert!(net.is_open(A, B));
}

#[test]
fn messages_are_lost_repeated_and_reordered_as_often_as_configured() {
    let mut net = net();
    let bad = LinkCondition {
        loss: 2500,
        duplication: 2500,
        delay_spikes: 1000,
        delay_spike_us: (1_000_000, 2_000_000),
        ..LinkCondition::HEALTHY
    };
    net.set_between_hosts(bad);
    let results: Vec<_> = (0..10_000).map(|now_us| net.send(A, B, 1, now_us)).collect();
    let lost = results.iter().filter(|result| result.lost).count();
    let twice = results.iter().filter(|result| result.duplicate_at_us.is_some()).count();
    let delayed = results.iter().filter(|result| result.had_delay_spike).count();
    // About 2,500 messages are lost. Of the other 7,500, a quarter is duplicated and a tenth is
    // delayed.
    assert!((2300..2700).contains(&lost), "{lost}");
    assert!((1700..2050).contains(&twice), "{twice}");
    assert!((600..900).contains(&delayed), "{delayed}");
    assert!(
        results.windows(2).any(|pair| pair[0].at_us > pair[1].at_us),
        "some messages overtake others"
    );
    // Links to clients have separate conditions.
    assert!(!net.send(A, Endpoint::Client(0), 1, 0).lost);
    net.heal();
    assert!((0..1000).all(|now_us| !net.send(A, B, 1, now_us).lost));
}

#[test]
fn a_slow_link_sends_one_message_after_another() {
    let mut net = net();
    net.set_link(A, B, Some(LinkCondition { bytes_per_s: 1000, ..LinkCondition::HEALTHY }));
    let first_us = net.send(A, B, 500, 0).at_us.expect("the link is slow but loses nothing");
    let second_us = net.send(A, B, 500, 0).at_us.expect("the link is slow but loses nothing");
    assert!(first_us >= 500_000 && second_us >= 1_000_000, "{first_us} {second_us}");
    assert!(net.send(B, A, 500, 0).at_us.expect("the other direction is not slow") < 1000);
}
