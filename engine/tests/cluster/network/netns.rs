//! A virtual network for the nodes of a cluster. Each node runs in a separate network namespace,
//! and a virtual Ethernet link connects it to a bridge, the hub. The test with its clients and
//! operators runs at the hub.
//!
//! To block one direction between two nodes, the test sets a wrong hardware address in the sender's
//! neighbour table. Packets leave the node, but no other node accepts them. The sender gets no
//! error. Connections stall in both directions, because acknowledgements are missing, and TCP
//! retransmits the data. These functions work only inside `run_isolated`. Deliberately not
//! here: delays, which need more than namespaces.

use std::fs;
use std::net::{Ipv4Addr, SocketAddr};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use sluice_launcher::cluster::NodeEndpoints;
use sluice_testkit::command::{sluice_binary, succeed};
use sluice_testkit::process::TestProcess;

/// The number that stands for the hub in place of a node id. It is also the last byte of the hub's
/// IP address.
pub const HUB: u64 = 254;

/// The peer port of each node. The nodes have different IP addresses.
const PEERS_PORT: u16 = 7401;

/// The network of a cluster. Dropping it removes the namespaces.
pub struct NetnsNetwork {
    pub endpoints: Vec<NodeEndpoints>,
    /// A script that starts the server in the namespace of its node.
    pub binary: PathBuf,
    namespaces: Vec<Namespace>,
    _dir: tempfile::TempDir,
}

/// A network namespace. It exists as long as its `cat` process runs. `cat` reads from a pipe of the
/// test, so it ends with the test, even if the test is killed.
struct Namespace(TestProcess);

impl Namespace {
    fn new() -> Self {
        // The process prints a line when the namespace exists.
        let mut command = Command::new("unshare");
        command
            .args(["-n", "sh", "-c", "echo; exec cat"])
            .stdin(Stdio::piped())
            .stdout(Stdio::piped());
        let mut process = TestProcess::spawn(&mut command);
        process.ready_line();
        Self(process)
    }

    /// The command prefix that runs a program in the namespace.
    fn command(&self) -> String {
        format!("nsenter --net=/proc/{}/ns/net", self.0.id())
    }

    /// Runs `ip` in the namespace.
    fn ip(&self, line: &str) {
        run_command(&format!("{} ip {line}", self.command()));
    }
}

impl NetnsNetwork {
    /// Creates the links to `nodes` nodes, all of them working.
    pub fn new(nodes: u64) -> Self {
        assert!(
            Command::new("ip").arg("-V").output().is_ok(),
            "this test creates network links: apt-get install iproute2"
        );
        run_command("ip link set lo up");
        run_command("ip link add hub type bridge");
        run_command(&format!("ip link set hub address {} up", mac_address(HUB)));
        run_command(&format!("ip address add {}/24 dev hub", address(HUB)));
        let namespaces: Vec<Namespace> =
            (1..=nodes).map(|node| connect_node(node, nodes)).collect();
        let endpoint = |node| {
            let peers = SocketAddr::from((address(node), PEERS_PORT));
            NodeEndpoints { listen: peers, advertise: peers, client_address: None }
        };
        let endpoints: Vec<NodeEndpoints> = (1..=nodes).map(endpoint).collect();
        let dir = tempfile::tempdir().unwrap();
        let binary = write_start_script(dir.path(), &endpoints, &namespaces);
        Self { endpoints, binary, namespaces, _dir: dir }
    }

    /// Blocks all packets from the node `from` to `to`, which is a node or the hub.
    pub fn block(&self, from: u64, to: u64) {
        // No interface has this hardware address.
        self.set_mac_address(from, to, "02:00:00:00:ff:ff");
    }

    /// Disconnects a node completely, also from its clients.
    pub fn disconnect(&self, node: u64) {
        run_command(&format!("ip link set cable{node} down"));
    }

    /// Restores all links and unblocks all directions.
    pub fn heal(&self) {
        let nodes = self.endpoints.len() as u64;
        for node in 1..=nodes {
            run_command(&format!("ip link set cable{node} up"));
            destinations(node, nodes)
                .for_each(|other| self.set_mac_address(node, other, &mac_address(other)));
        }
    }

    /// Sets the hardware address to which `from` sends packets for `to`.
    fn set_mac_address(&self, from: u64, to: u64, mac_address: &str) {
        self.namespaces[from as usize - 1].ip(&neighbour_arguments(to, mac_address));
    }
}

/// Creates a namespace that is connected to the hub and has a complete neighbour table.
fn connect_node(node: u64, nodes: u64) -> Namespace {
    let namespace = Namespace::new();
    run_command(&format!(
        "ip link add cable{node} type veth peer name cable netns {}",
        namespace.0.id()
    ));
    run_command(&format!("ip link set cable{node} master hub up"));
    // The loopback interface is needed for the ops port, and for clients inside the namespace.
    namespace.ip("link set lo up");
    namespace.ip(&format!("link set cable address {} up", mac_address(node)));
    namespace.ip(&format!("address add {}/24 dev cable", address(node)));
    destinations(node, nodes)
        .for_each(|other| namespace.ip(&neighbour_arguments(other, &mac_address(other))));
    namespace
}

/// All nodes to which a node may send, and the hub.
fn destinations(node: u64, nodes: u64) -> impl Iterator<Item = u64> {
    (1..=nodes).chain([HUB]).filter(move |other| *other != node)
}

fn address(node: u64) -> Ipv4Addr {
    Ipv4Addr::new(10, 77, 0, node as u8)
}

/// The hardware address of a node's interface.
fn mac_address(node: u64) -> String {
    format!("02:00:00:00:00:{node:02x}")
}

fn neighbour_arguments(node: u64, mac_address: &str) -> String {
    format!("neighbour replace {} lladdr {mac_address} nud permanent dev cable", address(node))
}

/// Writes the script that starts the server. It selects the namespace by the listen address in the
/// arguments. `exec` keeps the process id.
fn write_start_script(
    dir: &Path,
    endpoints: &[NodeEndpoints],
    namespaces: &[Namespace],
) -> PathBuf {
    let server = sluice_binary().display().to_string();
    let mut script = "#!/bin/sh\ncase \"$*\" in\n".to_owned();
    for (endpoint, namespace) in endpoints.iter().zip(namespaces) {
        let host = endpoint.listen.ip();
        script +=
            &format!("*\"--listen {host}:\"*) exec {} {server} \"$@\" ;;\n", namespace.command());
    }
    let path = dir.join("sluice");
    fs::write(&path, script + "esac\nexit 1\n").unwrap();
    fs::set_permissions(&path, fs::Permissions::from_mode(0o755)).unwrap();
    path
}

/// Runs a command whose arguments contain no spaces.
fn run_command(command: &str) {
    let mut arguments = command.split(' ');
    succeed(Command::new(arguments.next().unwrap()).args(arguments));
}
