//! Writes single values, and the tables that both forms of the file have.

use sluice_client::{EventKind, KeyKind, Opening, RateLimit};
use sluice_input::format_rate;
use toml::Value;

use crate::groups::ListedGroup;
use crate::rules::KeyRule;
use crate::values::{ShopZone, format_span};

/// Each method leaves out a value that is missing or 0.
pub(crate) struct FileWriter<'a> {
    pub(crate) text: String,
    pub(crate) zone: &'a ShopZone,
}

impl FileWriter<'_> {
    pub(crate) fn key_limit(&mut self, rule: &KeyRule) {
        self.text += &format!("\n[key_limits.{}]\n", rule.kind);
        self.number("limit", rule.units.into());
        self.plain(
            "required",
            Some(rule.is_required).filter(|it| *it || rule.kind != KeyKind::USER),
        );
        self.plain("keep_count", rule.keeps_count.then_some(true));
        let Some(renewal) = &rule.renewal else { return };
        let zone = if renewal.zone.is_empty() { "UTC" } else { &renewal.zone };
        self.text("renews", Some(&renewal.period_text()));
        self.text("renews_at", renewal.hour_text().as_deref());
        self.text("time_zone", Some(zone).filter(|it| *it != self.zone.name()));
    }

    pub(crate) fn group(&mut self, group: &ListedGroup) {
        self.text += &format!("\n[groups.{}]\n", key_text(&group.name));
        let kinds = EventKind::ALL.iter().filter(|kind| group.settings.kinds & kind.bit() != 0);
        let kinds: Vec<_> = kinds.map(|kind| kind.name()).collect();
        self.plain("kinds", (!kinds.is_empty()).then(|| Value::from(kinds)));
        self.plain("pool", group.is_pool.then_some(true));
        self.plain("max_attempts", (!group.is_pool).then_some(group.settings.attempts_max));
        self.number("max_lag", group.settings.admission_lag_max);
        self.plain("accepts_exchanges", group.accepts_exchanges.then_some(true));
    }

    pub(crate) fn time(&mut self, key: &str, ms: u64) {
        let text = match Opening::from_field(ms) {
            Opening::Unscheduled => "never".to_owned(),
            _ => self.zone.format(ms),
        };
        self.text(key, (ms > 0).then_some(&text));
    }

    pub(crate) fn span(&mut self, key: &str, ms: u64) {
        self.text(key, (ms > 0).then_some(&format_span(ms)));
    }

    pub(crate) fn rate(&mut self, key: &str, rate: RateLimit) {
        self.text(key, (rate != RateLimit::NONE).then_some(&format_rate(rate)));
    }

    pub(crate) fn number(&mut self, key: &str, number: u64) {
        self.plain(key, (number > 0).then_some(number));
    }

    pub(crate) fn text(&mut self, key: &str, text: Option<&str>) {
        self.plain(key, text.map(quoted));
    }

    pub(crate) fn plain(&mut self, key: &str, value: Option<impl std::fmt::Display>) {
        self.text.extend(value.map(|value| format!("{key} = {value}\n")));
    }
}

pub(crate) fn key_text(name: &str) -> String {
    let is_bare = name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_".contains(&byte));
    if is_bare { name.to_owned() } else { quoted(name) }
}

/// A key cannot have the form for several lines, which the TOML library may choose for a value.
pub(crate) fn quoted(text: &str) -> String {
    let escape = |c: char| match c {
        '"' | '\\' => format!("\\{c}"),
        _ if sluice_input::is_unprintable(c) => format!("\\U{:08X}", u32::from(c)),
        _ => c.to_string(),
    };
    format!("\"{}\"", text.chars().map(escape).collect::<String>())
}
