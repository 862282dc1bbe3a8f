//! A part of the example: the shop changes a sale with tickets, a tier and a ban, and removes
//! it. This file has the frames as values. `access_bytes.rs` has their bytes.

use sluice_protocol::ban::{AddBanItem, BanReply, BanTerms, BanView, ListBansItem, UserIdItem};
use sluice_protocol::operation::Operation;
use sluice_protocol::request::{self, ProductIdItem, ProductTerms, PutProductItem, RequestItem};
use sluice_protocol::response::{self, LedgerPosition, ProductReply, ProductView};
use sluice_protocol::sale::{
    KeyView, PutSaleItem, RateLimit, SaleChange, SaleKeyItem, SaleName, SalePageItem,
    SaleProductItem, SaleReply, SaleSettings, SaleView,
};
use sluice_protocol::tier::{TierReply, TierTerms, TierView};
use sluice_protocol::{Answer, FrameType, ProductId, UserId};
use zerocopy::{Immutable, IntoBytes};

use super::{BEN, HOLD_MS, NOON, body_of, encode};
use crate::tickets::{self, KEY_ID};

const BOOTS: ProductId = ProductId(43);
const BOOTS_TERMS: ProductTerms = ProductTerms {
    opens_ms: 0,
    closes_ms: 0,
    per_user_limit: 1,
    hold_ms: HOLD_MS,
    unlimited: false,
};
const MEMBERS: u8 = 2;
const MEMBER_TERMS: TierTerms = TierTerms {
    early_ms: 600_000,
    per_user_limit: 3,
    set_aside: 4,
    set_aside_until_ms: NOON + 5_400_000,
};
const BAN: BanTerms = BanTerms { until_ms: NOON + 86_400_000, reason: 5, cancels_holds: true };
const CHANGE: SaleChange = SaleChange {
    opens_ms: Some(NOON + 3_600_000),
    closes_ms: None,
    requires_ticket: Some(true),
    user_rate: Some(RateLimit { requests: 2, period_ms: 60_000, burst: 1 }),
    sale_rate: Some(RateLimit { requests: 5_000, period_ms: 1_000, burst: 500 }),
};

/// Collects requests and their replies. Each request gets the next correlation.
pub(super) struct Exchanges {
    pub(super) frames: Vec<(String, Vec<u8>)>,
    pub(super) correlation: u64,
}

impl Exchanges {
    pub(super) fn add<T, R>(&mut self, name: &str, kind: Operation, items: &[T], replies: &[R])
    where
        T: IntoBytes + Immutable,
        R: IntoBytes + Immutable,
    {
        let reply = encode(FrameType::Reply(kind), self.correlation, replies);
        self.frames
            .push((name.to_owned(), encode(FrameType::Request(kind), self.correlation, items)));
        self.frames.push((format!("{name}-reply"), reply));
        self.correlation += 1;
    }
}

pub(super) fn example_frames() -> Vec<(String, Vec<u8>)> {
    let mut session = Exchanges { frames: Vec::new(), correlation: 33 };
    prepare(&mut session);
    close_and_read(&mut session);
    remove(&mut session);
    session.frames
}

fn prepare(session: &mut Exchanges) {
    let product = PutProductItem::new(BOOTS, Some(10), BOOTS_TERMS);
    session.add("put-second-product", Operation::PutProduct, &[product], &[done(23, 12)]);
    let sale = PutSaleItem::new(launch(), CHANGE);
    session.add("put-sale", Operation::PutSale, &[sale], &[changed(24)]);
    let key = SaleKeyItem::new(launch(), KEY_ID, tickets::secret());
    session.add("add-sale-key", Operation::AddSaleKey, &[key], &[changed(25)]);
    session.correlation = 38;
    session.add("add-ban", Operation::AddBan, &[AddBanItem::new(BEN, BAN)], &[changed(28)]);
    session.add("open-sale", Operation::OpenSale, &[launch()], &[changed(29)]);
}

fn close_and_read(session: &mut Exchanges) {
    session.correlation = 42;
    let tier = TierReply::new(done(31, 0), Some((BOOTS, tier_view())));
    session.add("list-tiers", Operation::ListTiers, &[ProductIdItem::new(BOOTS)], &[tier]);
    let ban = BanReply::new(done(31, 0), Some(ban_view()));
    session.add("list-bans", Operation::ListBans, &[ListBansItem::new(UserId(0), 100)], &[ban]);
    session.add("close-sale", Operation::CloseSale, &[launch()], &[changed(32)]);
    let page = |name| [SalePageItem::new(name, ProductId(0), 100)];
    let sale = SaleReply::new(done(32, 0), Some(&sale_view()));
    session.add("list-sales", Operation::ListSales, &page(SaleName::NONE), &[sale]);
    let boots = ProductView {
        product: BOOTS,
        stock: 10,
        free: 7,
        held: 3,
        sold: 0,
        terms: BOOTS_TERMS,
        sealed: false,
        retired: false,
        earliest_return_ms: deadline_ms(30),
    };
    let boots = ProductReply::from((done(32, 0), Some(boots)));
    session.add("list-sale-products", Operation::ListSaleProducts, &page(launch()), &[boots]);
}

fn remove(session: &mut Exchanges) {
    session.add("remove-ban", Operation::RemoveBan, &[UserIdItem::new(BEN)], &[changed(33)]);
    let key = SaleKeyItem::without_secret(launch(), KEY_ID);
    session.add("remove-sale-key", Operation::RemoveSaleKey, &[key], &[changed(34)]);
    let in_use = Answer::sale_in_use(at(35), 1);
    session.add("remove-sale", Operation::RemoveSale, &[launch()], &[in_use]);
    let product = SaleProductItem::new(launch(), BOOTS);
    session.add("remove-sale-product", Operation::RemoveSaleProduct, &[product], &[done(36, 17)]);
    session.add("remove-sale-again", Operation::RemoveSale, &[launch()], &[changed(37)]);
}

fn launch() -> SaleName {
    tickets::claims().sale
}

fn at(index: u64) -> LedgerPosition {
    LedgerPosition { index, time_ms: NOON + 500 + index }
}

fn deadline_ms(index: u64) -> u64 {
    at(index).time_ms + u64::from(HOLD_MS)
}

fn done(index: u64, sequence: u64) -> Answer {
    Answer::done(at(index), sequence)
}

fn changed(index: u64) -> Answer {
    Answer::done_without_event(at(index), true)
}

fn tier_view() -> TierView {
    TierView { tier: MEMBERS, terms: MEMBER_TERMS, taken: 2 }
}

fn ban_view() -> BanView {
    BanView { user: BEN, terms: BAN, since: at(28) }
}

fn sale_view() -> SaleView {
    let settings = SaleSettings {
        opens_ms: at(29).time_ms,
        closes_ms: at(32).time_ms,
        ..CHANGE.settings(&SaleSettings::default())
    };
    let keys = vec![KeyView { id: KEY_ID, fingerprint: tickets::key().fingerprint() }];
    SaleView { name: launch(), settings, products: 1, keys }
}

pub(super) fn first_item<T: RequestItem + Copy>(name: &str) -> T {
    request::parse_items::<T>(&body_of(name)).expect(name)[0]
}

#[test]
fn requests_decode_to_their_values() {
    let sale: PutSaleItem = first_item("put-sale");
    assert_eq!((sale.name, sale.change()), (launch(), CHANGE));
    let key: SaleKeyItem = first_item("add-sale-key");
    assert_eq!((key.name, key.key_id(), key.secret), (launch(), KEY_ID, tickets::secret()));
    let product: SaleProductItem = first_item("remove-sale-product");
    assert_eq!((product.name, product.product()), (launch(), BOOTS));
    let ban: AddBanItem = first_item("add-ban");
    assert_eq!((ban.user(), ban.terms()), (BEN, BAN));
    let page: SalePageItem = first_item("list-sale-products");
    assert_eq!((page.name, page.first_product(), page.limit()), (launch(), ProductId(0), 100));
    let page: ListBansItem = first_item("list-bans");
    assert_eq!((page.first_user(), page.limit()), (UserId(0), 100));
    assert_eq!(first_item::<UserIdItem>("remove-ban").user(), BEN);
}

#[test]
fn replies_decode_to_their_values() {
    let body = body_of("put-sale-reply");
    assert!(response::parse_items::<Answer>(&body).unwrap()[0].has_changed());
    let body = body_of("list-sales-reply");
    assert_eq!(response::parse_items::<SaleReply>(&body).unwrap()[0].view(), sale_view());
    let body = body_of("list-tiers-reply");
    assert_eq!(response::parse_items::<TierReply>(&body).unwrap()[0].view(), tier_view());
    let body = body_of("list-bans-reply");
    assert_eq!(response::parse_items::<BanReply>(&body).unwrap()[0].view(), ban_view());
}

#[test]
fn each_keep_bit_of_a_put_sale_has_its_documented_position() {
    let all = SaleChange { closes_ms: Some(0), requires_ticket: Some(false), ..CHANGE };
    for (change, flags) in [
        (all, 0),
        (SaleChange { opens_ms: None, ..all }, 1 << 1),
        (SaleChange { closes_ms: None, ..all }, 1 << 2),
        (SaleChange { requires_ticket: None, ..all }, 1 << 3),
        (SaleChange { user_rate: None, ..all }, 1 << 4),
        (SaleChange { sale_rate: None, ..all }, 1 << 5),
    ] {
        let item = PutSaleItem::new(launch(), change);
        assert_eq!(item.as_bytes()[72..76], [flags, 0, 0, 0], "{change:?}");
        assert_eq!(item.change(), change);
    }
}
