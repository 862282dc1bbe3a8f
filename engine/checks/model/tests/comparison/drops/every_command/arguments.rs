//! Makes a command of a given kind for one drop, its products, its orders or its visitors.

use sluice_ledger::command::{
    AckCommand, BasketCommand, BindCommand, CartCommand, CartTerms, ClaimCommand,
    CommandBatch as Batch, ConsumerGroupCommand as GroupCommand, GroupById, LineCommand,
    MovePlaceCommand, NakCommand, PoolAckCommand, PutProductCommand, RaiseLimitsCommand,
    SaleCommand, TicketVerdict, WishCommand,
};
use sluice_protocol::basket::SaleLimitItem;
use sluice_protocol::cart::{CartStamp, cart_order_id};
use sluice_protocol::drops::{NEVER, SteerAction};
use sluice_protocol::event::EventRecord;
use sluice_protocol::group::{
    GroupName, GroupNameItem, GroupSettings, JoinOrSeekItem, PutGroupItem,
};
use sluice_protocol::line::order::Bytes32;
use sluice_protocol::line::{
    BeaconValueItem, JoinLineItem, JoinOnceItem, LineChange, OutageItem, Place, PutLineItem,
    WantedUnits,
};
use sluice_protocol::replacement::AcceptReplacementsItem;
use sluice_protocol::restore::ResumeItem;
use sluice_protocol::restore::listed::ListedHead;
use sluice_protocol::returns::ReturnTermsItem;
use sluice_protocol::sale::{
    PutSaleItem, RateLimit, SaleChange, SaleKeyItem, SaleName, SaleProductItem,
};
use sluice_protocol::ticket::KeySecret;
use sluice_protocol::{ReservationId, ReservationState, UserId};
use zerocopy::{FromZeros, transmute};

use super::kinds::{
    BatchVariant, CommandVariant, GroupVariant, LineVariant, SaleVariant, SteerVariant,
};
use crate::drops::days::{DropShop, steer};
use crate::purchases::settle;
use crate::record::{draw_record, take_over};
use crate::shop::{SentOrder, basket_items, run_texts};

const MEMBER: u64 = 5;

pub(super) fn drop_name() -> SaleName {
    SaleName::new("a").unwrap()
}

pub(super) fn return_periods(period_ms: u64) -> Batch {
    let terms = |product: u64| ReturnTermsItem::new(product.into(), Some(period_ms), None);
    Batch::SetReturnTerms((1..=5).map(terms).collect())
}

impl DropShop {
    /// The batches of an entry. If the command needs a group or a restore, this comes first.
    pub(super) fn command_of(&mut self, kind: CommandVariant) -> Vec<Batch> {
        match kind {
            CommandVariant::Batch(kind) => self.batches_of(kind),
            CommandVariant::Sale(kind) => vec![Batch::Sales(vec![self.sale_command(kind)])],
            CommandVariant::Line(kind) => vec![Batch::Lines(vec![self.line_command(kind)])],
            CommandVariant::Steer(kind) => steer(drop_name(), &self.steer_action(kind)),
            CommandVariant::Group(kind) => {
                vec![Batch::ConsumerGroups(vec![self.group_command(kind)])]
            }
        }
    }

    pub(super) fn apply_kind(&mut self, kind: CommandVariant) {
        let batches = self.command_of(kind);
        self.pair.apply(0, batches);
    }

    fn hold_purchase(&mut self) {
        let hold = self.change_purchase();
        self.pair.apply(0, hold);
    }

    fn batches_of(&mut self, kind: BatchVariant) -> Vec<Batch> {
        use BatchVariant as Kind;
        match kind {
            Kind::Reserve => vec![Batch::Reserve(vec![self.order_with_ticket().1[0].reserve])],
            Kind::ReserveFor => {
                vec![Batch::ReserveFor(vec![(self.order_with_ticket().1[0].reserve, 100)])]
            }
            Kind::Basket if self.one_in(3) => self.change_order(),
            Kind::Basket => {
                let (order, items) = self.order_with_ticket();
                vec![run_texts(&order), Batch::Basket(items)]
            }
            Kind::Cart | Kind::Texts => self.cart(false),
            Kind::CartWithTicketId => self.cart(true),
            Kind::Confirm | Kind::ConfirmVersion | Kind::Cancel | Kind::Resolve | Kind::Extend => {
                self.first_with(kind, |shop| shop.follow_up())
            }
            Kind::Settle => {
                self.hold_purchase();
                let (item, payment) = self.payment();
                settle(item, &payment, &self.keys())
            }
            Kind::AnnouncePayment => {
                self.hold_purchase();
                self.announce_payment()
            }
            Kind::ReturnPurchase => {
                self.apply_kind(CommandVariant::Batch(Kind::Settle));
                self.return_purchase()
            }
            Kind::Return => self.take_back(),
            Kind::MoveHold => self.move_hold(),
            Kind::ReplaceOrder => self.replace_order(),

            Kind::PutProduct
            | Kind::ReuseName
            | Kind::SetDraws
            | Kind::Seal
            | Kind::Retire
            | Kind::PutTier => self.first_with(kind, |shop| shop.change_product()),
            Kind::PutProductWithHoldAge => {
                let (product, _) = self.item();
                let opens_ms = self.pick(&[0, NEVER]);
                let put = PutProductCommand { stock: None, opens_ms, ..self.put(product) };
                vec![Batch::PutProductWithHoldAge(vec![(put, 5000)])]
            }
            Kind::SetReturnTerms => vec![return_periods(self.pick(&[0, 1500, 200_000]))],
            Kind::Restock | Kind::WriteOff | Kind::SetCount | Kind::SetStock | Kind::Deliver => {
                self.first_with(kind, |shop| vec![shop.change_stock()])
            }

            Kind::SetKeyLimit => {
                let mut item = self.key_limit();
                item.name = drop_name();
                vec![Batch::SetKeyLimit(vec![item])]
            }
            Kind::ForgetUser => self.first_with(kind, |shop| shop.change_customer()),
            Kind::AddBan | Kind::RemoveBan => self.first_with(kind, |shop| shop.change_ban()),
            Kind::ImportBuyers => self.import(),
            Kind::StageDrop | Kind::CommitDrop => {
                self.first_with(kind, |shop| shop.change_drop(drop_name()))
            }

            Kind::JoinLine => vec![Batch::JoinLine(vec![self.join_item()])],
            Kind::JoinAtDoor => vec![Batch::JoinAtDoor(vec![self.door_join(drop_name())])],
            Kind::JoinLineOnce => {
                let since_ms = self.pair.now_ms() - self.pick(&[0, 5000]);
                vec![Batch::JoinLineOnce(vec![JoinOnceItem::new(self.join_item(), since_ms)])]
            }
            Kind::Claim => vec![Batch::Claim(self.places())],
            Kind::Wish => {
                let wanted = WantedUnits::new(&[(self.random.u64(1..=5).into(), 2)]).unwrap();
                let wish = |claim| WishCommand { claim, wanted };
                vec![Batch::Wish(self.places().into_iter().map(wish).collect())]
            }
            Kind::LeaveLine => vec![Batch::LeaveLine(vec![self.places()[0]])],
            Kind::MovePlace => {
                let place = Place::new_zeroed().moved_to(self.user().into());
                vec![Batch::MovePlace(vec![MovePlaceCommand { claim: self.places()[0], place }])]
            }
            Kind::BindTicket => {
                let ClaimCommand { name, line_id, .. } = self.places()[0];
                let (owner, _) = self.ticket_holder();
                let user = self.user();
                vec![Batch::BindTicket(vec![BindCommand { name, line_id, owner, user }])]
            }

            Kind::BindGroup | Kind::CreatePool => {
                self.join_group("a");
                self.first_with(kind, |shop| vec![shop.change_group()])
            }
            Kind::AcceptReplacements => {
                let item = AcceptReplacementsItem::new(self.join_group("a"), self.one_in(2));
                vec![Batch::AcceptReplacements(vec![item])]
            }
            Kind::AckEvents => vec![Batch::AckEvents(vec![self.ack_in_pool()])],

            Kind::RaiseLimits => {
                let retention_ms = self.pair.ledger.settings().retention_ms + self.pick(&[1, 9000]);
                vec![Batch::RaiseLimits(vec![RaiseLimitsCommand { records_max: 0, retention_ms }])]
            }
            Kind::ForgetPurchases => vec![Batch::ForgetPurchases(vec![self.pick(&[1, 100])])],
            Kind::RecordCatalogue => vec![Batch::RecordCatalogue(vec![0])],
            Kind::TakeOver => {
                self.lose_and_restore();
                let SentOrder { id, user, items, .. } = self.known_order();
                let state = self.pick(&[ReservationState::Held, ReservationState::Confirmed]);
                let lines: Vec<_> = items.iter().map(|it| (it.0.into(), it.1, false)).collect();
                vec![Batch::TakeOver(ListedHead::new(id.into(), user.into(), state).items(&lines))]
            }
            Kind::Resume => {
                self.lose_and_restore();
                vec![Batch::Resume(vec![ResumeItem::new(self.pick(&[0, 100]), true, true)])]
            }
            Kind::HandOver => vec![Batch::HandOver(Box::default())],
            Kind::PauseLines => vec![Batch::PauseLines],
            Kind::Sales | Kind::Lines | Kind::SteerSale | Kind::ConsumerGroups => {
                unreachable!("the commands in {kind:?} have kinds of their own")
            }
        }
    }

    /// Before and after the drop, its name can be that of a sale. Only a sale accepts all kinds.
    fn sale_command(&mut self, kind: SaleVariant) -> SaleCommand {
        let name = drop_name();
        if self.status(name).is_none() && self.one_in(2) {
            self.apply_kind(CommandVariant::Sale(SaleVariant::Put));
        }
        let member = SaleProductItem::new(name, self.item().0.into());
        let key = SaleKeyItem::new(name, 1, KeySecret([1; 32]));
        match kind {
            SaleVariant::Put => {
                let user_rate = Some(RateLimit::per_second(self.random.u32(1..100)));
                let requires_ticket = self.pick(&[None, None, Some(true), Some(false)]);
                let change = SaleChange { user_rate, requires_ticket, ..SaleChange::default() };
                SaleCommand::Put(PutSaleItem::new(name, change))
            }
            SaleVariant::Open => SaleCommand::Open(name),
            SaleVariant::Close => SaleCommand::Close(name),
            SaleVariant::Remove => SaleCommand::Remove(name),
            SaleVariant::AddProduct => SaleCommand::AddProduct(member),
            SaleVariant::RemoveProduct => SaleCommand::RemoveProduct(member),
            SaleVariant::AddKey => SaleCommand::AddKey(key),
            SaleVariant::RemoveKey => SaleCommand::RemoveKey(key),
            SaleVariant::SetLimit => {
                SaleCommand::SetLimit(SaleLimitItem::new(name, self.random.u32(..9)))
            }
        }
    }

    fn line_command(&mut self, kind: LineVariant) -> LineCommand {
        let name = drop_name();
        match kind {
            LineVariant::Put => {
                let rate_per_minute = Some(self.random.u32(60..900));
                let change = LineChange { rate_per_minute, ..LineChange::default() };
                let [signing, ordering] = [1, 2].map(|byte| KeySecret([byte; 32]));
                LineCommand::Put(PutLineItem::new(name, change, signing, ordering))
            }
            LineVariant::Remove => LineCommand::Remove(name),
            LineVariant::BeaconValue => {
                LineCommand::BeaconValue(BeaconValueItem { name, value: Bytes32([1; 32]) })
            }
            LineVariant::BanAddress => self.address_ban(name),
            LineVariant::Outage => LineCommand::Outage(OutageItem::new(name, self.pick(&[0, 200]))),
        }
    }

    fn steer_action(&mut self, kind: SteerVariant) -> SteerAction {
        match kind {
            SteerVariant::Pause => SteerAction::Pause { message: "Back soon".to_owned() },
            SteerVariant::Resume => SteerAction::Resume,
            SteerVariant::RoomOff => SteerAction::RoomOff,
            SteerVariant::RoomOn => SteerAction::RoomOn,
            SteerVariant::SetAbsence => {
                SteerAction::SetAbsence { absence_ms: self.pick(&[0, 900]) }
            }
            SteerVariant::CallOff => SteerAction::CallOff,
            SteerVariant::BeginTrial => SteerAction::BeginTrial {
                testers: (1..=self.pick(&[0, 2])).map(UserId).collect(),
                wait_ms: 0,
                length_ms: self.pick(&[1, 250]),
            },
            SteerVariant::EndTrial => SteerAction::EndTrial,
        }
    }

    /// A failed delivery is about the last hold, which its dead letter cancels.
    fn group_command(&mut self, kind: GroupVariant) -> GroupCommand {
        let name = self.join_group("orders");
        let group = self.pair.ledger.groups().iter().find(|it| it.name() == name).unwrap();
        let (group_id, epoch) = (group.id(), group.epoch());
        let events = self.pair.model.events_after(0);
        let event = events.iter().rfind(|it| it.0.deadline_ms().is_some()).unwrap_or(&events[0]).0;
        let dead_letter = GroupById { group_id, argument: event.sequence };
        if matches!(kind, GroupVariant::Redrive | GroupVariant::DropDeadLetter) {
            self.apply_kind(CommandVariant::Group(GroupVariant::Nak));
        }
        match kind {
            GroupVariant::PutGroup => {
                GroupCommand::put(&PutGroupItem::new(name, 0, &GroupSettings::default()))
            }
            GroupVariant::RemoveGroup => GroupCommand::remove(&GroupNameItem::new(name)),
            GroupVariant::SeekGroup => GroupCommand::seek(&JoinOrSeekItem::new(name, 1)),
            GroupVariant::JoinGroup => GroupCommand::join(&JoinOrSeekItem::new(name, MEMBER + 1)),
            GroupVariant::LeaveGroup => {
                GroupCommand::LeaveGroup(GroupById { group_id, argument: MEMBER })
            }
            GroupVariant::Ack => GroupCommand::Ack(Box::new(AckCommand {
                group_id,
                member_id: MEMBER,
                epoch,
                partitions: u64::MAX,
                upto: event.sequence,
            })),
            GroupVariant::Nak => GroupCommand::Nak(Box::new(NakCommand {
                group_id,
                member_id: MEMBER,
                epoch,
                delay_ms: 0,
                cause: 1,
                is_permanent: true,
                event: transmute!(EventRecord::from(event)),
            })),
            GroupVariant::Redrive => GroupCommand::Redrive(dead_letter),
            GroupVariant::DropDeadLetter => GroupCommand::DropDeadLetter(dead_letter),
        }
    }

    /// Asks a generator of the other tests until it makes this kind.
    fn first_with(&mut self, kind: BatchVariant, make: fn(&mut Self) -> Vec<Batch>) -> Vec<Batch> {
        let is_wanted = |it: &Batch| CommandVariant::of(it) == Some(CommandVariant::Batch(kind));
        let found = (0..1000).map(|_| make(self)).find(|batches| batches.iter().any(is_wanted));
        found.expect("the generator makes this kind")
    }

    /// A user and a tier. If the waiting room has admitted anybody, it is one of them.
    fn ticket_holder(&mut self) -> (u64, u8) {
        let promises = self.pair.model.promises(drop_name()).iter();
        let tickets = promises.filter(|it| it.latest_ms.is_some());
        let holders: Vec<_> = tickets.map(|it| (it.user, it.tier)).collect();
        if holders.is_empty() { (self.user(), self.pick(&[0, 1])) } else { self.pick(&holders) }
    }

    fn order_with_ticket(&mut self) -> (SentOrder, Vec<BasketCommand>) {
        let (user, tier) = self.ticket_holder();
        let order = SentOrder { user, ..self.small_order() };
        *self.orders.last_mut().unwrap() = order.clone();
        let mut items = basket_items(&order, self.one_in(3));
        items.iter_mut().for_each(|item| item.reserve.ticket = TicketVerdict::Valid(tier));
        (order, items)
    }

    /// Half of the requests change or pay a cart that was sent before.
    fn cart(&mut self, is_single_use: bool) -> Vec<Batch> {
        let (user, tier) = self.ticket_holder();
        let name = format!("cart{}", self.orders.len());
        let id = cart_order_id(&name, 1).id().0;
        let mut order = SentOrder { id, user, name: name + "#1", ..self.small_order() };
        let earlier = self.orders.iter().rfind(|it| it.name.starts_with("cart")).cloned();
        let mut confirms = false;
        if let Some(earlier) = earlier.filter(|_| self.one_in(2)) {
            confirms = self.one_in(2);
            let items = if confirms { earlier.items.clone() } else { order.items };
            order = SentOrder { items, version: 1, ..earlier };
        }
        *self.orders.last_mut().unwrap() = order.clone();

        let revision = self.orders.len() as u64;
        let terms = CartTerms::new(CartStamp::Revision(revision), order.user);
        let ticket = if is_single_use { TicketVerdict::SingleUse } else { TicketVerdict::Valid };
        let mut items = basket_items(&order, confirms);
        items.iter_mut().for_each(|item| item.reserve.ticket = ticket(tier));
        let commands = items.into_iter().map(|item| CartCommand { item, terms });
        let ticket_id = ReservationId::with_time(self.pair.now_ms(), (revision << 32).into()).0;
        let batch = match is_single_use {
            true => Batch::CartWithTicketId(commands.map(|it| (it, ticket_id)).collect()),
            false => Batch::Cart(commands.collect()),
        };
        vec![run_texts(&order), batch]
    }

    fn join_item(&mut self) -> JoinLineItem {
        JoinLineItem::new(drop_name(), self.user().into(), self.pick(&[0, 1, 2]))
    }

    /// The places in the present draw, or else one from a net thread that knows no line.
    fn places(&mut self) -> Vec<ClaimCommand> {
        let mut claims = self.claims();
        self.random.shuffle(&mut claims);
        if claims.is_empty() {
            let (name, user) = (drop_name(), self.user());
            claims.push(ClaimCommand { name, line_id: 0, user, position: 0, quantity: 1, tier: 0 });
        }
        claims
    }

    fn join_group(&mut self, name: &str) -> GroupName {
        let name = GroupName::new(name).unwrap();
        if !self.pair.ledger.groups().iter().any(|it| it.name() == name && it.has_member(MEMBER)) {
            let settings =
                GroupSettings { dead_letter_cancel_reason: Some(7), ..GroupSettings::default() };
            let put = GroupCommand::put(&PutGroupItem::new(name, 0, &settings));
            let join = GroupCommand::join(&JoinOrSeekItem::new(name, MEMBER));
            self.pair.apply(0, vec![Batch::ConsumerGroups(vec![put, join])]);
        }
        name
    }

    fn ack_in_pool(&mut self) -> PoolAckCommand {
        let name = GroupName::new("pool").unwrap();
        let put = PutGroupItem::new(name, 0, &GroupSettings::default());
        self.pair.apply(0, vec![Batch::CreatePool(vec![(&put).into()])]);
        let pool = self.pair.ledger.groups().iter().find(|it| it.name() == name).unwrap();
        let last = self.pair.model.events_after(0).last().unwrap().0.sequence;
        PoolAckCommand { group_id: pool.id(), epoch: pool.epoch(), sequence: last, after: 0, last }
    }

    /// A copy of the shop goes on for a moment, and is lost. This one takes over its record.
    fn lose_and_restore(&mut self) {
        if self.pair.ledger.restore_status().is_some() {
            return;
        }
        let restores = [BatchVariant::TakeOver, BatchVariant::Resume].map(CommandVariant::Batch);
        let mut kinds = CommandVariant::all();
        kinds.retain(|kind| !restores.contains(kind));
        let mut lost = self.fork();
        (0..4).for_each(|_| lost.apply_kind(self.pick(&kinds)));
        let events = lost.pair.model.events_after(self.pair.ledger.sequence());
        self.pair.mark_restored();
        let runs = draw_record(self, events);
        if !runs.is_empty() {
            self.pair.apply(0, take_over(&runs));
        }
    }
}
