//! The three servers of each side, with a drop of ten products and a limit of 2.
//!
//! Valkey has one counter for each product, which starts at the quota. The usual scripts and the
//! one for batches have other keys.

use std::path::Path;
use std::process::Command;

use serde_json::Value;

use super::plan::CheckoutPeer;
use crate::args::ServerBenchArgs;
use crate::connection::connect;
use crate::error::BenchError;
use crate::process::ProcessStats;
use crate::protocol::redis::call;
use crate::server::cluster::SluiceCluster;
use crate::server::redis::{self, RedisDurability, RedisServer};

pub(super) const PRODUCTS: u64 = 10;
pub(super) const SCRIPTS: [&str; 3] =
    [include_str!("reserve.lua"), include_str!("confirm.lua"), include_str!("release.lua")];

/// How many seconds the replicas of Valkey may need to catch up.
const CATCH_UP_SECONDS: usize = 60;

pub(super) trait CheckoutServers {
    /// Tells a shop its library, and how to reach the servers.
    fn configure(&self, shop: &mut Command);

    fn processes(&self) -> Vec<ProcessStats>;

    /// Whether exactly this many units are sold, and none is held. `released` units were given up.
    fn has_sold(&self, units: u64, released: u64) -> Result<bool, BenchError>;
}

pub(super) struct SluiceNodes<'a> {
    cluster: SluiceCluster,
    binary: &'a Path,
}

pub(super) struct ValkeyNodes {
    /// The primary is first.
    servers: Vec<RedisServer>,
    peer: CheckoutPeer,
    /// The URL, and for the usual peer the digests of its scripts.
    arguments: Vec<String>,
    quota: u64,
}

impl<'a> SluiceNodes<'a> {
    pub(super) fn start(
        binary: &'a Path,
        args: &ServerBenchArgs,
        quota: u64,
    ) -> Result<Self, BenchError> {
        let cluster = SluiceCluster::start_binary(binary, &args.bench.folder, 3, &args.settings)?;
        let file = cluster.data_folder(1).with_file_name("drop.toml");
        let mut lines = vec!["drop = 'checkouts'\nlimit = 2".to_owned()];
        let terms = format!("{{ stock = {}, quota = {quota} }}", 2 * quota);
        lines.extend(products().map(|product| format!("products.{product} = {terms}")));
        std::fs::write(&file, lines.join("\n")).map_err(BenchError::io("writing a drop's file"))?;
        let nodes = Self { cluster, binary };
        nodes.operate(&["apply", &file.to_string_lossy()])?;
        nodes.operate(&["drop", "start", "checkouts"])?;
        Ok(nodes)
    }

    fn operate(&self, words: &[&str]) -> Result<Value, BenchError> {
        operate(self.binary, &self.cluster.url(), words)
    }
}

impl CheckoutServers for SluiceNodes<'_> {
    fn configure(&self, shop: &mut Command) {
        let addresses = self.cluster.ids().filter_map(|id| self.cluster.http_address(id));
        let urls: Vec<_> = addresses.map(|address| format!("http://{address}")).collect();
        shop.arg("sluice").arg(urls.join(","));
    }

    fn processes(&self) -> Vec<ProcessStats> {
        self.cluster.ids().filter_map(|id| self.cluster.process(id)).collect()
    }

    fn has_sold(&self, units: u64, _released: u64) -> Result<bool, BenchError> {
        let mut sold = 0;
        let mut held = 0;
        for product in products() {
            let shown = self.operate(&["product", "show", &product])?;
            sold += parse_count(&shown["sold"].to_string())?;
            held += parse_count(&shown["held"].to_string())?;
        }
        Ok(sold == units && held == 0)
    }
}

impl ValkeyNodes {
    pub(super) fn start(
        peer: CheckoutPeer,
        program: &str,
        folder: &Path,
        quota: u64,
    ) -> Result<Self, BenchError> {
        let syncs: &[&str] =
            if peer == CheckoutPeer::Durable { &["--appendfsync", "always"] } else { &[] };
        let start = |more: &[&str]| start_valkey(program, folder, &[syncs, more].concat());
        let primary = start(&[])?;
        let port = primary.address().port().to_string();
        let mut arguments = vec![format!("redis://127.0.0.1:{port}")];
        let mut stream = connect(primary.address())?;
        if peer == CheckoutPeer::Usual {
            for script in SCRIPTS {
                arguments.push(call(&mut stream, &["SCRIPT", "LOAD", script])?);
            }
        }
        let units = quota.to_string();
        for product in products() {
            match peer {
                CheckoutPeer::Usual => {
                    call(&mut stream, &["SET", &format!("stock:{product}"), &units])?
                }
                _ => call(&mut stream, &["HSET", "stock", &product, &units])?,
            };
        }
        let as_replica = ["--replicaof", "127.0.0.1", &port];
        let servers = vec![primary, start(&as_replica)?, start(&as_replica)?];
        let nodes = Self { servers, peer, arguments, quota };
        nodes.wait_for_replicas()?;
        Ok(nodes)
    }

    fn wait_for_replicas(&self) -> Result<(), BenchError> {
        let mut stream = connect(self.servers[0].address())?;
        // `WAIT` covers only what precedes a write of its own connection.
        call(&mut stream, &["INCR", "waits"])?;
        for _ in 0..CATCH_UP_SECONDS {
            if call(&mut stream, &["WAIT", "2", "1000"])? == "2" {
                return Ok(());
            }
        }
        Err(BenchError::CheckFailed("the replicas of Valkey do not catch up"))
    }
}

impl CheckoutServers for ValkeyNodes {
    fn configure(&self, shop: &mut Command) {
        let library = if self.peer == CheckoutPeer::Usual { "valkey" } else { self.peer.name() };
        shop.arg(library).args(&self.arguments);
    }

    fn processes(&self) -> Vec<ProcessStats> {
        self.servers.iter().map(RedisServer::process).collect()
    }

    fn has_sold(&self, units: u64, released: u64) -> Result<bool, BenchError> {
        self.wait_for_replicas()?;
        let is_usual = self.peer == CheckoutPeer::Usual;
        let (deadlines, events) =
            if is_usual { ("deadlines", "events") } else { ("due", "orders") };
        for server in &self.servers {
            let mut stream = connect(server.address())?;
            let mut count = |words: &[&str]| parse_count(&call(&mut stream, words)?);
            let mut taken = 0;
            for product in products() {
                let free = match is_usual {
                    true => count(&["GET", &format!("stock:{product}")])?,
                    false => count(&["HGET", "stock", &product])?,
                };
                taken += self.quota - free;
            }
            let held = count(&["ZCARD", deadlines])?;
            let events = count(&["XLEN", events])?;
            if taken != units || held != 0 || events != 2 * (units + released) {
                return Ok(false);
            }
        }
        Ok(true)
    }
}

/// Runs a command of `sluice`, and returns its JSON.
pub(super) fn operate(binary: &Path, url: &str, words: &[&str]) -> Result<Value, BenchError> {
    let mut command = Command::new(binary);
    command.args(words).args(["--json", "--deadline=60s", "--server", url]);
    let output = command.output().map_err(BenchError::io("starting sluice"))?;
    if !output.status.success() {
        let text = [output.stdout, output.stderr].concat();
        let cause = String::from_utf8_lossy(&text);
        return Err(BenchError::Protocol(format!("sluice {}: {cause}", words.join(" "))));
    }
    Ok(serde_json::from_slice(&output.stdout).unwrap_or_default())
}

pub(super) fn valkey_version(program: &str) -> Result<String, BenchError> {
    let missing = "cannot start Valkey: install it, or name its program with --valkey";
    redis::version(program).map_err(|_| BenchError::Usage(missing))
}

pub(super) fn start_valkey(
    program: &str,
    folder: &Path,
    more_flags: &[&str],
) -> Result<RedisServer, BenchError> {
    let common = ["--appendfsync", "everysec", "--repl-diskless-sync-delay", "0"];
    let flags = Vec::from_iter(common.iter().chain(more_flags).map(|&word| word.to_owned()));
    RedisServer::start_with(program, folder, RedisDurability::Always, &flags)
}

fn products() -> impl Iterator<Item = String> {
    (0..PRODUCTS).map(|number| format!("SNK-AIR-{number}"))
}

pub(super) fn parse_count(text: &str) -> Result<u64, BenchError> {
    text.trim_matches('"')
        .parse()
        .map_err(|_| BenchError::CheckFailed("a server does not show its stock"))
}
