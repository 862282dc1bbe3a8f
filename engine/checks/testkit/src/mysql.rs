//! Starts MariaDB or MySQL in a temporary folder, on a loopback port that stays the same after a
//! restart. The user `shop` has all rights on the databases whose names start with `shop`.

use std::fs;
use std::net::SocketAddr;
use std::os::unix::net::UnixStream;
use std::path::PathBuf;
use std::process::Command;

use rustix::process::geteuid;
use sluice_access::test_certificates::TestCertificates;
use tempfile::TempDir;

use crate::copy_dir::copy_dir;
use crate::fixed_port::fixed_address;
use crate::foreign_process::{ForeignProcess, PASSWORD, installed_program, output_of};
use crate::memory_dir::memory_dir;
use crate::until::TIMEOUT;

/// The servers that speak the protocol of MySQL.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MysqlFlavour {
    /// MariaDB from Debian.
    Mariadb,
    /// MySQL from conda-forge.
    Mysql,
}

impl MysqlFlavour {
    /// Both servers.
    pub const ALL: [Self; 2] = [Self::Mariadb, Self::Mysql];

    fn choose<T>(self, mariadb: T, mysql: T) -> T {
        if self == Self::Mariadb { mariadb } else { mysql }
    }
}

/// A running server, which ends like a [`ForeignProcess`]. Each method panics if it fails.
#[derive(Debug)]
pub struct MysqlServer {
    process: Option<ForeignProcess>,
    folder: TempDir,
    flavour: MysqlFlavour,
    address: SocketAddr,
    flags: Vec<String>,
}

impl MysqlServer {
    /// Starts a server with its files in memory.
    pub fn start(flavour: MysqlFlavour) -> Self {
        Self::start_with(flavour, &[])
    }

    /// The same with further flags, such as `--max-allowed-packet=1M`.
    pub fn start_with(flavour: MysqlFlavour, flags: &[&str]) -> Self {
        let own: &[&str] = flavour.choose(
            &["--innodb-log-file-size=16M", "--binlog-format=ROW"],
            &["--innodb-redo-log-capacity=32M", "--gtid-mode=ON", "--enforce-gtid-consistency"],
        );
        let shared = ["--log-bin=binlog", "--sync-binlog=1", "--innodb-use-native-aio=0"];
        Self::create(flavour, memory_dir(), &[own, &shared, flags].concat())
    }

    /// Starts a server with its default settings and its files on the disk. It can have no replica.
    pub fn start_on_disk(flavour: MysqlFlavour, flags: &[&str]) -> Self {
        Self::create(flavour, tempfile::tempdir().expect("a folder can be created"), flags)
    }

    /// Starts a server that requires TLS on its port.
    pub fn start_with_tls(flavour: MysqlFlavour, certificates: &TestCertificates) -> Self {
        let TestCertificates { ca, certificate, key } = certificates;
        let [ca, certificate, key] = [("ca", ca), ("cert", certificate), ("key", key)]
            .map(|(name, path)| format!("--ssl-{name}={}", path.display()));
        Self::start_with(flavour, &[&ca, &certificate, &key, "--require-secure-transport=ON"])
    }

    /// Starts a read-only copy that replicates this server asynchronously.
    pub fn start_replica(&self) -> Self {
        let mut replica = Self::without_data(self.flavour, memory_dir(), self.flags.clone());
        self.pause();
        copy_dir(&self.path("data"), &replica.path("data"));
        self.resume();
        if self.flavour == MysqlFlavour::Mysql {
            fs::remove_file(replica.path("data/auto.cnf")).expect("the copy has the server's UUID");
        }
        replica.restart();
        let change = self.flavour.choose(
            "SET GLOBAL gtid_slave_pos = @@gtid_binlog_pos; CHANGE MASTER TO \
             MASTER_USE_GTID = slave_pos, MASTER_HOST = '127.0.0.1', MASTER_USER = 'replica', \
             MASTER_PORT",
            "CHANGE REPLICATION SOURCE TO SOURCE_AUTO_POSITION = 1, SOURCE_HOST = '127.0.0.1', \
             SOURCE_USER = 'replica', SOURCE_PORT",
        );
        replica.sql(&format!("SET GLOBAL read_only = 1; {change} = {}", self.port()));
        replica.resume_replication();
        replica
    }

    /// Waits until this replica has all commits of `primary`, and then lets it lag.
    pub fn stop_replication(&self, primary: &Self) {
        let (position, wait) = self.flavour.choose(
            ("gtid_binlog_pos", "MASTER_GTID_WAIT"),
            ("gtid_executed", "WAIT_FOR_EXECUTED_GTID_SET"),
        );
        let position = primary.sql(&format!("SELECT @@global.{position}"));
        let result = self.sql(&format!("SELECT {wait}('{position}', {})", TIMEOUT.as_secs()));
        assert_eq!(result, "0", "the replica lags: {}", self.running().log_text());
        self.sql("STOP REPLICA");
    }

    /// Lets this replica replicate again. It does not wait for any data.
    pub fn resume_replication(&self) {
        self.sql("START REPLICA");
    }

    /// Turns this replica into a primary.
    pub fn promote(&self) {
        self.sql("STOP REPLICA; RESET REPLICA ALL; SET GLOBAL read_only = 0");
    }

    /// The URL of the database `shop`.
    pub fn url(&self) -> String {
        self.url_of("shop")
    }

    /// Creates another database, and returns its URL.
    pub fn create_database(&self, name: &str) -> String {
        self.sql(&format!("CREATE DATABASE `{name}`"));
        self.url_of(name)
    }

    /// The address on which the server listens.
    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// The port of [`Self::address`].
    pub fn port(&self) -> u16 {
        self.address.port()
    }

    /// The server's Unix socket.
    pub fn socket(&self) -> PathBuf {
        self.path("socket")
    }

    /// Runs SQL as root in the database `shop`. Returns the rows, with tabs between the columns.
    pub fn sql(&self, sql: &str) -> String {
        self.try_sql(sql).unwrap_or_else(|error| panic!("{sql}: {error}"))
    }

    /// Like [`Self::sql`].
    ///
    /// # Errors
    /// The message of the server.
    pub fn try_sql(&self, sql: &str) -> Result<String, String> {
        output_of(self.client(sql).arg("shop"))
    }

    /// Kills the server with SIGKILL.
    pub fn kill(&mut self) {
        self.process = None;
    }

    /// Starts the server again on the same port and data, and waits until it answers.
    pub fn restart(&mut self) {
        self.kill();
        let mut command = self.command("/usr/sbin/mariadbd");
        command.args(["--bind-address=127.0.0.1", "--skip-name-resolve", "--relay-log=relay"]);
        command.args(self.flavour.choose(None, Some("--mysqlx=OFF")));
        command.args(["port", "server-id"].map(|name| format!("--{name}={}", self.port())));
        command.args(["socket", "pid-file"].map(|name| self.path_flag(name, name)));
        let mut process = ForeignProcess::spawn(command.args(&self.flags), &self.path("log"));
        process.wait_until("the database to answer", || {
            UnixStream::connect(self.socket()).is_ok()
                && output_of(&mut self.client("DO 1")).is_ok()
        });
        self.process = Some(process);
    }

    /// Stops the process until [`Self::resume`].
    pub fn pause(&self) {
        self.running().pause();
    }

    /// Continues a paused server.
    pub fn resume(&self) {
        self.running().resume();
    }

    fn without_data(flavour: MysqlFlavour, folder: TempDir, flags: Vec<String>) -> Self {
        Self { process: None, folder, flavour, address: fixed_address(), flags }
    }

    fn create(flavour: MysqlFlavour, folder: TempDir, flags: &[&str]) -> Self {
        let flags = flags.iter().map(|flag| (*flag).to_owned()).collect();
        let mut server = Self::without_data(flavour, folder, flags);
        let mut command = server.command("/usr/bin/mariadb-install-db");
        command.args(flavour.choose::<&[&str]>(
            &["--auth-root-authentication-method=normal", "--skip-test-db", "--skip-name-resolve"],
            &["--initialize-insecure"],
        ));
        command.args(server.flags.iter().filter(|flag| flag.starts_with("--innodb")));
        output_of(&mut command).unwrap_or_else(|error| panic!("no data directory: {error}"));
        server.restart();
        let accounts = format!(
            "CREATE DATABASE shop; CREATE USER shop IDENTIFIED BY '{PASSWORD}'; \
             GRANT ALL ON `shop%`.* TO shop; CREATE USER 'replica'; \
             GRANT REPLICATION SLAVE ON *.* TO 'replica'"
        );
        output_of(&mut server.client(&accounts)).expect("root can create accounts");
        server
    }

    /// MySQL has one program for the jobs for which MariaDB has two.
    fn command(&self, of_mariadb: &str) -> Command {
        let program = installed_program(self.flavour.choose(of_mariadb, "mysql/bin/mysqld"));
        let mut command = ForeignProcess::command(program);
        command.arg("--no-defaults").arg(self.path_flag("datadir", "data"));
        // A server that starts deletes the temporary tables of all others in the same folder.
        command.env("TMPDIR", self.folder.path());
        // The script of MariaDB would change the owner of installed files if it got a user.
        let needs_user = self.flavour == MysqlFlavour::Mysql || of_mariadb.ends_with("mariadbd");
        command.args((needs_user && geteuid().is_root()).then_some("--user=root"));
        command
    }

    fn client(&self, sql: &str) -> Command {
        let program = installed_program(self.flavour.choose("/usr/bin/mariadb", "mysql/bin/mysql"));
        let mut command = Command::new(program);
        command.env_clear().args(["--no-defaults", "--user=root", "--batch", "--raw"]);
        command.args(["--skip-column-names", "--default-character-set=utf8mb4", "--execute", sql]);
        command.arg(self.path_flag("socket", "socket"));
        command
    }

    fn url_of(&self, database: &str) -> String {
        format!("mysql://shop:{PASSWORD}@{}/{database}", self.address)
    }

    fn running(&self) -> &ForeignProcess {
        self.process.as_ref().expect("the server is running")
    }

    fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    fn path_flag(&self, flag: &str, name: &str) -> String {
        format!("--{flag}={}", self.path(name).display())
    }
}
