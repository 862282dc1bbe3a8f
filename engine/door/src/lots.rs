//! Shows staff the lots of addresses, and bans one. The cluster has both, under keyed hashes.

use sluice_client::drop_calls::DropCalls;
use sluice_client::{Client, LineOutcome, SaleName};
use sluice_protocol::lots::AddressBanItem;

use crate::address::Subscriber;
use crate::error::DoorError;
use crate::staff::{done, keys_of, survey, unknown_sale};

/// The lots of the guests in the public draw.
#[derive(Clone, Debug, Default)]
pub struct LotSurvey {
    /// Those of all addresses.
    pub lots: u64,
    /// Whether the cluster counts no further lot.
    pub is_full: bool,
    /// The addresses with the most lots, and then the other banned ones.
    pub addresses: Vec<SurveyedAddress>,
}

/// One address in a [`LotSurvey`].
#[derive(Clone, Copy, Debug)]
pub struct SurveyedAddress {
    /// The address.
    pub address: Subscriber,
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
    let others = summary.banned.iter().filter(|it| !summary.leading.contains(it));
    let addresses = summary.leading.iter().chain(others).map(|&(hash, lots)| SurveyedAddress {
        address: keys.address_of(hash),
        lots,
        is_banned: summary.banned.contains(&(hash, lots)),
    });
    Ok(LotSurvey { lots: summary.lots, is_full: summary.is_full, addresses: addresses.collect() })
}

/// Lets only accounts join from an address, and gives its guests no ticket. Returns whether the ban
/// is new.
///
/// # Errors
/// The ban would not hold in this room or at one of its doors, or the cluster refuses it.
pub async fn ban(client: &Client, sale: &str, address: Subscriber) -> Result<bool, DoorError> {
    let doors = survey(client, sale).await?;
    if doors.visitors.is_some() {
        return Err(DoorError::Refused(format!(
            "{sale} counts visitors, and has no lots: block the address at your gateway"
        )));
    }
    if doors.older_doors > 0 {
        return Err(DoorError::Refused(format!(
            "a door of {sale} runs an earlier release, and would ignore the ban: upgrade it first"
        )));
    }
    set_ban(client, sale, address, true).await
}

/// Lifts a ban by staff. Returns whether the address had one.
///
/// # Errors
/// As [`read`].
pub async fn unban(client: &Client, sale: &str, address: Subscriber) -> Result<bool, DoorError> {
    let addresses = read(client, sale).await?.addresses;
    let is_banned = addresses.iter().any(|it| it.address == address && it.is_banned);
    Ok(is_banned && set_ban(client, sale, address, false).await?)
}

async fn set_ban(
    client: &Client,
    sale: &str,
    address: Subscriber,
    is_banned: bool,
) -> Result<bool, DoorError> {
    let no_room = || DoorError::Refused(format!("{sale} has no waiting room"));
    let (keys, name) = keys_of(client, sale).await?.zip(SaleName::new(sale)).ok_or_else(no_room)?;
    let item = AddressBanItem::new(name, keys.hash_of(address), keys.line_id(), is_banned);
    let outcome = client.ban_address(&item).await?;
    done(&outcome)?;
    Ok(matches!(outcome, LineOutcome::Done { changed: true, .. }))
}
