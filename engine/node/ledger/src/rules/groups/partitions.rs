//! Assigns the partitions of a group to its members.
//!
//! All replicas must compute the same assignment. So it depends only on the previous assignment,
//! the partition numbers, and the order in which the members joined. The partitions are distributed
//! as evenly as possible. The number of reassigned partitions is minimal, because a member can no
//! longer acknowledge events of a partition that it has lost.
//!
//! Deliberately not here: joining and leaving (`group`).

use std::cmp::Reverse;

use rkyv::{Archive, Deserialize, Serialize};
use sluice_protocol::event;

/// The number of partitions of a group.
pub(super) const PARTITION_COUNT: usize = event::PARTITIONS as usize;

/// The owner of an unassigned partition. No member has this id.
pub(super) const NO_OWNER: u64 = 0;

/// One partition of a group.
#[derive(Archive, Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq, Default)]
pub(super) struct GroupPartition {
    /// All events of the partition up to this sequence are acknowledged.
    pub(super) cursor: u64,
    /// The member that owns the partition, or [`NO_OWNER`].
    pub(super) owner: u64,
    /// The epoch at which the owner received the partition. Acknowledgements with an earlier epoch
    /// are refused, because the member sent them before it received the partition this time.
    pub(super) owned_since: u64,
}

/// A member of a group.
#[derive(Archive, Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct GroupMember {
    /// Chosen by the member. Never 0.
    pub(super) id: u64,
    /// The epoch at which the member joined.
    pub(super) joined_epoch: u64,
}

/// Assigns all partitions, if the group has members. The numbers of partitions differ by at most
/// one between members. Reassigned partitions get the epoch `epoch`.
pub(super) fn assign_partitions(
    partitions: &mut [GroupPartition; PARTITION_COUNT],
    members: &[GroupMember],
    epoch: u64,
) {
    let mut masks: Vec<u64> =
        members.iter().map(|member| partitions_of(partitions, member.id)).collect();
    let targets = target_counts(&masks);
    for (mask, target) in masks.iter_mut().zip(&targets) {
        while mask.count_ones() > *target {
            *mask &= !(1 << mask.ilog2());
        }
    }
    let mut unassigned = !masks.iter().fold(0, |all, mask| all | mask);
    let mut owners = [NO_OWNER; PARTITION_COUNT];
    for ((mask, target), member) in masks.iter_mut().zip(targets).zip(members) {
        while mask.count_ones() < target {
            let lowest = unassigned.isolate_lowest_one();
            unassigned &= !lowest;
            *mask |= lowest;
        }
        for number in partitions_in(*mask) {
            owners[number as usize] = member.id;
        }
    }
    for (partition, owner) in partitions.iter_mut().zip(owners) {
        if partition.owner != owner {
            partition.owner = owner;
            partition.owned_since = epoch;
        }
    }
}

/// The number of partitions that each member should have. `masks` are the current assignments. If
/// the partitions cannot be divided equally, some members get one partition more. These are the
/// members that have the most partitions now, and among equals those that joined first.
fn target_counts(masks: &[u64]) -> Vec<u32> {
    let count = masks.len().max(1);
    let mut members_by_count: Vec<usize> = (0..masks.len()).collect();
    members_by_count.sort_by_key(|number| Reverse(masks[*number].count_ones()));
    let mut targets = vec![(PARTITION_COUNT / count) as u32; masks.len()];
    for number in members_by_count.into_iter().take(PARTITION_COUNT % count) {
        targets[number] += 1;
    }
    targets
}

/// The partitions of a member as a bit mask.
pub(super) fn partitions_of(partitions: &[GroupPartition; PARTITION_COUNT], member: u64) -> u64 {
    let is_owner = |partition: &GroupPartition| member != NO_OWNER && partition.owner == member;
    partitions.iter().rev().fold(0, |mask, partition| mask << 1 | u64::from(is_owner(partition)))
}

/// The partition numbers in a bit mask, in ascending order.
pub(super) fn partitions_in(mut mask: u64) -> impl Iterator<Item = u32> {
    std::iter::from_fn(move || {
        if mask == 0 {
            return None;
        }
        let number = mask.trailing_zeros();
        mask &= mask - 1;
        Some(number)
    })
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "test helpers may panic, like the tests themselves")]

    use proptest::collection::vec;
    use proptest::prelude::*;

    use super::*;

    /// The smallest possible number of reassigned partitions. Each member can keep at most `share`
    /// partitions. In addition, `remainder` members can keep one partition more, if they have it.
    fn fewest_moves(counts: &[u32]) -> u32 {
        let (share, remainder) = (64 / counts.len() as u32, 64 % counts.len() as u32);
        let members_above_share = counts.iter().filter(|count| **count > share).count() as u32;
        64 - counts.iter().map(|count| *count.min(&share)).sum::<u32>()
            - members_above_share.min(remainder)
    }

    proptest! {
        #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::default() })]

        /// Each of `ids` is a member that joins, or that leaves if it has already joined.
        #[test]
        fn assignment_is_even_and_moves_as_few_partitions_as_possible(
            ids in vec(1..80_u64, 1..120),
        ) {
            let mut partitions = [GroupPartition::default(); PARTITION_COUNT];
            let mut members: Vec<GroupMember> = Vec::new();
            for (epoch, id) in (1..).zip(ids) {
                match members.iter().position(|member| member.id == id) {
                    Some(position) => drop(members.remove(position)),
                    None if members.len() == PARTITION_COUNT => continue,
                    None => members.push(GroupMember { id, joined_epoch: epoch }),
                }
                let before = partitions;
                assign_partitions(&mut partitions, &members, epoch);
                if members.is_empty() {
                    prop_assert!(partitions.iter().all(|partition| partition.owner == NO_OWNER));
                    continue;
                }
                let counts = |partitions: &[GroupPartition; PARTITION_COUNT]| -> Vec<u32> {
                    let masks = members.iter().map(|member| partitions_of(partitions, member.id));
                    masks.map(u64::count_ones).collect()
                };
                let (old_counts, new_counts) = (counts(&before), counts(&partitions));
                prop_assert_eq!(new_counts.iter().sum::<u32>(), 64, "each partition has an owner");
                let (fewest, most) = (new_counts.iter().min(), new_counts.iter().max());
                prop_assert!(most.unwrap() - fewest.unwrap() <= 1);
                let pairs = before.iter().zip(&partitions);
                let moved = pairs.clone().filter(|(old, new)| old.owner != new.owner);
                prop_assert_eq!(moved.clone().count() as u32, fewest_moves(&old_counts));
                prop_assert!(moved.clone().all(|(_, new)| new.owned_since == epoch));
                let mut kept = pairs.filter(|(old, new)| old.owner == new.owner);
                prop_assert!(kept.all(|(old, new)| old == new));
            }
        }
    }
}
