//! The rules for a drop that has a list of waiting carts, and has not ended.

use sluice_protocol::drops::{NEVER, SLOT_SERIES_MAX};

use crate::catalogue::DropCatalogue;
use crate::problems::{ProblemSeverity, ReadinessRule};

/// An estimate of the memory for a waiting cart with its names and one key.
const CART_BYTES: u64 = 250;

pub(super) const LIST_RULES: &[ReadinessRule<DropCatalogue>] = &[
    ReadinessRule {
        severity: ProblemSeverity::Hint,
        code: "raffle_before_room",
        message: "The raffle comes before the waiting room, so visitors get only the units that no \
            entrant wants. Tell them to enter the raffle, or leave one of the two out.",
        applies: |drop| drop.has_raffle() && drop.terms.room.is_some(),
    },
    ReadinessRule {
        severity: ProblemSeverity::Error,
        code: "offers_unread",
        message: "No order system learns of the offers to waiting carts, so they will expire. \
            Start a consumer whose group has the kind `joined`.",
        applies: |drop| drop.groups.is_some() && !drop.tells_of_offers(),
    },
    ReadinessRule {
        severity: ProblemSeverity::Hint,
        code: "list_above_memory",
        message: "The waiting list may be full before it has its size, because lists get only \
            half of the ledger's memory. Lower the size, or give each node more memory.",
        applies: |drop| {
            let coming = u64::from(drop.terms.added.list.size.saturating_sub(drop.waiting_carts));
            drop.ledger_room_bytes.is_some_and(|room| coming * CART_BYTES > room / 2)
        },
    },
    ReadinessRule {
        severity: ProblemSeverity::Hint,
        code: "raffle_never_ends",
        message: "The drop has no end, so the losers of its raffle are never told. Give it one.",
        applies: |drop| drop.has_raffle() && drop.round().is_some_and(|it| it.closes_ms == NEVER),
    },
    ReadinessRule {
        severity: ProblemSeverity::Hint,
        code: "raffle_shortened",
        message: "The raffle of a slot cannot open until the slot before it has ended. End the \
            slots earlier, or open the raffle later.",
        applies: |drop| {
            let rounds = || drop.terms.calendar.rounds_from(drop.now_ms);
            rounds().zip(rounds().skip(1)).take(SLOT_SERIES_MAX).any(|(round, next)| {
                next.opens_ms.saturating_sub(round.closes_ms) < drop.terms.added.list.opens_lead_ms
            })
        },
    },
    ReadinessRule {
        severity: ProblemSeverity::Hint,
        code: "raffle_unproven",
        message: "The raffle is random, but outsiders cannot verify it. To prove it, set `beacon` \
            in the file before the raffle closes.",
        applies: |drop| {
            let closed = drop.list_draw.as_ref().filter(|draw| draw.root.is_some());
            let has_missed = closed.is_some_and(|draw| draw.settings.announcement.beacon.is_none());
            drop.has_raffle() && (drop.terms.added.list.beacon.is_none() || has_missed)
        },
    },
];
