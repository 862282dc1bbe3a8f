//! Starts PgBouncer with transaction pooling in front of a [`PostgresServer`]. Clients connect to a
//! Unix socket in a temporary folder.
//!
//! The variable `SLUICE_TEST_PGBOUNCER` chooses another program than Debian's. Deliberately not
//! here: authentication and TLS.

use std::env;
use std::fs::{self, File};
use std::path::PathBuf;
use std::process::{Child, Stdio};
use std::thread;
use std::time::Instant;

use tempfile::TempDir;

use crate::foreign_process::POLL;
use crate::postgres::{
    PORT, PostgresServer, READY_TIMEOUT, USER, psql, server_command, server_folder,
};

/// A running PgBouncer. It ends when it is dropped, or with the thread that started it.
#[derive(Debug)]
pub struct PgBouncer {
    folder: TempDir,
    process: Child,
}

impl PgBouncer {
    /// Starts the pooler. Its sessions take turns in running the transactions.
    ///
    /// # Panics
    /// If PgBouncer is not installed (the message says how to install it), or does not start.
    pub fn start(postgres: &PostgresServer) -> Self {
        let program = env::var_os("SLUICE_TEST_PGBOUNCER");
        let program = program.map_or_else(|| "/usr/sbin/pgbouncer".into(), PathBuf::from);
        assert!(
            program.is_file(),
            "{} is missing. Install it with `apt-get install --no-install-recommends pgbouncer`",
            program.display()
        );
        let folder = server_folder();
        let log_path = folder.path().join("log");
        let log = File::create(&log_path).expect("the log file can be created");
        let mut command = server_command(program);
        command.arg(write_settings(&folder, postgres)).stdin(Stdio::null()).stderr(log);
        let process = command.spawn().expect("setpriv can be run");
        let mut pooler = Self { folder, process };
        let deadline = Instant::now() + READY_TIMEOUT;
        while psql(&pooler.url(), "SELECT 1").is_err() {
            let is_running = matches!(pooler.process.try_wait(), Ok(None));
            assert!(
                is_running && Instant::now() < deadline,
                "PgBouncer did not start: {}",
                fs::read_to_string(&log_path).unwrap_or_default()
            );
            thread::sleep(POLL);
        }
        pooler
    }

    /// The URL for clients.
    pub fn url(&self) -> String {
        self.url_of("postgres")
    }

    /// Waits until all transactions have ended, and closes the connections to the server. The
    /// clients stay connected, and their next transactions wait.
    ///
    /// # Panics
    /// If PgBouncer refuses the command.
    pub fn pause(&self) {
        self.administer("PAUSE");
    }

    /// Ends the pause. From now on, transactions run on this server.
    ///
    /// # Panics
    /// If PgBouncer refuses the command.
    pub fn resume_with(&self, postgres: &PostgresServer) {
        write_settings(&self.folder, postgres);
        self.administer("RELOAD");
        self.administer("RESUME");
    }

    fn administer(&self, command: &str) {
        if let Err(error) = psql(&self.url_of("pgbouncer"), command) {
            panic!("{command}: {error}");
        }
    }

    fn url_of(&self, database: &str) -> String {
        format!("postgres://{USER}@/{database}?host={}&port={PORT}", self.folder.path().display())
    }
}

impl Drop for PgBouncer {
    fn drop(&mut self) {
        // Both calls fail if the process has already ended.
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

/// Writes the configuration file, and returns its path.
fn write_settings(folder: &TempDir, postgres: &PostgresServer) -> PathBuf {
    let (host, port, sockets) = (postgres.host(), postgres.port(), folder.path().display());
    let settings = format!(
        "[databases]\npostgres = host={host} port={port} user={USER}\n\
         [pgbouncer]\nunix_socket_dir = {sockets}\nlisten_port = {PORT}\nauth_type = any\n\
         admin_users = {USER}\npool_mode = transaction\nserver_round_robin = 1\n"
    );
    let path = folder.path().join("pgbouncer.ini");
    fs::write(&path, settings).expect("the configuration can be written");
    path
}
