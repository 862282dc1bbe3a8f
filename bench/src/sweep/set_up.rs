//! Fills a node through its requests: along one dimension, and in one order.

use sluice_core::session::RequestItems as R;
use sluice_protocol::ban::{AddBanItem, BanTerms};
use sluice_protocol::basket::{DrawsItem, SaleLimitItem};
use sluice_protocol::group::{GroupSettings, PutGroupItem};
use sluice_protocol::limits::{HOLD_MS_MAX, LINE_ITEMS_MAX, LINE_PERIOD_MS_MIN};
use sluice_protocol::line::{
    ClaimItem, JoinLineItem, LineChange, Place, PutLineItem, SignedReply, WantedUnits, WishItem,
};
use sluice_protocol::replacement::AcceptReplacementsItem;
use sluice_protocol::request::{ProductIdItem, ProductTerms, PutProductItem, ReservationIdItem};
use sluice_protocol::sale::{PutSaleItem, SaleChange, SaleKeyItem, SaleName, SaleProductItem};
use sluice_protocol::ticket::KeySecret;
use sluice_protocol::tier::{PutTierItem, TierTerms};
use sluice_protocol::{ProductId, Status, UserId};

use super::node::SweepNode;
use super::plan::{Dimension, SetUpOrder, SetUpStep};
use super::shop::{
    DROP_LIMIT, GONE, GONE_IN_LINE, HOT, IN_LINE, IN_NO_SALE, KEY_ID, SECOND, SweepResult,
    SweepShop, drop_sale, group_name, line_sale, sale_name,
};

/// More units than any set-up and all rounds sell.
pub(super) const PLENTY: u32 = 100_000_000;

/// A ban without an end.
pub(super) const BAN: BanTerms = BanTerms { until_ms: 0, reason: 1, cancels_holds: false };

/// A shop that is being filled.
struct ShopSetUp {
    shop: SweepShop,
    dimension: Dimension,
    size: u64,
    /// The products that the dimension adds to the sale without a line, and to the one with a line.
    added: [Vec<ProductId>; 2],
}

/// Creates a shop that has `size` of what the dimension names.
pub(super) fn set_up(
    node: SweepNode,
    dimension: Dimension,
    size: u64,
    order: SetUpOrder,
) -> SweepResult<SweepShop> {
    use Dimension::{Draws, RetiredProducts, SaleProducts, Tiers};
    let in_sale =
        if let SaleProducts | RetiredProducts | Draws | Tiers = dimension { size } else { 0 };
    let added = [1, 1_000_001].map(|first| (first..first + in_sale).map(ProductId).collect());
    let mut set_up = ShopSetUp { shop: SweepShop::new(node), dimension, size, added };
    set_up.create_sales_and_products()?;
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

/// Changes the line of a sale, or creates it.
pub(super) fn line_item(sale: SaleName, change: LineChange) -> PutLineItem {
    PutLineItem::new(sale, change, KeySecret([1; 32]), KeySecret([2; 32]))
}

/// The claim of a place for one unit of a product.
pub(super) fn wish_item(place: Place, product: ProductId) -> WishItem {
    let wanted = WantedUnits::new(&[(product, 1)]).expect("a wish can have one item");
    WishItem::new(claim_item(place), wanted)
}

pub(super) fn claim_item(place: Place) -> ClaimItem {
    ClaimItem::new(line_sale(), place.claims().user, 1, place)
}

impl ShopSetUp {
    fn create_sales_and_products(&mut self) -> SweepResult {
        let open = SaleChange { opens_ms: Some(0), ..SaleChange::default() };
        for sale in [drop_sale(), other_sale()] {
            self.send(R::PutSale(&PutSaleItem::new(sale, open)))?;
        }
        self.send(R::PutSale(&PutSaleItem::new(line_sale(), SaleChange::default())))?;
        self.send(R::AddSaleKey(&SaleKeyItem::new(drop_sale(), KEY_ID, KeySecret([3; 32]))))?;
        let short_hold = ProductTerms { hold_ms: 100, ..ProductTerms::default() };
        let mut puts = vec![PutProductItem::new(IN_LINE, Some(PLENTY.into()), short_hold)];
        puts.extend([HOT, SECOND, IN_NO_SALE].map(|product| put_item(product, PLENTY)));
        puts.extend([GONE, GONE_IN_LINE].map(|product| put_item(product, 0)));
        puts.extend(self.added.iter().flatten().map(|product| put_item(*product, 10)));
        self.shop.send_all(&puts, |items| R::PutProduct(items), Status::Done)
    }

    fn grow_before_buyers(&mut self) -> SweepResult {
        let (numbers, added) = (1..=self.size, self.added.concat());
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
            Dimension::Tiers => {
                let terms = TierTerms { early_ms: 1000, ..TierTerms::default() };
                let tiers_of = |id| [1, 2].map(|tier| PutTierItem::new(id, tier, terms));
                let tiers: Vec<_> = added.into_iter().flat_map(tiers_of).collect();
                self.shop.send_all(&tiers, |items| R::PutTier(items), Status::Done)?;
            }
            Dimension::Bans => {
                let bans: Vec<_> = numbers.map(|user| AddBanItem::new(UserId(user), BAN)).collect();
                self.shop.send_all(&bans, |items| R::AddBan(items), Status::Done)?;
            }
            Dimension::Sales | Dimension::Lines => {
                for sale in numbers.map(|number| sale_name(&format!("sale-{number}"))) {
                    self.send(R::PutSale(&PutSaleItem::new(sale, SaleChange::default())))?;
                    self.send(R::SetSaleLimit(&SaleLimitItem::new(sale, 1)))?;
                    if self.dimension == Dimension::Lines {
                        self.send(R::PutLine(&line_item(sale, LineChange::default())))?;
                    }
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
        let items = |sale, products: &[ProductId]| {
            Vec::from_iter(products.iter().map(|product| SaleProductItem::new(sale, *product)))
        };
        match step {
            SetUpStep::SetRules => self.set_rules(),
            SetUpStep::AddProducts => {
                let items = [items(drop_sale(), &in_drop), items(line_sale(), &in_line)].concat();
                self.shop.send_all(&items, |items| R::AddSaleProduct(items), Status::Done)
            }
            SetUpStep::AddProductsElsewhere => {
                let items = items(other_sale(), &in_drop);
                self.shop.send_all(&items, |items| R::AddSaleProduct(items), Status::Done)
            }
            SetUpStep::RemoveProductsElsewhere => {
                let items = items(other_sale(), &in_drop);
                self.shop.send_all(&items, |items| R::RemoveSaleProduct(items), Status::Done)
            }
            SetUpStep::Buy => self.buy(),
            SetUpStep::Restart => {
                self.shop.node = self.shop.node.restarted();
                Ok(())
            }
        }
    }

    fn set_rules(&mut self) -> SweepResult {
        for (sale, limit) in [(drop_sale(), DROP_LIMIT), (other_sale(), 1), (line_sale(), 1)] {
            self.send(R::SetSaleLimit(&SaleLimitItem::new(sale, limit)))?;
        }
        let change = LineChange {
            rate_per_minute: Some(1_000_000),
            wave_ms: Some(LINE_PERIOD_MS_MIN),
            // The line remembers a silent user for this time.
            ticket_ms: Some(3_600_000),
            announcement: None,
        };
        self.send(R::PutLine(&line_item(line_sale(), change)))
    }

    fn buy(&mut self) -> SweepResult {
        let (shop, numbers) = (&mut self.shop, 1..=self.size);
        let orders: Vec<_> = match self.dimension {
            Dimension::SaleProducts | Dimension::Draws | Dimension::Tiers => {
                self.added[0].iter().map(|product| shop.new_order(*product)).collect()
            }
            Dimension::Buyers | Dimension::Holds => numbers.map(|_| shop.new_order(HOT)).collect(),
            Dimension::Orders => numbers.map(|_| shop.order(IN_NO_SALE, UserId(1))).collect(),
            _ => Vec::new(),
        };
        shop.send_all(&orders, |items| R::Reserve(items), Status::Reserved)?;
        if self.dimension == Dimension::Holds {
            return Ok(());
        }
        let ids: Vec<_> = orders.iter().map(|order| ReservationIdItem::new(order.id())).collect();
        shop.send_all(&ids, |items| R::Confirm(items), Status::Confirmed)
    }

    /// Adds what needs complete sales, and starts the line.
    fn open_line(&mut self) -> SweepResult {
        match self.dimension {
            Dimension::RetiredProducts => {
                let ids: Vec<_> = self.added.concat().into_iter().map(ProductIdItem::new).collect();
                self.shop.send_all(&ids, |items| R::Retire(items), Status::Done)?;
            }
            Dimension::Places => _ = self.join(|_| 0)?,
            Dimension::LineTiers => _ = self.join(|number| number as u8)?,
            _ => {}
        }
        self.send(R::OpenSale(&line_sale()))?;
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
        let join = |number| JoinLineItem::new(line_sale(), UserId(number), tier_of(number));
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

/// The sale in which products have their buyers before they move.
fn other_sale() -> SaleName {
    sale_name("other")
}
