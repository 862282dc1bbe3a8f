//! Runs a file of steps in a temporary directory, and collects the items of each step.
//!
//! | step | what it does |
//! |---|---|
//! | `sluice ARGUMENTS` | runs a command with `--json`; `text ARGUMENTS` runs it without |
//! | `start ARGUMENTS` | starts a command, and reads its first line |
//! | `stop` | sends SIGTERM to the last started command, and reads its last line |
//! | `ops METHOD PATH BODY` | sends a request to the ops port |
//! | `redis WORDS` | sends a command to the Redis port |
//! | `visit NAME REQUEST` | lets this visitor send a request to the last started door |
//! | `metrics` | reads the metrics of this door |
//! | `openapi` | reads the routes of the HTTP port |
//! | `consume GROUP` | makes the first event a dead letter, and stays a member |
//! | `write FILE TEXT`, `sql STATEMENTS` | prepare a later step; `\n` in the text ends a line |
//! | `nats STREAM` | reads the messages of the relay |
//!
//! A step may begin with `VARIABLE=value`. Before that, `setup` means that the step adds no items,
//! and `untyped` that it adds no types, because the timing decides which fields are null. A step
//! that ends with `until TEXT` is repeated until its output or one of its items contains the text.
//!
//! `$new` is a new id. `$id`, `$path`, `$place`, `$reference`, `$ticket` and `$token` are the last
//! such field of an output. `$url`, `$ops` and `$peers` belong to the first node, to which all
//! commands connect. `$postgres`, `$nats` and `$shop` start such a server. `$door` is the URL of
//! the door. Nothing listens at `$closed`.

use std::collections::BTreeMap;
use std::fs;
use std::io::{BufRead, BufReader, Read};
use std::net::{Ipv4Addr, SocketAddr};
use std::path::Path;
use std::process::{ChildStdout, Command, Stdio};
use std::time::{Duration, Instant};

use rustix::process::{Pid, Signal, kill_process};
use serde_json::Value;
use sluice_client::{Consumer, new_reservation_id};
use sluice_testkit::door::shop::{EchoShop, header_in};
use sluice_testkit::process::TestProcess;
use sluice_testkit::{NatsServer, PostgresServer, TIMEOUT, memory_dir};
use socket2::{Domain, Socket, Type};
use tempfile::TempDir;
use tokio::runtime::{self, Runtime};

use super::visitor::ReleasedVisitor;
use super::{Items, items, ports, read_lines};

/// The commands that have subcommands.
const PARENTS: [&str; 14] = [
    "account", "ban", "dead", "door", "drop", "group", "key", "line", "node", "payment", "product",
    "room", "sale", "tier",
];

/// Interval between two attempts of a step with `until`.
const POLL: Duration = Duration::from_millis(50);

/// What the steps of one file share.
struct StepRunner<'a> {
    binary: &'a Path,
    /// The text for each `$name`.
    values: BTreeMap<String, String>,
    started: Vec<StartedCommand>,
    consumers: Vec<Consumer>,
    visitors: BTreeMap<String, ReleasedVisitor>,
    postgres: Option<PostgresServer>,
    nats: Option<NatsServer>,
    shop: Option<EchoShop>,
    /// It runs only during a step. So a consumer does nothing between the steps.
    runtime: Runtime,
    dir: TempDir,
}

/// A command that runs beside the later steps. Dropping it kills the process.
struct StartedCommand {
    name: String,
    process: TestProcess,
    output: BufReader<ChildStdout>,
}

/// Runs all steps of a file.
pub fn run_file(binary: &Path, file: &Path) -> Items {
    // The port of this socket is reserved, and refuses connections.
    let closed = Socket::new(Domain::IPV4, Type::STREAM, None).unwrap();
    closed.bind(&SocketAddr::from((Ipv4Addr::LOCALHOST, 0)).into()).unwrap();
    let address = closed.local_addr().unwrap().as_socket().unwrap();
    let mut runner = StepRunner {
        binary,
        values: BTreeMap::from([("closed".to_owned(), address.to_string())]),
        started: Vec::new(),
        consumers: Vec::new(),
        visitors: BTreeMap::new(),
        postgres: None,
        nats: None,
        shop: None,
        runtime: runtime::Builder::new_current_thread().enable_all().build().unwrap(),
        dir: memory_dir(),
    };
    read_lines(file).iter().flat_map(|line| runner.run_line(line)).collect()
}

impl StepRunner<'_> {
    fn run_line(&mut self, line: &str) -> Items {
        let (step, awaited) = line.split_once(" until ").unwrap_or((line, ""));
        let (mode, step) = match step.split_once(' ') {
            Some((mode @ ("setup" | "untyped"), step)) => (mode, step),
            _ => ("", step),
        };
        let deadline = Instant::now() + TIMEOUT;
        let found = loop {
            let mut found = Items::new();
            let (result, output) = self.run_step(step, &mut found);
            // The test shows this only if it fails.
            eprintln!("{step} -> {result} {output:.300}");
            found.extend((!result.is_empty()).then(|| format!("step {step} -> {result}")));
            if output.contains(awaited) || found.iter().any(|item| item.contains(awaited)) {
                break found;
            }
            assert!(Instant::now() < deadline, "{line}: the last output is {output}");
            std::thread::sleep(POLL);
        };
        let without_type = |item: String| match item.starts_with("json ") {
            true => item.rsplit_once(' ').unwrap().0.to_owned(),
            false => item,
        };
        match mode {
            "setup" => Items::new(),
            "untyped" => found.into_iter().map(without_type).collect(),
            _ => found,
        }
    }

    /// Returns the exit code or the status of the step, if it has one, and its output.
    fn run_step(&mut self, step: &str, found: &mut Items) -> (String, String) {
        let step = self.expand(step);
        let variable = step.split(' ').next().and_then(|word| word.split_once('='));
        let step = if variable.is_some() { step.split_once(' ').unwrap().1 } else { &step };
        let (verb, rest) = step.split_once(' ').unwrap_or((step, ""));
        match verb {
            "sluice" | "text" | "start" => return self.run_command(verb, variable, rest, found),
            "stop" => {
                let (name, code, output) = self.started.pop().unwrap().stop();
                self.add_objects(&name, output.lines().last().unwrap_or_default(), found);
                found.insert(format!("step stop {name} -> {code}"));
            }
            "ops" => {
                let (status, body) = ports::http(&self.values["ops"], rest);
                let route = rest.split([' ', '?']).take(2).collect::<Vec<_>>().join(" ");
                self.add_objects(&format!("ops {route}"), &body, found);
                if route == "GET /metrics" {
                    items::add_metrics(&body, found);
                }
                return (status, body);
            }
            "redis" => {
                let (status, fields) = ports::redis(&self.values["redis"], rest, found);
                self.remember(&fields);
                return (status, fields.to_string());
            }
            "visit" => return self.visit(rest, found),
            "metrics" => {
                let scrape =
                    ReleasedVisitor::default().send(&self.values["metrics"], "GET /metrics");
                items::add_metrics(&scrape.body, found);
            }
            "openapi" => {
                let (_, document) = ports::http(&self.values["http"], "GET /openapi.json");
                items::add_openapi(&serde_json::from_str(&document).unwrap(), found);
            }
            "consume" => {
                let consumer = self.runtime.block_on(ports::consume(&self.values["url"], rest));
                self.consumers.push(consumer);
            }
            "write" => {
                let (file, text) = rest.split_once(' ').unwrap();
                fs::write(self.dir.path().join(file), text.replace("\\n", "\n")).unwrap();
            }
            "sql" => self.runtime.block_on(ports::sql(&self.values["postgres"], rest)),
            "nats" => self.runtime.block_on(ports::nats(&self.values["nats"], rest, found)),
            _ => panic!("unknown step: {step}"),
        }
        (String::new(), String::new())
    }

    fn visit(&mut self, arguments: &str, found: &mut Items) -> (String, String) {
        let (name, request) = arguments.split_once(' ').unwrap();
        let visitor = self.visitors.entry(name.to_owned()).or_default();
        let response = visitor.send(&self.values["door"], request);
        response.add_items(request, found);
        if let Some(ticket) = header_in(&response.body, "sluice-ticket") {
            self.values.insert("ticket".to_owned(), ticket.to_owned());
        }
        (response.status, response.body)
    }

    fn run_command(
        &mut self,
        verb: &str,
        variable: Option<(&str, &str)>,
        arguments: &str,
        found: &mut Items,
    ) -> (String, String) {
        let words: Vec<_> = arguments.split(' ').collect();
        let has_subcommand =
            |pair: &&[&str]| PARENTS.contains(&pair[0]) && !pair[1].starts_with('-');
        let depth = 1 + words.windows(2).take_while(has_subcommand).count();
        // `dead drop` and `door ban` are whole commands.
        let depth = if matches!(words[0], "dead" | "door") { depth.min(2) } else { depth };
        let name = format!("sluice {}", words[..depth].join(" "));
        let mut command = self.command();
        command.envs(variable).args(words).args((verb != "text").then_some("--json"));
        let (result, output) = if verb == "start" {
            let log = self.dir.path().join(format!("{}.log", self.started.len()));
            command.stderr(fs::File::create(&log).unwrap());
            let (started, first_line) = StartedCommand::start(&name, command);
            self.started.push(started);
            let first: Value = serde_json::from_str(&first_line).unwrap_or_default();
            let has_started = first.is_object() && first["ok"] != false;
            assert!(has_started, "{arguments}: {first_line}{}", fs::read_to_string(log).unwrap());
            for address in ["url", "ops", "peers", "redis", "http"] {
                if let Some(text) = first[address].as_str() {
                    self.values.entry(address.to_owned()).or_insert(text.to_owned());
                }
            }
            if name == "sluice door" {
                for (value, field) in [("door", "url"), ("metrics", "metrics")] {
                    let url = first[field].as_str().unwrap_or_default();
                    self.values.insert(value.to_owned(), url.to_owned());
                }
            }
            ("runs".to_owned(), first_line)
        } else {
            let output = command.output().unwrap();
            (output.status.code().unwrap().to_string(), String::from_utf8(output.stdout).unwrap())
        };
        self.add_objects(&name, &output, found);
        found.extend(variable.map(|(variable, _)| format!("variable {name} {variable}")));
        (result, output)
    }

    /// A command that ends with this thread, and that connects only to the first node.
    fn command(&self) -> Command {
        let mut command = Command::new("setpriv");
        command.args(["--pdeathsig", "KILL"]).arg(self.binary).current_dir(self.dir.path());
        command.stdin(Stdio::null()).env_clear().envs(std::env::var("PATH").map(|p| ("PATH", p)));
        for (variable, name) in [("SERVER", "url"), ("OPS", "ops"), ("CLUSTER", "peers")] {
            let address = self.values.get(name).unwrap_or(&self.values["closed"]);
            command.env(format!("SLUICE_{variable}"), address);
        }
        command
    }

    /// Adds the items of each line that is a JSON object.
    fn add_objects(&mut self, source: &str, output: &str, found: &mut Items) {
        let lines = output.lines().filter_map(|line| serde_json::from_str::<Value>(line).ok());
        for object in lines.filter(Value::is_object) {
            items::add_json(source, &object, found);
            self.remember(&object);
        }
    }

    fn remember(&mut self, object: &Value) {
        for name in ["id", "path", "place", "reference", "ticket", "token"] {
            self.values
                .extend(object[name].as_str().map(|text| (name.to_owned(), text.to_owned())));
        }
    }

    /// Replaces each `$name` that has a value.
    fn expand(&mut self, step: &str) -> String {
        if step.contains("$new") {
            self.values.insert("id".to_owned(), new_reservation_id().to_string());
        }
        if step.contains("$postgres") {
            let url = self.postgres.get_or_insert_with(PostgresServer::start).url();
            self.values.insert("postgres".to_owned(), url);
        }
        if step.contains("$nats") {
            let url = self.nats.get_or_insert_with(NatsServer::start).url();
            self.values.insert("nats".to_owned(), url);
        }
        if step.contains("$shop") {
            let address = self.shop.get_or_insert_with(EchoShop::start).address;
            self.values.insert("shop".to_owned(), format!("http://{address}"));
        }
        let replace =
            |step: String, (name, text): (_, &String)| step.replace(&format!("${name}"), text);
        self.values.iter().fold(step.replace("$new", "$id"), replace)
    }
}

impl StartedCommand {
    /// Returns the first line of the output too. It is empty if the command has ended without one.
    fn start(name: &str, mut command: Command) -> (Self, String) {
        let mut process = TestProcess::spawn(command.stdout(Stdio::piped()));
        let (mut output, mut line) =
            (BufReader::new(process.stdout.take().unwrap()), String::new());
        output.read_line(&mut line).unwrap();
        (Self { name: name.to_owned(), process, output }, line)
    }

    /// Returns the name of the command, its exit code and the rest of its output.
    fn stop(mut self) -> (String, i32, String) {
        kill_process(Pid::from_child(&self.process), Signal::TERM).unwrap();
        let mut output = String::new();
        self.output.read_to_string(&mut output).unwrap();
        (self.name, self.process.wait().unwrap().code().unwrap(), output)
    }
}
