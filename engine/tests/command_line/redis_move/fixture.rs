//! A Redis beside a Sluice, and a proxy that stops an import at a chosen command.

use std::cell::RefCell;
use std::net::SocketAddr;
use std::path::Path;
use std::sync::mpsc;

use serde_json::Value;
use sluice_client::new_reservation_id;
use sluice_testkit::command::sluice_binary;
use sluice_testkit::harness::run;
use sluice_testkit::proxy::{Proxy, ProxyAction, ProxyHooks};
use sluice_testkit::resp_client::{RespClient, RespValue};
use sluice_testkit::{ForeignProcess, TIMEOUT, fixed_address, until};

use crate::shop::TestShop;

pub const GUIDE: &str = include_str!("../../../../docs/reference/move-from-redis.md");
pub const KEYS: &str = "--stock-key stock:{product} --buyers-key buyers:{product}";

pub fn blocks(language: &str) -> Vec<&'static str> {
    GUIDE.split("```").skip(1).step_by(2).filter_map(|it| it.strip_prefix(language)).collect()
}

pub struct ShopRedis {
    pub address: SocketAddr,
    _process: ForeignProcess,
}

impl ShopRedis {
    pub fn start(dir: &Path, flags: &str) -> Self {
        let (address, mut command) = (fixed_address(), ForeignProcess::command("redis-server"));
        let port = address.port().to_string();
        command.args(flags.split_whitespace()).current_dir(dir);
        command.args(["--bind", "127.0.0.1", "--save", "", "--port", &port]);
        let mut process = ForeignProcess::spawn(&mut command, &dir.join(port));
        let ping = || RespClient::connect(address)?.call("PING");
        process.wait_until("Redis", || ping().is_ok());
        Self { address, _process: process }
    }

    /// Runs commands that are separated by `; `, and returns the last reply.
    pub fn run(&self, commands: &str) -> RespValue {
        let (mut client, mut reply) = (RespClient::connect(self.address).unwrap(), RespValue::Null);
        for command in commands.split("; ") {
            reply = client.call(command).unwrap();
            assert!(!matches!(reply, RespValue::Error(_)), "{command}: {reply:?}");
        }
        reply
    }

    /// Runs a command for each `i` from 1 to `count`. Its words are Lua expressions.
    pub fn fill(&self, count: u32, words: &str) {
        self.run(&format!("EVAL for\ti=1,{count}\tdo\tredis.call({words})end 0"));
    }
}

pub struct MovingShop {
    pub redis: ShopRedis,
    pub sluice: TestShop,
    /// The proxies of stopped imports, which need them until they end.
    proxies: RefCell<Vec<Proxy>>,
}

impl MovingShop {
    pub fn start() -> Self {
        Self::beside(TestShop::start())
    }

    /// Starts a Redis beside this Sluice.
    pub fn beside(sluice: TestShop) -> Self {
        Self { redis: ShopRedis::start(sluice.dir.path(), ""), sluice, proxies: RefCell::default() }
    }

    pub fn import(&self, flags: &str, exit: i32, word: &str) -> Value {
        let line = import_line(&format!("{} {flags}", self.redis.address));
        self.sluice.expect(&format!("sluice {line}"), exit, word)
    }

    /// Starts the usual import. Its output replaces that of the last one.
    pub fn spawn_import(&self, redis: SocketAddr) -> ForeignProcess {
        let has_drop = self.sluice.dir.path().join("drop.toml").exists();
        let limit = if has_drop { "" } else { " --per-user-limit 1" };
        let line = import_line(&format!("{redis} {KEYS}{limit} --json"));
        let mut command = ForeignProcess::command(sluice_binary());
        command.args(line.split(' ')).args(["--server", &self.sluice.node.url]);
        let log = self.sluice.dir.path().join("import.log");
        std::fs::write(&log, "").unwrap();
        ForeignProcess::spawn(&mut command, &log)
    }

    /// Starts an import with few keys, and returns when it sends this command. Redis gets the
    /// command when the sender is dropped.
    pub fn import_until(&self, command: &str) -> (ForeignProcess, mpsc::Sender<()>) {
        let marker = format!("\n{command}\r");
        let (stops, stopped) = mpsc::channel();
        let new_hooks = move || CommandStopper { marker: marker.clone(), stops: stops.clone() };
        let proxy = Proxy::with_hooks(self.redis.address, new_hooks);
        let import = self.spawn_import(proxy.address());
        self.proxies.borrow_mut().push(proxy);
        let resume = stopped.recv_timeout(TIMEOUT);
        let resume = resume.unwrap_or_else(|_| panic!("{}", import.log_text()));
        (import, resume)
    }

    pub fn checkout(&self) -> RespClient {
        RespClient::connect(self.sluice.node.redis.trim_start_matches("redis://")).unwrap()
    }

    /// Each purchase is a product and a user. It must get this status.
    #[track_caller]
    pub fn expect(&self, status: &str, purchases: &[&str]) {
        for (product, user) in purchases.iter().map(|it| it.split_once(' ').unwrap()) {
            assert_eq!(buy(&mut self.checkout(), product, user), status, "{product} {user}");
        }
    }

    pub fn free(&self, product: &str) -> u64 {
        self.sluice.node.run_command(&format!("product show {product}")).1["free"].as_u64().unwrap()
    }
}

pub fn expect_end(mut import: ForeignProcess, exit: i32, text: &str) {
    run(until("the end of the import", async || import.exit_code().is_some()));
    let log = import.log_text();
    assert!(import.exit_code() == Some(exit) && log.contains(text), "{text}: {log}");
}

pub fn import_line(arguments: &str) -> String {
    format!("product import-redis {arguments} --watch-for 1ms --deadline 60s")
}

/// Holds one unit, and pays for it. Returns the status of the hold.
pub fn buy(checkout: &mut RespClient, product: &str, user: &str) -> String {
    let mut call = |line: String| {
        let mut replies = (0..60).map(|_| checkout.call(&format!("{line} JSON")).unwrap());
        let is_final = |it: &RespValue| !matches!(it.status(), "UNAVAILABLE" | "OUTCOME_UNKNOWN");
        replies.find(is_final).unwrap().text().parse::<Value>().unwrap()
    };
    let cart = new_reservation_id();
    let held = call(format!("SLUICE.CART {cart} HOLD {user} ITEM {product} 1"));
    if let Some(reference) = held["reference"].as_str() {
        assert_eq!(call(format!("SLUICE.PAYMENT {reference} SETTLE {cart}"))["status"], "sold");
    }
    held["status"].as_str().unwrap().to_owned()
}

/// Stops each request that contains the marker, and sends the test the means to resume it.
struct CommandStopper {
    marker: String,
    stops: mpsc::Sender<mpsc::Sender<()>>,
}

impl ProxyHooks for CommandStopper {
    fn on_request(&mut self, request: &[u8]) -> ProxyAction {
        if !String::from_utf8_lossy(request).contains(&self.marker) {
            return ProxyAction::Pass;
        }
        let (resume, resumed) = mpsc::channel();
        // The test takes only the first sender. A later one is dropped here, so its request passes.
        drop(self.stops.send(resume));
        ProxyAction::Pause(Box::new(move || resumed.recv().unwrap_or_default()))
    }
}
