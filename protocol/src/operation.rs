//! Declares every request once: its number, its items, its reply, who may send it, and what it
//! does to the log.
//!
//! Frames are checked and parsed by this table. Permissions, the audit log, the limits on a full
//! disk, metrics and the reference pages follow from it too. [`crate::outcome`] declares the
//! outcomes, and `declaration` explains the columns.
//!
//! This module is internal to Sluice, so its enums can grow, and a `match` that forgets a request
//! does not compile.

mod declaration;

use self::declaration::Effect::{Read, ReadStream, Write};
use self::declaration::ReplyLength::{Delivery, Each, Page};
use self::declaration::Role::{
    Buy, Consume, Issue, Merchandise, Observe, Operate, Returns, Sign, Stock, Support,
};
use self::declaration::WriteLevel::{AllRequests, ExistingReservations, GroupCommands};
use self::declaration::operations;
pub use self::declaration::{Declaration, Effect, ReplyLength, Role, WriteLevel};
use crate::availability::{AVAILABILITIES_MAX, AvailabilityReply};
use crate::ban::{AddBanItem, BanReply, ListBansItem, UserIdItem};
use crate::basket::{DrawsItem, ReturnItem};
use crate::binding::{BindGroupItem, BindingReply};
use crate::cart::{CartItem, TicketCartItem};
use crate::consumer_request::{
    AckItem, DeadLetterItem, FetchItem, MemberItem, NakItem, QueryStreamItem,
};
use crate::consumer_response::{DeadLetterReply, DeliveryHeader, GroupReply, MemberReply};
use crate::deal::DealReply;
use crate::definition::RecordCatalogueItem;
use crate::door::{ExchangeItem, ExchangeReply};
use crate::drops::{
    CommitDropItem, DropPartItem, DropPieceReply, PARTS_PER_FRAME_MAX, PIECES_MAX, ReadDropItem,
    SteerSaleItem,
};
use crate::group::{GroupNameItem, JoinOrSeekItem, PutGroupItem};
use crate::hold::{ExtendItem, HoldAgePutItem};
use crate::key_limit::{KeyLimitItem, KeyLimitReply};
use crate::limits::{
    BASKET_LINES_MAX, DEAD_LETTERS_PAGE_MAX, GROUP_MEMBERS_MAX, GROUPS_MAX, ITEMS_MAX,
    KEY_LIMITS_MAX, LINE_ITEMS_MAX, PRODUCT_DRAWS_MAX, PRODUCT_TIERS_MAX,
    SALE_PRODUCTS_PER_FRAME_MAX, SALES_PAGE_MAX,
};
use crate::limits_request::RaiseLimitsItem;
use crate::line::{
    BeaconValueItem, BindTicketItem, ClaimItem, JoinLineItem, JoinOnceItem, LineReply,
    MovePlaceItem, MoveToTierItem, OutageItem, PutLineItem, SignedReply, TurnItem, WishItem,
};
use crate::lots::{AddressBanItem, DoorJoinItem};
use crate::old_nodes::{CheckOldNodesItem, OLD_NODES_MAX, OldNodeReply};
use crate::payment::{CartIdItem, PayingItem, PurchaseReturnItem, SettleItem};
use crate::pool::{PendingReply, PoolAckItem, PoolChangeItem, PoolReply, SelectionItem, TakeItem};
use crate::replacement::{AcceptReplacementsItem, ReplaceItem};
use crate::request::{
    ListProductsItem, ProductIdItem, PutProductItem, ReservationIdItem, StockChangeItem,
};
use crate::response::{Answer, ProductReply, ReservationReply};
use crate::restore::{RestoreReply, ResumeItem, TakeOverItem};
use crate::returns::ReturnTermsItem;
use crate::sale::{PutSaleItem, SaleKeyItem, SaleName, SalePageItem, SaleProductItem, SaleReply};
use crate::service::ServiceItem;
use crate::staff::{
    PURCHASES_MAX, PurchaseItem, PurchaseReply, RefusalReply, USER_REFUSALS_MAX, USER_VISITS_MAX,
    VisitReply,
};
use crate::stock::{BuyerItem, CountItem, DeliveryItem, ListReservationsItem, SetStockItem};
use crate::ticket::SignTicketItem;
use crate::tier::TierReply;

operations! {
    /// Checks the connection.
    Ping = 0x02: (), 0 => (), Each; [], ReadStream;
    /// Tells the leader how a service is. The role that this service needs allows it too.
    ReportHealth = 0x05: ServiceItem, 1 => Answer, Each; [Operate], ReadStream;

    /// Like JoinLineOnce, with the visitor's address, and with what a door has checked.
    JoinAtDoor = 0x06: [DoorJoinItem], LINE_ITEMS_MAX => SignedReply, Each;
        [Issue], Write(AllRequests), texts TRACED_USER => NONE;
    /// Bans the guests of an address from a line, or lifts this ban.
    BanAddress = 0x07: AddressBanItem, 1 => Answer, Each; [Operate], Write(AllRequests);

    /// Makes the hold of a cart equal to its lines. Its answer gives the reference for a payment.
    HoldPurchase = 0x08: [CartItem], ITEMS_MAX => Answer, Each;
        [Buy], Write(AllRequests), texts REQUEST => OF_ROUND;
    /// Like HoldPurchase, with a ticket.
    HoldPurchaseWithTicket = 0x09: [TicketCartItem], ITEMS_MAX => Answer, Each;
        [Buy], Write(AllRequests), texts REQUEST => OF_ROUND;
    /// Says that a payment is under way, so that its goods stay held.
    AnnouncePayment = 0x0A: [PayingItem], ITEMS_MAX => Answer, Each;
        [Buy], Write(ExistingReservations), texts TRACED => NONE;
    /// Decides whether a payment buys its cart, or must be refunded. A sale has the order's id.
    Settle = 0x0B: [SettleItem], ITEMS_MAX => Answer, Each;
        [Buy], Write(ExistingReservations), texts SETTLE => ID;
    /// Reads the ordered lines of a cart's last order.
    QueryCart = 0x0C: CartIdItem, 1 => ReservationReply, Page(BASKET_LINES_MAX);
        [Buy, Support, Returns], Read, texts ID => STORED;
    /// Takes sold units of a purchase back.
    ReturnPurchase = 0x0D: [PurchaseReturnItem], ITEMS_MAX => Answer, Each;
        [Returns, Support], Write(AllRequests), texts PURCHASE_RETURN => NONE;
    /// Reads what has become of the last ticket that a line has given to a user.
    QueryTurn = 0x0E: [TurnItem], LINE_ITEMS_MAX => Answer, Each; [Buy, Support], Read;
    /// Like QueryAvailability, with the running or next deal of the product.
    QueryDeal = 0x0F: [ProductIdItem], AVAILABILITIES_MAX => DealReply, Each;
        [Buy, Support, Merchandise], Read, texts PRODUCT => NONE;
    /// Sells a hold by its id, as staff do for a stored one that has no reference.
    Confirm = 0x11: [ReservationIdItem], ITEMS_MAX => Answer, Each;
        [Buy], Write(ExistingReservations), texts CONFIRM => NONE;
    /// Cancels a reservation. If no reservation has this id, the id becomes a tombstone.
    Cancel = 0x12: [ReservationIdItem], ITEMS_MAX => Answer, Each;
        [Buy, Support], Write(ExistingReservations), texts TRACED_ID => NONE;
    /// Gives the attempt of a hold up, so that a late copy of it changes no cart.
    GiveUpAttempt = 0x13: [ReservationIdItem], ITEMS_MAX => Answer, Each;
        [Buy], Write(ExistingReservations), texts ID => NONE;
    /// Reads a reservation.
    QueryReservation = 0x14: [ReservationIdItem], ITEMS_MAX => ReservationReply, Each;
        [Buy, Support], Read, texts ID => STORED;
    /// Reads a product.
    QueryProduct = 0x15: [ProductIdItem], ITEMS_MAX => ProductReply, Each;
        [Buy, Support, Stock, Merchandise], Read, texts PRODUCT => PRODUCT;
    /// Moves the deadline of a hold to a later time.
    Extend = 0x18: [ExtendItem], ITEMS_MAX => Answer, Each;
        [Buy, Support], Write(ExistingReservations), texts TRACED_ID => NONE;
    /// Reads a page of the reservations of a user or of a product.
    ListReservations = 0x19: ListReservationsItem, 1 => ReservationReply, Page(ITEMS_MAX);
        [Buy, Support], Read, texts USER => STORED;
    /// Takes sold units back, and sells a new order in their place: an exchange or a transfer.
    ReplaceOrder = 0x1E: [ReplaceItem], ITEMS_MAX => Answer, Each;
        [Returns, Support], Write(AllRequests), texts REPLACEMENT => NONE;

    /// Creates a product, or changes its terms.
    PutProduct = 0x20: [PutProductItem], ITEMS_MAX => Answer, Each;
        [Operate], Write(AllRequests), texts PRODUCT => NONE;
    /// Adds stock.
    Restock = 0x21: [StockChangeItem], ITEMS_MAX => Answer, Each;
        [Stock], Write(AllRequests), texts ID => NONE;
    /// Removes free units from the stock.
    WriteOff = 0x22: [StockChangeItem], ITEMS_MAX => Answer, Each;
        [Stock], Write(AllRequests), texts ID => NONE;
    /// Seals a product: its stock can never grow again.
    Seal = 0x23: [ProductIdItem], ITEMS_MAX => Answer, Each; [Operate], Write(AllRequests);
    /// Reads a page of products, sorted by id.
    ListProducts = 0x24: ListProductsItem, 1 => ProductReply, Page(ITEMS_MAX);
        [Buy, Stock, Support, Merchandise], Read, texts NONE => PRODUCT;
    /// Retires a product: closes it permanently, and frees its records.
    Retire = 0x25: [ProductIdItem], ITEMS_MAX => Answer, Each;
        [Operate], Write(AllRequests);
    /// Raises the limits of the ledger, and returns them.
    RaiseLimits = 0x26: RaiseLimitsItem, 1 => Answer, Each; [Operate], Write(AllRequests);
    /// Like PutProduct, and sets the maximum age of a hold.
    PutProductWithHoldAge = 0x27: [HoldAgePutItem], ITEMS_MAX => Answer, Each;
        [Operate], Write(AllRequests), texts PRODUCT => NONE;
    /// Sets the unsold units of a product.
    SetCount = 0x28: [CountItem], ITEMS_MAX => Answer, Each;
        [Stock], Write(AllRequests), texts ID => NONE;
    /// Like PutProductWithHoldAge, but gives the name of a retired product to a new one.
    ReuseName = 0x29: [HoldAgePutItem], ITEMS_MAX => Answer, Each;
        [Operate], Write(AllRequests), texts PRODUCT => NONE;
    /// Takes sold units back.
    Return = 0x2A: [ReturnItem], ITEMS_MAX => Answer, Each;
        [Returns, Support], Write(AllRequests), texts RETURN => NONE;
    /// Sets the products on which a product draws.
    SetDraws = 0x2B: DrawsItem, 1 => Answer, Each; [Operate], Write(AllRequests);
    /// Reads the products on which a product draws.
    ListDraws = 0x2C: ProductIdItem, 1 => ProductReply, Page(PRODUCT_DRAWS_MAX);
        [Buy, Support, Merchandise], Read, texts NONE => PRODUCT;

    /// Reads the last restore of the cluster, and what it has added to a product, which may be 0.
    QueryRestore = 0x2D: [ProductIdItem], LINE_ITEMS_MAX => RestoreReply, Each; [], Read;
    /// Gives a restored cluster the orders, returns and counts that its backup lacks.
    TakeOver = 0x2E: [TakeOverItem], ITEMS_MAX => Answer, Each;
        [Operate], Write(AllRequests), texts STORED => NONE;
    /// Lets a restored cluster sell again.
    Resume = 0x2F: ResumeItem, 1 => Answer, Each; [Operate], Write(ExistingReservations);
    /// Creates a consumer group, or changes its settings.
    PutGroup = 0x30: PutGroupItem, 1 => Answer, Each; [Operate], Write(GroupCommands);
    /// Removes a consumer group with its cursors and its dead letters.
    RemoveGroup = 0x31: GroupNameItem, 1 => Answer, Each; [Operate], Write(GroupCommands);
    /// Reads one consumer group, or all of them.
    ListGroups = 0x32: GroupNameItem, 1 => GroupReply, Page(GROUPS_MAX);
        [Consume, Observe, Buy, Merchandise], Read;
    /// Reads the members of a consumer group.
    ListMembers = 0x33: GroupNameItem, 1 => MemberReply, Page(GROUP_MEMBERS_MAX);
        [Consume, Observe], Read;
    /// Moves the cursors of a consumer group.
    SeekGroup = 0x34: JoinOrSeekItem, 1 => Answer, Each; [Consume], Write(GroupCommands);
    /// Reads the first and last sequence of the stream, and finds the first event from a time on.
    QueryStream = 0x35: QueryStreamItem, 1 => Answer, Each;
        [Consume, Observe, Stock], ReadStream;
    /// Joins a consumer group.
    Join = 0x36: JoinOrSeekItem, 1 => Answer, Each; [Consume], Write(ExistingReservations);
    /// Leaves a consumer group.
    Leave = 0x37: MemberItem, 1 => Answer, Each; [Consume], Write(ExistingReservations);
    /// Fetches events.
    Fetch = 0x38: FetchItem, 1 => DeliveryHeader, Delivery;
        [Consume], ReadStream, texts NONE => ALL;
    /// Acknowledges events.
    Ack = 0x39: [AckItem], ITEMS_MAX => Answer, Each;
        [Consume], Write(ExistingReservations);
    /// Reports a failed delivery.
    Nak = 0x3A: [NakItem], ITEMS_MAX => Answer, Each;
        [Consume], Write(ExistingReservations), texts ALL => NONE;
    /// Reads a page of dead letters.
    ListDeadLetters = 0x3B: DeadLetterItem, 1
        => DeadLetterReply, Page(DEAD_LETTERS_PAGE_MAX); [Consume], Read, texts NONE => ALL;
    /// Delivers a dead letter again.
    Redrive = 0x3C: [DeadLetterItem], ITEMS_MAX => Answer, Each;
        [Operate], Write(GroupCommands);
    /// Deletes a dead letter.
    DropDeadLetter = 0x3D: [DeadLetterItem], ITEMS_MAX => Answer, Each;
        [Operate], Write(GroupCommands);
    /// Returns how many events a consumer group receives before a given one.
    QueryQueuePosition = 0x3E: [DeadLetterItem], ITEMS_MAX => Answer, Each;
        [Consume, Observe, Buy], ReadStream;

    /// Changes the settings of a drop or a stored sale.
    PutSale = 0x40: PutSaleItem, 1 => Answer, Each; [Operate], Write(AllRequests);
    /// Opens a sale now.
    OpenSale = 0x41: SaleName, 1 => Answer, Each; [Merchandise], Write(AllRequests);
    /// Closes a sale now.
    CloseSale = 0x42: SaleName, 1 => Answer, Each;
        [Merchandise], Write(ExistingReservations);
    /// Removes a sale with its keys.
    RemoveSale = 0x43: SaleName, 1 => Answer, Each; [Operate], Write(AllRequests);
    /// Reads a page of sales, sorted by name.
    ListSales = 0x44: SalePageItem, 1 => SaleReply, Page(SALES_PAGE_MAX);
        [Buy, Support, Merchandise], Read;
    /// Removes a product from a sale.
    RemoveSaleProduct = 0x46: [SaleProductItem], SALE_PRODUCTS_PER_FRAME_MAX
        => Answer, Each; [Operate], Write(AllRequests);
    /// Reads a page of the products of a sale, sorted by id.
    ListSaleProducts = 0x47: SalePageItem, 1 => ProductReply, Page(ITEMS_MAX);
        [Buy, Support, Merchandise], Read, texts NONE => PRODUCT;
    /// Adds a ticket key to a sale.
    AddSaleKey = 0x48: SaleKeyItem, 1 => Answer, Each; [Operate], Write(AllRequests);
    /// Removes a ticket key from a sale.
    RemoveSaleKey = 0x49: SaleKeyItem, 1 => Answer, Each; [Operate], Write(AllRequests);
    /// Reads the tiers of a product.
    ListTiers = 0x4B: ProductIdItem, 1 => TierReply, Page(PRODUCT_TIERS_MAX);
        [Buy, Support, Merchandise], Read;
    /// Bans a user.
    AddBan = 0x4C: [AddBanItem], ITEMS_MAX => Answer, Each;
        [Support], Write(AllRequests), texts USER => NONE;
    /// Removes the ban of a user.
    RemoveBan = 0x4D: [UserIdItem], ITEMS_MAX => Answer, Each;
        [Support], Write(AllRequests);
    /// Reads a page of bans, sorted by user.
    ListBans = 0x4E: ListBansItem, 1 => BanReply, Page(ITEMS_MAX);
        [Support], Read, texts NONE => USER;

    /// Gives a sale a line, or changes the settings of its line.
    PutLine = 0x50: PutLineItem, 1 => Answer, Each; [Operate], Write(AllRequests);
    /// Removes the line of a sale.
    RemoveLine = 0x51: SaleName, 1 => Answer, Each; [Operate], Write(AllRequests);
    /// Passes the value of the announced beacon to a line.
    PutBeaconValue = 0x52: BeaconValueItem, 1 => Answer, Each;
        [Operate], Write(ExistingReservations);
    /// Reads the public state of a line.
    QueryLine = 0x53: SaleName, 1 => LineReply, Each;
        [Buy, Consume, Support, Merchandise], Read;
    /// Adds a user to a line, and returns a place. Like a ticket, this decides who may buy.
    JoinLine = 0x54: [JoinLineItem], LINE_ITEMS_MAX => SignedReply, Each;
        [Issue], Write(AllRequests), texts TRACED_USER => NONE;
    /// Presents a place, and returns a ticket if the user is admitted.
    ClaimTicket = 0x55: [ClaimItem], LINE_ITEMS_MAX => SignedReply, Each;
        [Buy], Write(AllRequests);
    /// Like ClaimTicket, for units of certain products.
    ClaimItems = 0x56: [WishItem], LINE_ITEMS_MAX => SignedReply, Each;
        [Buy], Write(AllRequests);
    /// Gives back the ticket of a place, or withdraws its claim. The quantity is ignored.
    LeaveLine = 0x57: [ClaimItem], LINE_ITEMS_MAX => Answer, Each;
        [Buy], Write(ExistingReservations);

    /// Signs a ticket with a key of a sale that has no line.
    SignTicket = 0x58: [SignTicketItem], LINE_ITEMS_MAX => SignedReply, Each;
        [Sign], ReadStream;
    /// Lets purchases in another system count towards the limits of their users.
    ImportBuyers = 0x59: [BuyerItem], ITEMS_MAX => Answer, Each;
        [Operate], Write(AllRequests);
    /// Moves the unused ticket of a line to another user, and returns this user's ticket.
    BindTicket = 0x5A: [BindTicketItem], LINE_ITEMS_MAX => SignedReply, Each;
        [Buy], Write(AllRequests), texts USER => NONE;
    /// Passes bulletins between the doors of a sale, and gives them their keys.
    ExchangeBulletins = 0x5B: ExchangeItem, 1 => ExchangeReply, Each; [Issue], ReadStream;
    /// Gives a place in a line to another user, and returns the place of this user.
    MovePlace = 0x5C: [MovePlaceItem], LINE_ITEMS_MAX => SignedReply, Each;
        [Issue], Write(AllRequests), texts USER => NONE;
    /// Like MovePlace, and gives a late place the tier of its new holder.
    MovePlaceToTier = 0x5D: [MoveToTierItem], LINE_ITEMS_MAX => SignedReply, Each;
        [Issue], Write(AllRequests), texts USER => NONE;
    /// Like JoinLine, unless the user has had a ticket, or has given a place away.
    JoinLineOnce = 0x5E: [JoinOnceItem], LINE_ITEMS_MAX => SignedReply, Each;
        [Issue], Write(AllRequests), texts TRACED_USER => NONE;
    /// Lets a line stand still for a short time, because the shop is down.
    ReportOutage = 0x5F: OutageItem, 1 => Answer, Each;
        [Issue], Write(ExistingReservations);

    /// Creates a pool: a consumer group in which each event is acknowledged alone.
    CreatePool = 0x60: PutGroupItem, 1 => Answer, Each; [Consume], Write(GroupCommands);
    /// Gives new or pending events of a pool to a worker.
    TakeEvents = 0x61: TakeItem, 1 => DeliveryHeader, Delivery;
        [Consume], ReadStream, texts NOTE => ALL;
    /// Acknowledges single events of a pool.
    AckEvents = 0x62: [PoolAckItem], ITEMS_MAX => Answer, Each;
        [Consume], Write(ExistingReservations);
    /// Ends a receipt, passes a gap, or adds or removes a worker.
    ChangePool = 0x63: PoolChangeItem, 1 => Answer, Each;
        [Consume], ReadStream, texts NOTE => NONE;
    /// Reads the progress and the workers of a pool.
    QueryPool = 0x64: GroupNameItem, 1 => PoolReply, Page(ITEMS_MAX);
        [Consume, Observe], ReadStream, texts NONE => NOTE;
    /// Reads a page of the pending events of a pool.
    ListPending = 0x65: SelectionItem, 1 => PendingReply, Page(ITEMS_MAX);
        [Consume, Observe], ReadStream, texts NOTE => NOTE;

    /// Adds the units of a delivery, unless the product has got them already.
    Deliver = 0x66: [DeliveryItem], ITEMS_MAX => Answer, Each; [Stock], Write(AllRequests);
    /// Reads the units and the terms that a new order of a product would meet.
    QueryAvailability = 0x67: [ProductIdItem], AVAILABILITIES_MAX
        => AvailabilityReply, Each;
        [Buy, Support, Merchandise], Read, texts PRODUCT => NONE;
    /// Restocks or writes off a product, so that it has this stock.
    SetStock = 0x6B: [SetStockItem], ITEMS_MAX => Answer, Each;
        [Stock], Write(AllRequests), texts ID => NONE;
    /// Stores parts of the change of a drop. They have no effect before CommitDrop.
    StageDrop = 0x6C: [DropPartItem], PARTS_PER_FRAME_MAX => Answer, Each;
        [Merchandise], Write(AllRequests);
    /// Creates or changes a drop, whole or not at all.
    CommitDrop = 0x6D: CommitDropItem, 1 => Answer, Each;
        [Merchandise], Write(AllRequests);
    /// Pauses or resumes a sale, steers its waiting room, tries a drop, or calls it off.
    SteerSale = 0x6E: SteerSaleItem, 1 => Answer, Each;
        [Merchandise], Write(ExistingReservations);
    /// Reads the state, the terms, the rounds or the results of a drop.
    ReadDrop = 0x6F: ReadDropItem, 1 => DropPieceReply, Page(PIECES_MAX);
        [Buy, Consume, Support, Merchandise], Read;

    /// Changes the return period of a product, and whether it allows unverified returns.
    SetReturnTerms = 0x70: [ReturnTermsItem], ITEMS_MAX => Answer, Each;
        [Operate], Write(AllRequests);
    /// Reads the return terms of a product.
    QueryReturnTerms = 0x71: [ProductIdItem], ITEMS_MAX => Answer, Each;
        [Buy, Support, Merchandise], Read;
    /// Replaces the destination of a consumer group.
    BindGroup = 0x72: BindGroupItem, 1 => Answer, Each; [Consume], Write(GroupCommands);
    /// Reads the destination of a consumer group.
    QueryBinding = 0x73: GroupNameItem, 1 => BindingReply, Each;
        [Consume, Observe, Merchandise], Read;
    /// Asks whether the nodes still run that a paused cluster replaces. It can take 2 s.
    CheckOldNodes = 0x74: CheckOldNodesItem, 1 => OldNodeReply, Page(OLD_NODES_MAX);
        [Operate], Read;
    /// Makes the events describe each change of the catalogue, for the catch-up after a restore.
    RecordCatalogue = 0x76: RecordCatalogueItem, 1 => Answer, Each;
        [Consume], Write(GroupCommands);
    /// Returns the answer that a hold would get now, and takes nothing.
    QueryPurchase = 0x77: [PurchaseItem], PURCHASES_MAX => PurchaseReply, Each;
        [Buy, Support], Read;
    /// Reads the last refusals of a user from the memory of the leader.
    ListRefusals = 0x78: UserIdItem, 1 => RefusalReply, Page(USER_REFUSALS_MAX);
        [Buy, Support], ReadStream;
    /// Says whether the consumers of a group understand exchanges and transfers.
    AcceptReplacements = 0x7A: AcceptReplacementsItem, 1 => Answer, Each;
        [Consume], Write(GroupCommands);
    /// Sets the limit of a sale for one kind of buyer key.
    SetKeyLimit = 0x7B: KeyLimitItem, 1 => Answer, Each; [Operate], Write(AllRequests);
    /// Reads the limits of a sale for buyer keys.
    ListKeyLimits = 0x7C: SaleName, 1 => KeyLimitReply, Page(KEY_LIMITS_MAX);
        [Buy, Support, Merchandise], Read;
    /// Removes the name, the notes and the keys of a user from the ledger.
    ForgetUser = 0x7D: UserIdItem, 1 => Answer, Each;
        [Support], Write(ExistingReservations), texts USER => NONE;
    /// Reads what the node still knows about a user in the lines.
    ListVisits = 0x7E: UserIdItem, 1 => VisitReply, Page(USER_VISITS_MAX);
        [Buy, Support], Read;
}

impl RequestItems<'_> {
    /// The lowest level at which a node accepts these items. Staff can still stop a sale while the
    /// disk is nearly full, but a trial sells.
    #[inline]
    pub fn write_level(&self) -> WriteLevel {
        if let Self::SteerSale(item) = self
            && let Some(crate::drops::SteerAction::BeginTrial { .. }) = item.action()
        {
            return AllRequests;
        }
        self.operation().declaration().write_level()
    }
}
