//! Builds the cluster of docs/reference/node.md with the configuration file and the commands on
//! that page: with a list, and by hand from a single node that has sold units. Then it kills the
//! first node, and checks that the other two continue the sale.
//!
//! The test expects that the page indents the configuration file and the commands by four spaces,
//! and that each command starts with its host, as in `host2$ sluice …`. Only addresses, paths and
//! join tokens are replaced. Deliberately not here: all other operations, see `membership`.

use std::fs::{self, File};
use std::path::PathBuf;
use std::process::{Command, Stdio};

use rustix::process::Signal;
use sluice_testkit::command::{shell_command, text_of};
use sluice_testkit::ports::repeat_until;
use sluice_testkit::process::TestProcess;

const PAGE: &str = include_str!("../../../docs/reference/node.md");
const DIGESTS_PAGE: &str = include_str!("../../../docs/internals/statements.md");

/// Number of hosts on the page.
const HOSTS: usize = 3;

/// The hosts. Each has a directory and a loopback address.
struct Hosts {
    serving: [Option<TestProcess>; HOSTS],
    dir: tempfile::TempDir,
    /// The first three bytes of the loopback addresses. They replace `10.0.0.` on the page. They
    /// are random, so that tests can run at the same time.
    network: String,
}

impl Hosts {
    fn new() -> Self {
        let dir = tempfile::tempdir().unwrap();
        (1..=HOSTS).for_each(|host| fs::create_dir(dir.path().join(host.to_string())).unwrap());
        let [second, third, ..] = getrandom::u32().unwrap().to_le_bytes();
        let network = format!("127.{}.{third}.", second.max(1));
        Self { dir, network, serving: [const { None }; HOSTS] }
    }

    fn path(&self, host: usize, name: &str) -> PathBuf {
        self.dir.path().join(host.to_string()).join(name)
    }

    /// Replaces the addresses and paths on the page with the loopback address and the directory of
    /// this host.
    fn localize(&self, host: usize, text: &str) -> String {
        let path = |name| self.path(host, name).display().to_string();
        text.replace("10.0.0.", &self.network)
            .replace("/etc/sluice.toml", &path("sluice.toml"))
            .replace("/etc/sluice.secret", &self.path(1, "secret").display().to_string())
            .replace("/var/lib/sluice", &path("data"))
    }

    /// Writes the configuration file of a host. It listens only on the address of this host.
    fn write_config(&self, host: usize, text: &str) {
        let text = text.replace("0.0.0.0:", &format!("10.0.0.{host}:"));
        fs::write(self.path(host, "sluice.toml"), self.localize(host, &text)).unwrap();
    }

    /// Runs a command line until it ends, and returns its output.
    fn run(&self, host: usize, line: &str) -> String {
        let (code, text) = text_of(&mut self.shell(host, line));
        assert_eq!(code, 0, "{line}\n{text}");
        text
    }

    /// Starts a server, and waits until it is ready.
    fn serve(&mut self, host: usize, line: &str) {
        let log = self.path(host, "log");
        let mut command = self.shell(host, line);
        command.stdout(Stdio::piped()).stderr(File::create(&log).unwrap());
        let mut child = TestProcess::spawn(&mut command);
        let ready_line = child.ready_line();
        self.serving[host - 1] = Some(child);
        assert!(
            ready_line.contains(" serves "),
            "{line}: {ready_line:?}\n{}",
            fs::read_to_string(log).unwrap()
        );
    }

    /// Waits until all followers have caught up with the leader, and returns the output of `sluice
    /// node list`.
    fn wait_until_caught_up(&self) -> String {
        let list = || self.run(1, "sluice node list --cluster 10.0.0.1:7401");
        repeat_until(list, |list| list.matches(" replicate").count() == HOSTS - 1)
    }

    fn shell(&self, host: usize, line: &str) -> Command {
        let mut command = shell_command();
        command.args(["-c", &format!("exec {}", self.localize(host, line))]);
        command
    }

    fn stop(&mut self, host: usize, signal: Signal) {
        let mut child = self.serving[host - 1].take().unwrap();
        child.signal(signal);
        child.wait().unwrap();
    }
}

/// Returns the indented lines of a section.
fn indented_lines(heading: &str) -> Vec<&'static str> {
    let (_, section) = PAGE.split_once(&format!("\n## {heading}\n")).unwrap();
    let (section, _) = section.split_once("\n## ").unwrap();
    section.lines().filter_map(|line| line.strip_prefix("    ")).collect()
}

/// Returns the value of a field in the output of a command.
fn field<'a>(output: &'a str, name: &str) -> &'a str {
    let line =
        output.lines().find_map(|line| line.trim_start().strip_prefix(name)?.strip_prefix(' '));
    line.unwrap_or_else(|| panic!("the output has no field {name}: {output}")).trim()
}

#[test]
fn the_documented_file_forms_a_cluster() {
    let (mut hosts, mut lines) = (Hosts::new(), indented_lines("A cluster by hand"));
    let serve = lines.pop().unwrap();
    fs::write(hosts.path(1, "secret"), "5e".repeat(32)).unwrap();
    (1..=HOSTS).for_each(|host| hosts.write_config(host, &lines.join("\n")));
    for host in 2..=HOSTS {
        let mut command = hosts.shell(host, serve);
        command.stdout(Stdio::null()).stderr(Stdio::null());
        hosts.serving[host - 1] = Some(TestProcess::spawn(&mut command));
    }
    hosts.serve(1, serve);
    assert_eq!(hosts.wait_until_caught_up().matches(" voter ").count(), HOSTS - 1);
}

#[test]
fn the_documented_commands_build_a_cluster_that_survives_the_loss_of_its_first_node() {
    let (commands, mut file) =
        (indented_lines("Without a list"), indented_lines("A cluster by hand"));
    file.retain(|line| !["list ", "secret_file ", "sluice "].iter().any(|it| line.starts_with(it)));
    let file = format!("{}\n", file.join("\n"));
    let (before, after) = file.split_once("[peers]\n").unwrap();
    let (_, ops) = after.split_once("[ops]\n").unwrap();
    let single_node_config = format!("{before}[ops]\n{ops}");
    let commands = commands.into_iter().map(|line| {
        let (host, command) = line.split_once("$ ").unwrap();
        (host.strip_prefix("host").unwrap().parse::<usize>().unwrap(), command)
    });
    let mut commands: Vec<_> = commands.collect();
    // The third host repeats the commands of the second.
    let repeated = commands[2..].iter().map(|(host, line)| (if *host == 2 { 3 } else { 1 }, *line));
    commands.extend(repeated.collect::<Vec<_>>());
    let mut commands = commands.into_iter();
    let mut hosts = Hosts::new();
    (2..=HOSTS).for_each(|host| hosts.write_config(host, &file));

    // Start a single node and sell units.
    hosts.write_config(1, &single_node_config);
    let (first, init) = commands.next().unwrap();
    let init_output = hosts.run(first, init);
    let (_, serve) = commands.next().unwrap();
    hosts.serve(1, field(&init_output, "next command"));
    let servers = PAGE.split('`').find(|text| text.starts_with("sluice://10.0.0.1:7400,")).unwrap();
    let server_flag = "--server sluice://10.0.0.1:7400";
    hosts.run(1, &format!("sluice product put 7 --stock 3 {server_flag}"));
    let held = hosts.run(1, &format!("sluice cart hold A 7 --user 42 {server_flag}"));
    let reference = field(&held, "reference");
    hosts.run(1, &format!("sluice payment settle {reference} pay-1 {server_flag}"));

    // Make it the first node of a cluster.
    hosts.stop(1, Signal::TERM);
    hosts.write_config(1, &file);
    hosts.serve(1, serve);
    let (mut invited, mut joined) = (String::new(), String::new());
    for (host, command) in commands {
        match command.split(' ').nth(1).unwrap() {
            "node" if command.contains(" invite ") => invited = hosts.run(host, command),
            "join" => joined = hosts.run(host, &command.replace("TOKEN", field(&invited, "token"))),
            // `sluice join` prints the next commands. For the last host, the test runs these
            // instead of the commands on the page.
            "serve" if host == HOSTS => hosts.serve(host, field(&joined, "next command")),
            "serve" => hosts.serve(host, command),
            _ if host == HOSTS => drop(hosts.run(host, field(&joined, "then"))),
            _ => drop(hosts.run(host, command)),
        }
    }
    let list = hosts.wait_until_caught_up();
    assert_eq!(
        list.matches(" voter ").count(),
        HOSTS - 1,
        "all vote, and one of them leads: {list}"
    );
    let digest = DIGESTS_PAGE
        .lines()
        .find(|line| line.starts_with("    sluice digest --ops 10.0.0.1:"))
        .unwrap();
    assert_eq!(hosts.run(1, digest.trim()).matches(" agrees").count(), HOSTS - 1);

    // The first node is killed, and the others continue with its data.
    hosts.stop(1, Signal::KILL);
    let server_flags = format!("--deadline 60s --server {servers}");
    hosts.run(2, &format!("sluice cart hold B 7 --user 43 {server_flags}"));
    let shown = hosts.run(2, &format!("sluice product show 7 {server_flags}"));
    assert_eq!(["free", "held", "sold"].map(|name| field(&shown, name)), ["1 unit"; 3], "{shown}");
}
