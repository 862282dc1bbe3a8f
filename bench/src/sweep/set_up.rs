//! Fills a node through its requests: along one dimension, and in one order.

use sluice_core::session::RequestItems as R;
use sluice_protocol::ban::{AddBanItem, BanTerms};
use sluice_protocol::basket::DrawsItem;
use sluice_protocol::drops::{
    DropCalendar, DropChange, DropTerms, NEVER, OfferTerms, OfferTier, RoomTerms,
};
use sluice_protocol::group::{GroupSettings, PutGroupItem};
use sluice_protocol::limits::{HOLD_MS_MAX, LINE_ITEMS_MAX, LINE_PERIOD_MS_MIN};
use sluice_protocol::line::{ClaimItem, JoinLineItem, Place, SignedReply, WantedUnits, WishItem};
use sluice_protocol::replacement::AcceptReplacementsItem;
use sluice_protocol::request::{ProductIdItem, ProductTerms, PutProductItem};
use sluice_protocol::sale::{SaleKeyItem, SaleName};
use sluice_protocol::ticket::KeySecret;
use sluice_protocol::{ProductId, Status, UserId};

use super::drop_changes::lasting_offer;
use super::node::SweepNode;
use super::plan::{Dimension, SetUpOrder, SetUpStep};
use super::shop::{
    DROP_LIMIT, GONE, GONE_IN_LINE, HOT, IN_LINE, IN_NO_DROP, KEY_ID, SECOND, SweepResult,
    SweepShop, drop_name, group_name, open_drop, room_drop,
};

/// More units than any set-up and all rounds sell.
pub(super) const PLENTY: u32 = 100_000_000;

/// A ban without an end.
pub(super) const BAN: BanTerms = BanTerms { until_ms: 0, reason: 1, cancels_holds: true };

/// A shop that is being filled.
struct ShopSetUp {
    shop: SweepShop,
    dimension: Dimension,
    size: u64,
    /// The products that the dimension adds to the open drop, and to the one with a room.
    added: [Vec<ProductId>; 2],
}

/// Creates a shop that has `size` of what the dimension names.
pub(super) fn set_up(
    node: SweepNode,
    dimension: Dimension,
    size: u64,
    order: SetUpOrder,
) -> SweepResult<SweepShop> {
    use Dimension::{Draws, DropProducts, RetiredProducts, Tiers};
    let in_drop =
        if let DropProducts | RetiredProducts | Draws | Tiers = dimension { size } else { 0 };
    let added = [1, 1_000_001].map(|first| (first..first + in_drop).map(ProductId).collect());
    let mut set_up = ShopSetUp { shop: SweepShop::new(node), dimension, size, added };
    set_up.create_drops_and_products()?;
    set_up.grow_before_buyers()?;
    for step in order.steps() {
        set_up.take_step(*step)?;
    }
    set_up.open_line()?;
    set_up.shop.times.clear();
    set_up.shop.longest_turns.clear();
    Ok(set_up.shop)
}

/// Creates a product whose holds do not expire during the sweep.
pub(super) fn put_item(product: ProductId, stock: u32) -> PutProductItem {
    let terms = ProductTerms { hold_ms: HOLD_MS_MAX, ..ProductTerms::default() };
    PutProductItem::new(product, Some(stock.into()), terms)
}

/// The claim of a place for one unit of a product.
pub(super) fn wish_item(place: Place, product: ProductId) -> WishItem {
    let wanted = WantedUnits::new(&[(product, 1)]).expect("a wish can have one item");
    WishItem::new(claim_item(place), wanted)
}

pub(super) fn claim_item(place: Place) -> ClaimItem {
    ClaimItem::new(room_drop(), place.claims().user, 1, place)
}

impl ShopSetUp {
    fn create_drops_and_products(&mut self) -> SweepResult {
        for (name, opens_ms) in [(open_drop(), 0), (other_drop(), 0), (room_drop(), NEVER)] {
            let terms = DropTerms::new(DropCalendar::once(opens_ms, NEVER));
            self.shop.create_drop(name, &terms.into())?;
        }
        self.send(R::AddSaleKey(&SaleKeyItem::new(open_drop(), KEY_ID, KeySecret([3; 32]))))?;
        let mut puts = Vec::from([HOT, SECOND, IN_LINE, IN_NO_DROP].map(|id| put_item(id, PLENTY)));
        puts.extend([GONE, GONE_IN_LINE].map(|product| put_item(product, 0)));
        puts.extend(self.added.iter().flatten().map(|product| put_item(*product, 10)));
        self.shop.send_all(&puts, |items| R::PutProduct(items), Status::Done)
    }

    fn grow_before_buyers(&mut self) -> SweepResult {
        let numbers = 1..=self.size;
        match self.dimension {
            Dimension::Products => {
                let puts: Vec<_> = numbers.map(|id| put_item(ProductId(id), 10)).collect();
                self.shop.send_all(&puts, |items| R::PutProduct(items), Status::Done)?;
            }
            Dimension::Draws => {
                for &[bundle, part] in self.added.clone().iter().flat_map(|ids| ids.as_chunks().0) {
                    let item = DrawsItem::new(bundle, &[(part, 1)]);
                    self.send(R::SetDraws(&item.expect("a product can have one source")))?;
                }
            }
            Dimension::Bans => {
                let bans: Vec<_> = numbers.map(|user| AddBanItem::new(UserId(user), BAN)).collect();
                self.shop.send_all(&bans, |items| R::AddBan(items), Status::Done)?;
            }
            Dimension::Drops | Dimension::Rooms => {
                let room = (self.dimension == Dimension::Rooms).then(RoomTerms::default);
                let later = DropTerms::new(DropCalendar::once(NEVER, NEVER));
                let change = DropChange::from(DropTerms { limit: 1, room, ..later });
                for number in numbers {
                    self.shop.create_drop(drop_name(&format!("drop-{number}")), &change)?;
                }
            }
            Dimension::Groups => {
                // A group that selected all products would forbid to retire any.
                let mut settings =
                    GroupSettings { admission_lag_max: 1 << 40, ..Default::default() };
                settings.products[0] = HOT;
                for group in numbers.map(|number| group_name(&format!("group-{number}"))) {
                    self.send(R::PutGroup(&PutGroupItem::new(group, 0, &settings)))?;
                    self.send(R::AcceptReplacements(&AcceptReplacementsItem::new(group, true)))?;
                }
            }
            _ => {}
        }
        Ok(())
    }

    fn take_step(&mut self, step: SetUpStep) -> SweepResult {
        let [in_drop, in_line] = &self.added;
        let in_drop = [in_drop.as_slice(), &[HOT, SECOND, GONE]].concat();
        let in_line = [in_line.as_slice(), &[IN_LINE, GONE_IN_LINE]].concat();
        match step {
            SetUpStep::SetRules => self.set_rules(),
            SetUpStep::AddProducts => {
                self.offer(open_drop(), &in_drop)?;
                self.offer(room_drop(), &in_line)
            }
            SetUpStep::AddProductsElsewhere => self.offer(other_drop(), &in_drop),
            SetUpStep::RemoveProductsElsewhere => self.withdraw(other_drop(), &in_drop),
            SetUpStep::Buy => self.buy(),
            SetUpStep::Restart => {
                self.shop.node = self.shop.node.restarted();
                Ok(())
            }
        }
    }

    fn offer(&mut self, name: SaleName, products: &[ProductId]) -> SweepResult {
        let mut offer = lasting_offer();
        if self.dimension == Dimension::Tiers {
            let early = OfferTier { early_ms: 1000, ..OfferTier::default() };
            offer.tiers = [(1, early), (2, early)].into();
        }
        let terms_of = |product| match product {
            IN_LINE => OfferTerms { hold_ms: 100, ..lasting_offer() },
            _ => offer.clone(),
        };
        let offers = products.iter().map(|&id| (id.into(), Some(terms_of(id)))).collect();
        self.shop.change_drop(name, |change| change.offers = offers)
    }

    fn withdraw(&mut self, name: SaleName, products: &[ProductId]) -> SweepResult {
        let offers = products.iter().map(|&id| (id.into(), None)).collect();
        self.shop.change_drop(name, |change| change.offers = offers)
    }

    fn set_rules(&mut self) -> SweepResult {
        let room = RoomTerms {
            rate_per_minute: 1_000_000,
            wave_ms: LINE_PERIOD_MS_MIN,
            // The room remembers a silent user for this time.
            ticket_ms: 3_600_000,
            ..RoomTerms::default()
        };
        self.shop.change_drop(open_drop(), |change| change.terms.limit = DROP_LIMIT)?;
        self.shop.change_drop(other_drop(), |change| change.terms.limit = 1)?;
        self.shop.change_drop(room_drop(), |change| {
            change.terms.limit = 1;
            change.terms.room = Some(room);
        })
    }

    fn buy(&mut self) -> SweepResult {
        let (shop, numbers) = (&mut self.shop, 1..=self.size);
        let carts: Vec<_> = match self.dimension {
            Dimension::DropProducts | Dimension::Draws | Dimension::Tiers => {
                self.added[0].iter().map(|product| shop.new_cart(*product)).collect()
            }
            Dimension::Buyers | Dimension::Holds => numbers.map(|_| shop.new_cart(HOT)).collect(),
            Dimension::Orders => numbers.map(|_| shop.cart_of(UserId(1), IN_NO_DROP)).collect(),
            _ => Vec::new(),
        };
        let references = shop.hold_all(&carts)?;
        if self.dimension == Dimension::Holds {
            return Ok(());
        }
        shop.settle_all(&references)
    }

    /// Adds what needs complete drops, and starts the one with a room.
    fn open_line(&mut self) -> SweepResult {
        match self.dimension {
            Dimension::RetiredProducts => {
                let [in_open_drop, in_room_drop] = self.added.clone();
                self.withdraw(open_drop(), &in_open_drop)?;
                self.withdraw(room_drop(), &in_room_drop)?;
                let ids: Vec<_> = self.added.concat().into_iter().map(ProductIdItem::new).collect();
                self.shop.send_all(&ids, |items| R::Retire(items), Status::Done)?;
            }
            Dimension::Places => _ = self.join(|_| 0)?,
            Dimension::LineTiers => _ = self.join(|number| number as u8)?,
            _ => {}
        }
        let now_ms = self.shop.node.ledger().now_ms();
        self.shop.change_drop(room_drop(), |change| change.terms.calendar.opens_ms = now_ms)?;
        self.shop.wait_for_line(|line| line.ordering_key.is_some())?;
        if self.dimension != Dimension::Wishes {
            return Ok(());
        }
        let places = self.join(|_| 0)?;
        self.shop.wait_for_call(places.last().expect("no size is 0"))?;
        let wishes: Vec<_> =
            places.into_iter().map(|place| wish_item(place, GONE_IN_LINE)).collect();
        self.shop.send_all(&wishes, |items| R::ClaimItems(items), Status::Queueing)
    }

    /// Lets the users 1, 2, … join the line, each with the tier for its number.
    fn join(&mut self, tier_of: fn(u64) -> u8) -> SweepResult<Vec<Place>> {
        let join = |number| JoinLineItem::new(room_drop(), UserId(number), tier_of(number));
        let (joins, mut places) = (Vec::from_iter((1..=self.size).map(join)), Vec::new());
        for frame in joins.chunks(LINE_ITEMS_MAX) {
            let replies =
                self.shop.send(R::JoinLine(frame), Status::Done)?.to_rows::<SignedReply>();
            places.extend(replies.iter().map(SignedReply::place));
        }
        Ok(places)
    }

    fn send(&mut self, request: R<'_>) -> SweepResult {
        self.shop.send(request, Status::Done).map(drop)
    }
}

/// The drop in which products have their buyers before they move.
fn other_drop() -> SaleName {
    drop_name("other")
}
