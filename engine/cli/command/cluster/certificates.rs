//! `sluice certificates`: creates the TLS certificates for a test cluster, and prints the flags
//! with which nodes and clients use them.

use std::io;
use std::path::{self, PathBuf};

use clap::{Args, ValueHint};
use serde_json::json;
use sluice_access::test_certificates::{TestCertificates, VALID_DAYS, with_loopback_hosts};

use crate::command::input::file::usage_error;
use crate::command::output::{CommandError, CommandOutput, Exit, ShellCommand, printer};

/// Create the TLS certificates for a test cluster.
#[derive(Debug, Args)]
pub struct CertificatesArgs {
    /// Directory for ca.pem, node.pem and node.key. It is created if necessary
    #[arg(value_name = "DIR", value_hint = ValueHint::DirPath)]
    directory: PathBuf,
    /// Names and IP addresses of all nodes. Loopback is always included
    #[arg(long, value_name = "NAME,…", value_delimiter = ',')]
    host: Vec<String>,
    /// Print JSON instead of text
    #[arg(long)]
    json: bool,
}

impl CertificatesArgs {
    pub(crate) fn run(&self) -> Exit {
        printer::print_result(self.create(), self.json)
    }

    fn create(&self) -> Result<CommandOutput, CommandError> {
        // The printed flags must work in any working directory.
        let created = path::absolute(&self.directory)
            .and_then(|directory| TestCertificates::create(&directory, &self.host));
        let TestCertificates { ca, certificate, key } = created.map_err(|error| {
            if error.kind() == io::ErrorKind::AlreadyExists {
                let message = format!("{error}, and nothing was changed: use another directory");
                return CommandError::new(Exit::Refused, "exists", message);
            }
            let directory = self.directory.display();
            usage_error(format!("cannot create the certificates in {directory}: {error}"))
        })?;
        let [ca, certificate, key] = [ca, certificate, key].map(|path| path.display().to_string());
        let node_flags = ["--tls-certificate", &certificate, "--tls-key", &key, "--tls-ca", &ca];
        let client_flags = ["--trust", &ca];
        let command = |name, flags: &[&str]| ShellCommand::new([&[name], flags].concat());
        Ok(CommandOutput::success("created", json!({ "hosts": with_loopback_hosts(&self.host) }))
            .field("valid_days", VALID_DAYS)
            .command("start_a_node", command("serve", &node_flags))
            .command("connect", command("status", &client_flags))
            .json_only(json!({ "node_flags": node_flags, "client_flags": client_flags }))
            .json_only(json!({ "ca": ca, "certificate": certificate, "key": key }))
            .note("Copy all three files to each node. Give clients only ca.pem."))
    }
}
