//! Finds two services of one host that listen on the same port. Each of them is valid alone, but
//! only the faster one would start.

use std::net::SocketAddr;

use super::folder::ProductionFolder;
use crate::command::output::CommandError;

/// `paths` are the settings of the node and the variables of the other services.
pub(super) fn check_ports(
    folder: &ProductionFolder,
    host: &str,
    paths: &[String],
) -> Result<(), CommandError> {
    let mut taken: Vec<(SocketAddr, &str)> = Vec::new();
    for path in paths {
        for address in listen_addresses(&folder.text(path)?) {
            if let Some((_, other)) = taken.iter().find(|(other, _)| overlap(*other, address)) {
                let why = format!("on {host}, {other} already uses port {}", address.port());
                return Err(folder.error(path, why));
            }
            taken.push((address, path));
        }
    }
    Ok(())
}

/// The name of each such flag and setting ends with `listen`.
fn listen_addresses(text: &str) -> Vec<SocketAddr> {
    let lines = text.lines().filter_map(|line| line.split(['#', ';']).next());
    let words = lines.flat_map(|line| line.split([' ', '\t', '=', '"', '\'', '\\']));
    let words: Vec<&str> = words.filter(|word| !word.is_empty()).collect();
    let pairs = words.windows(2).filter(|pair| pair[0].ends_with("listen"));
    pairs.filter_map(|pair| pair[1].parse().ok()).collect()
}

fn overlap(one: SocketAddr, other: SocketAddr) -> bool {
    let has_wildcard = one.ip().is_unspecified() || other.ip().is_unspecified();
    one.port() != 0 && one.port() == other.port() && (has_wildcard || one.ip() == other.ip())
}
