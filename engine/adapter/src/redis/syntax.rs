//! Parses the arguments of the commands `SLUICE.*`.
//!
//! Deliberately not here: the ranges of values, which the engine checks.

use std::fmt::Display;
use std::str::FromStr;

use sluice_client::{
    Beacon, BeaconSource, LineAnnouncement, LineChange, ProductId, ProductPut, SaleName,
    TermsChange,
};
use sluice_input::{
    InputError, plain_digits, read_count, read_flag, read_id, read_millis, read_time_ms,
};

use super::catalog::{CatalogEntry, RedisVerb};
use super::encoder::{ReplyForm, quote};
use crate::command::{AdapterCommand, LineAction, ProductAction, ReservationAction};

/// The arguments of `SLUICE.PRODUCT`, for an error.
const PRODUCT_USAGE: &str = "SHOW, PUT stock|UNLIMITED [terms], TERMS terms, RESTOCK id quantity, \
    WRITEOFF id quantity, SEAL or RETIRE; the terms are PER_USER_LIMIT, HOLD_MS, OPENS_MS and \
    CLOSES_MS, each with a number, and LATE_CONFIRMS with 0 or 1";

/// The arguments of `SLUICE.LINE`, for an error.
const LINE_USAGE: &str = "SHOW, PUT [settings], BEACONVALUE value or REMOVE; the settings are \
    RATE_PER_MINUTE, WAVE_MS and TICKET_MS, each with a number, and ANNOUNCE early_until_ms \
    [BEACON source round time]";

/// Parses the arguments of a command for the engine. The error says what is wrong.
pub(super) fn parse(
    entry: &CatalogEntry,
    arguments: &[&[u8]],
) -> Result<(AdapterCommand, ReplyForm), String> {
    let (arguments, form) = match arguments {
        [arguments @ .., last] if last.eq_ignore_ascii_case(b"JSON") => {
            (arguments, ReplyForm::Json)
        }
        _ => (arguments, ReplyForm::Array),
    };
    let mut words = ArgumentReader(arguments);
    match parse_command(entry.verb, &mut words).and_then(|command| words.end().map(|()| command)) {
        Ok(command) => Ok((command, form)),
        Err(why) if entry.verb == RedisVerb::Product => {
            Err(format!("{why}; usage: SLUICE.PRODUCT product, and then {PRODUCT_USAGE}"))
        }
        Err(why) if entry.verb == RedisVerb::Line => {
            Err(format!("{why}; usage: SLUICE.LINE sale, and then {LINE_USAGE}"))
        }
        Err(why) => Err(format!("{why}; usage: {}", entry.synopsis())),
    }
}

fn parse_command(
    verb: RedisVerb,
    words: &mut ArgumentReader<'_>,
) -> Result<AdapterCommand, String> {
    if matches!(verb, RedisVerb::Join | RedisVerb::Claim | RedisVerb::Line) {
        let sale = words.name("sale", SaleName::new)?;
        return Ok(AdapterCommand::Line(sale, parse_line_action(verb, words)?));
    }
    let product = ProductId(words.id("product")?);
    if verb == RedisVerb::Product {
        return Ok(AdapterCommand::Product(product, parse_product_action(product, words)?));
    }
    let id = words.value("id")?;
    let action = match verb {
        RedisVerb::Reserve => {
            let (user, quantity) = (words.id("user")?.into(), words.number("quantity")?);
            let ticket = words.keyword("TICKET").then(|| words.value("ticket")).transpose()?;
            return Ok(AdapterCommand::Reserve { id, product, user, quantity, ticket });
        }
        RedisVerb::Cancel if words.keyword("REASON") => {
            ReservationAction::Cancel(words.number("reason")?)
        }
        RedisVerb::Cancel => ReservationAction::Cancel(0),
        RedisVerb::Confirm => ReservationAction::Confirm,
        RedisVerb::Resolve => ReservationAction::Resolve,
        RedisVerb::Show => ReservationAction::Show,
        other => unreachable!("{other:?} is not a command for the engine"),
    };
    Ok(AdapterCommand::Reservation { id, product: Some(product), action })
}

fn parse_product_action(
    product: ProductId,
    words: &mut ArgumentReader<'_>,
) -> Result<ProductAction, String> {
    let action = words.word("the action")?;
    let put = match &action.to_ascii_uppercase()[..] {
        b"SHOW" => return Ok(ProductAction::Show),
        b"SEAL" => return Ok(ProductAction::Seal),
        b"RETIRE" => return Ok(ProductAction::Retire),
        b"RESTOCK" => {
            return Ok(ProductAction::Restock(words.value("id")?, words.number("quantity")?));
        }
        b"WRITEOFF" => {
            return Ok(ProductAction::WriteOff(words.value("id")?, words.number("quantity")?));
        }
        b"PUT" if words.keyword("UNLIMITED") => ProductPut::unlimited(product),
        b"PUT" => ProductPut::new(product, words.number("stock")?),
        b"TERMS" => ProductPut::existing(product),
        _ => return Err(format!("unknown action {}", quote(action))),
    };
    let (mut terms, mut late_confirms) = (TermsChange::default(), None);
    loop {
        if terms.per_user_limit.is_none() && words.keyword("PER_USER_LIMIT") {
            terms.per_user_limit = Some(words.number("PER_USER_LIMIT")?);
        } else if terms.hold_ms.is_none() && words.keyword("HOLD_MS") {
            terms.hold_ms = Some(words.read("HOLD_MS", read_millis)?);
        } else if terms.opens_ms.is_none() && words.keyword("OPENS_MS") {
            terms.opens_ms = Some(words.time("OPENS_MS")?);
        } else if terms.closes_ms.is_none() && words.keyword("CLOSES_MS") {
            terms.closes_ms = Some(words.time("CLOSES_MS")?);
        } else if late_confirms.is_none() && words.keyword("LATE_CONFIRMS") {
            let word = words.word("LATE_CONFIRMS")?;
            let refused = |_| format!("LATE_CONFIRMS is {}, but must be 0 or 1", quote(word));
            late_confirms = Some(read_flag(&String::from_utf8_lossy(word)).map_err(refused)?);
        } else {
            return Ok(ProductAction::Put(put.terms(terms).late_confirms(late_confirms)));
        }
    }
}

fn parse_line_action(
    verb: RedisVerb,
    words: &mut ArgumentReader<'_>,
) -> Result<LineAction, String> {
    if verb == RedisVerb::Line {
        let action = words.word("the action")?;
        return match &action.to_ascii_uppercase()[..] {
            b"SHOW" => Ok(LineAction::Show),
            b"PUT" => parse_line_change(words).map(LineAction::Put),
            b"BEACONVALUE" => words.value("value").map(LineAction::PutBeaconValue),
            b"REMOVE" => Ok(LineAction::Remove),
            _ => Err(format!("unknown action {}", quote(action))),
        };
    }
    let user = words.id("user")?.into();
    if verb == RedisVerb::Join {
        let tier = if words.keyword("TIER") { words.number("tier")? } else { 0 };
        return Ok(LineAction::Join(user, tier));
    }
    let place = words.value("place")?;
    let quantity = if words.keyword("QUANTITY") { words.number("quantity")? } else { 1 };
    Ok(LineAction::Claim(user, place, quantity))
}

fn parse_line_change(words: &mut ArgumentReader<'_>) -> Result<LineChange, String> {
    let mut change = LineChange::default();
    loop {
        if change.rate_per_minute.is_none() && words.keyword("RATE_PER_MINUTE") {
            change.rate_per_minute = Some(words.number("RATE_PER_MINUTE")?);
        } else if change.wave_ms.is_none() && words.keyword("WAVE_MS") {
            change.wave_ms = Some(words.read("WAVE_MS", read_millis)?);
        } else if change.ticket_ms.is_none() && words.keyword("TICKET_MS") {
            change.ticket_ms = Some(words.read("TICKET_MS", read_millis)?);
        } else if change.announcement.is_none() && words.keyword("ANNOUNCE") {
            let early_until_ms = words.time("early_until_ms")?;
            let beacon = words.keyword("BEACON").then(|| parse_beacon(words)).transpose()?;
            change.announcement = Some(LineAnnouncement { early_until_ms, beacon });
        } else {
            return Ok(change);
        }
    }
}

fn parse_beacon(words: &mut ArgumentReader<'_>) -> Result<Beacon, String> {
    let source = words.name("source", BeaconSource::new)?;
    Ok(Beacon { source, round: words.number("round")?, time_ms: words.time("time")? })
}

/// The arguments that were not read yet.
struct ArgumentReader<'a>(&'a [&'a [u8]]);

impl<'a> ArgumentReader<'a> {
    fn word(&mut self, name: &str) -> Result<&'a [u8], String> {
        self.0.split_off_first().copied().ok_or_else(|| format!("{name} is missing"))
    }

    /// Reads the next word if it is this keyword.
    fn keyword(&mut self, keyword: &str) -> bool {
        self.0.first().is_some_and(|word| word.eq_ignore_ascii_case(keyword.as_bytes()))
            && self.0.split_off_first().is_some()
    }

    /// Reads the name of a sale or of a beacon's source.
    fn name<T>(&mut self, name: &str, parse: fn(&str) -> Option<T>) -> Result<T, String> {
        let word = self.word(name)?;
        // A stored name is padded with zeros, so `parse` would ignore zeros at the end.
        let text = str::from_utf8(word).ok().filter(|text| !text.contains('\0'));
        text.and_then(parse).ok_or_else(|| {
            let expected = "1 to 32 characters: a-z, 0-9, '-', '_' and '.'";
            format!("{name} is {}, but must be {expected}", quote(word))
        })
    }

    /// Reads a value such as an id. The error does not quote it, because a ticket is a secret.
    fn value<T: FromStr<Err: Display>>(&mut self, name: &str) -> Result<T, String> {
        let text = String::from_utf8_lossy(self.word(name)?);
        text.parse().map_err(|error| format!("invalid {name}: {error}"))
    }

    fn number<T: TryFrom<u64>>(&mut self, name: &str) -> Result<T, String> {
        self.read(name, read_count)
    }

    fn id(&mut self, name: &str) -> Result<u64, String> {
        self.read(name, read_id)
    }

    fn time(&mut self, name: &str) -> Result<u64, String> {
        let word = self.word(name)?;
        read_time_ms(&String::from_utf8_lossy(word)).map_err(|error| {
            let rule = "milliseconds since 1970, or a time such as 2026-11-27T20:00:00Z";
            error.explain(&format!("{name} is {}, but must be {rule}", quote(word)))
        })
    }

    /// Reads a number. Only a word with other characters than digits needs the `reader`.
    fn read<T: TryFrom<u64>>(
        &mut self,
        name: &str,
        reader: fn(&str) -> Result<u64, InputError>,
    ) -> Result<T, String> {
        let word = self.word(name)?;
        let number = plain_digits(word).map_or_else(|| reader(&String::from_utf8_lossy(word)), Ok);
        number.and_then(|number| number.try_into().map_err(|_| InputError::TooLarge)).map_err(
            |error| {
                let (word, high) = (quote(word), u64::MAX >> (64 - 8 * size_of::<T>()));
                error.explain(&format!(
                    "{name} is {word}, but must be a whole number of at most {high}"
                ))
            },
        )
    }

    fn end(&self) -> Result<(), String> {
        self.0.first().map_or(Ok(()), |word| Err(format!("unexpected argument {}", quote(word))))
    }
}
