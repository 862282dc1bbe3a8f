//! `sluice door capacity`, `show`, `ban`, `unban`, `off`, `on` and `try`. They reach all doors of a
//! sale through the cluster.

use std::time::Duration;

use clap::Args;
use serde_json::json;
use sluice_client::{RateLimit, UserKey};
use sluice_door::AddressRange;
use sluice_door::capacity::{RoomCapacity, idle_time, set_capacity};
use sluice_door::lots::{self, SurveyedAddress};
use sluice_door::staff::{self, AddressBan};
use sluice_input::parse_rate;

use super::seat_readers::warn_about_readers;
use crate::command::admission::SaleNameArgs;
use crate::command::input::arguments::{parse_small, parse_user_key};
use crate::command::input::time::parse_duration;
use crate::command::output::{CommandOutput, Exit, printer};

const IDLE_DEFAULT: Duration = Duration::from_secs(5 * 60);

#[derive(Debug, Args)]
pub(super) struct CapacityArgs {
    /// Let this many visitors be in the shop at once
    #[arg(long, value_name = "N", value_parser = parse_visitors)]
    visitors: u32,
    /// Admit visitors at most at this rate, such as 10/s
    #[arg(long, value_name = "RATE", value_parser = parse_rate)]
    rate: RateLimit,
    /// Count a visitor out after this time without a request [default: unchanged, or 5m]
    #[arg(long, value_name = "TIME", value_parser = parse_idle)]
    idle: Option<Duration>,
    #[command(flatten)]
    sale: SaleNameArgs,
}

impl CapacityArgs {
    pub(super) fn run(&self) -> Exit {
        let SaleNameArgs { name, remote } = &self.sale;
        remote.run(async |client| {
            let idle = match self.idle {
                Some(idle) => idle,
                None => idle_time(&client, name).await?.unwrap_or(IDLE_DEFAULT),
            };
            let capacity = RoomCapacity { visitors: self.visitors, rate: self.rate, idle };
            let active = set_capacity(&client, name, capacity).await?;
            let mut fields =
                json!({ "sale": name, "visitors_max": self.visitors, "visitors": active });
            let readers = warn_about_readers(&client).await;
            if remote.is_json() && !readers.is_empty() {
                fields["groups_with_visitors"] = readers.into();
            }
            Ok(CommandOutput::success("done", fields))
        })
    }
}

pub(super) fn show(SaleNameArgs { name, remote }: &SaleNameArgs) -> Exit {
    remote.run(async |client| {
        let survey = staff::survey(&client, name).await?;
        let mut fields = json!({ "sale": name, "phase": survey.phase, "doors": survey.doors });
        if let Some([active, allowed]) = survey.visitors {
            fields["visitors"] = active.into();
            fields["visitors_max"] = allowed.into();
        }
        let lots = lots::read(&client, name).await?;
        if lots.lots > 0 {
            fields["lots"] = lots.lots.into();
        }
        let mut output = CommandOutput::success("shown", fields);
        for (table, rows) in [("addresses", &lots.addresses), ("prefixes", &lots.prefixes)] {
            if !rows.is_empty() || remote.is_json() {
                output = output.table(table, rows.iter().map(lot_row));
            }
        }
        let note = "The cluster counts no further lot. With lots_per_address, each new visitor \
                    needs a captcha or a login.";
        let bans = survey.bans.iter().map(ban_row);
        Ok(output.table("banned_addresses", bans).note_if(lots.is_full, note))
    })
}

#[derive(Debug, Args)]
pub(super) struct DoorAddressArgs {
    #[command(flatten)]
    sale: SaleNameArgs,
    /// The address or the prefix, as `sluice door show` lists it
    address: AddressRange,
}

impl DoorAddressArgs {
    pub(super) fn ban(&self) -> Exit {
        let SaleNameArgs { name, remote } = &self.sale;
        remote.run(async |client| {
            let changed = lots::ban(&client, name, self.address).await?;
            let address = self.address.to_string();
            let fields = json!({ "sale": name, "address": address, "changed": changed });
            let note = "Visitors from this address must log in to join or to get a ticket. Those \
                        who are in the shop stay. `sluice door unban` makes its lots valid again.";
            Ok(CommandOutput::success("done", fields).note(note))
        })
    }

    pub(super) fn unban(&self) -> Exit {
        let SaleNameArgs { name, remote } = &self.sale;
        remote.run(async |client| {
            let mut changed = lots::unban(&client, name, self.address).await?;
            // Doors ban only single addresses for flooding.
            if let [address] = Vec::from_iter(self.address.addresses())[..] {
                changed |= staff::lift_ban(&client, name, address).await?;
            }
            let address = self.address.to_string();
            let fields = json!({ "sale": name, "address": address, "changed": changed });
            Ok(CommandOutput::success("done", fields))
        })
    }
}

#[derive(Debug, Args)]
pub(super) struct SwitchOffArgs {
    /// Confirm that anybody can buy the stock of the drop without a ticket
    #[arg(long)]
    yes: bool,
    #[command(flatten)]
    sale: SaleNameArgs,
}

impl SwitchOffArgs {
    pub(super) fn run(&self) -> Exit {
        let SaleNameArgs { name, remote } = &self.sale;
        remote.run(async |client| {
            if staff::guards_stock(&client, name).await? && !self.yes {
                let fields = json!({ "sale": name, "effect": "anybody can buy without a ticket" });
                return Ok(CommandOutput::confirmation_required(fields));
            }
            staff::switch_off(&client, name).await?;
            Ok(CommandOutput::success("done", json!({ "sale": name, "room": "off" })))
        })
    }
}

pub(super) fn switch_on(SaleNameArgs { name, remote }: &SaleNameArgs) -> Exit {
    remote.run(async |client| {
        let had_line = staff::has_room(&client, name).await?;
        let is_restored = !had_line && sluice_drop::restore_room(&client, name).await?;
        staff::switch_on(&client, name).await?;
        let is_new = !had_line && !is_restored && staff::guards_stock(&client, name).await?;
        let flag = if staff::has_draws(&client, name).await? { ", with --overwrite" } else { "" };
        let note = format!(
            "The waiting room is new, and has the default settings. It may admit more visitors \
             than your shop can take. Apply the file of your drop again{flag}."
        );
        let fields = json!({ "sale": name, "room": "on" });
        Ok(CommandOutput::success("done", fields).note_if(is_new, note.as_str()))
    })
}

#[derive(Debug, Args)]
pub(super) struct DoorTryArgs {
    /// Number or name of the tester, as `sluice drop try` has got it
    #[arg(long, value_name = "USER", value_parser = parse_user_key)]
    user: UserKey,
    #[command(flatten)]
    sale: SaleNameArgs,
}

impl DoorTryArgs {
    pub(super) fn run(&self) -> Exit {
        let SaleNameArgs { name, remote } = &self.sale;
        remote.run_lines(async |client| {
            let path = staff::trial_path(&client, name, &self.user).await?;
            if !remote.is_json() {
                return Ok(printer::print(&format!("{path}\n"), Exit::Done));
            }
            let output = CommandOutput::success("joined", json!({ "sale": name, "path": path }));
            Ok(printer::print_result(Ok(output), true))
        })
    }
}

fn ban_row(ban: &AddressBan) -> serde_json::Value {
    json!({ "address": ban.address.to_string(), "until_ms": ban.until_ms, "bans": ban.count })
}

fn lot_row(it: &SurveyedAddress) -> serde_json::Value {
    json!({ "address": it.address.to_string(), "lots": it.lots, "banned_by_staff": it.is_banned })
}

fn parse_visitors(text: &str) -> Result<u32, String> {
    parse_small(text, 1..=10_000_000, "expected 1 to 10,000,000 visitors")
}

fn parse_idle(text: &str) -> Result<Duration, String> {
    let idle = parse_duration(text)?;
    let is_allowed = (Duration::from_secs(1)..=Duration::from_secs(4 * 3600)).contains(&idle);
    is_allowed.then_some(idle).ok_or_else(|| "expected a time from 1s to 4h".to_owned())
}
