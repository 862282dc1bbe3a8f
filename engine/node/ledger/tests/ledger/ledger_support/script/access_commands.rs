//! The script commands for sales, tiers and bans.
//!
//! ```text
//! sale put a opens=1 closes=2 tickets=1 user=5/1000/9 all=0/0/0 = Changed
//! sale open a ; sale close a ; sale remove a       a rate is requests/period/burst
//! sale add a p1 ; sale drop a p1                   a product joins or leaves
//! sale key a 7 1 ; sale unkey a 7                  key 7; each byte of its secret is 1
//! tier p1 2 early=100 limit=3 aside=4 until=9000   replaces the terms of tier 2
//! ban u1 until=9000 reason=7 cancel ; unban u1
//! reserve r1 p1 u1 1 tier=2                        with a valid ticket; 0 is no tier
//! reserve r1 p1 u1 1 fault=9                       with a ticket that a net thread has rejected
//! sales = a 1..2 tickets keys [7] products [1]
//! tiers p1 = 2: took 1 of 4, 3 free
//! bans = u1 until 9000 reason 7 cancels since 3
//! ```

use sluice_ledger::command::{CommandBatch, SaleCommand, TicketVerdict};
use sluice_protocol::ban::{AddBanItem, BanTerms};
use sluice_protocol::sale::{
    NOT_SCHEDULED, PutSaleItem, RateLimit, SaleChange, SaleKeyItem, SaleName, SaleProductItem,
};
use sluice_protocol::ticket::KeySecret;
use sluice_protocol::tier::{PutTierItem, TierTerms};
use sluice_protocol::{Answer, ProductId, Status, UserId};

use super::{parse_field, parse_number};
use crate::ledger_support::{ObservedLedger, group_name};

/// Returns the command, or `None` if the words are no command of this file.
pub(super) fn parse_command(words: &[&str]) -> Option<CommandBatch> {
    let field = |name| parse_field(words, name).unwrap_or(0);
    Some(match words[0] {
        "sale" => CommandBatch::Sales(vec![sale_command(words)]),
        "tier" => {
            let terms = TierTerms {
                early_ms: field("early"),
                per_user_limit: field("limit") as u32,
                set_aside: field("aside"),
                set_aside_until_ms: field("until"),
            };
            let (product, tier) = (ProductId(parse_number(words[1])), words[2].parse().unwrap());
            CommandBatch::PutTier(vec![PutTierItem::new(product, tier, terms)])
        }
        "ban" => {
            let terms = BanTerms {
                until_ms: field("until"),
                reason: field("reason") as u32,
                cancels_holds: words.contains(&"cancel"),
            };
            CommandBatch::AddBan(vec![AddBanItem::new(UserId(parse_number(words[1])), terms)])
        }
        "unban" => CommandBatch::RemoveBan(vec![parse_number(words[1])]),
        _ => return None,
    })
}

/// The verdict on the ticket of a reserve command.
pub(super) fn parse_verdict(words: &[&str]) -> TicketVerdict {
    match (parse_field(words, "tier"), parse_field(words, "fault")) {
        (Some(tier), _) if words.contains(&"single") => TicketVerdict::SingleUse(tier as u8),
        (Some(tier), _) => TicketVerdict::Valid(tier as u8),
        (_, Some(fault)) => TicketVerdict::Invalid(fault as u8),
        _ => TicketVerdict::Absent,
    }
}

fn sale_command(words: &[&str]) -> SaleCommand {
    let name = SaleName::from(group_name(words[2]));
    let product = || SaleProductItem::new(name, ProductId(parse_number(words[3])));
    let key = |byte: u8| SaleKeyItem::new(name, words[3].parse().unwrap(), KeySecret([byte; 32]));
    match words[1] {
        "put" => {
            let change = SaleChange {
                opens_ms: parse_field(words, "opens"),
                closes_ms: parse_field(words, "closes"),
                requires_ticket: parse_field(words, "tickets").map(|value| value == 1),
                user_rate: parse_rate(words, "user="),
                sale_rate: parse_rate(words, "all="),
            };
            SaleCommand::Put(PutSaleItem::new(name, change))
        }
        "open" => SaleCommand::Open(name),
        "close" => SaleCommand::Close(name),
        "remove" => SaleCommand::Remove(name),
        "add" => SaleCommand::AddProduct(product()),
        "drop" => SaleCommand::RemoveProduct(product()),
        "key" => SaleCommand::AddKey(key(words[4].parse().unwrap())),
        "unkey" => SaleCommand::RemoveKey(key(0)),
        other => panic!("unknown sale command: {other}"),
    }
}

fn parse_rate(words: &[&str], prefix: &str) -> Option<RateLimit> {
    let text = words.iter().find_map(|word| word.strip_prefix(prefix))?;
    let numbers: Vec<u32> = text.split('/').map(|number| number.parse().unwrap()).collect();
    Some(RateLimit { requests: numbers[0], period_ms: numbers[1], burst: numbers[2] })
}

/// Formats the answers that belong to this file. `command` is the text of the command.
pub(super) fn render(command: &str, answer: &Answer) -> Option<String> {
    let words: Vec<&str> = command.split_whitespace().collect();
    let has_no_event =
        matches!(words[0], "ban" | "unban" | "sale") && !matches!(words[1], "add" | "drop");
    Some(match answer.status()? {
        Status::Done if has_no_event && answer.has_changed() => "Changed".to_owned(),
        Status::Done if has_no_event => "Unchanged".to_owned(),
        Status::Banned => {
            format!("Banned until {} reason {}", answer.banned_until_ms(), answer.ban_reason())
        }
        Status::BadTicket => format!("BadTicket {:?}", answer.ticket_fault().unwrap()),
        Status::SaleInUse => format!("SaleInUse {}", answer.numbers()[0]),
        Status::NotOpen if answer.opens_ms() == NOT_SCHEDULED => "NotOpen unscheduled".to_owned(),
        _ => return None,
    })
}

/// Returns the result of a read, or `None` if the words are no read of this file.
pub(super) fn read(observed: &ObservedLedger, words: &[&str]) -> Option<String> {
    let ledger = &observed.ledger;
    let parts: Vec<String> = match words[0] {
        "sales" => ledger
            .sales_from(SaleName::NONE)
            .map(|sale| describe_sale(observed, sale.name))
            .collect(),
        "tiers" => {
            let tiers = ledger.tiers(ProductId(parse_number(words[1]))).unwrap().views().iter();
            let describe = |view: &sluice_protocol::tier::TierView| {
                let (set_aside, free) = (view.terms.set_aside, view.free(ledger.now_ms()));
                format!("{}: took {} of {set_aside}, {free} free", view.tier, view.taken)
            };
            tiers.map(describe).collect()
        }
        "bans" => {
            let bans = ledger.bans_from(UserId(0)).map(|ban| {
                let BanTerms { until_ms, reason, cancels_holds } = ban.terms;
                let (user, index) = (ban.user, ban.since.index);
                let cancels = if cancels_holds { " cancels" } else { "" };
                format!("u{user} until {until_ms} reason {reason}{cancels} since {index}")
            });
            bans.collect()
        }
        _ => return None,
    };
    Some(if parts.is_empty() { "none".to_owned() } else { parts.join(" ; ") })
}

fn describe_sale(observed: &ObservedLedger, name: SaleName) -> String {
    let sale = observed.ledger.sales_from(name).next().unwrap();
    let settings = sale.settings;
    let mut text = match settings.opens_ms {
        NOT_SCHEDULED => format!("{name} unscheduled"),
        opens_ms => format!("{name} {opens_ms}..{}", settings.closes_ms),
    };
    if settings.requires_ticket {
        text += " tickets";
    }
    for (label, rate) in [("user", settings.user_rate), ("all", settings.sale_rate)] {
        if rate != RateLimit::NONE {
            text += &format!(" {label} {}/{}/{}", rate.requests, rate.period_ms, rate.burst);
        }
    }
    let keys: Vec<u32> = sale.keys.iter().map(|key| key.id).collect();
    let products = observed.ledger.sale_products_from(name, ProductId(0)).unwrap();
    let products: Vec<u64> = products.map(|view| view.product.0).collect();
    assert_eq!(products.len(), sale.products as usize);
    format!("{text} keys {keys:?} products {products:?}")
}
