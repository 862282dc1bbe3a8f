//! A door beside nginx. Each runs alone on the first core. The second has wrk, and the nginx that
//! plays the shop. If that core is the limit, the rates hide a difference, so the report also has
//! the processor time of each request.

use std::ffi::OsStr;
use std::net::{SocketAddr, TcpStream};
use std::path::Path;
use std::process::Command;
use std::thread::sleep;
use std::time::Duration;

use clap::Args;
use indicatif::ProgressBar;
use serde::Serialize;
use sluice_launcher::free_address;

use super::http::{DoorConnection, DoorIdentity};
use super::site::{BenchDoor, DoorSite, SALE};
use super::visitors::{LineMember, PAUSE};
use crate::args::BenchArgs;
use crate::error::BenchError;
use crate::machine::Machine;
use crate::process::ProcessStats;
use crate::server::OwnedChild;
use crate::server::sluice::{binary, create_data_folder};

/// The static file is about as large as the public state.
const FILE_LEN: usize = 128;

/// How often the measurement looks for a port or a badge before it gives up.
const ATTEMPTS: u32 = 1200;

/// The arguments of `sluice-bench door speed`.
#[derive(Debug, Args)]
pub struct DoorSpeedArgs {
    /// Measure each job this often, in turns
    #[arg(long, default_value_t = 5, value_parser = clap::value_parser!(u32).range(1..=100))]
    rounds: u32,
    /// Let each measurement last this long
    #[arg(long, default_value_t = 2, value_parser = clap::value_parser!(u32).range(1..=600))]
    seconds: u32,
    /// Keep this many connections busy
    #[arg(long, default_value_t = 64, value_parser = clap::value_parser!(u32).range(1..=1000))]
    connections: u32,
    #[command(flatten)]
    bench: BenchArgs,
}

/// One kind of request, for the door and for nginx. Both get the same headers.
struct SpeedJob {
    name: &'static str,
    door_request: String,
    nginx_request: String,
}

#[derive(Clone, Copy, Debug, Serialize)]
struct ServerSpeed {
    per_second: f64,
    cpu_us: f64,
}

/// The medians of the rounds.
#[derive(Debug, Serialize)]
struct SpeedRow {
    job: &'static str,
    door: ServerSpeed,
    nginx: ServerSpeed,
    rate_ratio: f64,
    /// The processor time of nginx, divided by that of the door.
    cpu_ratio: f64,
}

#[derive(Debug, Serialize)]
struct DoorSpeedReport {
    machine: Machine,
    rows: Vec<SpeedRow>,
}

impl DoorSpeedArgs {
    pub(super) fn run(self) -> Result<(), BenchError> {
        let folder = create_data_folder(&self.bench.folder)?;
        let folder = folder.path();
        std::fs::write(folder.join("checkout"), [b'x'; FILE_LEN])
            .map_err(BenchError::io("writing"))?;
        let (shop, _shop) = start_nginx(folder, 1, None)?;
        let (nginx, nginx_process) = start_nginx(folder, 0, Some(shop))?;
        let site = DoorSite::start(folder, 1, "--wave 500ms --ticket-time 1h")?;
        // The limit is checked for each request, and never reached.
        let flags = ["--work", "1", "--visitor-rate", "10000000/s"];
        let door = site.door(on_core(0, binary()?), shop, &flags)?;
        site.run(&format!("sale open {SALE}"))?;
        let jobs = jobs(&door)?;

        let bar = ProgressBar::new(u64::from(self.rounds) * jobs.len() as u64);
        let nginx_stats = ProcessStats::new(nginx_process.0.id());
        let mut rounds = vec![Vec::new(); jobs.len()];
        for _ in 0..self.rounds {
            for (job, pairs) in jobs.iter().zip(&mut rounds) {
                let own = self.measure(folder, door.address, &door.process(), &job.door_request)?;
                pairs.push((own, self.measure(folder, nginx, &nginx_stats, &job.nginx_request)?));
                bar.inc(1);
            }
        }
        bar.finish_and_clear();
        let rows = jobs.iter().zip(&rounds).map(|(job, pairs)| SpeedRow::new(job.name, pairs));
        let report = DoorSpeedReport { machine: Machine::here(folder), rows: rows.collect() };
        self.bench.print_report(&report, DoorSpeedReport::to_text);
        Ok(())
    }

    fn measure(
        &self,
        folder: &Path,
        server: SocketAddr,
        process: &ProcessStats,
        request: &str,
    ) -> Result<ServerSpeed, BenchError> {
        let script = folder.join("request.lua");
        let lua = format!("wrk.format = function() return {request:?} end");
        std::fs::write(&script, lua).map_err(BenchError::io("writing the request"))?;
        let mut wrk = on_core(1, "wrk");
        wrk.args([
            "-t1",
            &format!("-c{}", self.connections),
            &format!("-d{}s", self.seconds),
            "-s",
        ]);
        let cpu_before = process.cpu_seconds().unwrap_or(0.0);
        let output = wrk.arg(script).arg(format!("http://{server}")).output();
        let output = output.map_err(BenchError::io("running wrk with taskset"))?;
        let cpu_seconds = process.cpu_seconds().unwrap_or(0.0) - cpu_before;
        let said = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
        let number = |mark: &str| -> Option<f64> {
            let line = said.lines().find(|line| line.contains(mark))?;
            line.split_whitespace().find_map(|word| word.parse().ok())
        };
        match (number("Requests/sec"), number("requests in"), number("Non-2xx")) {
            (Some(per_second), Some(requests), None) => {
                Ok(ServerSpeed { per_second, cpu_us: 1e6 * cpu_seconds / requests })
            }
            _ => Err(BenchError::Protocol(format!("wrk has failed, or was refused: {said}"))),
        }
    }
}

/// The one unit goes to the first visitor, so the second one waits.
fn jobs(door: &BenchDoor) -> Result<[SpeedJob; 4], BenchError> {
    let mut connection = DoorConnection::open(door.address)?;
    let [mut admitted, mut waiting] = [1, 2].map(|nth| LineMember::honest(nth).identity);
    connection.join(&mut admitted)?;
    for _ in 0..ATTEMPTS {
        if connection.ask(&mut admitted)?["state"] == "admitted" {
            break;
        }
        sleep(PAUSE);
    }
    connection.join(&mut waiting)?;
    let question = "X-Forwarded-Uri: /checkout\r\nX-Forwarded-Method: GET\r\n";
    let job = |name, sender: &DoorIdentity, [own, other]: [&str; 2], headers| SpeedJob {
        name,
        door_request: sender.request(own, headers, ""),
        nginx_request: sender.request(other, headers, ""),
    };
    Ok([
        job("check of a badge", &admitted, ["GET /_sluice-auth", "GET /checkout"], question),
        job("poll of the state", &waiting, ["GET /_sluice/state", "GET /checkout"], ""),
        job("poll of a place", &waiting, ["POST /_sluice/me", "GET /checkout"], ""),
        job("proxy with a badge", &admitted, ["GET /checkout", "GET /proxy/checkout"], ""),
    ])
}

fn on_core(core: u32, program: impl AsRef<OsStr>) -> Command {
    let mut command = Command::new("taskset");
    command.args(["--cpu-list", &core.to_string()]).arg(program);
    command
}

/// Starts one process with the settings that make it fastest: no log, and a cache of open files.
fn start_nginx(
    folder: &Path,
    core: u32,
    shop: Option<SocketAddr>,
) -> Result<(SocketAddr, OwnedChild), BenchError> {
    let address = free_address()?;
    let root = folder.display();
    let paths = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"];
    let paths = paths.map(|name| format!("{name}_temp_path {root};")).concat();
    let config = format!(
        "daemon off; master_process off; pid {root}/{core}.pid; events {{ worker_connections 4096; }}
         http {{ access_log off; open_file_cache max=8; keepalive_requests 1000000000; {paths}
           upstream shop {{ server {}; keepalive 1000; keepalive_requests 1000000000; }}
           server {{ listen {address}; root {root};
             location /proxy/ {{ proxy_pass http://shop/; proxy_http_version 1.1;
               proxy_set_header Connection ''; }} }} }}",
        shop.unwrap_or(address)
    );
    let path = folder.join(format!("{core}.conf"));
    std::fs::write(&path, config).map_err(BenchError::io("writing the settings of nginx"))?;
    let child = on_core(core, "/usr/sbin/nginx").args(["-e", "stderr", "-c"]).arg(path).spawn();
    let mut child = OwnedChild(child.map_err(BenchError::io("running nginx with taskset"))?);
    for _ in 0..ATTEMPTS {
        if TcpStream::connect(address).is_ok() {
            return Ok((address, child));
        }
        if !matches!(child.0.try_wait(), Ok(None)) {
            break;
        }
        sleep(Duration::from_millis(20));
    }
    let output = "it needs the package nginx, and two cores".to_owned();
    Err(BenchError::NotStarted { program: "nginx".to_owned(), output })
}

impl SpeedRow {
    /// Each pair has the door and nginx in one round.
    fn new(job: &'static str, pairs: &[(ServerSpeed, ServerSpeed)]) -> Self {
        let median = |value: fn(&(ServerSpeed, ServerSpeed)) -> f64| {
            let mut values: Vec<_> = pairs.iter().map(value).collect();
            values.sort_by(f64::total_cmp);
            values[values.len() / 2]
        };
        Self {
            job,
            door: ServerSpeed {
                per_second: median(|it| it.0.per_second),
                cpu_us: median(|it| it.0.cpu_us),
            },
            nginx: ServerSpeed {
                per_second: median(|it| it.1.per_second),
                cpu_us: median(|it| it.1.cpu_us),
            },
            rate_ratio: median(|(door, nginx)| door.per_second / nginx.per_second),
            cpu_ratio: median(|(door, nginx)| nginx.cpu_us / door.cpu_us),
        }
    }
}

impl DoorSpeedReport {
    fn to_text(&self) -> String {
        let mut text = format!(
            "{}\n{:20}{:>19}{:>19}{:>9}{:>9}\n",
            self.machine.summary(),
            "job",
            "door",
            "nginx",
            "by rate",
            "by CPU"
        );
        let cell = |it: ServerSpeed| format!("{:.0}/s {:.1} µs", it.per_second, it.cpu_us);
        for SpeedRow { job, door, nginx, rate_ratio, cpu_ratio } in &self.rows {
            let [door, nginx] = [*door, *nginx].map(cell);
            text += &format!("{job:20}{door:>19}{nginx:>19}{rate_ratio:>9.2}{cpu_ratio:>9.2}\n");
        }
        text + "\nEach microsecond of a request needs one core at a million requests a second."
    }
}
