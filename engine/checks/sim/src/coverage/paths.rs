//! The faults and the rare situations that a campaign should contain.

macro_rules! paths {
    ($($(#[doc = $what:literal])+ $path:ident = $name:literal, $required:literal;)*) => {
        /// An event that should occur in some runs of a campaign.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub enum Path { $($(#[doc = $what])+ $path,)* }

        /// Each path, its name, and whether a campaign must contain it.
        pub const PATHS: &[(Path, &str, bool)] = &[$((Path::$path, $name, $required),)*];
    };
}

paths! {
    /// A process crashed.
    Crash = "fault: crash", true;
    /// A process crashed between two file operations of a store.
    CrashInStore = "fault: crash in a store", true;
    /// A crash or an I/O error ended a process while it opened or created its data directory.
    StartInterrupted = "fault: start interrupted", true;
    /// Several processes crashed at once.
    SeveralCrashed = "fault: several crash at once", true;
    /// A process was stopped cleanly.
    Stop = "fault: clean stop", true;
    /// All processes were restarted, one after the other.
    RollingRestart = "fault: rolling restart", true;
    /// A process was suspended.
    Pause = "fault: pause", true;
    /// A process ran several ticks at once.
    TickBurst = "fault: tick burst", true;
    /// Some hosts were separated from the others.
    Partition = "fault: partition", true;
    /// Messages arrived in one direction only.
    OneWay = "fault: one-way partition", true;
    /// A partition began and ended repeatedly.
    Flapping = "fault: flapping partition", true;
    /// The leader was separated from the others.
    LeaderSeparated = "fault: leader separated", true;
    /// A leader was suspended for long enough to elect another one. Messages that were sent to the
    /// old leader before its pause arrived only after the pause.
    StaleLeader = "fault: stale leader", true;
    /// Messages between hosts were lost, duplicated and delayed.
    BadPeerNetwork = "fault: bad peer network", true;
    /// The links of a host were slow.
    SlowLink = "fault: slow link", true;
    /// Requests and replies of clients were lost and delayed.
    BadClientNetwork = "fault: bad client network", true;
    /// A disk was slow.
    SlowDisk = "fault: slow disk", true;
    /// A write or a sync failed.
    DiskError = "fault: EIO", true;
    /// A disk was nearly full.
    DiskFull = "fault: ENOSPC", true;
    /// Snapshots could not be saved.
    SnapshotError = "fault: snapshot not saved", true;
    /// A system clock was changed.
    ClockJump = "fault: clock jump", true;
    /// Ledger time jumped to the time on which the voters agreed.
    TimeJumpToVoters = "outage: the voters agree on the time", true;
    /// Ledger time jumped to the clock of the leader.
    TimeJumpToLeaderClock = "outage: the leader uses its own clock", true;
    /// A clock ran too fast or too slow.
    ClockDrift = "fault: clock drift", true;
    /// Bits flipped on a disk.
    BitRot = "fault: corrupted disk", true;
    /// The content of a disk was deleted.
    DiskWiped = "fault: wiped disk", true;
    /// A disk was restored to an earlier state.
    DiskRolledBack = "fault: rolled back disk", true;
    /// A second process ran on a copy of a disk.
    DiskCloned = "fault: cloned disk", true;
    /// The syncs of a disk had no effect.
    IgnoredSync = "fault: ignored syncs", true;
    /// The nemesis requested a snapshot.
    SnapshotRequested = "snapshot requested", true;

    /// A message was lost at random.
    MessageLost = "message lost", true;
    /// A message arrived twice.
    MessageDuplicated = "message duplicated", true;
    /// A message was delayed for so long that later messages could overtake it.
    MessageReordered = "message reordered", true;
    /// A crash lost a part of the unsynced data.
    UnsyncedWritesLost = "unsynced writes lost", true;
    /// Several waiting log steps were written as one.
    LogStepsMerged = "log steps merged", true;

    /// Events were delivered to a member.
    EventsDelivered = "events delivered", true;
    /// An event was delivered again after a failed delivery.
    DeliveryRetried = "failed delivery repeated", true;
    /// A dead letter was delivered again.
    DeadLetterRedriven = "dead letter delivered again", true;
    /// A member got the answer that events are no longer retained.
    GapReported = "gap reported to a member", true;
    /// A member learned that partitions had moved.
    EpochChanged = "new epoch reported to a member", true;
    /// A member could not write to its group's `EffectTable`, because a member with a later epoch
    /// had already written to it.
    ConsumerFenced = "member rejected because of a later epoch", true;
    /// A member was suspended for longer than its session timeout.
    ConsumerPaused = "member silent beyond its session timeout", true;
    /// A member crashed.
    ConsumerDied = "member crashed", true;
    /// A worker acknowledged a pending event of a pool.
    PoolEventAcked = "event of a pool acknowledged", true;
    /// Retention deleted events.
    EventsDropped = "events deleted by retention", true;
    /// Events were missing in the files of a node at its start.
    EventsMissing = "events missing on a node", true;
    /// A node stored events that it had fetched from another node.
    EventsFetched = "events fetched from another node", true;
    /// Older events were read from files.
    EventsReadFromFiles = "events read from files", true;
    /// A frontend needed events that were missing in the node's files.
    EventsMissingInRead = "events missing in files during a read", true;

    /// A leader was elected.
    LeaderElected = "leader elected", true;
    /// A node lost its leadership while requests were in flight.
    LeadershipLostUnderLoad = "leader change with requests in flight", true;
    /// A node applied its own proposal after it had lost its leadership.
    LateCommit = "late commit after a leader change", true;
    /// Entries of a log were replaced.
    LogTruncated = "conflicting suffix truncated", true;
    /// A node lost its leadership while requests were deferred, for example because they waited for
    /// a ReadIndex.
    ReadIndexAcrossTerms = "ReadIndex across a term change", true;
    /// A snapshot was saved.
    SnapshotSaved = "snapshot saved", true;
    /// A snapshot was installed.
    SnapshotInstalled = "snapshot installed", true;
    /// A snapshot was installed while requests were in flight.
    SnapshotInstalledUnderLoad = "snapshot install under load", true;
    /// A chunk of a snapshot was read for a peer.
    ChunkSent = "snapshot chunk sent", true;
    /// A replica wanted to send a chunk of a snapshot that no longer existed.
    ChunkMissing = "snapshot chunk missing", false;
    /// A node that was not the leader answered a read.
    FollowerRead = "read answered by a follower", true;
    /// A follower repeated a ReadIndex request, because the leader had not answered in time.
    ReadIndexRepeated = "ReadIndex request repeated", true;
    /// The leader changed while a follower waited for a ReadIndex.
    ReadIndexRedirected = "ReadIndex request sent to a new leader", true;
    /// A replica compared its digest with that of another one.
    DigestsCompared = "digests compared", true;
    /// A client gave the attempt of a hold up while it was in flight.
    GivenUpInFlight = "attempt given up in flight", true;
    /// A reply arrived after the client had stopped waiting for it.
    LateReply = "reply after the client's timeout", true;
    /// A client followed a hint to the leader.
    HintFollowed = "hint to the leader followed", true;

    /// A request was refused before the opening time of its offer.
    SaleNotOpen = "sale: not open", true;
    /// A request was refused after the closing time of its offer.
    SaleClosed = "sale: closed", true;
    /// A client read a page of sales.
    SalesListed = "sale: sales listed", true;
    /// A client read the products of a sale.
    SaleProductsListed = "sale: products listed", true;
    /// A request found the bucket of its user empty.
    UserLimited = "rate: user limited", true;
    /// A request found the bucket of its drop empty.
    SaleLimited = "rate: sale limited", true;
    /// A user with an empty bucket got the outcome of an earlier request.
    OutcomeDespiteLimit = "rate: outcome for a limited user", true;
    /// A request with a ticket got units.
    TicketAccepted = "ticket: accepted", true;
    /// A ticket was accepted after its drop had got a newer key.
    OldKeyAccepted = "ticket: accepted with an older key", true;
    /// A request with an expired ticket got the outcome of an earlier request.
    OutcomeDespiteExpiry = "ticket: outcome after its expiry", true;
    /// A log entry refused a ticket.
    BadTicketLogged = "ticket: refused by the log", true;
    /// A request had no ticket, although its drop required one.
    TicketMissing = "ticket: missing", true;
    /// A ticket was malformed.
    TicketMalformed = "ticket: malformed", true;
    /// A ticket named another drop. A hold ignores such a ticket, so it counts as missing.
    TicketWrongSale = "ticket: wrong sale", false;
    /// A ticket named another user.
    TicketWrongUser = "ticket: wrong user", true;
    /// A ticket named another id.
    TicketWrongReservation = "ticket: wrong reservation", true;
    /// A ticket came before its earliest use.
    TicketTooEarly = "ticket: too early", true;
    /// A ticket came after its latest use.
    TicketExpired = "ticket: expired", true;
    /// The drop did not have the key of a ticket.
    TicketUnknownKey = "ticket: unknown key", true;
    /// A ticket was forged.
    TicketBadSignature = "ticket: bad signature", true;
    /// A banned user was refused without a log entry.
    BanUnlogged = "ban: refused without the log", true;
    /// A log entry refused a banned user.
    BanLogged = "ban: refused by the log", true;
    /// A banned user got the outcome of an earlier request.
    OutcomeDespiteBan = "ban: outcome for a banned user", true;
    /// A request found that a ban had cancelled a hold.
    HoldCancelledByBan = "ban: hold cancelled", true;
    /// A payment was refunded because of a ban.
    BannedPaymentRefunded = "ban: payment refunded", true;
    /// A user got units after a ban without an end was removed.
    HeldAfterUnban = "ban: held after its removal", true;
    /// A user got units after the end of a ban.
    HeldAfterBanEnd = "ban: held after its end", true;
    /// A client read a page of bans.
    BansListed = "ban: bans listed", true;
    /// A tier got units before the product had opened for other users.
    TierHeldEarly = "tier: held early", true;
    /// A user reached the limit of a tier.
    TierLimitReached = "tier: own limit reached", true;
    /// A user got units that were set aside for the tier.
    SetAsideTaken = "tier: set-aside units taken", true;
    /// A request was refused only because free units were set aside for other tiers.
    SetAsideRefused = "tier: refused because of set-aside units", true;
    /// A sealed product was not sold out only because units were set aside.
    OnlySetAsideLeft = "tier: sealed, only set-aside units left", true;
    /// A client read the tiers of a product. Only stored logs give a product tiers of its own.
    TiersListed = "tier: tiers listed", false;

    /// A user entered the early list of a line.
    JoinedEarly = "line: joined early", true;
    /// A user joined a line after its early list had closed.
    JoinedLate = "line: joined late", true;
    /// An early user got a ticket, and the draw had used a beacon.
    AdmittedWithBeacon = "line: admitted after a draw with a beacon", true;
    /// A user got a ticket from another leader than the place.
    AdmittedByNextLeader = "line: admitted by a later leader", true;
    /// A node refused a forged, copied or outdated place.
    PlaceRefused = "line: place refused", true;
    /// A user waited while a consumer group lagged.
    LinePaused = "line: paused", true;
    /// A user waited while all units were held or promised.
    LineAllTaken = "line: all units taken", true;
    /// A user has got a ticket for named products.
    WishGranted = "line: wish granted", true;
    /// A user has waited for a product whose units were held or promised.
    WishWaited = "line: wish waited", true;
    /// A user has given a ticket or a wish back.
    LineLeft = "line: left", true;
    /// A ticket was bound to a user.
    TicketBound = "line: ticket bound", true;
    /// A place has moved to another user.
    PlaceMoved = "line: place moved", true;
    /// A user sent a ticket that the line no longer had.
    TicketNotAdmitted = "line: ticket used or withdrawn", true;
    /// A user requested more units than the line had promised.
    TicketTooManyUnits = "line: too many units", true;

    /// A request that names its product got units.
    HeldByName = "text: held by name", true;
    /// A request got units of a product that had taken the name of a retired one.
    HeldByReusedName = "text: held by a reused name", true;
    /// A cancel found that its id belongs to another text.
    OtherText = "text: id of another text", true;
    /// Events were delivered with their texts.
    TextsDelivered = "text: delivered", true;
    /// An event was delivered with the trace of its request.
    TraceDelivered = "trace: delivered", true;
    /// A count named its moment.
    CountWithMoment = "count: with a moment", true;
    /// A count was refused because of its moment.
    BadMoment = "count: bad moment", true;
    /// A repeated count got its first outcome.
    CountRepeated = "count: repeated", true;
    /// A payment found that a count had not found its units.
    PaidBeyondCount = "count: payment refunded", true;
    /// A lookup continued with a cursor.
    LaterPage = "lookup: later page", true;

    /// Only a later item of a cart was refused, without a log entry.
    LaterItemUnlogged = "cart: later item refused without the log", true;
    /// A hold was sent again with the tag that its cart has.
    TagLearned = "cart: tag learned", true;
    /// A new cart was refused without a log entry.
    NewCartUnlogged = "cart: new one refused without the log", true;
    /// A cart that has had a hold was refused without a log entry.
    KnownCartUnlogged = "cart: known one refused without the log", true;
    /// A cart has got a new hold in a round of a drop.
    CartHeldInDrop = "drop: cart held", true;
    /// The cart of a member has got one before the start of a slot.
    CartHeldInPresale = "drop: cart held in presale", true;
    /// The cart of a tester has got one.
    CartHeldInTrial = "drop: cart held in trial", true;
    /// A cart has got one with the ticket of a drop's waiting room.
    CartHeldInRoom = "drop: cart held after the waiting room", true;
    /// A cart has got other units in its turn, without a ticket.
    CartHeldInTurn = "drop: cart held in a turn", true;
    /// The hold of a cart in a drop has got other items or another user.
    CartChangedInDrop = "drop: cart changed", true;
    /// A cart in a drop was sold.
    CartPaidInDrop = "drop: cart paid", true;
    /// A late copy has arrived after a newer request for its cart.
    CartCopyOutdated = "drop: cart outdated by a later edit", true;
    /// A request to hold a cart has found it paid.
    CartSentAfterPayment = "drop: cart sent after its payment", true;
    /// A request for a cart has found the order that a catch-up had taken over.
    CartFromList = "drop: cart known after a restore", true;
    /// A cart has asked for a deal, and has got it.
    CartGotDeal = "drop: cart got the deal that it asked for", true;
    /// A cart has entered a raffle.
    CartInRaffle = "drop: cart waits for the draw", true;
    /// A cart waits after the draw.
    CartInList = "drop: cart waits for units", true;
    /// A repeated entry has found the hold of its cart.
    CartFoundOffer = "drop: cart found its offer", true;
    /// A shared quota has refused a cart.
    CartMetSharedQuota = "drop: cart refused by a shared quota", true;
    /// A round has kept its units from a cart.
    CartMetKeptUnits = "drop: cart refused by kept units", true;
    /// The quota of a round has refused a cart.
    CartMetQuota = "drop: cart refused by a quota", true;
    /// A limit of a round or of a period has refused a cart.
    CartMetLimit = "drop: cart refused by a limit", true;
    /// The limit of unpaid holds has refused a cart.
    CartMetUnpaidHolds = "drop: cart refused by unpaid holds", true;
    /// The pause of a drop has refused a cart.
    CartMetPause = "drop: cart refused by a pause", true;
    /// A hold has ended with its drop or its trial.
    HoldCalledOff = "drop: hold called off", true;
    /// A client read the draws of a product.
    DrawsListed = "bundle: draws listed", true;

    /// A restored cluster took over an order.
    OrderTakenOver = "restore: order taken over", true;

    /// A learner was added.
    LearnerAdded = "learner added", true;
    /// A learner became a voter.
    LearnerPromoted = "learner promoted", true;
    /// A learner became a voter while requests were in flight.
    PromotedUnderLoad = "learner promoted under load", true;
    /// A node was removed.
    NodeRemoved = "node removed", true;
    /// A voter was replaced.
    VoterReplaced = "voter replaced", true;
    /// A change of the membership was refused.
    ChangeRefused = "membership change refused", true;
    /// The leadership was transferred.
    LeadershipTransferred = "leadership transferred", true;
    /// A node received a vote request shortly after its start.
    VoteRequestInQuarantine = "vote requested from a node that just started", true;

    /// A disk was rejected.
    DiskRefused = "disk rejected", true;
    /// A node started from an older snapshot, because the newest one was damaged.
    OlderSnapshot = "older snapshot used", true;
    /// A process was refused because it belongs to another cluster.
    RefusedOtherCluster = "refused: other cluster", false;
    /// A process was refused because its data directory has another incarnation than the one that
    /// the other nodes know.
    RefusedIncarnation = "refused: other incarnation", true;
    /// A process was refused because the others know a later process of this node.
    RefusedSuperseded = "refused: superseded", true;
    /// A process was refused because its disk has lost acknowledged data.
    RefusedLostState = "refused: lost data", true;
    /// A process stopped because it had applied an entry that its cluster no longer has.
    Contradicted = "stopped: contradicted", false;
    /// A process stopped because its node was removed and the others no longer needed its vote.
    StoppedAfterRemoval = "stopped: removed", true;
    /// A process stopped because its disk had failed.
    StoppedAfterDiskFailure = "stopped: disk failed", true;
}
