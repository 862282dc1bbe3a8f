//! Reads the query of a request, and writes names into the URLs of the HTTP port.

use std::borrow::Cow;

use percent_encoding::{NON_ALPHANUMERIC, percent_decode_str, utf8_percent_encode};
use sluice_adapter::command::AdapterReply;
use sluice_protocol::report::ReportStatus;

/// The names and the decoded values of a query.
#[derive(Debug)]
pub(super) struct PageQuery<'a>(Vec<(&'a str, Cow<'a, str>)>);

impl<'a> PageQuery<'a> {
    /// Reads a query that may have only these names.
    pub(super) fn parse(query: &'a str, names: &[&str]) -> Result<Self, AdapterReply> {
        let read = |pair: &'a str| {
            let (name, value) = pair.split_once('=').filter(|(name, _)| names.contains(name))?;
            Some((name, percent_decode_str(value).decode_utf8().ok()?))
        };
        let pairs = query.split('&').filter(|pair| !pair.is_empty()).map(read);
        pairs.collect::<Option<_>>().map(Self).ok_or_else(|| {
            let why = format!("the query may have only values in UTF-8 for {}", names.join(", "));
            AdapterReply::error(ReportStatus::Invalid, why)
        })
    }

    /// The value with this name. It is empty if the query has none.
    pub(super) fn text(&self, name: &str) -> &str {
        self.0.iter().find(|(other, _)| *other == name).map_or("", |(_, value)| value)
    }

    /// The number with this name. It is 0 if the query has none.
    pub(super) fn number(&self, name: &str) -> Result<u64, AdapterReply> {
        match self.text(name) {
            "" => Ok(0),
            text => text.parse().map_err(|_| {
                AdapterReply::error(ReportStatus::Invalid, format!("{name} must be a number"))
            }),
        }
    }
}

/// Encodes a text as one segment of a path, or as one value of a query.
pub(super) fn encode(text: &str) -> String {
    utf8_percent_encode(text, NON_ALPHANUMERIC).to_string()
}
