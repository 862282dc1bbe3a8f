//! `sluice check-config -- COMMAND`: reads the flags, the variables and the files of a service as
//! its start would. It opens no port, so it is safe beside the running service.

use std::ffi::OsString;

use serde_json::json;

use super::help::usage;
use super::input::file::usage_error;
use super::output::{CommandError, CommandOutput, Exit, printer};
use super::{SluiceCli, SluiceCommand};

pub(super) fn run(words: &[OsString], is_json: bool) -> Exit {
    let command = match SluiceCli::parse_words(&[&["sluice".into()], words].concat()) {
        Ok(cli) => cli.command,
        Err(error) => return usage::print_clap_error(&error),
    };
    let output = CommandOutput::success("valid", json!({ "service": words[0].to_string_lossy() }));
    printer::print_result(check(&command).map(|()| output), is_json)
}

fn check(command: &SluiceCommand) -> Result<(), CommandError> {
    match command {
        SluiceCommand::Backup(args) => args.check(),
        #[cfg(feature = "full")]
        SluiceCommand::Door(args) => args.check(),
        #[cfg(feature = "full")]
        SluiceCommand::PostgresSink(args) => args.check(),
        #[cfg(feature = "full")]
        SluiceCommand::MysqlSink(args) => args.check(),
        #[cfg(feature = "full")]
        SluiceCommand::Relay(args) => args.check(),
        _ => Err(usage_error("the services are door, backup, postgres-sink, mysql-sink and relay")),
    }
}
