//! Starts three nodes, the gateway and the workers on this machine, and restarts each that dies.
//!
//! It exists so that one command shows a whole sale. In production, systemd or Kubernetes does
//! this.

use std::fs::{self, OpenOptions};
use std::io::Write;
use std::net::{SocketAddr, TcpListener, UdpSocket};
use std::os::unix::fs::{OpenOptionsExt, PermissionsExt};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use clap::Args;
use serde_json::json;
use sluice_access::test_certificates::TestCertificates;
use sluice_client::{Bytes32, new_key_secret};
use sluice_engine::command::time::parse_duration;
use sluice_launcher::cluster::{ClusterLaunch, LocalCluster, log_tail};
use sluice_launcher::free_address;
use tokio::signal::unix::{SignalKind, signal};

use crate::database::Database;
use crate::http_client::JsonClient;
use crate::sale::{SIZES, SaleArgs};
use crate::settings::{HttpsSettings, SETTINGS_FILE, SKU, SOCKS_SKU, ShopError, ShopSettings};
use crate::workers;

/// The time limit of each step of the start.
const STEP_TIMEOUT: Duration = Duration::from_secs(60);

/// The interval at which the supervisor restarts dead processes.
const RESTART_INTERVAL: Duration = Duration::from_secs(1);

/// The flags of `sluice-shop` without a subcommand.
#[derive(Debug, Args)]
pub struct SupervisorArgs {
    /// Address of the shop. Any address other than loopback serves HTTPS
    #[arg(long, value_name = "ADDRESS", default_value = "127.0.0.1:7300")]
    listen: SocketAddr,
    /// Certificate chain for HTTPS [default: a new one, which browsers warn about]
    #[arg(long, value_name = "FILE", requires = "key")]
    certificate: Option<PathBuf>,
    /// Private key of the certificate
    #[arg(long, value_name = "FILE", requires = "certificate")]
    key: Option<PathBuf>,
    /// Empty directory for all files [default: a temporary one, deleted at the end]
    #[arg(long, value_name = "DIR")]
    data: Option<PathBuf>,
    /// Store the orders in this PostgreSQL database instead of SQLite
    #[arg(long, value_name = "URL")]
    postgres: Option<String>,
    /// Average number of attempts that a proof of work needs
    #[arg(long, value_name = "ATTEMPTS", default_value_t = 20_000, value_parser = clap::value_parser!(u32).range(1..))]
    work: u32,
    /// Limit of the API for each address
    #[arg(long, value_name = "REQUESTS", default_value_t = 50, value_parser = clap::value_parser!(u32).range(1..))]
    requests_per_second: u32,
    /// Compare the orders with Sluice this often
    #[arg(long, value_name = "DURATION", default_value = "60s", value_parser = parse_duration)]
    reconcile_every: Duration,
    /// Serve the page from this directory, to edit it without a new build
    #[arg(long, value_name = "DIR")]
    web_dir: Option<PathBuf>,
    /// Print the addresses as one line of JSON
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    sale: SaleArgs,
}

/// Runs the shop until the process gets SIGINT or SIGTERM.
///
/// # Errors
/// A part could not start.
pub async fn run(args: SupervisorArgs) -> Result<(), ShopError> {
    let mut interrupt = signal(SignalKind::interrupt())?;
    let mut terminate = signal(SignalKind::terminate())?;
    let temporary = args.data.is_none().then(tempfile::tempdir).transpose()?;
    let data = args.data.as_deref().or(temporary.as_ref().map(|dir| dir.path()));
    let data = empty_directory(data.expect("one of the two directories exists"))?;
    tokio::select! {
        biased;
        _ = interrupt.recv() => Ok(()),
        _ = terminate.recv() => Ok(()),
        result = supervise(&args, &data) => result,
    }
}

/// Returns only with an error. Dropping the future kills all processes.
async fn supervise(args: &SupervisorArgs, data: &Path) -> Result<(), ShopError> {
    let listen = check_port(args.listen)?;
    eprintln!("Starting three nodes and the shop …");
    let (mut cluster, ops) = start_cluster(data).await?;
    let https = args.https(listen, data)?;
    let settings = ShopSettings {
        data: data.to_owned(),
        name: "shop".to_owned(),
        engine: cluster.url(),
        sku: SKU.to_owned(),
        sizes: SIZES.map(str::to_owned).into(),
        socks: Some(SOCKS_SKU.to_owned()),
        raffle: args.sale.raffle,
        ops,
        local: if https.is_some() { free_address()? } else { listen },
        postgres: args.postgres.clone(),
        secret: Bytes32(new_key_secret().0).to_string(),
        requests_per_second: args.requests_per_second,
        work: args.work,
        reconcile_seconds: args.reconcile_every.as_secs().max(1),
        web_dir: args.web_dir.clone(),
        https,
    };
    let mut file = OpenOptions::new()
        .write(true)
        .create_new(true)
        .mode(0o600)
        .open(data.join(SETTINGS_FILE))?;
    file.write_all(toml::to_string(&settings)?.as_bytes())?;
    let database = Database::open(&settings).await?;
    database.stock_line().await.map_err(|error| format!("cannot use the database: {error}"))?;

    let client = settings.connect("shop-supervisor").await?.with_deadline(STEP_TIMEOUT);
    let catalogue = args.sale.create(&settings, &client).await?;
    workers::create_groups(&client, &catalogue).await?;
    let mut parts = [ShopPart::start("gateway", data)?, ShopPart::start("workers", data)?];
    parts[0].wait_until_serving(&settings).await?;
    args.announce(&settings);
    loop {
        tokio::time::sleep(RESTART_INTERVAL).await;
        for id in cluster.ids() {
            if cluster.node_mut(id).has_exited()? {
                tracing::warn!("node {id} has died; restarting it");
                cluster.spawn(id)?;
                write_node_pid(&cluster, id, data)?;
            }
        }
        for part in &mut parts {
            if let Some(status) = part.child.try_wait()? {
                tracing::warn!(%status, "the process {} has died; restarting it", part.name);
                *part = ShopPart::start(part.name, data)?;
            }
        }
    }
}

impl SupervisorArgs {
    /// The HTTPS port, if the cookies of buyers would otherwise cross a network in the clear.
    fn https(&self, listen: SocketAddr, data: &Path) -> Result<Option<HttpsSettings>, ShopError> {
        let (certificate, key) = match self.certificate.clone().zip(self.key.clone()) {
            Some(files) => files,
            None if listen.ip().is_loopback() => return Ok(None),
            None => {
                let hosts = [reachable_address(listen).ip().to_string()];
                let files = TestCertificates::create(&data.join("tls"), &hosts)?;
                (files.certificate, files.key)
            }
        };
        Ok(Some(HttpsSettings { listen, certificate, key }))
    }

    fn announce(&self, settings: &ShopSettings) {
        let url = match &settings.https {
            Some(https) => format!("https://{}", reachable_address(https.listen)),
            None => format!("http://{}", settings.local),
        };
        let ShopSettings { data, engine, ops, .. } = settings;
        if self.json {
            return println!(
                "{}",
                json!({ "url": url, "data": data, "engine": engine, "ops": ops })
            );
        }
        let stock = self.sale.stock;
        let seconds = self.sale.opens_in.as_secs();
        println!("\nThe sale of {stock} pairs of shoes opens in {seconds} seconds:\n\n    {url}\n");
        if settings.https.is_some() && self.certificate.is_none() {
            println!("The certificate is new, so your browser will ask you to accept it.");
        }
        if !settings.raffle {
            println!("The page links to the console. To send a crowd, run:\n");
            let program = std::env::args().next().unwrap_or_else(|| "sluice-shop".to_owned());
            println!("    {program} crowd --data {}\n", data.display());
        }
        println!("Press Ctrl-C to stop the shop.");
    }
}

/// The process of the gateway or of the workers. Dropping it kills the process.
struct ShopPart {
    name: &'static str,
    child: Child,
}

impl ShopPart {
    fn start(name: &'static str, data: &Path) -> Result<Self, ShopError> {
        let log =
            OpenOptions::new().create(true).append(true).open(data.join(format!("{name}.log")))?;
        let mut command = Command::new(std::env::current_exe()?);
        command.args([name, "--supervised", "--data"]).arg(data);
        let part = Self {
            name,
            child: command.stdin(Stdio::piped()).stdout(Stdio::null()).stderr(log).spawn()?,
        };
        write_pid(data, name, part.child.id())?;
        Ok(part)
    }

    async fn wait_until_serving(&mut self, settings: &ShopSettings) -> Result<(), ShopError> {
        let http = JsonClient::new(None);
        let began = std::time::Instant::now();
        while http.send(settings.local, "/api/time", &[], None).await.is_err() {
            if self.child.try_wait()?.is_some() || began.elapsed() > STEP_TIMEOUT {
                let log = log_tail(&settings.data.join(format!("{}.log", self.name)), 5);
                return Err(format!("the {} did not start:\n{log}", self.name).into());
            }
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
        Ok(())
    }
}

impl Drop for ShopPart {
    fn drop(&mut self) {
        // Both calls fail only if the process has already ended.
        _ = self.child.kill();
        _ = self.child.wait();
    }
}

/// Creates the cluster. Returns it with the addresses of its ops ports.
async fn start_cluster(data: &Path) -> Result<(LocalCluster, Vec<SocketAddr>), ShopError> {
    let launch = ClusterLaunch {
        binary: std::env::current_exe()?,
        dir: data.to_owned(),
        nodes: 3,
        flags: ["--disk-free-min", "0"].map(str::to_owned).to_vec(),
        variables: Vec::new(),
        step_timeout: STEP_TIMEOUT,
    };
    let mut cluster = LocalCluster::start(&launch).await?;
    let mut ops = Vec::new();
    for id in cluster.ids() {
        write_node_pid(&cluster, id, data)?;
        let node = cluster.node_mut(id);
        let address = node.process().expect("the node has just started").ops_address().to_owned();
        ops.push(address.parse()?);
        // The console keeps its address over restarts.
        node.launch_mut().flags.extend(["--ops-listen".to_owned(), address]);
    }
    Ok((cluster, ops))
}

fn write_node_pid(cluster: &LocalCluster, id: u64, data: &Path) -> Result<(), ShopError> {
    let process = cluster.node(id).process().expect("the node has just started");
    write_pid(data, &format!("node{id}"), process.id())
}

/// Replaces a file in one step, so that a reader never finds it empty.
fn write_pid(data: &Path, name: &str, pid: u32) -> Result<(), ShopError> {
    fs::write(data.join("pid.new"), format!("{pid}\n"))?;
    Ok(fs::rename(data.join("pid.new"), data.join(format!("{name}.pid")))?)
}

/// Creates a directory, or checks that it is empty. Only its owner can enter it afterwards, because
/// it will contain secrets and orders. Returns its absolute path.
fn empty_directory(path: &Path) -> Result<PathBuf, ShopError> {
    fs::create_dir_all(path)
        .map_err(|error| format!("cannot create {}: {error}", path.display()))?;
    if fs::read_dir(path)?.next().is_some() {
        return Err(
            format!("{} is not empty; each run needs a new directory", path.display()).into()
        );
    }
    if let Err(error) = fs::set_permissions(path, fs::Permissions::from_mode(0o700)) {
        tracing::warn!(%error, "cannot close {} to other users", path.display());
    }
    Ok(path.canonicalize()?)
}

/// Checks that the address is free. Replaces the port 0 with a free one.
fn check_port(mut listen: SocketAddr) -> Result<SocketAddr, ShopError> {
    if listen.port() == 0 {
        listen.set_port(free_address()?.port());
    }
    match TcpListener::bind(listen) {
        Ok(_) => Ok(listen),
        Err(error) => Err(format!("cannot listen on {listen}: {error}; change --listen").into()),
    }
}

/// The address at which other machines reach a port that listens on all addresses.
fn reachable_address(listen: SocketAddr) -> SocketAddr {
    // Connecting a UDP socket sends nothing. It only chooses the interface of the default route.
    let own_address = || {
        let socket = UdpSocket::bind("0.0.0.0:0")?;
        socket.connect("192.0.2.1:9")?;
        socket.local_addr()
    };
    match own_address() {
        _ if !listen.ip().is_unspecified() => listen,
        Ok(own) => SocketAddr::new(own.ip(), listen.port()),
        Err(_) => SocketAddr::from(([127, 0, 0, 1], listen.port())),
    }
}
