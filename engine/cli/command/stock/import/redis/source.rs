//! Reads the stock and the buyers from Redis, in small steps. It guesses nothing: each unclear
//! value prevents the import.

use std::cmp::Reverse;
use std::collections::HashMap;

use sluice_client::{Client, ProductKey, UserId, UserKey};
use sluice_input::NamePattern;
use sluice_protocol::limits::QUANTITY_MAX;

use super::super::progress::ImportProgress;
use super::connection::{SCAN_COUNT, SourceConnection, SourceReply, command, integer};
use super::layout::RedisLayoutArgs;
use super::watch::FoundProducts;
use crate::command::input::file::usage_error;
use crate::command::output::{CommandError, count_of, grouped};

/// The keys whose scans take a step together. Redis serves nobody else meanwhile.
const SCANS_MAX: usize = 8;

/// The most remarks in a message, and the most bytes that one quotes of a text.
const REMARKS_MAX: usize = 20;
const QUOTE_LEN_MAX: usize = 200;

pub(super) struct SourceSale {
    /// Each product with its unsold units.
    pub(super) stock: Vec<(ProductKey, u32)>,
    /// One for each product, one for all, or none.
    pub(super) buyers: Vec<SourceBuyers>,
    pub(super) notes: KeyRemarks,
}

/// The contents of one key.
#[derive(Default)]
pub(super) struct SourceBuyers {
    pub(super) units: Vec<(UserId, u32)>,
    /// The users with leading zeros, which the ledger may read as numbers.
    padded: Vec<UserKey>,
    pub(super) is_set: bool,
    pub(super) example: Option<UserKey>,
}

impl SourceBuyers {
    /// Gives each user the number under which the ledger applies its limits.
    pub(super) async fn use_stored_users(&mut self, client: &Client) -> Result<(), CommandError> {
        let hashes: Vec<UserId> = self.padded.iter().map(UserKey::id).collect();
        let stored = client.stored_users(std::mem::take(&mut self.padded)).await?;
        let numbers: HashMap<_, _> =
            hashes.into_iter().zip(stored.iter().map(UserKey::id)).collect();
        for (user, _) in &mut self.units {
            *user = numbers.get(user).copied().unwrap_or(*user);
        }
        self.units.sort_unstable_by_key(|(user, _)| *user);
        self.units.dedup_by(|(user, units), (first, sum)| {
            if user == first {
                *sum = (*sum + *units).min(QUANTITY_MAX);
            }
            user == first
        });
        Ok(())
    }
}

#[derive(Default)]
pub(super) struct KeyRemarks {
    first: Vec<String>,
    count: u64,
}

impl KeyRemarks {
    pub(super) fn push(&mut self, subject: impl AsRef<[u8]>, remark: &str) {
        self.count += 1;
        if self.first.len() < REMARKS_MAX {
            self.first.push(format!("{} {remark}", quoted(subject.as_ref())));
        }
    }

    pub(super) fn lines(&self) -> Vec<String> {
        let omitted = self.count - self.first.len() as u64;
        let last = (omitted > 0).then(|| format!("and {} more", grouped(omitted)));
        self.first.iter().cloned().chain(last).collect()
    }

    pub(super) fn refuse_if_any(&self) -> Result<(), CommandError> {
        if self.count == 0 {
            return Ok(());
        }
        let count = count_of(self.count, "problem");
        let lines = self.lines().join("\n  ");
        Err(usage_error(format!("the import has {count}; nothing was done\n  {lines}")))
    }
}

pub(super) async fn read(
    redis: &mut SourceConnection<'_>,
    layout: &RedisLayoutArgs,
    found: &FoundProducts,
) -> Result<SourceSale, CommandError> {
    if found.0.is_empty() {
        return Err(usage_error("--stock-key finds no product: check it, and the database number"));
    }
    let mut reader = SourceReader {
        redis,
        layout,
        found,
        faults: KeyRemarks::default(),
        notes: KeyRemarks::default(),
    };
    let stock = reader.stock().await?;
    let buyers = match &layout.buyers_key {
        Some(pattern) => reader.buyers(pattern).await?,
        None => Vec::new(),
    };
    reader.faults.refuse_if_any()?;
    if layout.buyers_key.is_some() && buyers.iter().all(|key| key.units.is_empty()) {
        return Err(usage_error("--buyers-key finds no buyer: correct it, or use --no-buyers"));
    }
    reader.note_expiries().await?;
    Ok(SourceSale { stock, buyers, notes: reader.notes })
}

struct SourceReader<'a, 'b> {
    redis: &'a mut SourceConnection<'b>,
    layout: &'a RedisLayoutArgs,
    found: &'a FoundProducts,
    faults: KeyRemarks,
    notes: KeyRemarks,
}

impl SourceReader<'_, '_> {
    async fn stock(&mut self) -> Result<Vec<(ProductKey, u32)>, CommandError> {
        let mut counts = self.counters(self.layout.stock_field.as_ref()).await?;
        if let Some(field) = &self.layout.sold_field {
            for (count, sold) in counts.iter_mut().zip(self.counters(Some(field)).await?) {
                *count = count.saturating_sub(sold.max(0));
            }
        }
        let mut stock = Vec::new();
        for (name, count) in self.found.0.iter().zip(counts) {
            if count < 0 {
                self.notes.push(name, &format!("has the stock {count}, which counts as 0"));
            } else if count > QUANTITY_MAX.into() {
                self.faults.push(name, &format!("has more than {QUANTITY_MAX} units"));
            }
            match product_of(name, self.layout) {
                Ok(product) => stock.push((product, count.max(0) as u32)),
                Err(cause) => self.faults.push(name, &format!("is no product: {cause}")),
            }
        }
        Ok(stock)
    }

    async fn counters(&mut self, field: Option<&NamePattern>) -> Result<Vec<i64>, CommandError> {
        let key = &self.layout.stock_key;
        let mut counts = Vec::new();
        let reads = self.found.0.iter().map(|name| match field {
            Some(field) => command("HGET", &[&key.fill(name), &field.fill(name)]),
            None => command("GET", &[&key.fill(name)]),
        });
        for (name, reply) in self.found.0.iter().zip(self.redis.call_all(reads.collect()).await?) {
            let count = match reply {
                SourceReply::Missing => Err("is missing: set it, or choose with --product".into()),
                SourceReply::Error(text) if text.starts_with("WRONGTYPE") => {
                    Err("has the wrong type: expected a counter, or with --stock-field a hash"
                        .into())
                }
                reply => {
                    let text = reply.text()?;
                    integer(&text)
                        .ok_or_else(|| format!("is {}, not a whole number", quoted(&text)))
                }
            };
            if let Err(cause) = &count {
                let place = field.map(|field| format!("field {} ", quoted(&field.fill(name))));
                self.faults.push(key.fill(name), &(place.unwrap_or_default() + cause));
            }
            counts.push(count.unwrap_or(0));
        }
        Ok(counts)
    }

    async fn buyers(&mut self, pattern: &NamePattern) -> Result<Vec<SourceBuyers>, CommandError> {
        let mut keys = Vec::from_iter(self.found.0.iter().map(|name| pattern.fill(name)));
        keys.dedup();
        let types = keys.iter().map(|key| command("TYPE", &[key])).collect();
        let mut all = Vec::new();
        let mut scans = Vec::new();
        let mut sizes = Vec::new();
        for (key, reply) in keys.iter().zip(self.redis.call_all(types).await?) {
            let kind = reply.text()?;
            let is_set = kind == b"set";
            if is_set || kind == b"hash" {
                scans.push((all.len(), b"0".to_vec()));
                sizes.push(command(if is_set { "SCARD" } else { "HLEN" }, &[key]));
            } else if kind != b"none" {
                self.faults
                    .push(key, &format!("is a {}, not a set or a hash", kind.escape_ascii()));
            }
            all.push(SourceBuyers { is_set, ..SourceBuyers::default() });
        }
        let mut total = 0_usize;
        for size in self.redis.call_all(sizes).await? {
            total += integer(&size.text()?).unwrap_or(0) as u32 as usize;
        }
        let mut progress = ImportProgress::counting("read", total, "buyers");
        while !scans.is_empty() {
            let batch = scans.split_off(scans.len().saturating_sub(SCANS_MAX));
            let steps = batch.iter().map(|(nth, cursor)| {
                let verb = if all[*nth].is_set { "SSCAN" } else { "HSCAN" };
                command(verb, &[&keys[*nth], cursor, b"COUNT", SCAN_COUNT])
            });
            let replies = self.redis.call_all(steps.collect()).await?;
            for ((nth, _), reply) in batch.into_iter().zip(replies) {
                let page = reply.page()?;
                let entries = page.elements.chunks(if all[nth].is_set { 1 } else { 2 });
                progress.advance(entries.len());
                entries.for_each(|entry| self.add_buyer(&keys[nth], entry, &mut all[nth]));
                scans.extend(page.next.map(|cursor| (nth, cursor)));
            }
        }
        // A scan can return a member twice.
        for buyers in &mut all {
            buyers.units.sort_unstable_by_key(|(user, units)| (user.0, Reverse(*units)));
            buyers.units.dedup_by_key(|(user, _)| *user);
        }
        Ok(all)
    }

    /// `entry` is the member of a set, or a field with its value.
    fn add_buyer(&mut self, key: &[u8], entry: &[Vec<u8>], buyers: &mut SourceBuyers) {
        let units = match entry.get(1) {
            Some(text) => integer(text).and_then(|units| u32::try_from(units).ok()),
            None => self.layout.buyer_units.or(Some(1)),
        };
        let cause = match (user_of(&entry[0], self.layout), units) {
            (Ok(_), Some(0)) => return,
            (Ok(user), Some(units @ ..=QUANTITY_MAX)) => {
                buyers.units.push((user.id(), units));
                if UserKey::padded_number(user.text().unwrap_or_default().as_bytes()).is_some() {
                    buyers.padded.push(user.clone());
                }
                buyers.example.get_or_insert(user);
                return;
            }
            (Ok(_), _) => format!("its value is not a number of units from 0 to {QUANTITY_MAX}"),
            (Err(cause), _) => cause,
        };
        self.faults.push(key, &format!("has the buyer {}: {cause}", quoted(&entry[0])));
    }

    async fn note_expiries(&mut self) -> Result<(), CommandError> {
        let keys = self.found.keys(self.layout);
        let reads = keys.iter().map(|key| command("TTL", &[key])).collect();
        for (key, reply) in keys.iter().zip(self.redis.call_all(reads).await?) {
            if let Some(seconds @ 0..) = integer(&reply.text()?) {
                self.notes.push(key, &format!("expires in {seconds} s, but not in Sluice"));
            }
        }
        Ok(())
    }
}

fn product_of(name: &[u8], layout: &RedisLayoutArgs) -> Result<ProductKey, String> {
    match name {
        [b'0'] => Err("numbers start at 1".to_owned()),
        [b'{', .., b'}'] if layout.product.is_empty() => {
            Err("write {{product}} for a hash tag".to_owned())
        }
        _ => as_text(name)?.parse::<ProductKey>().map_err(|error| error.to_string()),
    }
}

fn user_of(member: &[u8], layout: &RedisLayoutArgs) -> Result<UserKey, String> {
    let name = match (&layout.buyer, member) {
        (Some(pattern), _) => pattern.find(member).ok_or("it does not match --buyer")?,
        // A library has stored it as JSON, and the checkout will send it without the quotes.
        (None, [b'"', .., b'"']) => {
            return Err("remove its quotes with --buyer '\"{user}\"'".into());
        }
        (None, _) => member,
    };
    as_text(name)?.parse::<UserKey>().map_err(|error| error.to_string())
}

fn as_text(bytes: &[u8]) -> Result<&str, &'static str> {
    str::from_utf8(bytes).map_err(|_| "it is not UTF-8")
}

fn quoted(bytes: &[u8]) -> String {
    let bytes = bytes.get(..QUOTE_LEN_MAX).unwrap_or(bytes);
    as_text(bytes).map_or_else(|_| format!("\"{}\"", bytes.escape_ascii()), |it| format!("{it:?}"))
}
