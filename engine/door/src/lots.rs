//! Shows staff the lots of addresses, and bans them. The cluster has both, under keyed hashes.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use futures_util::future::try_join_all;
use sluice_client::drop_calls::DropCalls;
use sluice_client::{Client, LineOutcome, SaleName};
use sluice_protocol::limits::ADDRESS_BANS_MAX;
use sluice_protocol::lots::AddressBanItem;

use crate::address::{AddressRange, Subscriber};
use crate::error::DoorError;
use crate::staff::{done, keys_of, survey, unknown_sale};

/// The number of prefixes with the most lots that a survey names.
const LEADING_PREFIXES: usize = 10;

/// The lots of the guests in the public draw.
#[derive(Clone, Debug, Default)]
pub struct LotSurvey {
    /// Those of all addresses.
    pub lots: u64,
    /// Whether the cluster counts no further lot.
    pub is_full: bool,
    /// The addresses with the most lots, and then the other banned ones.
    pub addresses: Vec<SurveyedAddress>,
    /// The same for the prefixes that have several addresses with lots.
    pub prefixes: Vec<SurveyedAddress>,
}

/// One address or prefix in a [`LotSurvey`].
#[derive(Clone, Copy, Debug)]
pub struct SurveyedAddress {
    /// The address.
    pub address: AddressRange,
    /// The guests who have joined from it, with a captcha or without.
    pub lots: u32,
    /// Whether staff have banned it.
    pub is_banned: bool,
}

/// It needs no running door.
///
/// # Errors
/// The sale does not exist, or the cluster does not answer.
pub async fn read(client: &Client, sale: &str) -> Result<LotSurvey, DoorError> {
    let name = SaleName::new(sale).ok_or_else(|| unknown_sale(sale))?;
    let summary = DropCalls { client, name }.lots().await?;
    // Otherwise the draw of these lots has just ended.
    let keys = keys_of(client, sale).await?.filter(|keys| keys.line_id() == summary.line_id);
    let Some(keys) = keys else { return Ok(LotSurvey::default()) };
    let read = |&(hash, lots): &(u64, u32)| (keys.address_of(hash), lots);
    let banned: BTreeSet<_> = summary.banned.iter().map(|it| read(it).0).collect();
    let row = |(address, lots): (AddressRange, u32)| SurveyedAddress {
        address,
        lots,
        is_banned: address.addresses().all(|it| banned.contains(&it)),
    };
    let all = DropCalls { client, name }.lots_of_addresses().await?;
    let sums = sum_prefixes(all.iter().map(read), &banned).into_iter().map(row).enumerate();
    let prefixes = sums.filter(|(nth, it)| it.is_banned || *nth < LEADING_PREFIXES && it.lots > 0);
    let is_alone = |it| !row((AddressRange::prefix_of(it), 0)).is_banned;
    let others = summary.banned.iter().filter(|it| !summary.leading.contains(it));
    let others = others.map(read).filter(|(address, _)| is_alone(*address));
    let addresses = summary.leading.iter().map(read).chain(others);
    Ok(LotSurvey {
        lots: summary.lots,
        is_full: summary.is_full,
        addresses: addresses.map(|(address, lots)| row((address.into(), lots))).collect(),
        prefixes: prefixes.map(|(_, prefix)| prefix).collect(),
    })
}

/// The lots of each prefix with several addresses that have lots or bans, the most first.
fn sum_prefixes(
    lots: impl Iterator<Item = (Subscriber, u32)>,
    banned: &BTreeSet<Subscriber>,
) -> Vec<(AddressRange, u32)> {
    let mut all: BTreeMap<_, _> = banned.iter().map(|address| (*address, 0)).collect();
    all.extend(lots);
    let all = Vec::from_iter(all.into_iter().map(|(it, lots)| (AddressRange::prefix_of(it), lots)));
    let shared = all.chunk_by(|it, next| it.0 == next.0).filter(|addresses| addresses.len() > 1);
    let mut sums = Vec::from_iter(shared.map(|it| (it[0].0, it.iter().map(|(_, n)| n).sum())));
    sums.sort_by_key(|(_, lots)| Reverse(*lots));
    sums
}

/// Lets only accounts join from an address, and gives its guests no ticket. Returns whether the ban
/// is new.
///
/// # Errors
/// The ban would not hold in this room, or the cluster refuses it.
pub async fn ban(client: &Client, sale: &str, range: AddressRange) -> Result<bool, DoorError> {
    let doors = survey(client, sale).await?;
    if doors.visitors.is_some() {
        return Err(DoorError::Refused(format!(
            "{sale} counts visitors, and has no lots: block the address at your gateway"
        )));
    }
    set_bans(client, sale, range, true).await
}

/// Lifts a ban by staff. Returns whether the address had one.
///
/// # Errors
/// As [`read`].
pub async fn unban(client: &Client, sale: &str, range: AddressRange) -> Result<bool, DoorError> {
    let name = SaleName::new(sale).ok_or_else(|| unknown_sale(sale))?;
    let has_bans = !DropCalls { client, name }.lots().await?.banned.is_empty();
    Ok(has_bans && set_bans(client, sale, range, false).await?)
}

/// Each ban is safe to repeat, so a command that has failed half-way can be run again.
async fn set_bans(
    client: &Client,
    sale: &str,
    range: AddressRange,
    is_banned: bool,
) -> Result<bool, DoorError> {
    let no_room = || DoorError::Refused(format!("{sale} has no waiting room"));
    let (keys, name) = keys_of(client, sale).await?.zip(SaleName::new(sale)).ok_or_else(no_room)?;
    let before = DropCalls { client, name }.lots().await?.banned;
    let hashes = range.addresses().map(|address| keys.hash_of(address));
    let changing = hashes.filter(|hash| before.iter().any(|it| it.0 == *hash) != is_banned);
    let items = changing.map(|hash| AddressBanItem::new(name, hash, keys.line_id(), is_banned));
    let items = Vec::from_iter(items);
    if is_banned && before.len() + items.len() > ADDRESS_BANS_MAX {
        return Err(DoorError::Refused(format!(
            "a room bans at most {ADDRESS_BANS_MAX} addresses, and a prefix has 256: lift a ban, or \
             set `login` or `captcha` in the drop's file"
        )));
    }
    let outcomes = try_join_all(items.iter().map(|item| client.ban_address(item))).await?;
    outcomes.iter().try_for_each(done)?;
    Ok(outcomes.iter().any(|it| matches!(it, LineOutcome::Done { changed: true, .. })))
}
