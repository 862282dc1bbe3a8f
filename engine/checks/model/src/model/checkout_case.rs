//! The rare cases of a checkout. The model reports each one that it meets, so that a test can show
//! that its random commands reach all of them.

macro_rules! cases {
    ($name:ident: $($(#[doc = $what:literal])+ $case:ident,)*) => {
        /// Something that a command in the log has caused.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        pub enum $name { $($(#[doc = $what])+ $case,)* }

        impl $name {
            /// All cases.
            pub const ALL: &[Self] = &[$(Self::$case,)*];
        }
    };
}

cases! {
    CheckoutCase:
    /// One product has an ordered and a drawn line.
    OrderedAndDrawn,
    /// A basket was confirmed at once.
    ConfirmedAtOnce,
    /// A basket was refused although its first item was possible.
    LaterItemFailed,
    /// The limit of a sale has refused a basket.
    SaleLimitReached,
    /// A change has replaced the lines of a hold.
    Changed,
    /// A change was refused, and its hold stays.
    ChangeRefused,
    /// A basket has come after a higher version.
    OlderVersion,
    /// A confirm has named another version.
    OtherVersionPaid,
    /// Several lines have got a later deadline.
    LinesExtended,
    /// Several lines were confirmed after their expiry.
    LinesConfirmedLate,
    /// The units or the limits no longer allowed this.
    LateConfirmRefused,
    /// A shortfall has cancelled several lines.
    LinesBeyondCount,
    /// The id of a changed order was forgotten with its last lines.
    ChangedOrderForgotten,
    /// Drawn units have come back.
    DrawnUnitsReturned,
    /// Returned units still count for their user.
    LimitKept,
    /// A return was repeated.
    ReturnRepeated,
    /// A return has named more units than could come back.
    NotSold,
    /// Units of a folded order have come back, and its purchase record has shown them.
    FoldedReturned,
    /// Units of a forgotten order have come back.
    UnverifiedReturned,
    /// A product has forbidden this.
    UnverifiedForbidden,
    /// A purchase record was forgotten within its period, because the ledger needed the space.
    PurchaseForgottenEarly,
    /// A change has made a deadline earlier.
    HoldShortened,
    /// A hold has got another user.
    Moved,
    /// A part of a bundle has come back alone.
    PartReturned,
    /// Sold units were exchanged for others.
    Exchanged,
    /// Sold units have got another owner.
    Transferred,
    /// A basket or a cart was refused because of a key, or of a limit that renews.
    KeyLimitReached,
    /// A confirm has given keys to its order.
    KeysWithConfirm,
    /// A confirm was refused because of its keys.
    CardRefused,
    /// An order has lacked a required key.
    KeyMissing,
    /// A key was made with another secret.
    SecretChanged,
    /// Units have left their line, and still count for its keys.
    KeyUnitsKept,
    /// Texts of a user were removed.
    UserForgotten,
    /// A reserve, a basket or a change has got the answer of a folded order.
    FoldedRepeated,
    /// The id of a folded order has had a later hold, which is now forgotten or folded too.
    FoldedSuperseded,
    /// A late limit has counted the buyers of folded orders.
    BuyersRecalled,
    /// The hold of a cart has got other items or texts.
    CartChanged,
    /// It has got another user.
    CartMoved,
    /// It has stayed, because the new items were refused.
    CartRefused,
    /// It was right already, and the cart has got a new stamp.
    CartRestamped,
    /// An empty cart has cancelled it.
    CartEmptied,
    /// It had expired, and the cart has got the next one.
    CartRenewed,
    /// A request has come after a newer one for its cart.
    CartOutdated,
    /// A confirm has named another user or other items than its cart has.
    OtherCartPaid,
    /// A cart has begun another purchase after a sale.
    CartReused,
    /// The revision of a cart has outlasted its last order.
    CartLeftAlone,
}

cases! {
    DropCase:
    /// A time slot has given units.
    HeldInSlot,
    /// A trial has.
    HeldInTrial,
    /// A presale has.
    HeldInPresale,
    /// The ticket of a draw has got units.
    HeldAfterDraw,
    /// A part of a bundle counts towards a quota.
    PartInRound,
    /// The lines of one order belong to several rounds.
    OrderInTwoRounds,
    /// A hold was changed or moved after the end of its round.
    ChangedAfterEnd,
    /// An exchange or a transfer has taken units of a round that has ended.
    ReplacedAfterEnd,
    /// A late payment has done so.
    PaidLateAfterEnd,
    /// Units of such a round have come back.
    ReturnedAfterEnd,
    /// A hold has ended with its drop or its trial.
    HoldCalledOff,
    /// A capacity could not come back alone.
    CapacityStays,
    /// A round that had begun has got the times of another slot.
    BegunSlotMoved,
    /// A round with orders or joins was forgotten.
    RoundForgotten,
    /// A drop was forgotten with its last round.
    DropForgotten,
    /// Staff have removed a drop.
    DropRemoved,
    /// An unused sale has become a drop.
    SaleConverted,
    /// A command for sales has changed a drop.
    EditedLikeSale,
    /// A change was committed a second time.
    CommitRepeated,
    /// A member has got the place that a presale had entered into a later draw.
    MemberInBothDraws,
    /// A start that had passed has moved into the future, and has got a new draw.
    DrawnAgain,
}

cases! {
    PaymentCase:
    /// A payment has got `sold` again.
    SaleRepeated,
    /// A payment has got `refund` again.
    RefundRepeated,
    /// Another payment had bought the cart.
    PaidTwice,
    /// An old reference has bought a later hold with the same goods.
    LaterHoldSold,
    /// A payment has bought a hold that had only expired.
    ExpiredHoldSold,
    /// The goods of an old reference have become the next hold of their cart.
    HeldAgain,
    /// A hold of other goods has given way to them.
    OtherGoodsReplaced,
    /// They had drawn lines.
    LateBundle,
    /// They had a tier.
    LateInTier,
    /// They had keys.
    LateWithKeys,
    /// A hold waits for a slow payment.
    SlowPaymentAwaited,
    /// Its notice has taken the units again.
    HeldForSlowPayment,
    /// A return has named a reference.
    PurchaseReturned,
    /// A payment has failed after its sale.
    PaymentFailed,
    /// Another round has served a late payment. The simulator need only reach the cases above.
    ServedByOtherRound,
    /// A hold has got a new reference, because its payment was refunded.
    ReferenceRenewed,
    /// Staff have let a payment be decided whose answer may be gone.
    DecidedAnew,
    /// A reference from before a restore has sold.
    SoldAfterRestore,
    /// A refund has given way to a newer one.
    RefundEvicted,
    /// A refund was forgotten after its period.
    RefundEnded,
    /// A return was forgotten after its order.
    ReturnEnded,
    /// A hold was refused because its client had given it up.
    AttemptGivenUp,
    /// A change would have shortened a promised time.
    TimePromised,
    /// A slow payment has bought goods whose retention time was over.
    SoldToSlowPayment,
    /// The new order of an exchange has joined a purchase.
    ExchangeFollowed,
    /// The return of a reference has concerned such an order.
    ExchangeReturned,
    /// A refund has given way because memory was short.
    RefundShed,
}

cases! {
    TurnCase:
    /// The first hold of a turn has more units than its ticket.
    BegunBeyondTicket,
    /// A hold has grown without a ticket.
    Grown,
    /// A cart without a hold has got one without a ticket.
    FilledAgain,
    /// The user of the cart is not that of its ticket.
    OtherUser,
    /// A turn was refused units that are promised to others.
    PromiseKept,
    /// It has wanted a bundle.
    PromisedPartKept,
    /// One hold is in the turns of two drops.
    InTwoRooms,
    /// A presale has passed turns and tickets to the next draw.
    PassedOn,
    /// A restored ledger has taken a turn over.
    TakenOver,
}

cases! {
    DealCase:
    /// The units of a usual order have got the deal.
    BegunToAsk,
    /// One order has a deal, and a usual line of another product of the same drop.
    BesideUsualLine,
    /// A part has followed its bundle into a deal.
    PartInDeal,
    /// One order has several products of a shared quota.
    SeveralInSharedQuota,
    /// A ticket has got units of a shared quota.
    SharedAfterDraw,
    /// A late payment has taken a deal again.
    HeldAgain,
    /// An exchange or a transfer has kept one.
    Replaced,
    /// A round has taken a product of which another keeps units.
    BesideKeptUnits,
}
