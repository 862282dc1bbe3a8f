//! Checks that the public API of the client, protocol, sink and relay crates only grows.
//!
//! `data/71fa258f/rust-api.txt` lists the API of that release, and the file of each later release
//! what it has added. `data/cfa2960/rust-api.txt` lists the aliases for the names of the first
//! release. The test writes all newer lines to `target/tmp/rust-api/unreleased.txt`. For a release,
//! copy that file to `data/<commit>/rust-api.txt`, and add it to [`RELEASED`].

mod listing;

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;
use std::process::Command;

use sluice_client::{EventKind, ProductTerms, Status};

use self::listing::ApiListing;

const RELEASED: &[&str] = &[
    include_str!("data/cfa2960/rust-api.txt"),
    include_str!("data/71fa258f/rust-api.txt"),
    include_str!("data/856d6e24/rust-api.txt"),
    include_str!("data/eeea3107/rust-api.txt"),
    include_str!("data/93e47def/rust-api.txt"),
    include_str!("data/126ceb9d/rust-api.txt"),
    include_str!("data/0cc466a9/rust-api.txt"),
];

/// In the order of their dependencies.
const PACKAGES: &[&str] = &[
    "sluice-protocol",
    "sluice-client",
    "sluice-sink",
    "sluice-postgres",
    "sluice-mysql",
    "sluice-relay",
];

/// This test does not compile if one of the most used frozen types gets a variant or a field.
#[test]
fn the_frozen_types_have_their_released_variants_and_fields() {
    let is_released_kind = |kind: &EventKind| {
        use EventKind::*;
        match kind {
            Reserved | Confirmed | Cancelled | Expired | Restocked | WrittenOff | TermsChanged
            | Sealed | Retired | Joined => true,
        }
    };
    let is_released_status = |status: &Status| {
        use Status::*;
        match status {
            Reserved | Confirmed | Cancelled | Expired | Already | Tombstone | Done | Parked
            | Insufficient | SoldOut | LimitReached | NotOpen | Closed | UnknownProduct
            | IdConflict | UnknownReservation | Sealed | StockDiffers | AlreadyConfirmed
            | Invalid | Full | UnknownGroup | NotMember | Gap | UnknownDeadLetter | TooOld
            | Retired | InUse | Banned | BadTicket | UnknownSale | InOtherSale | SaleInUse
            | Forbidden | UnknownLine | PlacePassed | WrongPhase | Busy | NotLeader
            | OutcomeUnknown | Queueing | Limited => true,
        }
    };
    assert_eq!(EventKind::ALL.iter().filter(|kind| is_released_kind(kind)).count(), 10);
    assert_eq!(Status::ALL.iter().filter(|status| is_released_status(status)).count(), 42);
    let terms = ProductTerms {
        opens_ms: 0,
        closes_ms: 0,
        per_user_limit: 0,
        hold_ms: 900_000,
        unlimited: false,
    };
    assert_eq!(ProductTerms::default(), terms);
}

/// This test does not compile if a new destination keeps a relay from being shared between threads.
#[test]
fn a_push_relay_is_send_and_sync() {
    fn check<T: Send + Sync>() {}
    check::<sluice_relay::PushRelay>();
}

/// Lets rustdoc describe the crates as JSON, and converts that to lines.
fn current_api(target: &Path) -> ApiListing {
    let mut cargo = Command::new(env!("CARGO"));
    cargo.current_dir(env!("CARGO_MANIFEST_DIR"));
    cargo.args(["doc", "--locked", "--no-deps", "--target-dir"]).arg(target);
    cargo.args(PACKAGES.iter().flat_map(|package| ["--package", package]));
    // The JSON format is unstable. This variable makes build scripts run again, so the command
    // must not share the target directory.
    cargo.env("RUSTC_BOOTSTRAP", "1");
    cargo.env("RUSTDOCFLAGS", "-Z unstable-options --output-format json --document-hidden-items");
    let output = cargo.output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let describe = |package: &&str| {
        let file = target.join(format!("doc/{}.json", package.replace('-', "_")));
        serde_json::from_slice(&fs::read(file).unwrap()).unwrap()
    };
    ApiListing::new(&PACKAGES.iter().map(describe).collect::<Vec<_>>())
}

mod thorough {
    use super::*;

    #[test]
    #[ignore = "needs the format of one version of rustdoc, and runs rustdoc in its own target directory"]
    fn the_public_api_only_grows() {
        let target = Path::new(env!("CARGO_TARGET_TMPDIR")).join("rust-api");
        let api = current_api(&target);
        let current: BTreeSet<String> = api.lines.iter().map(|line| api.fact(line)).collect();
        let released = RELEASED.iter().flat_map(|list| list.lines());
        let promised: BTreeSet<String> = released.clone().map(|line| api.fact(line)).collect();
        let lines = api.lines.iter().map(String::as_str);
        let unreleased: Vec<&str> =
            lines.filter(|line| !promised.contains(&api.fact(line))).collect();
        fs::write(target.join("unreleased.txt"), unreleased.join("\n") + "\n").unwrap();

        let lost = released.filter(|line| !current.contains(&api.fact(line)));
        let lost = lost.map(|line| format!("removed or changed: {line}"));
        let frozen = unreleased.iter().filter(|line| line.contains(listing::FROZEN));
        let frozen =
            frozen.map(|line| format!("not released, so it must be non_exhaustive: {line}"));
        let complaints: Vec<String> = lost.chain(frozen).collect();
        assert!(complaints.is_empty(), "\n  {}\n", complaints.join("\n  "));
    }
}
