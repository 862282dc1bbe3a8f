//! Reads the tables that both forms of the file have: limits for keys, and consumer groups.

use std::collections::BTreeMap;

use sluice_client::{EventKind, GroupName, GroupSettingsChange, KeyKind};
use sluice_input::{is_usable_name, quote};
use sluice_protocol::limits::{KEY_LIMITS_MAX, SALE_USER_LIMIT_MAX};
use toml::Spanned;

use super::fields::{FieldReader, NAME_RULE};
use super::format::{FileMap, GroupTable, KeyLimitTable};
use crate::error::DropError;
use crate::groups::WantedGroup;
use crate::renewal::RenewalRule;
use crate::rules::KeyRule;
use crate::values::{ShopZone, format_span, nearest};

impl FieldReader<'_> {
    /// By the names of their tables. `lasting_key` is that of a user's limit that never renews.
    pub(crate) fn key_rules(
        &self,
        tables: &FileMap<KeyLimitTable>,
        lasting_key: &str,
    ) -> Result<BTreeMap<String, KeyRule>, DropError> {
        let mut rules = BTreeMap::new();
        for (name, table) in tables {
            let zone = self.zone_of(table)?;
            let hour = self.field(&table.renews_at, |text| match table.renews {
                Some(_) => Ok(text.to_owned()),
                None => Err("add renews = \"day\" or renews = \"week\"".to_owned()),
            })?;
            let read = |text: &str| RenewalRule::read(text, hour.as_deref(), zone.as_ref());
            let kind = name.get_ref().parse().map_err(|why| self.error(name, format!("{why}")))?;
            let rule = KeyRule {
                kind,
                units: self.count(&Some(table.limit.clone()), SALE_USER_LIMIT_MAX)?.unwrap_or(0),
                is_required: self.flag(&table.required)?.unwrap_or(kind != KeyKind::USER),
                keeps_count: self.flag(&table.keep_count)?.unwrap_or(false),
                renewal: self.field(&table.renews, read)?,
            };
            if rule.kind == KeyKind::USER && rule.renewal.is_none() {
                let advice = format!(
                    "this limit needs `renews`. For a lasting one, use `{lasting_key}` at the top"
                );
                return Err(self.error(name, advice));
            }
            if rule.units == 0 {
                return Err(self.error(&table.limit, "a limit is at least 1. For none, omit it"));
            }
            if rules.len() == KEY_LIMITS_MAX {
                let why = format!("a file has at most {KEY_LIMITS_MAX} such limits");
                return Err(self.error(name, why));
            }
            rules.insert(name.get_ref().clone(), rule);
        }
        Ok(rules)
    }

    pub(crate) fn zone_of(&self, table: &KeyLimitTable) -> Result<Option<ShopZone>, DropError> {
        Ok(self.field(&table.time_zone, str::parse)?.or_else(|| self.zone.clone()))
    }

    /// A sentence for each limit that ignores the zone which the file gives it.
    pub(crate) fn zoneless_limits(
        &self,
        tables: &FileMap<KeyLimitTable>,
        rules: &BTreeMap<String, KeyRule>,
    ) -> Result<Vec<String>, DropError> {
        let mut texts = Vec::new();
        for (table, (kind, rule)) in tables.values().zip(rules) {
            if let Some(renewal) = rule.renewal.as_ref().filter(|it| it.zone.is_empty())
                && let Some(zone) = self.zone_of(table)?.filter(|zone| zone.name() != "UTC")
            {
                texts.push(format!(
                    "its {} counts periods of {} in UTC. Only \"day\" and \"week\" follow {}",
                    KeyRule::name(kind),
                    format_span(renewal.period_ms),
                    zone.name()
                ));
            }
        }
        Ok(texts)
    }

    pub(crate) fn group(
        &self,
        name: &Spanned<String>,
        table: &GroupTable,
    ) -> Result<WantedGroup, DropError> {
        if GroupName::new(name.get_ref()).is_none() || !is_usable_name(name.get_ref()) {
            return Err(self.error(name, NAME_RULE));
        }
        let mut kinds = table.kinds.as_ref().map(|_| 0);
        for kind in table.kinds.iter().flatten() {
            kinds = Some(kinds.unwrap_or(0) | self.value(kind, parse_kind)?.bit());
        }
        let is_pool = self.flag(&table.pool)?.unwrap_or(false);
        if let Some(at) = table.max_attempts.as_ref().filter(|_| is_pool) {
            return Err(self.error(at, "a pool has no dead letters: remove max_attempts"));
        }
        let change = GroupSettingsChange {
            kinds,
            attempts_max: self.count(&table.max_attempts, u32::MAX)?,
            admission_lag_max: self.count(&table.max_lag, u64::MAX)?,
            ..GroupSettingsChange::default()
        };
        let accepts_exchanges = self.flag(&table.accepts_exchanges)?;
        Ok(WantedGroup { name: name.get_ref().clone(), is_pool, change, accepts_exchanges })
    }
}

fn parse_kind(text: &str) -> Result<EventKind, String> {
    let found = EventKind::ALL.iter().copied().find(|kind| kind.name() == text.replace('-', "_"));
    found.ok_or_else(|| {
        let example = nearest(text, EventKind::ALL.iter().map(|kind| kind.name()));
        format!(
            "{} is no kind of event, such as \"{}\"",
            quote(text),
            example.unwrap_or("confirmed")
        )
    })
}
