//! Converts the public state of a line to a reply. A CDN may serve this reply to all users, so it
//! must contain no secret and nothing about the account that has asked for it.

use sluice_client::{Bytes32, Line, TierProgress};

use super::outcomes::{ToReply, snake_case};
use super::{AdapterReply, ReplyStatus, ReplyValue};

impl ToReply for Line {
    fn to_reply(&self) -> AdapterReply {
        let (line, settings) = (&self.state, self.state.settings);
        let beacon = settings.announcement.beacon;
        let hex = |bytes: Option<Bytes32>| bytes.map(|bytes| bytes.to_string());
        AdapterReply::success(ReplyStatus::Done)
            .with("sale", line.name.as_str())
            .with("line_id", line.id)
            .with("phase", snake_case(line.phase))
            .with("time_ms", self.at.time_ms)
            .with("start_ms", line.start_ms)
            .with("rate_per_minute", settings.rate_per_minute)
            .with("wave_ms", settings.wave_ms)
            .with("ticket_ms", settings.ticket_ms)
            .with("early_until_ms", settings.announcement.early_until_ms)
            .with("commitment", line.commitment.to_string())
            .with_optional("root", hex(line.root))
            .with("listed_ms", line.listed_ms)
            .with_optional("beacon_source", beacon.as_ref().map(|beacon| beacon.source.as_str()))
            .with_optional("beacon_round", beacon.map(|beacon| beacon.round))
            .with_optional("beacon_ms", beacon.map(|beacon| beacon.time_ms))
            .with_optional("beacon_value", hex(line.beacon_value))
            .with_optional("ordering_key", hex(line.ordering_key))
            .with_optional("seed", hex(line.draw().map(|draw| draw.seed())))
            .with("early_joins", ReplyValue::count(line.early_joins))
            .with("crowd", ReplyValue::count(line.crowd))
            .with("late_joins", ReplyValue::count(line.late_joins))
            .with("wave_ends_ms", line.wave_ends_ms)
            .with("applicants", ReplyValue::count(line.applicants))
            .with("tickets", ReplyValue::count(line.tickets))
            .with("issued", ReplyValue::count(line.issued))
            .with("used", ReplyValue::count(line.used))
            .with("tiers", line.tiers.iter().map(tier_value).collect::<ReplyValue>())
    }
}

fn tier_value(progress: &TierProgress) -> ReplyValue {
    ReplyValue::Object(vec![
        ("tier", u32::from(progress.tier).into()),
        ("passed_below", ReplyValue::count(progress.passed_below)),
        ("called_below", ReplyValue::count(progress.called_below)),
        ("spare_units", ReplyValue::count(progress.spare_units)),
        ("turnout_ppm", progress.turnout_ppm.into()),
    ])
}
