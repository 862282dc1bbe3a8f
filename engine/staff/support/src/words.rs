//! The words that several sentences share.

use std::collections::BTreeMap;
use std::str::FromStr;

use sluice_client::{BanTerms, NamedReservation};
use sluice_protocol::DropRound;

/// The reason with which the console cancels a hold.
pub const REASON_SUPPORT: u32 = 4_000_000_003;

/// The reasons that each shop has. Their codes are far from those that shops choose.
const OWN_BAN_REASONS: [(u32, &str); 4] = [
    (4_000_000_101, "reselling"),
    (4_000_000_102, "buying with a script"),
    (4_000_000_103, "payment fraud"),
    (4_000_000_104, "several accounts"),
];

/// A sentence names this many orders or items.
const NAMED_MAX: usize = 5;

/// The words for the reason codes of bans. `parse` reads `1=chargeback,2=abuse`, or `off`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BanReasons(BTreeMap<u32, String>);

impl BanReasons {
    /// What a text must be.
    pub const RULE: &str = "off, or codes with their words, such as 1=chargeback,2=abuse";

    /// Each code with its words.
    pub fn iter(&self) -> impl Iterator<Item = (u32, &str)> {
        self.0.iter().map(|(code, words)| (*code, words.as_str()))
    }

    pub(crate) fn get(&self, code: u32) -> Option<&str> {
        self.0.get(&code).map(String::as_str)
    }
}

impl Default for BanReasons {
    fn default() -> Self {
        Self(OWN_BAN_REASONS.into_iter().map(|(code, words)| (code, words.to_owned())).collect())
    }
}

impl FromStr for BanReasons {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let mut reasons = Self::default();
        if text.trim().eq_ignore_ascii_case("off") {
            return Ok(reasons);
        }
        for entry in text.split(',') {
            let wrong = || format!("expected {}", Self::RULE);
            let (code, words) = entry.split_once('=').ok_or_else(wrong)?;
            let code = code.trim().parse().map_err(|_| wrong())?;
            let words = words.trim();
            if words.is_empty() || words.contains(sluice_input::is_unprintable) {
                return Err(wrong());
            }
            if reasons.0.insert(code, words.to_owned()).is_some() {
                return Err(format!("the code {code} has two reasons"));
            }
        }
        Ok(reasons)
    }
}

/// How sentences spell times and reasons.
pub struct SupportWords<'a> {
    /// Spells milliseconds since 1970.
    pub time: &'a (dyn Fn(u64) -> String + Sync),
    /// The reasons of bans.
    pub ban_reasons: &'a BanReasons,
}

impl SupportWords<'_> {
    pub(crate) fn time(&self, ms: u64) -> String {
        (self.time)(ms)
    }

    /// Such as "the drop summer", or "the slot at 10:00 of the drop summer".
    pub(crate) fn round(&self, round: DropRound) -> String {
        let drop = round.drop;
        match round.slot_ms {
            _ if round.is_trial => format!("a trial of the drop {drop}"),
            0 => format!("the drop {drop}"),
            ms => format!("the slot at {} of the drop {drop}", self.time(ms)),
        }
    }

    /// The rest of a sentence that begins with the customer.
    pub(crate) fn ban(&self, terms: &BanTerms) -> String {
        let end = match terms.until_ms {
            0 => "until staff lift the ban".to_owned(),
            ms => format!("until {}", self.time(ms)),
        };
        match (self.ban_reasons.get(terms.reason), terms.reason) {
            (Some(reason), _) => format!("is banned {end}. The reason: {reason}"),
            (None, 0) => format!("is banned {end}. No reason was given"),
            (None, code) => format!("is banned {end}. The reason has the shop's code {code}"),
        }
    }
}

pub(crate) fn units(count: u64) -> String {
    format!("{count} unit{}", if count == 1 { "" } else { "s" })
}

/// Such as "2 × SHOE and 1 × CAP". It leaves out the items without units.
pub(crate) fn listed_items<'a>(items: impl Iterator<Item = (&'a NamedReservation, u32)>) -> String {
    let spell = |(item, units): (&NamedReservation, u32)| {
        let part = if item.is_drawn() { " (part of a bundle)" } else { "" };
        format!("{units} × {}{part}", item.product_key())
    };
    listed(&Vec::from_iter(items.filter(|(_, units)| *units > 0).map(spell)))
}

/// Such as "a, b and c", or "a, b, c, d, e and 7 more".
pub(crate) fn listed(names: &[String]) -> String {
    match names {
        [] => String::new(),
        [only] => only.clone(),
        [first @ .., last] if names.len() <= NAMED_MAX => {
            format!("{} and {last}", first.join(", "))
        }
        _ => format!("{} and {} more", names[..NAMED_MAX].join(", "), names.len() - NAMED_MAX),
    }
}
