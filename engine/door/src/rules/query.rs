//! Compares the query of a request with that of a rule.
//!
//! PHP replaces some signs in names, ASP.NET ignores their case, and shops remove signs from
//! values. So the wide comparison looks only at letters and digits. Servers also differ in which
//! copy of a repeated parameter they take, so each copy counts.

use std::borrow::Cow;
use std::str::FromStr;

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, percent_decode_str, percent_encode};

/// Parameters that a request must all have, such as `route=cart&id=7`.
pub(super) struct QueryPattern(Vec<ParameterPattern>);

struct ParameterPattern {
    name: Vec<u8>,
    name_letters: Vec<u8>,
    /// `None` for any value.
    value: Option<ValuePattern>,
}

struct ValuePattern {
    exact: Vec<u8>,
    letters: Vec<u8>,
    number: Option<u64>,
}

impl FromStr for QueryPattern {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let parameters = text.strip_prefix('?').unwrap_or(text).split('&').map(str::parse);
        parameters.collect::<Result<_, _>>().map(Self)
    }
}

impl QueryPattern {
    /// A query that it matches.
    pub(super) fn example(&self) -> String {
        const UNSAFE: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'_').remove(b'.');
        let pair = |own: &ParameterPattern| {
            let value = own.value.as_ref().map_or(&[][..], |value| &value.exact);
            format!("{}={}", percent_encode(&own.name, UNSAFE), percent_encode(value, UNSAFE))
        };
        self.0.iter().map(pair).collect::<Vec<_>>().join("&")
    }

    /// Whether some server could find these parameters in the query.
    pub(super) fn may_match(&self, query: &str) -> bool {
        self.is_found(query, ValuePattern::may_match)
    }

    /// The same with exact values, so that the buyer of `air-max` does not wait for `air`.
    pub(super) fn has_values(&self, query: &str) -> bool {
        self.is_found(query, |own, value| decode(value).eq(own.exact.iter().copied()))
    }

    fn is_found(&self, query: &str, is_value: impl Fn(&ValuePattern, &str) -> bool) -> bool {
        self.0.iter().all(|own| {
            // Only some servers also split at a semicolon.
            let mut all = pairs(query, &['&']).chain(pairs(query, &['&', ';']));
            all.any(|(name, value)| {
                may_be_named(name, &own.name_letters)
                    && own.value.as_ref().is_none_or(|own| is_value(own, value))
            })
        })
    }

    /// Whether all servers do.
    pub(super) fn surely_matches(&self, query: &str) -> bool {
        is_plain(query) && self.0.iter().all(|own| own.is_surely_in(query))
    }
}

impl FromStr for ParameterPattern {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let (name, value) = text.split_once('=').unzip();
        let name: Vec<u8> = decode(name.unwrap_or(text).trim()).collect();
        // The index of an element does not count, as in `items[0][id]`.
        let (stem, keys) = name.split_at(memchr::memchr(b'[', &name).unwrap_or(name.len()));
        let name_letters: Vec<u8> =
            letters_of(stem).chain(letters_of(keys).filter(|it| !it.is_ascii_digit())).collect();
        if name_letters.is_empty() || name.contains(&b'?') || text.contains([';', '#']) {
            return Err("expected a parameter such as add-to-cart=7, without a path");
        }
        if text.contains(['*', ',', '|']) {
            return Err(
                "write the name alone for any value, or a list such as [\"id=7\", \"id=8\"]",
            );
        }
        Ok(Self { name, name_letters, value: value.map(str::parse).transpose()? })
    }
}

impl ParameterPattern {
    fn is_surely_in(&self, query: &str) -> bool {
        let is_exact = |(name, value): (&str, &str)| {
            decode(name).eq(self.name.iter().copied())
                && self.value.as_ref().is_none_or(|own| decode(value).eq(own.exact.iter().copied()))
        };
        let mut copies =
            pairs(query, &['&']).filter(|(name, _)| may_be_named(name, &self.name_letters));
        copies.next().is_some_and(is_exact) && copies.all(is_exact)
    }
}

impl FromStr for ValuePattern {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let exact: Vec<u8> = decode(text.trim()).collect();
        let letters: Vec<u8> = letters_of(&exact).collect();
        if letters.is_empty() {
            return Err("a value needs a letter or a digit: write the name alone for any value");
        }
        let number = std::str::from_utf8(&exact).ok().and_then(|digits| digits.parse().ok());
        Ok(Self { exact, letters, number })
    }
}

impl ValuePattern {
    fn may_match(&self, value: &str) -> bool {
        let value: Cow<'_, [u8]> = percent_decode_str(value).into();
        if let Some(own) = self.number {
            // Shops read `7x`, `07` and `0.7e1` as 7, and some cut a number to 32 bits.
            let may_be_own = |item| plain_number(item).is_none_or(|it| it as u32 == own as u32);
            return !value.is_empty() && value.split(|byte| *byte == b',').any(may_be_own);
        }
        // A shop can decode twice and remove tags, and a database can ignore accents.
        let is_unclear = value.iter().any(|byte| b"%<&".contains(byte))
            || !value.is_ascii() && self.exact.is_ascii();
        let is_word_start =
            |at: &usize| is_letter(value[*at]) && (*at == 0 || !is_letter(value[at - 1]));
        is_unclear || (0..value.len()).filter(is_word_start).any(|at| self.begins(&value[at..]))
    }

    /// Whether the first words of a text have its letters. So `cart` is in `cart/add`, and not in
    /// `carton`.
    fn begins(&self, text: &[u8]) -> bool {
        let mut bytes = text.iter().map(u8::to_ascii_lowercase);
        let has_letters =
            self.letters.iter().all(|own| bytes.find(|it| is_letter(*it)) == Some(*own));
        has_letters && !bytes.next().is_some_and(is_letter)
    }
}

/// Whether a parameter such as `_method` could replace the method of the request.
pub(super) fn has_method_parameter(query: &str) -> bool {
    pairs(query, &['&', ';']).any(|(name, _)| name != "method" && may_be_named(name, b"method"))
}

/// Whether each parameter has one of these names. A `*` at the end stands for any ending.
pub(super) fn has_only(query: &str, names: &[String]) -> bool {
    let is_allowed = |name: &str| {
        names.iter().any(|own| match own.strip_suffix('*') {
            Some(start) => decode(name).take(start.len()).eq(start.bytes()),
            None => decode(name).eq(own.bytes()),
        })
    };
    is_plain(query) && pairs(query, &['&']).all(|(name, _)| is_allowed(name))
}

/// Whether all servers find the same parameters in it. PHP and Node ignore those after the
/// thousandth.
fn is_plain(query: &str) -> bool {
    !query.contains([';', '#']) && query.split('&').count() <= 1000
}

fn pairs<'a>(query: &'a str, separators: &'a [char]) -> impl Iterator<Item = (&'a str, &'a str)> {
    let pairs = query.split(separators).filter(|pair| !pair.is_empty());
    pairs.map(|pair| pair.split_once('=').unwrap_or((pair, "")))
}

fn may_be_named(name: &str, mut letters: &[u8]) -> bool {
    let mut has_keys = false;
    for byte in decode(name) {
        match byte.to_ascii_lowercase() {
            // It is encoded twice, or as `%u0061`.
            b'%' => return true,
            0 | b'[' | b'#' if letters.is_empty() => return true,
            b'[' => has_keys = true,
            byte if letters.first() == Some(&byte) => letters = &letters[1..],
            b'0'..=b'9' if has_keys => {}
            byte if is_letter(byte) => return false,
            _ => {}
        }
    }
    letters.is_empty()
}

fn decode(text: &str) -> impl Iterator<Item = u8> {
    text.split('+').flat_map(|word| std::iter::once(b' ').chain(percent_decode_str(word))).skip(1)
}

fn letters_of(text: &[u8]) -> impl Iterator<Item = u8> {
    text.iter().map(u8::to_ascii_lowercase).filter(|byte| is_letter(*byte))
}

fn is_letter(byte: u8) -> bool {
    byte.is_ascii_alphanumeric() || !byte.is_ascii()
}

/// `None` unless all servers read the same number.
fn plain_number(text: &[u8]) -> Option<u64> {
    let is_octal = text.len() > 1 && text[0] == b'0';
    sluice_input::plain_digits(text).filter(|_| !is_octal)
}
