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

/// The switch of a mutant. It is one line of its own, and reads like an arm of a `match`. If the
/// mutant is on, the line runs a statement, or replaces the value of a variable, which needs no
/// `mut`. A condition is optional:
///
/// ```text
/// mutant!(PathNotSynced => return Ok(()));
/// mutant!(HalfBasket if item > 0 => self.take(first_items));
/// mutant!(TermsReset => let kept = 0);
/// ```
///
/// The code around a switch is correct without it. A build without the feature `failpoints` shows
/// this, because there the line compiles to nothing.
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

macro_rules! mutants {
    ($($(#[doc = $doc:literal])+ $mutant:ident = $name:literal;)*) => {
        /// A known bug that tests can switch on. Bugs of other crates are listed here too, so that
        /// there is one list.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub enum Mutant { $($(#[doc = $doc])+ $mutant,)* }

        /// Without the feature `failpoints`, there are no mutants.
        #[cfg(not(feature = "failpoints"))]
        pub const MUTANTS: &[(Mutant, &str, &str)] = &[];

        /// Each mutant with its name and its description.
        #[cfg(feature = "failpoints")]
        pub const MUTANTS: &[(Mutant, &str, &str)] =
            &[$((Mutant::$mutant, $name, concat!($($doc),+)),)*];
    };
}

mutants! {
    /// The replica treats a log step as durable when it is issued, so answers leave before the
    /// sync.
    AnswerAtAppend = "answer_at_append";
    /// The log thread reports a step as durable before it writes it.
    ReportBeforeWrite = "report_before_write";
    /// The sync mark is never moved forward.
    SyncMarkNeverWritten = "sync_mark_never_written";
    /// Expired holds are not swept before a request is refused, so too few units are sold.
    RefuseBeforeSweep = "refuse_before_sweep";
    /// The token of a reservation that the ledger refused is not returned to the gate, so too few
    /// units are sold.
    TokenNotReturned = "token_not_returned";
    /// Units that were taken without a token are not subtracted at the gate, so it admits requests
    /// for units that do not exist.
    TokenNotDebited = "token_not_debited";
    /// A retry is refused without the log, like a first attempt, so its refusal is not remembered.
    RetryAnsweredWithoutLog = "retry_answered_without_log";
    /// The applied index is published before the product states.
    IndexBeforeProductStates = "index_before_product_states";
    /// A request is refused because other requests in flight hold the tokens.
    GateRefuses = "gate_refuses";
    /// Units keep returning although requests wait long, so these requests queue for them.
    ReturnsNeverPause = "returns_never_pause";
    /// The user's units still count towards the limit after a hold has ended.
    LimitNotReleased = "limit_not_released";
    /// The log is compacted up to the newest snapshot instead of the older one.
    CompactToNewest = "compact_to_newest";
    /// An id that is reused with other contents gets the outcome of the first request.
    IdConflictIgnored = "id_conflict_ignored";
    /// A hold keeps its units until it is swept, not until its deadline.
    HeldUntilSwept = "held_until_swept";
    /// A reservation can still be confirmed after the server has answered that it expired.
    ExpiredHoldConfirmed = "expired_hold_confirmed";
    /// An expiry is reported as final while a late confirm can still succeed.
    ExpiryAlwaysFinal = "expiry_always_final";
    /// A late confirm succeeds although the product forbids it.
    LateConfirmNotForbidden = "late_confirm_not_forbidden";
    /// A delayed copy of an earlier extension moves the deadline back.
    ExtensionShortens = "extension_shortens";
    /// The age of a hold counts from its last extension, so a buyer can keep a unit for ever.
    ExtensionRestartsAge = "extension_restarts_age";
    /// Two texts with the same hash share an outcome.
    TextsNotCompared = "texts_not_compared";
    /// Digits with leading zeros find a product that was created after names existed.
    PaddedNameIsNumber = "padded_name_is_number";
    /// The event of an ended hold lacks its texts.
    EventLosesTexts = "event_loses_texts";
    /// An expiry gets the trace of the buyer whose request has swept it.
    ExpiryHasTrace = "expiry_has_trace";
    /// A count does not subtract the sales since its moment, so units are sold twice.
    CountIgnoresSales = "count_ignores_sales";
    /// A delayed count replaces a newer one.
    OlderCountAccepted = "older_count_accepted";
    /// Units that return become free although the product has a shortfall.
    ShortfallNotPaid = "shortfall_not_paid";
    /// A confirm sells units that a count has not found.
    ConfirmBeyondCount = "confirm_beyond_count";
    /// The next page of a lookup starts one row too late.
    LookupSkipsRow = "lookup_skips_row";
    /// Cancelling an unknown id leaves no tombstone, so a later reservation with this id still
    /// succeeds.
    NoTombstone = "no_tombstone";
    /// The commands of an entry are executed, although its term is not the one in which it was
    /// proposed.
    EntryTermIgnored = "entry_term_ignored";
    /// Unfinished files of sled are not removed before sled opens the directory.
    SledLeftoversOpened = "sled_leftovers_opened";
    /// The stored settings of sled are not compared with the current ones.
    SettingsUnchecked = "settings_unchecked";
    /// The sync mark is not compared with the log when the log is opened.
    SyncMarkNotChecked = "sync_mark_not_checked";
    /// A refusal that was decided in the log is not remembered, so the same id can take units
    /// later.
    RefusalForgotten = "refusal_forgotten";
    /// A change of stock is not remembered, so a retry makes it a second time.
    RestockForgotten = "restock_forgotten";
    /// A net thread does not find an id that has an outcome.
    KnownIdNotFiltered = "known_id_not_filtered";
    /// Consumers do not receive a gap message for events that retention has deleted.
    EventGapHidden = "event_gap_hidden";
    /// A thread takes tokens from its own stripe only, so the last units cannot be sold.
    StripesNotSwept = "stripes_not_swept";
    /// If the clock of a proposer is set back, ledger time goes back too.
    TimeGoesBack = "time_goes_back";
    /// A new leader moves ledger time to its own system clock.
    OwnClockTrusted = "own_clock_trusted";
    /// A forgotten id is treated like a new one.
    ForgottenIdLooksUnused = "forgotten_id_looks_unused";
    /// Net threads refuse a forgotten id as if it were new.
    HorizonNotPublished = "horizon_not_published";
    /// Folded units no longer count towards the limit of their user.
    FoldReleasesLimit = "fold_releases_limit";
    /// A refusal can still be evicted after a cancel or a resolve has reported it.
    RefusalNotPinned = "refusal_not_pinned";
    /// A late confirm takes units of a retired product.
    RetiredProductSells = "retired_product_sells";
    /// Holds expire directly after an outage.
    NoGracePeriod = "no_grace_period";
    /// After an outage, ledger time continues where it had stopped.
    OutageNotCounted = "outage_not_counted";
    /// Answers leave the replica before the state that they rely on is published.
    AnswerBeforePublish = "answer_before_publish";
    /// A data directory gets its identity before its first snapshot.
    IdentityFirst = "identity_first";
    /// A request is refused without a ReadIndex, so "sold out" from a deposed leader may be stale.
    RefusalWithoutReadIndex = "refusal_without_read_index";
    /// All ReadIndex requests have the same identifier, so the response to an old one confirms a
    /// new one.
    ReadIndexReused = "read_index_reused";
    /// Votes and acknowledgements are sent before the sync that they depend on.
    AcknowledgeBeforeSync = "acknowledge_before_sync";
    /// The vote is not stored, so a node that restarts can vote twice in a term.
    VoteNotStored = "vote_not_stored";
    /// The gate opens before the first, empty entry of the new leader is applied.
    GateBeforeNoOp = "gate_before_no_op";
    /// Proposals are matched by index alone, so after a change of leader they get the answers of
    /// another entry.
    IndexWithoutTerm = "index_without_term";
    /// A deposed leader reports that its proposed requests were not done, although they may be
    /// committed.
    ProposedReportedAsNotDone = "proposed_reported_as_not_done";
    /// After a snapshot is loaded, the ledger does not find the ids of ended reservations.
    IdsNotInSnapshot = "ids_not_in_snapshot";
    /// A confirmed reservation keeps its deadline, so its units are released at the deadline.
    ConfirmedExpires = "confirmed_expires";
    /// A voter votes immediately after it has started.
    QuarantineSkipped = "quarantine_skipped";
    /// A node with a wiped disk is accepted as the node that it was before.
    WipedDiskAccepted = "wiped_disk_accepted";
    /// Messages of a node that has lost acknowledged entries are accepted.
    LostStateAccepted = "lost_state_accepted";
    /// Messages of peers reach Raft without a check.
    MessageUnchecked = "message_unchecked";
    /// A starting process sends its identity only to the members in its snapshot.
    NewMembersNotGreeted = "new_members_not_greeted";
    /// Messages of a removed node are accepted.
    RemovedAccepted = "removed_accepted";
    /// A failed sync is treated as successful.
    DiskFailureIgnored = "disk_failure_ignored";
    /// Directories are not synced after a rename, so a power failure may undo it.
    DirectoryNotSynced = "directory_not_synced";
    /// The parents of the data directory are not synced, so a power failure may remove the data
    /// directory.
    PathNotSynced = "path_not_synced";
    /// The order in which ids are forgotten depends on the hash key, so replicas differ although
    /// their answers agree.
    StateDiverges = "state_diverges";
    /// A node that does not lead answers reads from its own state without a ReadIndex.
    FollowerReadWithoutReadIndex = "follower_read_without_read_index";
    /// The leader answers a node's ReadIndex request with a ReadIndex that had started before the
    /// request arrived.
    ReadIndexJoinsStarted = "read_index_joins_started";
    /// A deposed leader keeps the reserve requests that wait for a check against its ledger, and
    /// treats them as reads.
    LedgerCheckTakenForRead = "ledger_check_taken_for_read";
    /// A delayed acknowledgement moves the cursor back.
    CursorGoesBack = "cursor_goes_back";
    /// An old acknowledgement is accepted, although the partition has another owner now or its
    /// cursor was moved.
    StaleEpochAccepted = "stale_epoch_accepted";
    /// A member keeps partitions that were assigned to another member.
    PartitionHasTwoOwners = "partition_has_two_owners";
    /// A dead letter is lost if the list of dead letters is full, or if its redelivery fails too.
    DeadLetterLost = "dead_letter_lost";
    /// The ledger remembers the answer `Queueing` for an id, although it only says that the order
    /// system lags.
    QueueingAnswerRemembered = "queueing_answer_remembered";
    /// Buyers get `Queueing` although the product is sold out.
    QueueingBeforeStock = "queueing_before_stock";
    /// A request that changes only some terms of a product, or some settings of a group, resets the
    /// others.
    TermsReset = "terms_reset";
    /// A consumer stores that it has processed an event, and crashes before it processes the event.
    /// This mutant changes no code of the server.
    CursorBeforeEffect = "cursor_before_effect";
    /// Delivery starts one event too late, so the first event after the acknowledged ones is
    /// skipped.
    FirstEventSkipped = "first_event_skipped";
    /// A new leader continues a pool after its greatest acknowledged sequence.
    PoolSkipsOpenEvents = "pool_skips_open_events";
    /// Events stay with a worker that has never received them.
    PoolStrandsLostDelivery = "pool_strands_lost_delivery";
    /// Retention deletes events that consumer groups still need.
    RetentionIgnoresGroups = "retention_ignores_groups";
    /// Events that are read from files are treated as later events.
    WrongColdBlock = "wrong_cold_block";
    /// Events that are newer than the recovered ledger stay in the files.
    EventsNotTruncated = "events_not_truncated";
    /// The last event of the recovered ledger is truncated too.
    EventsTruncatedTooFar = "events_truncated_too_far";
    /// The parents of the data directory are synced only by the process that creates it. If this
    /// process is killed first, a later power failure may remove the data directory.
    PathSyncedOnlyAtCreation = "path_synced_only_at_creation";
    /// An intact log is rejected if its oldest segment starts with a step without entries.
    FirstSegmentNeedsEntries = "first_segment_needs_entries";
    /// Retention can lower the retention mark, so dropped events count as missing after a restart.
    RetentionMarkLowered = "retention_mark_lowered";
    /// After a restart, missing events count as dropped, although other nodes still have them.
    MissingEventsTakenForDropped = "missing_events_taken_for_dropped";
    /// After a chunk of a received snapshot could not be written, the node ignores all further
    /// chunks of this snapshot.
    ChunkFailureIgnored = "chunk_failure_ignored";
    /// A node panics if retention drops missing events while the node fetches them.
    FetchIgnoresRetention = "fetch_ignores_retention";
    /// Only the net threads check bans, so a request in flight passes a ban that precedes it.
    LedgerIgnoresBans = "ledger_ignores_bans";
    /// The retry of a banned user is refused, although its reservation exists.
    BanHidesOutcome = "ban_hides_outcome";
    /// The ledger ignores the end of a ban.
    BanNeverEnds = "ban_never_ends";
    /// Net threads still refuse a user after the ban was removed.
    BanRemovalNotPublished = "ban_removal_not_published";
    /// No sweep cancels the holds of a banned user.
    BanKeepsHolds = "ban_keeps_holds";
    /// A reservation can be confirmed although a ban cancels the holds of its user.
    RevokedHoldConfirmed = "revoked_hold_confirmed";
    /// The ledger does not refuse a retry without a valid ticket.
    LedgerIgnoresTickets = "ledger_ignores_tickets";
    /// A ticket with a wrong signature is accepted.
    SignatureUnchecked = "signature_unchecked";
    /// A ticket is accepted for another user.
    TicketUserUnchecked = "ticket_user_unchecked";
    /// A ticket for one reservation id is accepted with another id, so a copy buys again.
    TicketReservationUnchecked = "ticket_reservation_unchecked";
    /// A ticket is accepted after its latest use.
    TicketNeverExpires = "ticket_never_expires";
    /// A ticket with an unknown key is refused without a ReadIndex, although the key may exist.
    UnknownKeyWithoutReadIndex = "unknown_key_without_read_index";
    /// Adding a key removes the other keys, so tickets that were already issued are refused.
    NewKeyReplacesOld = "new_key_replaces_old";
    /// Net threads keep the old schedule, keys and rate limits after a sale has changed.
    SaleChangeNotPublished = "sale_change_not_published";
    /// A ban, a bad ticket or a rate limit is reported without a lookup of the id.
    RejectionHidesOutcome = "rejection_hides_outcome";
    /// Each net thread has its own bucket for a user, so more connections allow more requests.
    RateLimitPerThread = "rate_limit_per_thread";
    /// The rate limit for the whole sale is not enforced.
    SaleRateIgnored = "sale_rate_ignored";
    /// The ledger ignores the earlier opening of a tier.
    TierOpensLate = "tier_opens_late";
    /// A line issues tickets without regard to the stock.
    LineAdmitsTooMany = "line_admits_too_many";
    /// A line passes an applicant for whom it had no ticket.
    LineSkipsApplicant = "line_skips_applicant";
    /// The ticket of a line stays valid after a reservation.
    LineTicketReused = "line_ticket_reused";
    /// A line issues tickets while a consumer group lags too much.
    LineIgnoresLag = "line_ignores_lag";
    /// Waves and tickets run out during an outage, and while a consumer group lags.
    LineTimeNeverPauses = "line_time_never_pauses";
    /// If the rate of a line is the bottleneck, users with set-aside units wait for all others.
    LineRateIgnoresSetAside = "line_rate_ignores_set_aside";
    /// A line passes a user who waits for a held product when it admits users for other products.
    LineForgetsWaitingWish = "line_forgets_waiting_wish";
    /// A user can take the units of a product that a line has promised to another ticket.
    TicketTakesPromisedUnits = "ticket_takes_promised_units";
    /// The threshold of a new tier starts at the end of the line, so its first user sees no one
    /// ahead.
    NewTierStartsAtEnd = "new_tier_starts_at_end";
    /// A late confirm takes units that a line has promised to another user.
    LateConfirmTakesPromisedUnits = "late_confirm_takes_promised_units";
    /// Waves and tickets run out while the disk of the leader is nearly full.
    LineIgnoresFullDisk = "line_ignores_full_disk";
    /// A sale that is closed while only a tier may buy loses the time of its public opening.
    CloseForgetsOpening = "close_forgets_opening";
    /// A place that the line has passed can apply again.
    PassedPlaceAdmitted = "passed_place_admitted";
    /// After a change of its sale, a line announces the old start until its next step.
    LineKeepsOldStart = "line_keeps_old_start";
    /// A join enters the early list after its root was published.
    EarlyListNeverCloses = "early_list_never_closes";
    /// The value of the beacon can change after the draw, which changes all positions.
    BeaconValueAfterDraw = "beacon_value_after_draw";
    /// A line publishes its ordering key before the start.
    OrderingKeyPublishedEarly = "ordering_key_published_early";
    /// A user can present the place of another user.
    PlaceUserUnchecked = "place_user_unchecked";
    /// The signature of a place is not checked.
    PlaceSignatureUnchecked = "place_signature_unchecked";
    /// The ledger applies the product's per-user limit instead of the tier's.
    TierLimitIgnored = "tier_limit_ignored";
    /// A reservation does not take its tier's own units first.
    TierTakesPublicUnitsFirst = "tier_takes_public_units_first";
    /// Set-aside units go to all users when their hold ends, although their time has not passed.
    TierUnitsNotReturned = "tier_units_not_returned";
    /// The ledger sells set-aside units to users of any tier.
    SetAsideUnitsSoldToAll = "set_aside_units_sold_to_all";
    /// A user gets `SoldOut` while set-aside units can still become available.
    SoldOutWhileSetAside = "sold_out_while_set_aside";
    /// The leader forgets that it refused an unmarked request, so a late copy takes units.
    UnmarkedRefusalForgotten = "unmarked_refusal_forgotten";
    /// An unmarked request is refused without the log while a copy of it is in flight.
    CopyInFlightIgnored = "copy_in_flight_ignored";
    /// A copy takes units after the leader has evicted the refusal of its request.
    EvictedCopyAdmitted = "evicted_copy_admitted";
    /// A new leader admits an unmarked request of any age, which the old leader may have refused.
    OldCopyAdmitted = "old_copy_admitted";
    /// The refusal of an unmarked request uses up its single-use ticket.
    TicketRefusalRemembered = "ticket_refusal_remembered";
    /// The leader evicts the refusals of fresh ids, so other fresh ids are too old.
    FreshRefusalEvicted = "fresh_refusal_evicted";
    /// A node ignores the refusals that a leader has handed over.
    HandOverIgnored = "hand_over_ignored";
    /// A leader continues to refuse unmarked requests after it has handed its refusals over.
    RefusesAfterHandOver = "refuses_after_hand_over";
    /// While ledger time is ahead of the clocks, new ids count as old.
    IdsAgeByLedgerTime = "ids_age_by_ledger_time";
    /// A basket takes the items before the first one that fails.
    HalfBasket = "half_basket";
    /// A refused change cancels the hold.
    ChangeLosesHold = "change_loses_hold";
    /// A late change replaces the lines of a newer one.
    OldChangeWins = "old_change_wins";
    /// The units of a return become free twice.
    ReturnCountedTwice = "return_counted_twice";
    /// Each product of a basket is checked alone against the limit of its sale.
    BasketSlipsLimit = "basket_slips_limit";
    /// A product takes no units of those on which it draws.
    DrawIgnored = "draw_ignored";
    /// A basket that must wait for the tokens of one product keeps those of the others.
    BasketKeepsTokens = "basket_keeps_tokens";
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

/// Switches a mutant on. Returns whether one with this name exists.
pub fn switch_on(name: &str) -> bool {
    switch(name, true)
}

/// Switches a mutant on or off, for all threads. Returns whether one with this name exists.
pub fn switch(name: &str, on: bool) -> bool {
    let mutant = MUTANTS.iter().find(|(_, mutant_name, _)| *mutant_name == name);
    mutant.is_some_and(|(mutant, ..)| {
        #[cfg(feature = "failpoints")]
        ENABLED[*mutant as usize].store(on, Ordering::Relaxed);
        #[cfg(not(feature = "failpoints"))]
        let _ = (mutant, on);
        true
    })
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

/// Whether this mutant is switched on.
#[inline(always)]
pub fn is_on(mutant: Mutant) -> bool {
    #[cfg(feature = "failpoints")]
    return ENABLED[mutant as usize].load(Ordering::Relaxed);
    #[cfg(not(feature = "failpoints"))]
    {
        let _ = mutant;
        false
    }
}
