//! The shop that the scripts attack: a server with its sales and bans, and the gateway that signs
//! tickets.
//!
//! Deliberately not here: when the requests are sent, and their answers.

use std::net::TcpStream;

use sluice_protocol::ban::{AddBanItem, BanTerms};
use sluice_protocol::request::{ProductIdItem, ProductTerms, PutProductItem, ReserveItem};
use sluice_protocol::response::{ProductReply, ProductView, parse_items};
use sluice_protocol::sale::{
    PutSaleItem, RateLimit, SaleChange, SaleKeyItem, SaleName, SaleProductItem,
};
use sluice_protocol::ticket::{KeySecret, Ticket, TicketClaims, TicketKey, TicketReserveItem};
use sluice_protocol::{FrameKind, ProductId, ReservationId, Status, UserId};

use super::sender::SenderKind;
use crate::args::ServerBenchArgs;
use crate::connection::connect;
use crate::error::BenchError;
use crate::protocol::frames::{call, call_expecting, send_hello};
use crate::server::sluice::SluiceServer;
use crate::workload::{PLENTY, scatter};

/// The product of the attack. It has enough units, and its sale has tickets and a rate limit.
const LAUNCH: ProductId = ProductId(1);
/// A product without units. Its sale has tickets.
const WITH_TICKETS: ProductId = ProductId(2);
/// A product without units. Its sale has a rate limit.
const WITH_RATE: ProductId = ProductId(3);
/// A product without units and without a sale.
const PLAIN: ProductId = ProductId(4);

/// The rate limit of each user. An honest buyer sends only one request.
const USER_RATE: RateLimit = RateLimit { requests: 1, period_ms: 60_000, burst: 1 };

/// How long holds and tickets last, in milliseconds. It is longer than any measurement.
const VALID_MS: u32 = 12 * 3600 * 1000;

/// The number of honest requests that the scripts copy.
const COPIED_REQUESTS: u64 = 1000;

/// The number of users who send too many requests.
const GREEDY_USERS: u64 = 100;

/// The users of each group have numbers in their own range, which starts here.
const FIRST_BANNED: u64 = 1 << 61;
const FIRST_GREEDY: u64 = 1 << 62;

const KEY_ID: u32 = 1;
const SECRET: KeySecret = KeySecret([1; 32]);
const FORGED_SECRET: KeySecret = KeySecret([2; 32]);

/// A request that is ready to be sent.
#[derive(Clone, Copy, Debug)]
pub(super) struct PreparedRequest {
    pub(super) sender: SenderKind,
    pub(super) item: ReserveItem,
    pub(super) ticket: Option<Ticket>,
}

/// A server on which the sales are open. Dropping it stops the server.
#[derive(Debug)]
pub(super) struct BotsShop {
    pub(super) server: SluiceServer,
    bans: u64,
    key: TicketKey,
    forged_key: TicketKey,
    /// The ledger time of the opening. All tickets and ids have this time.
    opened_ms: u64,
    /// The number of the last request. It determines the id, and the user if that is a new one.
    last_number: u64,
    /// Honest requests that have got their units.
    copied: Vec<PreparedRequest>,
}

impl BotsShop {
    /// The units that [`open`](Self::open) reserves.
    pub(super) const UNITS_AT_OPENING: u64 = COPIED_REQUESTS + GREEDY_USERS;

    /// Starts a server, opens the sales, and bans users. The buyers whom the scripts copy get their
    /// units now, and so do the greedy users. So no script may get a unit later.
    pub(super) fn open(args: &ServerBenchArgs, bans: u64) -> Result<Self, BenchError> {
        let server = SluiceServer::start(&args.bench.folder, &args.settings)?;
        let stream = &mut open_connection(&server)?;
        let opened_ms = create_products(stream)?;
        open_sale(stream, LAUNCH, true, USER_RATE)?;
        open_sale(stream, WITH_TICKETS, true, RateLimit::NONE)?;
        open_sale(stream, WITH_RATE, false, USER_RATE)?;
        let ban = |number| AddBanItem::new(user_of(FIRST_BANNED + number), BanTerms::default());
        let ban_items: Vec<_> = (0..bans).map(ban).collect();
        call_expecting(stream, FrameKind::AddBan, &ban_items, Status::Done)?;
        let mut shop = Self {
            server,
            bans,
            key: TicketKey::new(KEY_ID, &SECRET),
            forged_key: TicketKey::new(KEY_ID, &FORGED_SECRET),
            opened_ms,
            last_number: 0,
            copied: Vec::new(),
        };
        shop.copied = shop.prepare(COPIED_REQUESTS, |_| SenderKind::Honest);
        let greedy = shop.prepare(GREEDY_USERS, |_| SenderKind::TooMany);
        let with_ticket = |request: &PreparedRequest| {
            Some(TicketReserveItem { reserve: request.item, ticket: request.ticket? })
        };
        let items: Vec<_> = shop.copied.iter().chain(&greedy).filter_map(with_ticket).collect();
        call_expecting(stream, FrameKind::ReserveWithTicket, &items, Status::Reserved)?;
        Ok(shop)
    }

    /// Creates requests and signs their tickets. `sender_of` returns the sender of the request with
    /// a number.
    pub(super) fn prepare(
        &mut self,
        count: u64,
        sender_of: impl Fn(u64) -> SenderKind,
    ) -> Vec<PreparedRequest> {
        let numbers = self.last_number + 1..=self.last_number + count;
        self.last_number += count;
        numbers.map(|number| self.request(sender_of(number), number)).collect()
    }

    /// Reads how many units of the attacked product are held.
    pub(super) fn held_units(&self) -> Result<u64, BenchError> {
        let stream = &mut open_connection(&self.server)?;
        let body = call(stream, FrameKind::QueryProduct, &[ProductIdItem::new(LAUNCH)])?;
        match parse_items::<ProductReply>(&body) {
            Some([reply]) if reply.answer.status() == Some(Status::Done) => {
                Ok(ProductView::from(reply.record).held)
            }
            other => Err(BenchError::Protocol(format!("cannot read the product: {other:?}"))),
        }
    }

    fn request(&self, sender: SenderKind, number: u64) -> PreparedRequest {
        use SenderKind as Kind;
        let id = ReservationId::with_time(self.opened_ms, number.into());
        let copied = || self.copied[(number % COPIED_REQUESTS) as usize];
        let user = match sender {
            Kind::Replay => return PreparedRequest { sender, ..copied() },
            Kind::OtherId => copied().item.user(),
            Kind::Banned | Kind::PlainBanned => user_of(FIRST_BANNED + scatter(number) % self.bans),
            Kind::TooMany | Kind::PlainTooMany => user_of(FIRST_GREEDY + number % GREEDY_USERS),
            _ => user_of(number),
        };
        let product = match sender {
            Kind::SoldOut => WITH_TICKETS,
            Kind::PlainTooMany => WITH_RATE,
            Kind::PlainSoldOut | Kind::PlainBanned => PLAIN,
            _ => LAUNCH,
        };
        let claims = |reservation| TicketClaims {
            sale: sale_of(product),
            user,
            tier: 0,
            earliest_ms: self.opened_ms,
            latest_ms: self.opened_ms + u64::from(VALID_MS),
            reservation,
        };
        let ticket = match sender {
            Kind::Honest => Some(self.key.sign(&claims(Some(id)))),
            Kind::Banned | Kind::TooMany | Kind::SoldOut => Some(self.key.sign(&claims(None))),
            Kind::Forged => Some(self.forged_key.sign(&claims(None))),
            Kind::OtherUser | Kind::OtherId | Kind::Replay => copied().ticket,
            Kind::NoTicket | Kind::PlainSoldOut | Kind::PlainBanned | Kind::PlainTooMany => None,
        };
        PreparedRequest { sender, item: ReserveItem::new(id, product, user, 1), ticket }
    }
}

fn open_connection(server: &SluiceServer) -> Result<TcpStream, BenchError> {
    let mut stream = connect(server.address())?;
    send_hello(&mut stream)?;
    Ok(stream)
}

/// Creates and seals the products. Returns the ledger time.
fn create_products(stream: &mut TcpStream) -> Result<u64, BenchError> {
    let hold_ms = VALID_MS;
    let terms =
        ProductTerms { opens_ms: 0, closes_ms: 0, per_user_limit: 1, hold_ms, unlimited: false };
    let stocks = [(LAUNCH, PLENTY), (WITH_TICKETS, 0), (WITH_RATE, 0), (PLAIN, 0)];
    let puts = stocks.map(|(product, stock)| PutProductItem::new(product, Some(stock), terms));
    call_expecting(stream, FrameKind::PutProduct, &puts, Status::Done)?;
    let seals = stocks.map(|(product, _)| ProductIdItem::new(product));
    call_expecting(stream, FrameKind::Seal, &seals, Status::Done)
}

/// Creates a sale with one product, and opens it.
fn open_sale(
    stream: &mut TcpStream,
    product: ProductId,
    requires_ticket: bool,
    user_rate: RateLimit,
) -> Result<(), BenchError> {
    let (name, done) = (sale_of(product), Status::Done);
    let change = SaleChange {
        requires_ticket: Some(requires_ticket),
        user_rate: Some(user_rate),
        ..SaleChange::default()
    };
    call_expecting(stream, FrameKind::PutSale, &[PutSaleItem::new(name, change)], done)?;
    call_expecting(stream, FrameKind::AddSaleKey, &[SaleKeyItem::new(name, KEY_ID, SECRET)], done)?;
    let member = SaleProductItem::new(name, product);
    call_expecting(stream, FrameKind::AddSaleProduct, &[member], done)?;
    call_expecting(stream, FrameKind::OpenSale, &[name], done).map(drop)
}

fn sale_of(product: ProductId) -> SaleName {
    SaleName::new(&format!("sale-{product}")).expect("the name is valid")
}

fn user_of(number: u64) -> UserId {
    UserId(scatter(number))
}
