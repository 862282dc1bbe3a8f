//! Fault injection for tests: stages in the processing of committed entries at which a test can end
//! the process, and known bugs (mutants) that a test can switch on. The mutants show which check
//! finds which bug (docs/internals/testing.md, "Bug bank").
//!
//! Without the feature `failpoints`, every function here is empty. Release builds do not have this
//! feature. Deliberately not here: the choice of what fails. The caller or a test makes it, and
//! this crate reads no environment variables.

#[cfg(feature = "failpoints")]
use std::sync::OnceLock;
#[cfg(feature = "failpoints")]
use std::sync::atomic::{AtomicBool, Ordering};

/// A stage in the processing of committed entries.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ApplyStage {
    /// The entries are committed, but none of them is applied yet.
    Committed,
    /// The entries are applied, but other threads cannot see the new state yet.
    Applied,
    /// The new state is published, but the requests in the entries are not answered yet.
    Published,
}

/// The switch of a mutant. It is one statement of its own, and reads like an arm of a `match`. If
/// the mutant is on, the switch runs a statement, or replaces the value of a variable, which needs
/// no `mut`. A condition is optional:
///
/// ```text
/// mutant!(DirectoryNotSynced => return Ok(()));
/// mutant!(TokenNotReturned if has_tokens => continue);
/// mutant!(TermsReset => let kept = 0);
/// ```
///
/// The code around a switch is correct without it. A build without the feature `failpoints` shows
/// this, because there the switch compiles to nothing.
#[cfg(feature = "failpoints")]
#[doc(hidden)]
#[macro_export]
macro_rules! mutant_switch {
    ($mutant:ident $(if $condition:expr)? => let $variable:ident = $wrong:expr) => {
        let is_on = $crate::fault::is_on($crate::fault::Mutant::$mutant) $(&& $condition)?;
        let $variable = if is_on { $wrong } else { $variable };
    };
    ($mutant:ident $(if $condition:expr)? => $wrong:expr) => {
        if $crate::fault::is_on($crate::fault::Mutant::$mutant) $(&& $condition)? {
            $wrong;
        }
    };
}

/// Without the feature `failpoints`, the switch of a mutant compiles to nothing.
#[cfg(not(feature = "failpoints"))]
#[doc(hidden)]
#[macro_export]
macro_rules! mutant_switch {
    ($($switch:tt)+) => {};
}

#[doc(inline)]
pub use mutant_switch as mutant;

/// Why a mutant is kept. A bug without such a reason gets a test, but no switch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum KeptBecause {
    /// Sluice once had this bug.
    Occurred,
    /// The systems that Sluice replaces are known for this error.
    Replaced,
    /// It shows that this checker, or this test (`program::module`), can find a bug.
    Proves(&'static str),
}

/// An entry in the list of mutants.
#[derive(Clone, Copy, Debug)]
pub struct ListedMutant {
    /// The name by which a test switches it on.
    pub name: &'static str,
    /// Why it is kept. There is at least one reason.
    pub reasons: &'static [KeptBecause],
}

macro_rules! mutants {
    ($($(#[doc = $doc:literal])+ $mutant:ident = $name:literal
        $(, $reason:ident $(($check:literal))?)+;)*) => {
        /// A known bug that tests can switch on. Bugs of other crates are listed here too, so that
        /// there is one list.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub enum Mutant { $($(#[doc = $doc])+ $mutant,)* }

        /// Without the feature `failpoints`, there are no mutants.
        #[cfg(not(feature = "failpoints"))]
        pub const MUTANTS: &[ListedMutant] = &[];

        /// All mutants, in the order of [`Mutant`].
        #[cfg(feature = "failpoints")]
        pub const MUTANTS: &[ListedMutant] = &[$(
            ListedMutant { name: $name, reasons: &[$(KeptBecause::$reason $(($check))?),+] },
        )*];
    };
}

mutants! {
    // Stock and reservations

    /// Expired holds are not swept before a request is refused, so too few units are sold.
    RefuseBeforeSweep = "refuse_before_sweep", Replaced, Proves("checkers::model");
    /// The user's units still count towards the limit after a hold has ended.
    LimitNotReleased = "limit_not_released", Replaced, Proves("limits");
    /// A reservation can still be confirmed after the server has answered that it expired.
    ExpiredHoldConfirmed = "expired_hold_confirmed", Replaced;
    /// A change of stock is not remembered, so a retry makes it a second time.
    RestockForgotten = "restock_forgotten", Replaced, Proves("replicas");
    /// A count does not subtract the sales since its moment, so units are sold twice.
    CountIgnoresSales = "count_ignores_sales", Replaced, Proves("ledger::text_model");
    /// Each product of a basket is checked alone against the limit of its sale.
    BasketSlipsLimit = "basket_slips_limit", Replaced;
    /// The limit of a drop counts what a user has bought in earlier drops.
    RoundKeepsBuyers = "round_keeps_buyers", Occurred;
    /// A command goes on to use a drop that it has just removed, so each replica aborts.
    ForgottenDropUsed = "forgotten_drop_used", Occurred;
    /// Held units do not count towards the quota of a drop.
    QuotaIgnoresHolds = "quota_ignores_holds", Proves("replicas");
    /// Each item of a cart meets a shared quota alone.
    SharedQuotaPerItem = "shared_quota_per_item", Proves("replicas");
    /// Other orders take the units that a drop keeps back.
    KeptUnitsSold = "kept_units_sold", Proves("replicas");
    /// A usual order takes units of a deal.
    DealWithoutAsking = "deal_without_asking", Proves("replicas");
    /// The gate has tokens for the free units beyond the quota of a drop.
    GateIgnoresQuota = "gate_ignores_quota", Proves("gate");
    /// A refusal can still be evicted after a cancel or a resolve has reported it.
    RefusalNotPinned = "refusal_not_pinned", Occurred;
    /// Buyers get `Queueing` although the product is sold out.
    QueueingBeforeStock = "queueing_before_stock", Occurred;
    /// A request that changes only some terms of a product, or some settings of a group, resets the
    /// others.
    TermsReset = "terms_reset", Occurred;
    /// A basket takes the items before the first one that fails.
    HalfBasket = "half_basket", Proves("ledger::checkout_model");
    /// The repeat of a folded order's request buys again.
    FoldedOrderSellsAgain = "folded_order_sells_again", Occurred;
    /// A late copy of a request undoes a newer cart.
    LateCopyUndoesCart = "late_copy_undoes_cart", Occurred;
    /// A cart that is refused loses its hold.
    RefusalEndsHold = "refused_cart_changed", Occurred;
    /// A payment buys whatever its cart holds now.
    PaymentBuysOtherGoods = "payment_buys_other_goods", Occurred, Proves("checkers::payments");
    /// A second payment for a cart is taken for a repeat of the first.
    SecondPaymentKept = "second_payment_kept", Occurred, Proves("checkers::payments");
    /// A refund leaves neither a record nor an event, so its payment can still buy.
    RefundForgotten = "refund_forgotten", Proves("checkers::payments");
    /// A cart that does not fit holds up the smaller ones.
    LargeCartBlocksList = "large_cart_blocks_list", Proves("comparison::drops");
    /// The offer of a cart is announced twice, so its shop charges the stored card twice.
    CartOfferedTwice = "cart_offered_twice", Proves("comparison::drops");
    /// A newcomer takes the units that an entry has freed, before the list is served.
    NewcomerPassesList = "newcomer_passes_list", Proves("comparison::drops");
    /// A late cart of a list gets units for which earlier visitors of the room wait.
    ListPassesVisitors = "list_passes_visitors", Proves("comparison::drops");
    /// The event of an ended hold lacks its texts.
    EventLosesTexts = "event_loses_texts", Proves("texts");
    /// The next page of a lookup starts one row too late.
    LookupSkipsRow = "lookup_skips_row", Proves("pages");
    /// If the clock of a proposer is set back, ledger time goes back too.
    TimeGoesBack = "time_goes_back", Proves("time");
    /// The order in which ids are forgotten depends on the hash key, so replicas differ although
    /// their answers agree.
    StateDiverges = "state_diverges", Proves("digests");

    // The gate and the net threads

    /// A request is refused because other requests in flight hold the tokens.
    GateRefuses = "gate_refuses", Replaced;
    /// The token of a reservation that the ledger refused is not returned to the gate, so too few
    /// units are sold.
    TokenNotReturned = "token_not_returned", Replaced, Proves("gate");
    /// Units keep returning although requests wait long, so these requests queue for them.
    ReturnsNeverPause = "returns_never_pause", Occurred;
    /// A retry is refused without the log, although an earlier attempt may still take units.
    RetryAnsweredWithoutLog = "retry_answered_without_log", Proves("linearizability");
    /// A request is refused without a ReadIndex, so "sold out" from a deposed leader may be stale.
    RefusalWithoutReadIndex = "refusal_without_read_index", Proves("linearizability");
    /// A ticket with a wrong signature is accepted.
    SignatureUnchecked = "signature_unchecked", Proves("tickets");
    /// The rate limit for the whole sale is not enforced.
    SaleRateIgnored = "sale_rate_ignored", Proves("rates");

    // Lines

    /// After a change of its sale, a line announces the old start until its next step.
    LineKeepsOldStart = "line_keeps_old_start", Occurred;
    /// If the rate of a line is the bottleneck, users with set-aside units wait for all others.
    LineRateIgnoresSetAside = "line_rate_ignores_set_aside", Occurred;
    /// The threshold of a new tier starts at the end of the line, so its first user sees no one
    /// ahead.
    NewTierStartsAtEnd = "new_tier_starts_at_end", Occurred;
    /// A late confirm takes units that a line has promised to another user.
    LateConfirmTakesPromisedUnits = "late_confirm_takes_promised_units", Occurred;
    /// Waves and tickets run out while the disk of the leader is nearly full.
    LineIgnoresFullDisk = "line_ignores_full_disk", Occurred;
    /// A sale that is closed while only a tier may buy loses the time of its public opening.
    CloseForgetsOpening = "close_forgets_opening", Occurred;
    /// A user can take the units of a product that a line has promised to another ticket.
    TicketTakesPromisedUnits = "ticket_takes_promised_units", Occurred;
    /// A cart grows in its turn with units that are promised to other tickets.
    TurnTakesPromisedUnits = "turn_takes_promised_units", Occurred;
    /// A place in a line is not checked, so it can be forged or copied.
    PlaceUnchecked = "place_unchecked", Proves("lines");

    // Replication

    /// The replica treats a log step as durable when it is issued, so answers leave before the
    /// sync.
    AnswerAtAppend = "answer_at_append", Replaced, Proves("quorum");
    /// A new leader moves ledger time to its own system clock.
    OwnClockTrusted = "own_clock_trusted", Occurred, Proves("true time");
    /// Proposals are matched by index alone. After a change of leader, they wait for an index that
    /// may never come, or get the answers of another entry.
    IndexWithoutTerm = "index_without_term", Occurred, Proves("liveness");
    /// A deposed leader keeps the reserve requests that wait for a check against its ledger, and
    /// treats them as reads.
    LedgerCheckTakenForRead = "ledger_check_taken_for_read", Occurred;
    /// Messages of peers reach Raft without a check.
    MessageUnchecked = "message_unchecked", Occurred;
    /// A starting process sends its identity only to the members in its snapshot.
    NewMembersNotGreeted = "new_members_not_greeted", Occurred;
    /// After a chunk of a received snapshot could not be written, the node ignores all further
    /// chunks of this snapshot.
    ChunkFailureIgnored = "chunk_failure_ignored", Occurred;
    /// The log is compacted up to the newest snapshot instead of the older one.
    CompactToNewest = "compact_to_newest", Occurred;
    /// Votes and acknowledgements are sent before the sync that they depend on.
    AcknowledgeBeforeSync = "acknowledge_before_sync", Proves("promise");
    /// A deposed leader reports that its proposed requests were not done, although they may be
    /// committed.
    ProposedReportedAsNotDone = "proposed_reported_as_not_done", Proves("finality");
    /// A voter votes immediately after it has started.
    QuarantineSkipped = "quarantine_skipped", Proves("quarantine");
    /// A node with a wiped disk is accepted as the node that it was before.
    WipedDiskAccepted = "wiped_disk_accepted", Proves("exclusion");
    /// The applied index is published before the product states.
    IndexBeforeProductStates = "index_before_product_states", Proves("nodes::publish_order");

    // Events and consumers

    /// A consumer stores that it has processed an event, and crashes before it processes the event.
    /// This mutant changes no code of the server.
    CursorBeforeEffect = "cursor_before_effect", Replaced;
    /// Events stay with a worker that has never received them.
    PoolStrandsLostDelivery = "pool_strands_lost_delivery", Replaced;
    /// Retention can lower the retention mark, so dropped events count as missing after a restart.
    RetentionMarkLowered = "retention_mark_lowered", Occurred, Proves("stream");
    /// A node panics if retention drops missing events while the node fetches them.
    FetchIgnoresRetention = "fetch_ignores_retention", Occurred;
    /// Delivery starts one event too late, so the first event after the acknowledged ones is
    /// skipped.
    FirstEventSkipped = "first_event_skipped", Proves("groups");

    // Storage

    /// The log thread reports a step as durable before it writes it.
    ReportBeforeWrite = "report_before_write", Replaced, Proves("failpoints::crashes");
    /// The parents of the data directory are synced only by the process that creates it. If this
    /// process is killed first, a later power failure may remove the data directory.
    PathSyncedOnlyAtCreation = "path_synced_only_at_creation", Occurred, Proves("disk");
    /// An intact log is rejected if its oldest segment starts with a step without entries.
    FirstSegmentNeedsEntries = "first_segment_needs_entries", Occurred;
    /// Directories are not synced after a rename, so a power failure may undo it.
    DirectoryNotSynced = "directory_not_synced", Proves("faults::power_loss");
    /// The sync mark is not compared with the log when the log is opened.
    SyncMarkNotChecked = "sync_mark_not_checked", Proves("storage::damaged_log");
    /// A data directory gets its identity before its first snapshot.
    IdentityFirst = "identity_first", Proves("failpoints::crashes");
}

#[cfg(feature = "failpoints")]
static STAGE_HOOK: OnceLock<fn(ApplyStage)> = OnceLock::new();

#[cfg(feature = "failpoints")]
static ENABLED: [AtomicBool; MUTANTS.len()] = [const { AtomicBool::new(false) }; MUTANTS.len()];

/// Sets the function that is called at each stage. Only the first call has an effect.
#[cfg(feature = "failpoints")]
pub fn set_stage_hook(hook: fn(ApplyStage)) {
    let _ = STAGE_HOOK.set(hook);
}

/// Switches a mutant on, for the rest of the process. Returns whether one with this name exists.
pub fn switch_on(name: &str) -> bool {
    let position = MUTANTS.iter().position(|mutant| mutant.name == name);
    #[cfg(feature = "failpoints")]
    if let Some(position) = position {
        ENABLED[position].store(true, Ordering::Relaxed);
    }
    position.is_some()
}

/// Reports that a stage is reached.
#[inline(always)]
pub fn reach_stage(stage: ApplyStage) {
    #[cfg(feature = "failpoints")]
    if let Some(hook) = STAGE_HOOK.get() {
        hook(stage);
    }
    #[cfg(not(feature = "failpoints"))]
    let _ = stage;
}

/// Whether this mutant is switched on. Only [`mutant!`] calls it.
#[cfg(feature = "failpoints")]
#[doc(hidden)]
#[inline(always)]
pub fn is_on(mutant: Mutant) -> bool {
    ENABLED[mutant as usize].load(Ordering::Relaxed)
}
