//! Measures how long it takes to sign a ticket and to verify it. The goal for a verification is
//! less than 2 µs, even on a processor without SHA instructions.
//!
//! Deliberately not here: the other checks of a request. `sluice-bench load --workload bots`
//! measures them in the server.

use std::hint::black_box;
use std::time::Duration;

use criterion::{Criterion, Throughput, criterion_group, criterion_main};
use sluice_protocol::sale::SaleName;
use sluice_protocol::ticket::{KeySecret, Ticket, TicketClaims, TicketKey};
use sluice_protocol::{ReservationId, UserId};

const EARLIEST_MS: u64 = 1_800_000_000_000;

fn verify(key: &TicketKey, ticket: &Ticket) -> bool {
    ticket.is_well_formed() && key.has_signed(ticket)
}

fn ticket(criterion: &mut Criterion) {
    let mut group = criterion.benchmark_group("ticket");
    group.warm_up_time(Duration::from_millis(500)).measurement_time(Duration::from_secs(2));
    group.throughput(Throughput::Elements(1));
    let claims = TicketClaims {
        sale: SaleName::new("launch").expect("the name is valid"),
        user: UserId(7),
        tier: 0,
        earliest_ms: EARLIEST_MS,
        latest_ms: EARLIEST_MS + 60_000,
        reservation: Some(ReservationId::with_time(EARLIEST_MS, 1)),
    };
    let key = TicketKey::new(1, &KeySecret([1; 32]));
    let (valid, forged) = (key.sign(&claims), TicketKey::new(1, &KeySecret([2; 32])).sign(&claims));
    assert!(verify(&key, &valid) && !verify(&key, &forged));
    group.bench_function("sign", |bench| bench.iter(|| key.sign(black_box(&claims))));
    for (name, ticket) in [("verify a valid ticket", valid), ("verify a forged ticket", forged)] {
        group.bench_function(name, |bench| bench.iter(|| verify(&key, black_box(&ticket))));
    }
    group.finish();
}

criterion_group!(benches, ticket);
criterion_main!(benches);
