//! Parses the arguments of commands. Each error says what the argument is, and gives an example.
//!
//! Deliberately not here: times and durations ([`super::time`]), and the settings of a node
//! ([`sluice_server::config`]).

use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};

use clap::builder::{PathBufValueParser, TypedValueParser, ValueParser};
use clap::{Arg, Command};
use sluice_client::{ProductKey, ReservationId, ReservationKey, SaleName, Ticket, UserKey};
use sluice_input::{InputError, read_count, read_id, read_path, trim};
use sluice_protocol::group::GroupName;
use sluice_protocol::limits::{GROUP_NAME_MAX, NOTE_MAX, QUANTITY_MAX, SALE_NAME_MAX, STOCK_MAX};
use sluice_server::config::address::split_host_and_port;

use crate::command::output::printer;

/// Lets each argument of a command and of its subcommands that is a path have a `~`, and refuses
/// what a shell has not replaced.
pub fn read_paths(command: Command) -> Command {
    let is_path = |arg: &Arg| arg.get_value_parser().type_id() == ValueParser::path_buf().type_id();
    let parser = || PathBufValueParser::new().try_map(|path| parse_path(&path));
    command
        .mut_args(|arg| if is_path(&arg) { arg.value_parser(parser()) } else { arg })
        .mut_subcommands(read_paths)
}

pub(crate) fn parse_path(path: &Path) -> Result<PathBuf, String> {
    read_path(path).map_err(|error| error.explain("expected a path"))
}

/// Parses a count. If the text is not a number, the error is `rule` and the cause. If the number is
/// too small or too large, the error also contains the range.
pub(crate) fn parse_number(
    text: &str,
    range: RangeInclusive<u64>,
    rule: &str,
) -> Result<u64, String> {
    check_range(read_count(text), &range, rule)
}

fn check_range(
    number: Result<u64, InputError>,
    range: &RangeInclusive<u64>,
    rule: &str,
) -> Result<u64, String> {
    match number {
        Ok(number) if range.contains(&number) => Ok(number),
        Ok(_) | Err(InputError::TooLarge) => {
            Err(format!("{rule}. Allowed is {} to {}", range.start(), range.end()))
        }
        Err(error) => Err(error.explain(rule)),
    }
}

/// Removes the word after a number of units, as the commands print it.
pub(crate) fn without_units(text: &str) -> &str {
    let text = trim(text);
    text.strip_suffix(" units").or_else(|| text.strip_suffix(" unit")).unwrap_or(text)
}

/// Same as [`parse_number`], for numbers of 32 bits.
pub(crate) fn parse_small(
    text: &str,
    range: RangeInclusive<u32>,
    rule: &str,
) -> Result<u32, String> {
    let range = u64::from(*range.start())..=u64::from(*range.end());
    parse_number(text, range, rule).map(|number| number as u32)
}

/// Parses a product: a plain number, or else exactly this text.
pub(crate) fn parse_product_key(text: &str) -> Result<ProductKey, String> {
    let rule = "a product is a number or a text, for example 42 or SNK-42";
    check_blanks(text, ProductKey::from(trim(text)).text().is_none())?;
    text.parse().map_err(|error| format!("{rule}; {error}"))
}

/// Same as [`parse_product_key`], for a user.
pub(crate) fn parse_user_key(text: &str) -> Result<UserKey, String> {
    check_blanks(text, UserKey::from(trim(text)).text().is_none())?;
    parse_listed_user(text)
}

/// Same as [`parse_user_key`], for a list, which has its own rules for blanks.
pub(crate) fn parse_listed_user(text: &str) -> Result<UserKey, String> {
    let rule = "a user is a number or a text, for example 7 or ann@example.com";
    text.parse().map_err(|error| format!("{rule}; {error}"))
}

/// Parses the id of an order or a stock change: a UUID, or else exactly this text.
pub(crate) fn parse_reservation_key(text: &str) -> Result<ReservationKey, String> {
    let rule = "an id is a UUID or a text, for example 2026-000123";
    check_blanks(text, trim(text).parse::<ReservationId>().is_ok())?;
    text.parse().map_err(|error| format!("{rule}; {error}"))
}

/// Blanks make a name of a number or a UUID, as on all ports. People rarely mean that, so spaces
/// get a warning. Other blanks come from files, such as the end of a line, and are refused.
fn check_blanks(text: &str, is_plain_inside: bool) -> Result<(), String> {
    let inside = trim(text);
    if !is_plain_inside || inside == text {
        return Ok(());
    }
    if inside != text.trim_matches(' ') {
        return Err(format!("an invisible character makes {text:?} a name: write only {inside}"));
    }
    printer::report(&format!(
        "warning: {text:?} is a name, and not {inside}, because of its spaces"
    ));
    Ok(())
}

pub(crate) fn parse_note(text: &str) -> Result<String, String> {
    match text.len() {
        ..=NOTE_MAX => Ok(text.to_owned()),
        len => Err(format!("a note has at most {NOTE_MAX} bytes, but this one has {len}")),
    }
}

/// Parses the id of a node. No node has the id 0.
pub(crate) fn parse_node(text: &str) -> Result<u64, String> {
    let rule = "a node is a number, for example 2; `sluice node list` shows all nodes";
    check_range(read_id(text), &(1..=u64::MAX), rule)
}

/// Parses the number of units in an item, a restock or a write-off.
pub(crate) fn parse_quantity(text: &str) -> Result<u32, String> {
    let rule = "the quantity is a number of units, for example 2";
    parse_small(without_units(text), 1..=QUANTITY_MAX, rule)
}

/// Parses a number of units in stock.
///
/// # Errors
/// A message that says how to write one.
pub fn parse_stock(text: &str) -> Result<u64, String> {
    if trim(text) == "unlimited" {
        return Err("an unlimited product has no stock: use --unlimited".to_owned());
    }
    let rule = "the stock is a number of units, for example 10000";
    parse_number(without_units(text), 0..=STOCK_MAX, rule)
}

pub(crate) fn parse_user_limit(text: &str) -> Result<u32, String> {
    let rule = "the limit is a number of units, for example 2, or 0 for no limit";
    match without_units(text) {
        "none" | "as product" => Ok(0),
        number => parse_small(number, 0..=u32::MAX, rule),
    }
}

pub(crate) fn parse_reason(text: &str) -> Result<u32, String> {
    let rule = "a reason is a number that your shop defines, for example 3";
    parse_small(text, 0..=u32::MAX, rule)
}

pub(crate) fn parse_sequence(text: &str) -> Result<u64, String> {
    let rule = "a sequence is the number of an event, for example 1200; `sluice tail` prints it";
    parse_number(text, 0..=u64::MAX, rule)
}

/// Parses a number of events, rows or attempts.
pub(crate) fn parse_count(text: &str) -> Result<u64, String> {
    parse_number(text, 0..=u64::MAX, "expected a whole number, for example 10")
}

/// Parses a limit. 0 means that there is none, which the commands print as a word.
pub(crate) fn parse_limit(text: &str) -> Result<u64, String> {
    parse_count(zero_for_no_limit(text))
}

/// Same as [`parse_limit`], for numbers of 32 bits.
pub(crate) fn parse_small_limit(text: &str) -> Result<u32, String> {
    parse_small_count(zero_for_no_limit(text))
}

fn zero_for_no_limit(text: &str) -> &str {
    match trim(text) {
        "none" | "all" | "unlimited" => "0",
        text => text.strip_suffix(" events").unwrap_or(text),
    }
}

/// Same as [`parse_count`], for numbers of 32 bits.
pub(crate) fn parse_small_count(text: &str) -> Result<u32, String> {
    parse_small(text, 0..=u32::MAX, "expected a whole number, for example 10")
}

pub(crate) fn parse_group(text: &str) -> Result<String, String> {
    GroupName::new(text).map(|_| text.to_owned()).ok_or_else(|| {
        format!(
            "the name of a group has 1 to {GROUP_NAME_MAX} characters of a-z, 0-9, '-', '_' and '.', for \
            example order-system"
        )
    })
}

pub(crate) fn parse_sale(text: &str) -> Result<String, String> {
    SaleName::new(text).map(|_| text.to_owned()).ok_or_else(|| {
        format!(
            "the name of a drop has 1 to {SALE_NAME_MAX} characters of a-z, 0-9, '-', '_' and '.', \
            for example black-friday"
        )
    })
}

/// Parses the number of a tier. No tier has the number 0.
pub(crate) fn parse_tier(text: &str) -> Result<u8, String> {
    let rule = "a tier is a number that your shop defines, for example 1";
    parse_number(text, 1..=u8::MAX.into(), rule).map(|tier| tier as u8)
}

pub(crate) fn parse_ticket(text: &str) -> Result<Ticket, String> {
    trim(text).parse().map_err(|error| format!("{error}; `sluice drop ticket` prints one"))
}

/// The address of an ops port.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct OpsAddress {
    /// `host:port`.
    pub(crate) address: String,
    /// Whether the scheme was `https`.
    pub(crate) is_https: bool,
}

/// Parses the address of an ops port: `host:port`, or a URL as `sluice serve` prints it.
pub(crate) fn parse_ops_address(text: &str) -> Result<OpsAddress, String> {
    let is_https = text.starts_with("https://");
    let scheme = if is_https { "https://" } else { "http://" };
    Ok(OpsAddress { address: parse_address(text, scheme, "10.0.0.1:7480")?, is_https })
}

/// Parses the address of a peer port: `host:port` or `tcp://host:port`. Returns `host:port`.
pub(crate) fn parse_peer_address(text: &str) -> Result<String, String> {
    parse_address(text, "tcp://", "10.0.0.1:7401")
}

fn parse_address(text: &str, scheme: &str, example: &str) -> Result<String, String> {
    let address = text.strip_prefix(scheme).unwrap_or(text);
    let address = address.strip_suffix('/').unwrap_or(address);
    match split_host_and_port(address) {
        Some((_, port)) if port != 0 => Ok(address.to_owned()),
        _ => Err(format!(
            "an address is a host and a port, for example {example}; an IPv6 address has brackets: \
            [::1]:{}",
            example.rsplit(':').next().unwrap_or_default()
        )),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn errors_say_what_the_argument_is() {
        let rows = [
            (
                parse_user_key("").unwrap_err(),
                "a user is a number or a text, for example 7 or ann@example.com; expected a number \
                or a text of 1 to 128 bytes, but it is empty",
            ),
            (
                parse_quantity("0").unwrap_err(),
                "the quantity is a number of units, for example 2. Allowed is 1 to 1000000000",
            ),
            (
                parse_node("n2").unwrap_err(),
                "a node is a number, for example 2; `sluice node list` shows all nodes",
            ),
            (
                parse_reservation_key(&"é".repeat(65)).unwrap_err(),
                "an id is a UUID or a text, for example 2026-000123; expected at most 128 bytes of \
                UTF-8, but got 130",
            ),
            (
                parse_peer_address("db1").unwrap_err(),
                "an address is a host and a port, for example 10.0.0.1:7401; an IPv6 address has \
                brackets: [::1]:7401",
            ),
        ];
        for (error, expected) in rows {
            assert_eq!(error, expected);
        }
        assert!(parse_group("Orders").unwrap_err().contains("a-z"));
    }

    #[test]
    fn the_largest_number_is_accepted_and_the_next_one_is_rejected() {
        assert_eq!(parse_reason("4294967295"), Ok(u32::MAX));
        assert!(parse_reason("4294967296").is_err());
    }

    #[test]
    fn only_a_plain_number_is_a_number() {
        assert_eq!(parse_product_key("18446744073709551615"), Ok(u64::MAX.into()));
        assert!(parse_product_key("42\r").unwrap_err().ends_with("write only 42"));
        for text in ["18446744073709551616", "01234", "+7", " SNK ", " 42"] {
            assert_eq!(parse_product_key(text).unwrap().text(), Some(text));
        }
    }

    #[test]
    fn addresses_need_no_scheme() {
        for text in ["10.0.0.1:7480", "http://10.0.0.1:7480", "http://10.0.0.1:7480/"] {
            assert_eq!(parse_ops_address(text).unwrap().address, "10.0.0.1:7480");
        }
        for text in ["db1.example:7401", "tcp://db1.example:7401"] {
            assert_eq!(parse_peer_address(text).as_deref(), Ok("db1.example:7401"));
        }
        for (text, is_https) in [("[::1]:7480", false), ("https://[::1]:7480/", true)] {
            let address = "[::1]:7480".to_owned();
            assert_eq!(parse_ops_address(text), Ok(OpsAddress { address, is_https }));
        }
        assert!(parse_ops_address("sluice://10.0.0.1:7480").is_err());
    }
}
