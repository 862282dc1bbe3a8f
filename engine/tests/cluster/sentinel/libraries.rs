//! Real libraries buy through Sentinel while the master is paused, killed or isolated.
//!
//! Each program in `programs/` gets the Sentinels as arguments. It sends each line of its input as
//! a command, `GET` to a replica, and prints the words of the reply, the value or the error.

use std::io::{BufRead, BufReader, Lines, Write};
use std::path::Path;
use std::process::{Child, ChildStdout, Stdio};

use sluice_access::role::Role;
use sluice_testkit::cluster_security::ClusterSecurity;
use sluice_testkit::harness::{ClusterHarness, run, seed};
use sluice_testkit::redis_library::LibraryProgram;
use sluice_testkit::until;

use crate::display_reads::port;

const PROGRAMS: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/cluster/sentinel/programs");

/// A running program. It ends with its input.
struct SentinelBuyer {
    name: &'static str,
    process: Child,
    replies: Lines<BufReader<ChildStdout>>,
    free: u32,
}

impl SentinelBuyer {
    async fn start(
        name: &'static str,
        harness: &ClusterHarness,
        security: Option<&ClusterSecurity>,
    ) -> Self {
        let terms = Default::default();
        assert!(harness.client().await.put_product(7, 9, terms).await.unwrap().is_done());
        let program = LibraryProgram::prepare(&Path::new(PROGRAMS).join(name), harness.dir.path());
        let (mut command, leader) = (program.command(), harness.leader().await);
        // In the worst case, the first Sentinel fails together with the master.
        command.args((0..3).map(|nth| port(harness, (leader - 1 + nth) % 3 + 1, "redis")));
        command.env_remove("SLUICE_TRUST");
        if let Some(security) = security {
            command.env("SLUICE_TOKEN", security.token(Role::Buy));
            command.env("SLUICE_TRUST", &security.certificates.ca);
        }
        let mut process = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
        let replies = BufReader::new(process.stdout.take().unwrap()).lines();
        Self { name, process, replies, free: 9 }
    }

    /// Buys one unit, and waits until a page would show this.
    async fn buy(&mut self) {
        self.free -= 1;
        // The recorder of a checked cluster needs a name of this form.
        let cart = format!("cart-{}", self.free + 1);
        let held =
            self.send_until(&format!("SLUICE.CART {cart} HOLD 1 ITEM 7 1"), "reserved").await;
        let field = |name| held.split(' ').skip_while(|word| *word != name).nth(1).unwrap();
        assert_eq!(field("order"), format!("{cart}#1"), "a repeat takes no second hold");
        let settle = format!("SLUICE.PAYMENT {} SETTLE pay-{cart}", field("reference"));
        self.send_until(&settle, "sold").await;
        self.send_until("GET stock:7", &self.free.to_string()).await;
    }

    /// Repeats a command until its reply begins with this word, and returns the reply.
    async fn send_until(&mut self, line: &str, expected: &str) -> String {
        let began = std::time::Instant::now();
        let mut reply = String::new();
        until(line, async || {
            writeln!(self.process.stdin.as_ref().unwrap(), "{line}").unwrap();
            reply = self.replies.next().expect("the program still runs").unwrap();
            println!("{} after {:.1?}: {line}: {reply}", self.name, began.elapsed());
            reply.split(' ').next() == Some(expected)
        })
        .await;
        reply
    }
}

fn buy_through_a_pause_and_a_kill(name: &'static str) {
    run(async {
        let (mut harness, security) = ClusterHarness::start_secured(seed(), &[]).await;
        let mut buyer = SentinelBuyer::start(name, &harness, Some(&security)).await;
        buyer.buy().await;
        let paused = harness.cluster.node(harness.leader().await).process().unwrap();
        paused.pause().unwrap();
        buyer.buy().await;
        paused.resume().unwrap();
        harness.wait_until_caught_up().await;
        let leader = harness.leader().await;
        harness.kill(leader);
        buyer.buy().await;
        assert!(buyer.process.wait().unwrap().success());
    });
}

#[test]
#[ignore = "needs redis-py"]
fn redis_py_follows_the_master() {
    buy_through_a_pause_and_a_kill("redis-py.py");
}

#[test]
#[ignore = "needs ioredis"]
fn ioredis_follows_the_master() {
    buy_through_a_pause_and_a_kill("ioredis.cjs");
}

#[test]
#[ignore = "needs Spring Data Redis"]
fn spring_data_redis_on_lettuce_buys_after_a_pause_and_a_kill() {
    buy_through_a_pause_and_a_kill("java/WithSpring.java");
}

mod thorough {
    use super::*;
    use crate::network::PeerNetwork;
    use crate::network::proxies::PeerProxies;

    const OTHERS: [&str; 4] = ["node-redis.cjs", "predis.php", "phpredis.php", "redis-rb.rb"];

    #[test]
    #[ignore = "needs the Redis libraries"]
    fn the_other_libraries_follow_the_master() {
        OTHERS.into_iter().for_each(buy_through_a_pause_and_a_kill);
    }

    /// The master is also the first Sentinel of the program.
    fn leave_an_isolated_master(name: &'static str) {
        run(async {
            let proxies = PeerProxies::start(3);
            let harness = proxies.cluster(seed()).await;
            let mut buyer = SentinelBuyer::start(name, &harness, None).await;
            buyer.buy().await;
            proxies.isolate(harness.leader().await);
            buyer.buy().await;
            assert!(buyer.process.wait().unwrap().success());
        });
    }

    #[test]
    #[ignore = "needs the Redis libraries"]
    fn each_library_leaves_an_isolated_master() {
        OTHERS.into_iter().chain(["redis-py.py", "ioredis.cjs"]).for_each(leave_an_isolated_master);
    }

    macro_rules! with_libraries {
        ($($test:ident: $program:literal,)*) => {$(
            #[test]
            #[ignore = "needs the libraries: .ci/run only redis_for_java go_redis"]
            fn $test() {
                buy_through_a_pause_and_a_kill($program);
                leave_an_isolated_master($program);
            }
        )*};
    }

    with_libraries! {
        jedis_follows_the_master: "java/WithJedis.java",
        lettuce_follows_the_master: "java/WithLettuce.java",
        redisson_follows_the_master: "java/WithRedisson.java",
        spring_data_redis_follows_the_master: "java/WithSpring.java",
        go_redis_follows_the_master: "go-redis/main.go",
    }

    #[test]
    #[ignore = "needs the libraries: .ci/run only redis_for_java"]
    fn the_stream_listener_of_spring_goes_on_after_an_isolation_and_a_kill() {
        leave_an_isolated_master("java/SpringListener.java");
        run(async {
            let mut harness = ClusterHarness::start(seed(), &[]).await;
            let mut buyer = SentinelBuyer::start("java/SpringListener.java", &harness, None).await;
            buyer.buy().await;
            let leader = harness.leader().await;
            harness.kill(leader);
            buyer.buy().await;
            assert!(buyer.process.wait().unwrap().success());
        });
    }
}
