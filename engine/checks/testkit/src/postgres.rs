//! Starts a PostgreSQL server with an empty database in a temporary folder. Clients connect to a
//! Unix socket in the same folder. A server with TLS also listens on a loopback port.
//!
//! Servers share nothing, so each test can have its own at the same time. A server ends when its
//! [`PostgresServer`] is dropped. The kernel also kills it when the thread that started it ends, so
//! start it from a thread that lives as long as the test. PostgreSQL refuses to run as root. If the
//! test runs as root, the server runs as the user `postgres`.
//!
//! The variable `SLUICE_TEST_POSTGRES_BIN` chooses the version by the folder of its programs.
//! Deliberately not here: a PostgreSQL client other than `psql`.

use std::env;
use std::ffi::OsStr;
use std::fs::{self, File, OpenOptions};
use std::io;
use std::os::unix::fs::{MetadataExt, chown};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::thread;
use std::time::{Duration, Instant};

use rustix::process::{Pid, Signal, geteuid, kill_process};
use sluice_access::test_certificates::TestCertificates;
use tempfile::TempDir;

use crate::fixed_port::fixed_address;
use crate::foreign_process::{POLL, children};

/// The command that installs the server.
const INSTALL: &str = "apt-get install --no-install-recommends postgresql";

/// The folder in which Debian installs the programs of each version.
const VERSIONS: &str = "/usr/lib/postgresql";

/// The variable that names another folder of programs. The user `postgres` must be able to read it.
const PROGRAMS_VARIABLE: &str = "SLUICE_TEST_POSTGRES_BIN";

/// The user that runs the server if the test runs as root.
pub(crate) const USER: &str = "postgres";

/// The port number in the name of the socket, if the server does not listen on TCP.
pub(crate) const PORT: u16 = 5432;

/// Maximum time until the server answers, including recovery after a kill.
pub(crate) const READY_TIMEOUT: Duration = Duration::from_secs(120);

/// Maximum time until the processes of the server have ended after a signal. A server that does not
/// end in this time after SIGQUIT is killed.
const STOP_TIMEOUT: Duration = Duration::from_secs(10);

/// A running PostgreSQL server. Dropping it stops the server and removes its data.
#[derive(Debug)]
pub struct PostgresServer {
    folder: TempDir,
    programs: PathBuf,
    settings: Vec<String>,
    port: u16,
    server: Option<Child>,
}

impl PostgresServer {
    /// Starts a server with the default settings, so each commit is synced to disk.
    ///
    /// # Panics
    /// If PostgreSQL is not installed (the message says how to install it), or if it does not
    /// start.
    pub fn start() -> Self {
        Self::start_with(&[])
    }

    /// Starts a server with additional settings, each as `name=value`.
    ///
    /// # Panics
    /// As [`PostgresServer::start`].
    pub fn start_with(settings: &[&str]) -> Self {
        let mut postgres = Self::create(settings);
        postgres.restart();
        postgres
    }

    /// Starts a server that offers TLS on [`PostgresServer::port`] of 127.0.0.1. `rules` are the
    /// lines of `pg_hba.conf` for this port. The Unix socket accepts each user without TLS.
    ///
    /// # Panics
    /// As [`PostgresServer::start`].
    pub fn start_with_tls(certificates: &TestCertificates, rules: &[&str]) -> Self {
        let mut postgres =
            Self::create(&["listen_addresses=127.0.0.1", "ssl=on", "ssl_ca_file=root.crt"]);
        postgres.port = fixed_address().port();
        let rules = format!("local all all trust\n{}\n", rules.join("\n"));
        fs::write(postgres.data().join("pg_hba.conf"), rules).expect("the rules can be written");
        postgres.restart_with_certificates(certificates);
        postgres
    }

    /// Copies these certificates to the server, and starts it again.
    ///
    /// # Panics
    /// If the files cannot be copied, or if the server does not answer in time.
    pub fn restart_with_certificates(&mut self, certificates: &TestCertificates) {
        self.kill();
        let TestCertificates { ca, certificate, key } = certificates;
        let owner = fs::metadata(self.data()).expect("the data directory exists");
        for (file, name) in [(ca, "root.crt"), (certificate, "server.crt"), (key, "server.key")] {
            let copy = self.data().join(name);
            fs::copy(file, &copy).expect("the file can be copied");
            // PostgreSQL refuses a key that belongs to another user.
            chown(&copy, Some(owner.uid()), Some(owner.gid())).expect("the owner can be set");
        }
        self.restart();
    }

    /// Starts a standby that replicates this server asynchronously.
    ///
    /// # Panics
    /// If the copy fails, or if the standby does not answer in time.
    pub fn start_standby(&self) -> Self {
        let mut standby = Self::without_data(self.settings.clone());
        if self.port != PORT {
            standby.port = fixed_address().port();
        }
        let status = standby
            .command("pg_basebackup")
            .args(["--no-sync", "--checkpoint=fast", "--write-recovery-conf", "--dbname"])
            .arg(self.url())
            .arg("--pgdata")
            .arg(standby.data())
            .status()
            .expect("pg_basebackup can be run");
        assert!(status.success(), "pg_basebackup failed: {}", standby.log_text());
        standby.restart();
        standby
    }

    /// Waits until this standby has all commits of `primary`, and then cuts it off, so that it
    /// lags.
    ///
    /// # Panics
    /// If this does not happen in time.
    pub fn stop_replication(&self, primary: &Self) {
        let position = primary.sql("SELECT pg_current_wal_flush_lsn()");
        self.wait_for(&format!("pg_last_wal_replay_lsn() >= '{position}'"));
        self.set_primary("");
        self.wait_for("NOT EXISTS (SELECT FROM pg_stat_wal_receiver)");
    }

    /// Lets this standby replicate `primary` again. It does not wait for any data.
    pub fn resume_replication(&self, primary: &Self) {
        self.set_primary(&primary.url());
    }

    /// Turns this standby into a primary.
    ///
    /// # Panics
    /// If this does not happen in time.
    pub fn promote(&self) {
        self.sql("SELECT pg_promote(false)");
        self.wait_for("NOT pg_is_in_recovery()");
    }

    /// Runs SQL as the superuser, and returns the rows as text.
    ///
    /// # Panics
    /// If it fails.
    pub fn sql(&self, sql: &str) -> String {
        psql(&self.url(), sql).unwrap_or_else(|error| panic!("{sql}: {error}"))
    }

    fn set_primary(&self, url: &str) {
        self.sql(&format!("ALTER SYSTEM SET primary_conninfo = '{url}'"));
        self.sql("SELECT pg_reload_conf()");
    }

    fn wait_for(&self, condition: &str) {
        let deadline = Instant::now() + READY_TIMEOUT;
        while self.sql(&format!("SELECT {condition}")) != "t" {
            assert!(Instant::now() < deadline, "never true: {condition}: {}", self.log_text());
            thread::sleep(POLL);
        }
    }

    fn without_data(settings: Vec<String>) -> Self {
        Self { folder: server_folder(), programs: programs(), settings, port: PORT, server: None }
    }

    /// Creates the data directory, but does not start the server.
    fn create(settings: &[&str]) -> Self {
        let postgres =
            Self::without_data(settings.iter().map(|setting| (*setting).to_owned()).collect());
        let status = postgres
            .command("initdb")
            .args([
                "--no-sync",
                "--auth=trust",
                "--encoding=UTF8",
                "--locale=C",
                "--username",
                USER,
                "--pgdata",
            ])
            .arg(postgres.data())
            .stdout(postgres.open_log())
            .status()
            .expect("initdb can be run");
        assert!(status.success(), "initdb failed: {}", postgres.log_text());
        postgres
    }

    /// The URL for clients. It stays the same after a restart.
    pub fn url(&self) -> String {
        let (folder, port) = (self.folder.path().display(), self.port);
        format!("postgres://{USER}@/postgres?host={folder}&port={port}")
    }

    /// The ids of its present processes.
    pub fn process_ids(&self) -> Vec<u32> {
        let main = self.server.iter().map(Pid::from_child);
        let all = main.flat_map(|pid| children(pid).into_iter().chain([pid]));
        all.map(|pid| pid.as_raw_nonzero().get().unsigned_abs()).collect()
    }

    /// The port of the server. Only a server with TLS listens on it.
    pub fn port(&self) -> u16 {
        self.port
    }

    /// The folder of the server's socket, which is its `host` in a connection string.
    pub fn host(&self) -> String {
        self.folder.path().display().to_string()
    }

    /// The path of the server's socket.
    pub fn socket(&self) -> PathBuf {
        self.folder.path().join(format!(".s.PGSQL.{}", self.port))
    }

    /// Kills all processes of the server with SIGKILL. This is like a power failure in which the
    /// disk loses nothing.
    ///
    /// # Panics
    /// If the processes cannot be killed.
    pub fn kill(&mut self) {
        let Some(mut server) = self.server.take() else { return };
        let pid = Pid::from_child(&server);
        // The main process is stopped first, so that it cannot start more children. Errors are
        // ignored, because the processes may have ended already.
        let _ = kill_process(pid, Signal::STOP);
        let children = children(pid);
        for process in [pid].iter().chain(&children) {
            let _ = kill_process(*process, Signal::KILL);
        }
        server.wait().expect("the server is a child of this process");
        // A new server cannot start while one of the old processes still uses the shared memory.
        let deadline = Instant::now() + STOP_TIMEOUT;
        while children.iter().any(|child| is_alive(*child)) {
            assert!(
                Instant::now() < deadline,
                "PostgreSQL processes are still alive after SIGKILL"
            );
            thread::sleep(POLL);
        }
    }

    /// Stops all processes of the server with SIGSTOP, until [`PostgresServer::resume`].
    pub fn pause(&self) {
        self.signal_all(Signal::STOP);
    }

    /// Continues a paused server.
    pub fn resume(&self) {
        self.signal_all(Signal::CONT);
    }

    fn signal_all(&self, signal: Signal) {
        let Some(pid) = self.server.as_ref().map(Pid::from_child) else { return };
        // A process may have ended already.
        let _ = kill_process(pid, signal);
        for child in children(pid) {
            let _ = kill_process(child, signal);
        }
    }

    /// Starts the server again on the same data, and waits until it answers.
    ///
    /// # Panics
    /// If the server does not answer in time.
    pub fn restart(&mut self) {
        self.kill();
        let settings = self.settings.iter().flat_map(|setting| ["-c", setting.as_str()]);
        let server = self
            .command("postgres")
            .args(["-c", "listen_addresses=", "-c", &format!("port={}", self.port), "-k"])
            .arg(self.folder.path())
            .arg("-D")
            .arg(self.data())
            .args(settings)
            .stdout(self.open_log())
            .spawn();
        self.server = Some(server.expect("setpriv can be run"));
        let deadline = Instant::now() + READY_TIMEOUT;
        while !self.is_ready() {
            let ended =
                self.server.as_mut().is_some_and(|server| matches!(server.try_wait(), Ok(Some(_))));
            assert!(
                !ended && Instant::now() < deadline,
                "PostgreSQL did not start: {}",
                self.log_text()
            );
            thread::sleep(POLL);
        }
    }

    fn is_ready(&self) -> bool {
        let mut command = Command::new(self.programs.join("pg_isready"));
        command
            .args(["--quiet", "--username", USER, "--host"])
            .arg(self.folder.path())
            .arg("--port")
            .arg(self.port.to_string());
        command.status().is_ok_and(|status| status.success())
    }

    /// Builds the command for a PostgreSQL program.
    fn command(&self, program: &str) -> Command {
        let mut command = server_command(self.programs.join(program));
        command.current_dir(self.folder.path()).stdin(Stdio::null()).stderr(self.open_log());
        command
    }

    fn data(&self) -> PathBuf {
        self.folder.path().join("data")
    }

    fn log_path(&self) -> PathBuf {
        self.folder.path().join("log")
    }

    fn open_log(&self) -> File {
        let log = OpenOptions::new().create(true).append(true).open(self.log_path());
        log.expect("the log file can be opened")
    }

    fn log_text(&self) -> String {
        fs::read_to_string(self.log_path()).unwrap_or_default()
    }

    /// Stops the server with SIGQUIT, so that it releases its shared memory and semaphores.
    fn stop(&mut self) -> io::Result<()> {
        let Some(server) = &mut self.server else { return Ok(()) };
        kill_process(Pid::from_child(server), Signal::QUIT)?;
        let deadline = Instant::now() + STOP_TIMEOUT;
        while server.try_wait()?.is_none() && Instant::now() < deadline {
            thread::sleep(POLL);
        }
        if server.try_wait()?.is_some() {
            self.server = None;
        }
        Ok(())
    }
}

impl Drop for PostgresServer {
    fn drop(&mut self) {
        if self.stop().is_err() || self.server.is_some() {
            self.kill();
        }
    }
}

/// Runs `psql` with this connection string and no other settings. Returns the rows as text.
///
/// # Errors
/// The message of `psql`.
///
/// # Panics
/// If PostgreSQL is not installed.
pub fn psql(connection_string: &str, sql: &str) -> Result<String, String> {
    let mut command = Command::new(programs().join("psql"));
    command.env_clear().env("HOME", "/nonexistent").stdin(Stdio::null());
    command.args(["--no-psqlrc", "--no-password", "--no-align", "--tuples-only"]);
    let output = command.args(["--dbname", connection_string, "--command", sql]).output();
    let output = output.expect("psql can be run");
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).trim().to_owned();
    if output.status.success() { Ok(text(&output.stdout)) } else { Err(text(&output.stderr)) }
}

/// Creates a temporary folder in which a [`server_command`] can write.
pub(crate) fn server_folder() -> TempDir {
    let folder = tempfile::Builder::new().prefix("sluice-postgres-").tempdir();
    let folder = folder.expect("a temporary folder can be created");
    if geteuid().is_root() {
        let (user, group) = user_ids()
            .unwrap_or_else(|| panic!("the user {USER} does not exist. `{INSTALL}` creates it"));
        chown(folder.path(), Some(user), Some(group))
            .expect("root can change the owner of the folder");
    }
    folder
}

/// Builds a command that runs as the user `postgres` if the test runs as root, and that ends with
/// the thread that starts it.
pub(crate) fn server_command(program: impl AsRef<OsStr>) -> Command {
    let mut command = Command::new("setpriv");
    if geteuid().is_root() {
        command.args([&format!("--reuid={USER}"), &format!("--regid={USER}"), "--clear-groups"]);
    }
    command.args(["--pdeathsig", "KILL"]).arg(program);
    command
}

/// Returns the folder that the variable names, or else the program folder of the newest installed
/// version, or else the first folder on `PATH` that contains all programs.
fn programs() -> PathBuf {
    let is_complete = |folder: &Path| {
        ["initdb", "postgres", "pg_isready"].iter().all(|name| folder.join(name).is_file())
    };
    if let Some(folder) = env::var_os(PROGRAMS_VARIABLE).map(PathBuf::from) {
        assert!(is_complete(&folder), "{PROGRAMS_VARIABLE} names no folder with PostgreSQL");
        return folder;
    }
    let versions = fs::read_dir(VERSIONS).into_iter().flatten().flatten();
    let number =
        |path: &PathBuf| path.file_name().and_then(|name| name.to_str()?.parse::<u32>().ok());
    let mut versions: Vec<PathBuf> = versions.map(|entry| entry.path()).collect();
    versions.sort_by_key(|path| std::cmp::Reverse(number(path)));
    let folders = versions.into_iter().map(|version| version.join("bin"));
    let path_folders = env::var_os("PATH").map(|path| env::split_paths(&path).collect::<Vec<_>>());
    let found =
        folders.chain(path_folders.into_iter().flatten()).find(|folder| is_complete(folder));
    found.unwrap_or_else(|| panic!("PostgreSQL is not installed. Install it with `{INSTALL}`"))
}

/// Returns the user id and the group id of the user `postgres`.
fn user_ids() -> Option<(u32, u32)> {
    let users = fs::read_to_string("/etc/passwd").ok()?;
    let line = users.lines().find(|line| line.split(':').next() == Some(USER))?;
    let mut fields = line.split(':').skip(2);
    Some((fields.next()?.parse().ok()?, fields.next()?.parse().ok()?))
}

/// Whether a process still runs. A zombie has released its memory, so it counts as ended.
fn is_alive(pid: Pid) -> bool {
    let status =
        fs::read_to_string(format!("/proc/{}/stat", pid.as_raw_nonzero())).unwrap_or_default();
    // The state is the first field after the name of the program, which is in parentheses.
    let state = status.rsplit(") ").next().and_then(|fields| fields.chars().next());
    !matches!(state, None | Some('Z' | 'X'))
}
