//! How a relay acquires its lease: it must be the only member of its group, and it must know which
//! events are stored.
//!
//! 1. The relay connects to the destination. If the destination does not answer, the relay does not
//!    join the group. It ends if the group belongs to another destination.
//! 2. If the group has another member, the relay waits. A group divides its events among its
//!    members. A relay with only a part of them could publish nothing, because it must publish all
//!    events in order.
//! 3. The relay moves the group to the last event that the destination has stored. So events that
//!    are not stored are delivered again, and stored events are not.
//! 4. The relay joins the group, and asks the destination again for the last stored event. From now
//!    on, only this relay publishes.
//!
//! If another consumer uses the same group by mistake, it takes events away from the relay. So a
//! working relay starts again when another member joins ([`crate::session`]), and a waiting relay
//! compares the acknowledged events with the stored ones.
//!
//! In spite of the lease, two relays can publish at the same time: a suspended relay can resume
//! after its lease has ended. Then the destination refuses the messages of one of them. The lease
//! only makes this rare.

use std::time::Duration;

use sluice_client::consume::WINDOW_DEFAULT;
use sluice_client::{
    Client, ConsumeError, Consumer, ConsumerBuilder, EventKind, Group, GroupOutcome, GroupSettings,
    Start,
};
use sluice_connector_base::{for_connector, with_jitter};
use tokio::time::sleep;

use crate::destination::Destination;
use crate::error::RelayError;
use crate::lease_binding::RelayBinding;
use crate::notice::RelayNotice;

/// How often a waiting relay checks whether the group is free. A random time of up to the same
/// length is added.
pub(crate) const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// The session timeout in milliseconds. After a crash, or a pause of this length, another relay
/// takes over.
const SESSION_MS: u32 = 3_000;

/// The lease of a working relay: its membership in the group, and its starting position.
#[derive(Debug)]
pub(crate) struct RelayLease {
    pub(crate) consumer: Consumer,
    /// The epoch of the group in which this relay is the only member.
    pub(crate) epoch: u64,
    /// All events up to this sequence are stored.
    pub(crate) stored_upto: u64,
    /// Whether the destination has no events, so that the position comes from the group.
    pub(crate) is_empty: bool,
}

/// Waits until the group has no other member, moves it to the last stored event, and joins it.
pub(crate) async fn acquire_lease(
    client: &Client,
    name: &str,
    destination: &mut impl Destination,
    binding: &mut RelayBinding,
    on_notice: &mut impl FnMut(RelayNotice<'_>),
) -> Result<RelayLease, RelayError> {
    binding.check_name(destination.identity()).await?;
    destination.stand_by().await?;
    if let Some(group) = wait_for_free_group(client, name, destination, binding, on_notice).await? {
        let stored = resume(destination, name, &group, binding).await?;
        seek_to_last_stored(client, name, &group, stored, on_notice).await?;
    }
    let consumer = join_group(client, name, destination.outstanding_max()).await?;
    let epoch = consumer.epoch();
    match read_start_position(client, name, destination, binding).await {
        Ok((after, is_empty)) => {
            let is_new = binding.take_is_new();
            binding.report_loss(destination.take_loss().filter(|_| !is_new), on_notice).await;
            on_notice(RelayNotice::Started { after, is_empty });
            Ok(RelayLease { consumer, epoch, stored_upto: after, is_empty })
        }
        Err(error) => {
            // Leave at once, so that other relays do not have to wait for the session timeout.
            let _ = consumer.close().await;
            Err(error)
        }
    }
}

/// Joins the group, and creates it if it is missing.
pub(crate) async fn join_group(
    client: &Client,
    name: &str,
    outstanding_max: usize,
) -> Result<Consumer, ConsumeError> {
    let window = outstanding_max.max(WINDOW_DEFAULT).saturating_mul(2);
    for_connector(relay_consumer(client, name), window).open().await
}

/// The settings of a relay's group.
pub(crate) fn relay_consumer(client: &Client, name: &str) -> ConsumerBuilder {
    // The group has no limit of attempts, so that no outage makes an event a dead letter.
    let settings = GroupSettings {
        attempts_max: 0,
        session_timeout_ms: SESSION_MS,
        ..GroupSettings::default()
    };
    client.consume(name).start(Start::Beginning).settings(settings).hold_gaps()
}

/// Returns the group that this relay has joined, unless it has another member.
pub(crate) async fn read_own_group(client: &Client, name: &str) -> Result<Group, RelayError> {
    let unknown_group = || ConsumeError::UnknownGroup { name: name.to_owned() };
    let group = client.group(name).await?.ok_or_else(unknown_group)?;
    if group.members > 1 {
        return Err(RelayError::OtherRelayActive);
    }
    Ok(group)
}

/// Waits until the group has no members, and returns it. Returns `None` if the group does not
/// exist.
async fn wait_for_free_group(
    client: &Client,
    name: &str,
    destination: &mut impl Destination,
    binding: &mut RelayBinding,
    on_notice: &mut impl FnMut(RelayNotice<'_>),
) -> Result<Option<Group>, RelayError> {
    let mut has_reported_standby = false;
    loop {
        // A destination that is new to the group has lost nothing.
        let is_first = binding.claim(destination.identity(), on_notice).await?;
        binding.report_loss(destination.take_loss().filter(|_| !is_first), on_notice).await;
        let group = client.group(name).await?;
        if group.is_some_and(|group| group.is_pool) {
            return Err(ConsumeError::IsPool { name: name.to_owned() }.into());
        }
        let Some(group) = group.filter(|group| group.members > 0) else { return Ok(group) };
        if !has_reported_standby {
            on_notice(RelayNotice::Standby);
            has_reported_standby = true;
        }
        check_unfiltered(name, &group.settings)?;
        // A relay acknowledges only stored events. This code reads the group's cursor first and
        // asks the destination afterwards. So the destination must have all events up to this
        // cursor.
        if let Some(stored) = destination.stand_by().await?.filter(|stored| *stored < group.cursor)
        {
            let acknowledged = group.cursor;
            let group = name.to_owned();
            return Err(RelayError::AcknowledgedButNotStored { group, acknowledged, stored });
        }
        sleep(with_jitter(POLL_INTERVAL)).await;
    }
}

/// Returns the last stored sequence. Only a group that has made progress may change the kinds,
/// because the relay of another group may still publish there.
async fn resume(
    destination: &mut impl Destination,
    name: &str,
    group: &Group,
    binding: &RelayBinding,
) -> Result<Option<u64>, RelayError> {
    let stored = destination.resume().await?;
    let is_new = group.cursor == 0 || binding.is_new();
    if is_new && stored > Some(0) && destination.has_other_kinds() {
        let message = format!(
            "a relay with other --kinds has published to this stream or topic, and group {name} \
             has published nothing. Two such relays would skip each other's events. Choose \
             another --stream or --topic. Or, to change the kinds from now on, use the group of \
             that relay without moving it back"
        );
        return Err(RelayError::OtherDestination { message });
    }
    Ok(stored)
}

/// Moves the group to the last event that the destination has stored.
#[deny(clippy::wildcard_enum_match_arm, reason = "a new outcome needs a decision")]
async fn seek_to_last_stored(
    client: &Client,
    name: &str,
    group: &Group,
    stored: Option<u64>,
    on_notice: &mut impl FnMut(RelayNotice<'_>),
) -> Result<(), RelayError> {
    check_unfiltered(name, &group.settings)?;
    // The group must be moved even if `group.cursor` is already at the target. `group.cursor` is
    // only the lowest cursor of all partitions, and the others may be beyond the target.
    let to = stored.unwrap_or(group.cursor);
    let last = client.stream_bounds().await?.last;
    if to > last {
        return Err(RelayError::DestinationAhead { stored: to, last });
    }
    match client.seek_group(name, to).await? {
        GroupOutcome::Done { .. } if group.cursor > to => {
            on_notice(RelayNotice::MovedBack { from: group.cursor, to });
        }
        GroupOutcome::Invalid(invalid) => {
            return Err(ConsumeError::InvalidGroupSettings(invalid).into());
        }
        // If the group was removed in the meantime, it is created again when the relay joins.
        GroupOutcome::Done { .. } | GroupOutcome::UnknownGroup { .. } => {}
        _ => {}
    }
    Ok(())
}

/// Checks that this relay is the only member of the group. Returns the sequence after which it
/// publishes, and whether the destination is empty.
async fn read_start_position(
    client: &Client,
    name: &str,
    destination: &mut impl Destination,
    binding: &mut RelayBinding,
) -> Result<(u64, bool), RelayError> {
    let group = read_own_group(client, name).await?;
    let stored = resume(destination, name, &group, binding).await?;
    binding.confirm(destination.identity()).await?;
    let after = stored.unwrap_or(group.cursor);
    // This code asks the destination first and the servers afterwards. So the servers must have
    // every event that the destination has reported.
    let last = client.stream_bounds().await?.last;
    if after > last {
        return Err(RelayError::DestinationAhead { stored: after, last });
    }
    Ok((after, stored.is_none()))
}

/// Returns an error if the group does not receive all events.
pub(crate) fn check_unfiltered(name: &str, settings: &GroupSettings) -> Result<(), RelayError> {
    let has_all_kinds = settings.selected_kinds() == EventKind::all_bits();
    let has_all_products = settings.products.iter().all(|product| product.0 == 0);
    if has_all_kinds && has_all_products {
        return Ok(());
    }
    Err(RelayError::FilteredGroup { group: name.to_owned() })
}
