//! Finds the keys of a sale, and notices each change of them.
//!
//! `WATCH` notices even a change that was undone, and a second search notices new products. All
//! watches begin before the first read and end after the last, so the reads show one moment.

use sluice_input::NamePattern;
use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use super::connection::{RedisSource, SCAN_COUNT, SourceConnection, SourceReply, command};
use super::layout::RedisLayoutArgs;
use crate::command::input::file::usage_error;
use crate::command::output::{CommandError, grouped, printer};

/// Redis compares each watched key with the others of its connection. So more keys for a connection
/// or a command would block it.
const CONNECTION_KEYS_MAX: usize = 1000;
const COMMAND_KEYS_MAX: usize = 250;

/// Their keys need up to 200 connections.
const PRODUCTS_MAX: usize = 100_000;

/// A search reports its progress after this many steps, which is about a million keys.
const REPORT_STEPS: u64 = 1000;

/// What `{product}` stands for.
#[derive(PartialEq, Eq)]
pub(super) struct FoundProducts(pub(super) BTreeSet<Vec<u8>>);

impl FoundProducts {
    pub(super) async fn search(
        redis: &mut SourceConnection<'_>,
        layout: &RedisLayoutArgs,
    ) -> Result<Self, CommandError> {
        let mut found = Self(layout.product.iter().map(|it| it.to_string().into()).collect());
        if !found.0.is_empty() {
            return Ok(found);
        }
        let stock = &layout.stock_key;
        let buyers = layout.buyers_key.as_ref();
        match layout.stock_field.as_ref().filter(|_| stock.is_fixed()) {
            Some(field) => {
                found.scan(redis, Some(stock), field, layout.sold_field.as_ref()).await?;
            }
            None => found.scan(redis, None, stock, buyers).await?,
        }
        if let Some(buyers) = buyers.filter(|pattern| !pattern.is_fixed()) {
            found.scan(redis, None, buyers, Some(stock)).await?;
        }
        Ok(found)
    }

    /// All keys of these products, also those that do not exist.
    pub(super) fn keys(&self, layout: &RedisLayoutArgs) -> BTreeSet<Vec<u8>> {
        let patterns = layout.buyers_key.iter().chain([&layout.stock_key]);
        patterns.flat_map(|pattern| self.0.iter().map(|name| pattern.fill(name))).collect()
    }

    /// Searches the keys, or the fields of a hash. It leaves out what fits `rival` more closely:
    /// `item:7:buyers` is not the stock of a product `7:buyers`.
    async fn scan(
        &mut self,
        redis: &mut SourceConnection<'_>,
        hash: Option<&NamePattern>,
        pattern: &NamePattern,
        rival: Option<&NamePattern>,
    ) -> Result<(), CommandError> {
        let glob = pattern.glob();
        let key = hash.map(|key| key.fill(&[]));
        let (verb, stride) = if key.is_some() { ("HSCAN", 2) } else { ("SCAN", 1) };
        let mut next = Some(b"0".to_vec());
        let mut steps = 0_u64;
        while let Some(cursor) = next {
            let options = [&cursor[..], b"MATCH", glob.as_bytes(), b"COUNT", SCAN_COUNT];
            let arguments = Vec::from_iter(key.as_deref().into_iter().chain(options));
            let page = redis.call(command(verb, &arguments)).await?.page()?;
            for text in page.elements.iter().step_by(stride) {
                let len_max = rival.and_then(|it| it.find(text)).unwrap_or(text).len();
                self.0.extend(pattern.find(text).filter(|it| it.len() <= len_max).map(Vec::from));
            }
            next = page.next;
            steps += 1;
            if self.0.len() > PRODUCTS_MAX {
                let limit = grouped(PRODUCTS_MAX as u64);
                return Err(usage_error(format!(
                    "more than {limit} products match: use --product"
                )));
            } else if steps.is_multiple_of(REPORT_STEPS) {
                printer::report(&format!("searched about {} million keys", steps / REPORT_STEPS));
            }
        }
        Ok(())
    }
}

pub(super) struct KeyWatch<'a> {
    connections: Vec<SourceConnection<'a>>,
    started: Instant,
}

impl<'a> KeyWatch<'a> {
    pub(super) async fn start(
        server: &'a RedisSource,
        keys: &BTreeSet<Vec<u8>>,
    ) -> Result<Self, CommandError> {
        let mut connections = Vec::new();
        for share in Vec::from_iter(keys.iter().map(Vec::as_slice)).chunks(CONNECTION_KEYS_MAX) {
            let mut redis = server.connect().await?;
            for keys in share.chunks(COMMAND_KEYS_MAX) {
                redis.call(command("WATCH", keys)).await?;
            }
            connections.push(redis);
        }
        Ok(Self { connections, started: Instant::now() })
    }

    pub(super) async fn await_age(&self, age: Duration) {
        tokio::time::sleep(age.saturating_sub(self.started.elapsed())).await;
    }

    /// Ends the watch with empty transactions. Returns whether all keys are unchanged.
    pub(super) async fn finish(self) -> Result<bool, CommandError> {
        for mut redis in self.connections {
            redis.call(command("MULTI", &[])).await?;
            if !matches!(redis.call(command("EXEC", &[])).await?, SourceReply::List(_)) {
                return Ok(false);
            }
            redis.check_role().await?;
        }
        Ok(true)
    }
}
