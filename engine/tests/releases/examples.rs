//! Compiles the released examples with the current crates, and runs them with a real server.
//!
//! `data/<commit>/examples/` contains copies of those that a release has added or changed. They are
//! modules of this test program, because a program for each of them takes longer to build. A test
//! starts this program again with the arguments of the example, and that process calls its `main`.

use std::any::type_name;
use std::error::Error;
use std::fs::{self, File};
use std::path::Path;
use std::process::{self, Child, Command, Stdio};
use std::{env, str};

use rustix::process::{Pid, Signal, kill_process};
use serde_json::Value;
use sluice_client::{Client, ProductTerms, Reserve};
use sluice_postgres::PostgresTarget;
use sluice_testkit::harness::{TIMEOUT, run};
use sluice_testkit::{PostgresServer, TestServer, until};
use tempfile::NamedTempFile;

use crate::recorded::read;
use crate::wire::serving_server;

const ROOT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/..");
const DATA: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/releases/data");

/// This variable is set in the process that runs an example.
const IS_EXAMPLE: &str = "SLUICE_TEST_IS_EXAMPLE";

const GROUP: &str = "released";

/// The copies below `data/`, with the CRC-32 of the released file.
const COPIES: &[(&str, u32)] = &[
    ("cfa2960/examples/consumer.rs", 0x843c_7ac7),
    ("cfa2960/examples/orders.rs", 0xc8e9_6551),
    ("cfa2960/examples/python_client.py", 0x970a_b286),
    ("cfa2960/examples/quickstart.rs", 0xcace_16b7),
    ("71fa258f/examples/Reserve.java", 0xfa70_42a3),
    ("71fa258f/examples/consumer.rs", 0x9e18_ce01),
    ("71fa258f/examples/orders.rs", 0x9a4e_7f80),
    ("71fa258f/examples/python_client.py", 0x37af_ddf0),
    ("71fa258f/examples/quickstart.rs", 0xc987_b73c),
    ("71fa258f/examples/tickets.rs", 0x3cf2_256b),
    ("71fa258f/examples/waiting_room.rs", 0x730a_b20f),
    ("856d6e24/examples/consumer.rs", 0xf2a0_465b),
    ("856d6e24/examples/python_client.py", 0xe1ae_8b8b),
    ("eeea3107/examples/loyalty_points.rs", 0x49f1_a0b6),
    ("93e47def/examples/python_client.py", 0x0851_b106),
    ("126ceb9d/examples/python_client.py", 0x3eeb_4251),
    ("126ceb9d/examples/quickstart.rs", 0x876a_c8b8),
];

/// Released examples that the test program `command_line` runs in their original place, with the
/// CRC-32 that they have in 71fa258f.
const ORIGINALS: &[(&str, u32)] = &[
    ("client/examples/c/buy.c", 0x8157_fb79),
    ("client/examples/go/buy.go", 0xe64c_5ea5),
    ("client/examples/node/buy-ioredis.cjs", 0x7e58_db3d),
    ("client/examples/node/buy-node-redis.cjs", 0x3f86_3c01),
    ("client/examples/php/buy-phpredis.php", 0x155f_4100),
    ("client/examples/php/buy-predis.php", 0xac62_8f4c),
    ("client/examples/python/buy.py", 0xfe90_bed4),
    ("client/examples/ruby/buy.rb", 0x3817_758e),
    ("client/examples/shell/buy.sh", 0xd5da_9c35),
];

type Main = fn() -> Result<(), Box<dyn Error>>;

/// Prints like `std::println`, and gives access to the `main` of the example that calls it.
///
/// That function is private, so only code inside the copy can name it. The expansion of this macro
/// is such code. An example prints several times, so each line implements another type.
macro_rules! println {
    ($($arguments:tt)*) => {{
        impl super::PrintingLine<{ line!() }> {
            pub const MAIN: $crate::examples::Main = main;
        }
        std::println!($($arguments)*)
    }};
}

/// Declares a module with a copy and its `MAIN`. `$line` is a line of the copy with a `println!`.
/// rustfmt does not follow modules that a macro declares.
macro_rules! example {
    ($name:ident, $folder:literal, $file:literal, $line:literal) => {
        #[path = $folder]
        #[allow(warnings, deprecated, non_local_definitions, clippy::all, reason = "released text")]
        mod $name {
            pub struct PrintingLine<const LINE: u32>;
            pub const MAIN: super::Main = PrintingLine::<$line>::MAIN;

            #[path = $file]
            mod copy;
        }
    };
}

example!(first_consumer, "data/cfa2960/examples", "consumer.rs", 23);
example!(first_orders, "data/cfa2960/examples", "orders.rs", 20);
example!(first_quickstart, "data/cfa2960/examples", "quickstart.rs", 17);
example!(second_consumer, "data/71fa258f/examples", "consumer.rs", 28);
example!(second_orders, "data/71fa258f/examples", "orders.rs", 25);
example!(second_quickstart, "data/71fa258f/examples", "quickstart.rs", 19);
example!(second_tickets, "data/71fa258f/examples", "tickets.rs", 25);
example!(second_waiting_room, "data/71fa258f/examples", "waiting_room.rs", 24);
example!(third_consumer, "data/856d6e24/examples", "consumer.rs", 28);
#[cfg(feature = "mysql")]
example!(fourth_loyalty_points, "data/eeea3107/examples", "loyalty_points.rs", 53);
example!(sixth_quickstart, "data/126ceb9d/examples", "quickstart.rs", 20);

#[test]
fn the_released_examples_are_unchanged() {
    let checksum = |folder: &str, file: &str| {
        let text = fs::read_to_string(Path::new(folder).join(file));
        let text = text.unwrap_or_else(|error| panic!("{file}: {error}"));
        // Their comments name pages that the release had elsewhere.
        let text = text
            .replace("docs/start/from-redis.md", "docs/FROM-REDIS.md")
            .replace("docs/reference/http.md", "docs/HTTP.md")
            .replace("docs/reference/protocol.md", "docs/PROTOCOL.md");
        crc32fast::hash(text.as_bytes())
    };
    for (file, released) in COPIES {
        assert_eq!(checksum(DATA, file), *released, "{file} is a released file: restore it");
    }
    for (file, released) in ORIGINALS {
        assert_eq!(
            checksum(ROOT, file),
            *released,
            "{file} is a released file. Before you change it, copy it to \
             engine/tests/releases/data/71fa258f/examples/, let its test run the copy too, and \
             move its line to COPIES"
        );
    }
}

#[test]
fn the_first_quickstart_sells_a_unit() {
    check_quickstart(Example::new(the_first_quickstart_sells_a_unit, first_quickstart::MAIN));
}

#[test]
fn the_second_quickstart_sells_a_unit() {
    check_quickstart(Example::new(the_second_quickstart_sells_a_unit, second_quickstart::MAIN));
}

#[test]
fn the_sixth_quickstart_sells_a_unit() {
    check_quickstart(Example::new(the_sixth_quickstart_sells_a_unit, sixth_quickstart::MAIN));
}

#[test]
fn the_first_consumer_prints_a_sale() {
    check_consumer(Example::new(the_first_consumer_prints_a_sale, first_consumer::MAIN));
}

#[test]
fn the_second_consumer_prints_a_sale() {
    check_consumer(Example::new(the_second_consumer_prints_a_sale, second_consumer::MAIN));
}

#[test]
fn the_third_consumer_prints_a_sale() {
    check_consumer(Example::new(the_third_consumer_prints_a_sale, third_consumer::MAIN));
}

#[test]
#[ignore = "needs PostgreSQL"]
fn the_first_order_system_stores_a_sale() {
    check_orders(Example::new(the_first_order_system_stores_a_sale, first_orders::MAIN));
}

#[test]
#[ignore = "needs PostgreSQL"]
fn the_second_order_system_stores_a_sale() {
    check_orders(Example::new(the_second_order_system_stores_a_sale, second_orders::MAIN));
}

#[cfg(feature = "mysql")]
#[test]
#[ignore = "needs MariaDB: run `.ci/run only connector_servers`"]
fn the_handler_for_mysql_gives_points() {
    let example = Example::new(the_handler_for_mysql_gives_points, fourth_loyalty_points::MAIN);
    run(async {
        let server = TestServer::start();
        let database = sluice_testkit::MysqlServer::start(sluice_testkit::MysqlFlavour::Mariadb);
        let running = example.start(&[&server.url(), &database.url()]);
        consume_a_sale(&server, "mysql-sink", running).await;
        assert_eq!(database.sql("SELECT points FROM loyalty WHERE user_id = 42"), "2");
    });
}

#[test]
fn the_sale_with_tickets_admits_only_the_member() {
    let example = Example::new(the_sale_with_tickets_admits_only_the_member, second_tickets::MAIN);
    let expected = "member: reserved\n\
        same ticket again: has already reserved\n\
        guest: not open yet\n\
        guest again: not open yet\n\
        guest a third time: too many requests (User)\n\
        no ticket: bad ticket (Missing)\n\
        copied ticket: the ticket was used for another order\n\
        forged ticket: bad ticket (BadSignature)\n\
        banned user: banned (reason 3)\n";
    run(async {
        let server = TestServer::start();
        let output = example.start(&[&server.url()]).wait_for_success().await;
        assert!(output.ends_with(expected), "{output}");
    });
}

#[test]
fn the_waiting_room_sells_all_units() {
    let example = Example::new(the_waiting_room_sells_all_units, second_waiting_room::MAIN);
    run(async {
        let server = TestServer::start();
        let output = example.start(&[&server.url()]).wait_for_success().await;
        assert_eq!(output.matches("has bought a unit").count(), 2, "{output}");
        assert!(output.ends_with("sold out: 4 users got no ticket\n"), "{output}");
    });
}

#[test]
#[ignore = "needs python3"]
fn the_first_python_client_gets_the_answers_of_its_release() {
    let expected = "Done/None Done/None StockDiffers/None Reserved/Held Already/Held \
        IdConflict/None Reserved/Held Insufficient/None Invalid/None Confirmed/Confirmed \
        Already/Confirmed Cancelled/Cancelled AlreadyConfirmed/Confirmed Fenced/Fenced \
        Fenced/Fenced Done/Confirmed Done/Cancelled Done/None Done/None Already/Applied Done/None \
        Done/None SoldOut/None Done/None Done/None";
    assert_eq!(python_answers("cfa2960").join(" "), expected);
}

#[test]
#[ignore = "needs python3"]
fn each_later_python_client_gets_the_answers_of_its_release() {
    for release in ["856d6e24", "93e47def", "126ceb9d"] {
        let recorded = read(release, "python-answers.txt");
        let mut expected: Vec<_> = recorded.lines().collect();
        // This step repeats a reserve after a ban, which now ends the hold.
        assert_eq!(std::mem::replace(&mut expected[37], "Already/Cancelled"), "Already/Held");
        assert_eq!(python_answers(release), expected, "{release}");
    }
}

/// Runs the client for the native protocol. Returns the status and the state of each answer.
fn python_answers(release: &str) -> Vec<String> {
    let server = serving_server();
    let mut python = Command::new("python3");
    python.arg(format!("{DATA}/{release}/examples/python_client.py"));
    let output = python.arg(server.address().to_string()).output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let lines = str::from_utf8(&output.stdout).unwrap().lines();
    let lines = lines.map(|line| serde_json::from_str::<Value>(line).unwrap());
    lines
        .filter_map(|line| {
            Some(format!("{}/{}", line["status"].as_str()?, line["state"].as_str()?))
        })
        .collect()
}

fn check_quickstart(example: Example) {
    run(async {
        let server = TestServer::start();
        let output = example.start(&[&server.url()]).wait_for_success().await;
        assert!(output.ends_with("99 free, 0 held, 1 sold of 100\n"), "{output}");
    });
}

fn check_consumer(example: Example) {
    run(async {
        let server = TestServer::start();
        let output = consume_a_sale(&server, GROUP, example.start(&[&server.url(), GROUP])).await;
        assert!(output.ends_with("#4 sold: 2 of product 7 to user 42\n"), "{output}");
    });
}

fn check_orders(example: Example) {
    run(async {
        let (server, postgres) = (TestServer::start(), PostgresServer::start());
        let running = example.start(&[&server.url(), &postgres.url(), GROUP]);
        let output = consume_a_sale(&server, GROUP, running).await;
        let batches = output.lines().filter_map(|line| line.split_once(" events, "));
        let printed: u32 = batches.map(|(events, _)| events.parse::<u32>().unwrap()).sum();
        assert_eq!(printed, 4, "{output}");

        let database = postgres.url().parse::<PostgresTarget>().unwrap().connect().await.unwrap();
        let query = "SELECT state::text || ' ' || quantity FROM sluice_orders";
        assert_eq!(database.query_one(query, &[]).await.unwrap().get::<_, &str>(0), "sold 2");
    });
}

/// Sells two units, which makes four events. Waits until the example has acknowledged them, stops
/// it like Ctrl-C, and returns its output.
async fn consume_a_sale(server: &TestServer, group: &str, mut example: RunningExample) -> String {
    let client = Client::builder().deadline(TIMEOUT).connect(&server.url()).await.unwrap();
    assert!(client.put_product(7, 10, ProductTerms::default()).await.unwrap().is_done());
    let order = Reserve::new(7, 42, 2);
    assert!(client.reserve_with(order).await.unwrap().is_reserved());
    assert!(client.confirm(order.reservation_id()).await.unwrap().is_confirmed());
    until("the acknowledgements of the example", async || {
        assert_eq!(example.process.try_wait().unwrap(), None, "{}", example.output());
        client.group(group).await.unwrap().is_some_and(|group| group.cursor == 4)
    })
    .await;
    kill_process(Pid::from_child(&example.process), Signal::INT).unwrap();
    example.wait_for_success().await
}

/// An example that a test can start as a process.
#[derive(Clone, Copy)]
struct Example {
    test_name: &'static str,
}

impl Example {
    /// Call this first in the function `test`. In the process of the example, it calls `main` and
    /// does not return.
    fn new<T: Fn()>(_test: T, main: Main) -> Self {
        if env::var_os(IS_EXAMPLE).is_some() {
            main().unwrap();
            process::exit(0);
        }
        // The name of the test is the name of the function's type without the leading crate name.
        Self { test_name: type_name::<T>().split_once("::").unwrap().1 }
    }

    /// The test runner takes the `arguments` for names of tests, and finds none with such a name.
    fn start(self, arguments: &[&str]) -> RunningExample {
        let log = NamedTempFile::new().unwrap();
        let log_file = || File::options().append(true).open(&log).unwrap();
        let mut command = Command::new("setpriv");
        command.args(["--pdeathsig", "KILL"]).arg(env::current_exe().unwrap()).args(arguments);
        command.args([self.test_name, "--exact", "--include-ignored", "--nocapture", "--quiet"]);
        command.env(IS_EXAMPLE, "1").stdin(Stdio::null()).stdout(log_file()).stderr(log_file());
        RunningExample { process: command.spawn().unwrap(), log }
    }
}

/// The process of an example. The kernel kills it when the thread of its test ends.
struct RunningExample {
    process: Child,
    log: NamedTempFile,
}

impl RunningExample {
    fn output(&self) -> String {
        fs::read_to_string(&self.log).unwrap()
    }

    /// Returns everything that the example has printed.
    async fn wait_for_success(mut self) -> String {
        until("the end of the example", async || self.process.try_wait().unwrap().is_some()).await;
        assert!(self.process.wait().unwrap().success(), "{}", self.output());
        self.output()
    }
}
