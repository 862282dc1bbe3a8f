//! Buyers fill the memory of nodes.
//!
//! The kernel does not enforce the limits, because that needs rights over the machine's cgroups.
//! The tests compare them with the peak that the kernel has recorded for each process.

use std::fs;
use std::ops::Range;
use std::time::Duration;

use sluice_client::shop::{HoldResult, RefusalReason, Settlement};
use sluice_client::{Cart, Client, Reference, Shop};
use sluice_launcher::ServerProcess;
use sluice_protocol::drops::{DropCalendar, DropChange, DropTerms, ListTerms, NEVER, OfferTerms};
use sluice_protocol::operation::Operation;
use sluice_protocol::request::ReservationIdItem;
use sluice_protocol::{Answer, FrameType, ReservationId, ReservationState, Status};
use sluice_testkit::command::succeed;
use sluice_testkit::harness::{ClusterHarness, ServerHarness, run, seed};
use sluice_testkit::isolation::{IsolatedResource, run_isolated};
use sluice_testkit::raw_client::{RawClient, TERMS, frame, hold_frame, hold_item, settle_frame};
use sluice_testkit::until;
use zerocopy::IntoBytes;

use super::{OnCall, process, set_flag};

const FRAME_ITEMS: u64 = 500;

/// Sends a frame until the leader has decided it.
async fn send(nodes: &[&ServerProcess], bytes: &[u8]) -> Vec<Answer> {
    use Status::{Busy, NotLeader, OutcomeUnknown};
    let is_open = |it: &Answer| matches!(it.status(), Some(Busy | NotLeader | OutcomeUnknown));
    let mut answers = Vec::new();
    until("a decision", async || {
        nodes.iter().any(|node| {
            let mut client = RawClient::with_handshake(node.launch().listen);
            client.send(bytes);
            answers = client.receive_answers().1;
            !answers.iter().any(is_open)
        })
    })
    .await;
    answers
}

/// Each cart has the user with its number. Returns the references of those that do not get `Full`.
async fn hold(nodes: &[&ServerProcess], carts: Range<u64>) -> Vec<Reference> {
    let holds: Vec<_> = carts.map(|cart| hold_item(cart.into(), 1, cart, 1)).collect();
    let answers = send(nodes, &hold_frame(1, &holds)).await;
    let accepted = holds.iter().zip(answers).filter(|(_, it)| it.status() != Some(Status::Full));
    accepted.map(|(hold, answer)| hold.reference_in(&answer).expect("it is held")).collect()
}

/// Holds new carts until the answer is `Full`.
async fn fill(nodes: &[&ServerProcess], first: u64, mib: u64) -> Vec<Reference> {
    let mut held = Vec::new();
    for next in (first..).step_by(FRAME_ITEMS as usize) {
        assert!(64 * (next - first) < mib << 20, "the records alone exceed the limit");
        let more = hold(nodes, next..next + FRAME_ITEMS).await;
        if more.is_empty() {
            break;
        }
        held.extend(more);
    }
    held
}

async fn pay(nodes: &[&ServerProcess], references: &[Reference]) {
    for some in references.chunks(FRAME_ITEMS as usize) {
        for answer in send(nodes, &settle_frame(1, some)).await {
            assert_eq!(answer.state(), ReservationState::Confirmed, "{answer:?}");
        }
    }
}

/// Returns the first status.
async fn cancel(nodes: &[&ServerProcess], ids: impl Iterator<Item = ReservationId>) -> Status {
    let items: Vec<_> = ids.map(ReservationIdItem::new).collect();
    let bytes = frame(FrameType::Request(Operation::Cancel), items.len(), 1, items.as_bytes());
    send(nodes, &bytes).await[0].status().unwrap()
}

/// Cancels unknown ids until the answer is `Full`.
async fn fill_with_tombstones(nodes: &[&ServerProcess], mib: u64) {
    let mut unused = (1..(mib << 20) / 64).map(|number| ReservationId(number.into())).peekable();
    while cancel(nodes, unused.by_ref().take(FRAME_ITEMS as usize)).await != Status::Full {
        assert!(unused.peek().is_some(), "the records alone exceed the limit");
    }
}

/// The pages of the program do not count: they are many in a test build, and can be dropped.
fn assert_peak_within(node: &ServerProcess, mib: u64, when: &str) {
    let status = fs::read_to_string(format!("/proc/{}/status", node.id())).unwrap();
    let kib = |name| {
        let text = status.lines().find_map(|line| line.strip_prefix(name)).unwrap();
        text.trim_end_matches("kB").trim().parse::<u64>().unwrap()
    };
    let peak_mib = (kib("VmHWM:") - kib("RssFile:")) >> 10;
    println!("{when}: the peak is {peak_mib} of {mib} MiB");
    assert!(peak_mib < mib, "{when}");
}

fn running(harness: &ClusterHarness) -> Vec<&ServerProcess> {
    harness.running().into_iter().map(|id| process(&harness.cluster, id)).collect()
}

/// Only the followers have the low limit.
async fn fill_a_cluster(mib: u64, further_snapshots: usize) {
    let flags = ["--memory-max", &format!("{mib}MiB")];
    let (mut harness, operator) = (ClusterHarness::start(seed(), &flags).await, OnCall::default());
    raise_limit(&mut harness, 1, 2 * mib).await;
    harness.transfer_leadership(1).await;
    for line in
        ["product put 1 --stock 100000000 --per-user-limit 1 --hold 1h", "group create lagging"]
    {
        let result = operator.command(&format!("{line} --server {} --deadline 30s", harness.url));
        assert_eq!(result.0, 0, "{result:?}");
    }
    let held = fill(&running(&harness), 1, mib).await;
    println!("{mib} MiB hold {} carts", held.len());
    assert!(held.len() as u64 > 500 * mib);
    for text in ["a majority lacks memory", "Node 3 has used all of what its memory limit"] {
        operator.expect_warning(&harness.cluster, text).await;
    }
    assert!(operator.metric(process(&harness.cluster, 1), "sluice_memory_fill_ratio") < 1.0);

    // Node 3 misses the payments. It then needs a snapshot while it has a full ledger.
    assert_peak_within(process(&harness.cluster, 3), mib, "full");
    harness.kill(3);
    pay(&running(&harness), &held).await;
    assert_peak_within(process(&harness.cluster, 2), mib, "paid");
    harness.stop(1).await;
    harness.kill(2);
    harness.start_without_waiting(1);
    harness.restart(2).await;
    harness.stop(2).await;
    harness.restart(2).await;
    harness.restart(3).await;
    let third = process(&harness.cluster, 3);
    let sold = || operator.metric(third, "sluice_ledger_sold_units") as usize;
    until("all payments", async || sold() == held.len()).await;
    assert!(operator.metric(third, "sluice_snapshots_received_total") > 0.0);
    assert_peak_within(third, mib, "started, and received a snapshot");
    for _ in 0..further_snapshots {
        send_another_snapshot(&mut harness).await;
        assert_peak_within(process(&harness.cluster, 3), mib, "received another snapshot");
    }

    // A majority with more memory sells again, whichever node leads at first.
    raise_limit(&mut harness, 2, 2 * mib).await;
    let nodes = running(&harness);
    until("a sale", async || !hold(&nodes, 1 << 40..(1 << 40) + 1).await.is_empty()).await;
}

/// Pauses node 3 until the other nodes no longer have the entries that it lacks.
async fn send_another_snapshot(harness: &mut ClusterHarness) {
    let count =
        |it: &ClusterHarness| it.node_log(3).matches("snapshot from a peer is in use").count();
    until("the first snapshot", async || count(harness) > 0).await;
    let before = count(harness);
    process(&harness.cluster, 3).pause().unwrap();
    for id in [1, 2, 1, 2] {
        harness.stop(id).await;
        harness.restart(id).await;
    }
    process(&harness.cluster, 3).resume().unwrap();
    until("another snapshot", async || count(harness) > before).await;
}

async fn raise_limit(harness: &mut ClusterHarness, id: u64, mib: u64) {
    harness.stop(id).await;
    set_flag(&mut harness.cluster, id, "--memory-max", &format!("{mib}MiB"));
    harness.restart(id).await;
}

/// Lets 200 carts with long notes enter. Returns whether the list has taken all.
async fn enter_carts(shop: &Shop, first: u64) -> bool {
    let mut entries = tokio::task::JoinSet::new();
    for user in first..first + 200 {
        let shop = shop.clone();
        let cart = Cart::new(format!("c{user}"), user).item("RARE", 1).with_note([b'x'; 256]);
        entries.spawn(async move { shop.hold(cart.wait(true)).await.unwrap() });
    }
    entries.join_all().await.into_iter().all(|result| match result {
        HoldResult::Waiting { .. } => true,
        HoldResult::Refused(refusal) if refusal.reason == RefusalReason::ListFull => false,
        other => panic!("{other:?}"),
    })
}

/// The references of those of 500 carts that are held. The others must get `full`.
async fn hold_carts(shop: &Shop, first: u64) -> Vec<Reference> {
    let mut holds = tokio::task::JoinSet::new();
    for user in first + 1..=first + 500 {
        let (shop, cart) = (shop.clone(), Cart::new(format!("c{user}"), user).item("SHOE", 1));
        holds.spawn(async move { shop.hold(cart).await.unwrap() });
    }
    let reference = |result| match result {
        HoldResult::Held { reference, .. } => Some(reference),
        HoldResult::Refused(refusal) if refusal.reason == RefusalReason::Full => None,
        other => panic!("{other:?}"),
    };
    holds.join_all().await.into_iter().filter_map(reference).collect()
}

mod thorough {
    use super::*;

    #[test]
    fn the_leader_answers_full_for_the_memory_of_the_majority() {
        run(fill_a_cluster(96, 0));
    }

    #[test]
    #[ignore = "mounts a small file system"]
    fn a_node_stays_and_starts_within_the_limit_of_its_cgroup() {
        let name = a_node_stays_and_starts_within_the_limit_of_its_cgroup;
        run_isolated(IsolatedResource::Mounts, name, async {
            // Only this test and its server see these files, which imitate both versions.
            let mount = ["-t", "tmpfs", "tmpfs", "/sys/fs/cgroup"];
            succeed(std::process::Command::new("mount").args(mount));
            fs::create_dir("/sys/fs/cgroup/memory").unwrap();
            for file in ["memory.max", "memory/memory.limit_in_bytes"] {
                fs::write(format!("/sys/fs/cgroup/{file}"), format!("{}\n", 64 << 20)).unwrap();
            }
            let mut harness = ServerHarness::start(seed(), &[]).await;
            RawClient::with_handshake(harness.launch.listen).put_product(1, 1 << 30, TERMS);
            let node = harness.server.as_ref().unwrap();
            let held = fill(&[node], 1, 64).await;
            assert!(OnCall::default().metric(node, "sluice_stopped_by_memory") > 0.0);
            // Tombstones must end too, and the cancels of holds must not.
            fill_with_tombstones(&[node], 64).await;
            let status = cancel(&[node], [held[0].cart()].into_iter()).await;
            assert!(matches!(status, Status::Cancelled | Status::Already), "{status:?}");
            assert_peak_within(node, 64, "full");
            harness.kill();
            harness.restart();
            harness.wait_until_ready().await;
            let node = harness.server.as_ref().unwrap();
            pay(&[node], &held[1..]).await;
            assert_peak_within(node, 64, "started and paid");
        });
    }

    #[test]
    fn a_full_node_sells_again_when_its_records_are_freed() {
        run(async {
            let flags = ["--memory-max", "64MiB", "--outcome-retention", "2s"];
            let harness = ServerHarness::start(seed(), &flags).await;
            RawClient::with_handshake(harness.launch.listen).put_product(1, 1 << 30, TERMS);
            let node = harness.server.as_ref().unwrap();
            let held = fill(&[node], 1, 64).await;
            pay(&[node], &held).await;
            let metric = |name| OnCall::default().metric(node, name);
            // A folded order keeps only the record of its cart.
            let is_folded = async || {
                metric("sluice_ledger_records") == metric("sluice_ledger_purchase_records")
            };
            until("the folding", &is_folded).await;
            until("the end of the warning", async || metric("sluice_memory_fill_ratio") < 0.8)
                .await;
            // A full node may have forgotten all of these orders at once. So it gets some more.
            pay(&[node], &hold(&[node], 1 << 28..(1 << 28) + FRAME_ITEMS).await).await;
            until("purchase records", async || metric("sluice_ledger_purchase_records") > 0.0)
                .await;
            let forgotten = || metric("sluice_ledger_purchase_records_forgotten_early");
            let forgotten_before = forgotten();
            assert!(!fill(&[node], 1 << 29, 64).await.is_empty());
            // Old orders give their memory to new holds.
            until("space for holds", async || {
                fill(&[node], (1 << 30) + metric("sluice_ledger_records") as u64, 64).await;
                metric("sluice_ledger_purchase_records") == 0.0
            })
            .await;
            assert!(forgotten() > forgotten_before);
        });
    }

    #[test]
    fn a_full_node_stays_full_after_its_payments_and_a_restart() {
        run(async {
            let mut harness = ServerHarness::start(seed(), &["--memory-max", "64MiB"]).await;
            let url = format!("sluice://{}", harness.launch.listen);
            let client = Client::connect(&url).await.unwrap();
            let client = client.with_deadline(Duration::from_secs(60));
            assert!(client.put_product("SHOE", 1 << 30, TERMS).await.unwrap().is_done());
            let shop = Shop::new(client);
            let mut references = Vec::new();
            while let more @ [_, ..] = &hold_carts(&shop, references.len() as u64).await[..] {
                references.extend_from_slice(more);
            }
            for (half, unpaid) in (1..).zip(references.chunks(references.len().div_ceil(2))) {
                for some in unpaid.chunks(1000) {
                    let mut payments = tokio::task::JoinSet::new();
                    for &reference in some {
                        let (shop, id) = (shop.clone(), format!("cs_live_{reference:0>58}"));
                        payments.spawn(async move { shop.settle(reference, &id).await });
                    }
                    let answers = payments.join_all().await;
                    assert!(answers.iter().all(|it| matches!(it, Ok(Settlement::Sold { .. }))));
                }
                harness.kill();
                harness.restart();
                harness.wait_until_ready().await;
                let node = harness.server.as_ref().unwrap();
                let ratio = || OnCall::default().metric(node, "sluice_memory_fill_ratio");
                until("the measurement", async || ratio() >= 1.0).await;
                assert!(hold_carts(&shop, half << 32).await.is_empty());
                assert_peak_within(node, 64, "paid and started");
            }
        });
    }

    /// Only the followers have the low limit.
    #[test]
    fn a_list_is_full_long_before_the_memory_for_holds() {
        run(async {
            let mut harness = ClusterHarness::start(seed(), &["--memory-max", "96MiB"]).await;
            raise_limit(&mut harness, 1, 1024).await;
            harness.transfer_leadership(1).await;
            let client = Client::connect(&harness.url).await.unwrap();
            let client = client.with_deadline(Duration::from_secs(60));
            for (product, stock) in [("RARE", 0), ("MUG", 1)] {
                assert!(client.put_product(product, stock, TERMS).await.unwrap().is_done());
            }
            let mut terms = DropTerms::new(DropCalendar::once(0, NEVER));
            terms.added.list =
                ListTerms { size: 100_000, answer_ms: 600_000, ..ListTerms::default() };
            let offers = vec![("RARE".into(), Some(OfferTerms::new(1)))];
            let change = DropChange { offers, ..terms.into() };
            client.drop_calls("rare").unwrap().change(0, &change).await.unwrap().unwrap();

            let shop = Shop::new(client);
            let mut next = 1;
            while enter_carts(&shop, next).await {
                next += 200;
            }
            assert!((4_000..40_000).contains(&next), "{next} notes in a share of 13 MB");
            assert!(enter_carts(&shop, 1).await, "a repeat still waits");
            let held = shop.hold(Cart::new("mug", "ada").item("MUG", 1)).await.unwrap();
            let HoldResult::Held { reference, .. } = held else { panic!("{held:?}") };
            assert!(matches!(shop.settle(reference, "paid").await, Ok(Settlement::Sold { .. })));
        });
    }

    #[test]
    #[ignore = "fills three large ledgers"]
    fn a_full_follower_receives_several_snapshots_within_its_limit() {
        run(fill_a_cluster(512, 3));
    }
}
