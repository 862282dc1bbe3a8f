//! The server with its sale and its line. The operator uses the client port and the ops port.
//!
//! Deliberately not here: the requests of users.

use std::net::{SocketAddr, TcpStream};

use sluice_protocol::line::{LineChange, PutLineItem};
use sluice_protocol::request::{ProductIdItem, ProductTerms, PutProductItem};
use sluice_protocol::response::{ProductReply, ProductView, parse_items};
use sluice_protocol::sale::{PutSaleItem, SaleChange, SaleProductItem};
use sluice_protocol::ticket::KeySecret;
use sluice_protocol::{FrameKind, Status};

use super::keep_alive::KeepAliveConnection;
use crate::args::ServerBenchArgs;
use crate::connection::connect;
use crate::error::BenchError;
use crate::line::{PRODUCT, sale_name};
use crate::protocol::frames::{call, call_expecting, send_hello};
use crate::server::sluice::SluiceServer;

/// The keys of the line. They are not secret, because the server exists only for the measurement.
const SIGNING_KEY: KeySecret = KeySecret([1; 32]);
const ORDERING_KEY: KeySecret = KeySecret([2; 32]);

/// A running server. Dropping it stops the server.
#[derive(Debug)]
pub(super) struct LineShop {
    server: SluiceServer,
    http_address: SocketAddr,
    ops_address: SocketAddr,
}

/// The totals of the server since its start, and its current memory.
#[derive(Clone, Copy, Debug)]
pub(super) struct ShopCounters {
    /// The items of all request frames. The HTTP port sends such frames to the engine.
    pub(super) requests: u64,
    pub(super) log_entries: u64,
    pub(super) resident_bytes: u64,
}

impl LineShop {
    /// Starts a server, and creates a sale with a line. The sale is not open yet.
    pub(super) fn create(
        args: &ServerBenchArgs,
        units: u32,
        wave_ms: u32,
    ) -> Result<Self, BenchError> {
        let server = SluiceServer::start(&args.bench.folder, &args.settings)?;
        let (Some(http_address), Some(ops_address)) = (server.http_address(), server.ops_address())
        else {
            return Err(BenchError::Usage("this measurement needs the HTTP port, without TLS"));
        };
        let shop = Self { server, http_address, ops_address };
        let (stream, name, done) = (&mut shop.connect()?, sale_name(), Status::Done);
        let hold_ms = 2 * wave_ms;
        let terms = ProductTerms {
            opens_ms: 0,
            closes_ms: 0,
            per_user_limit: 1,
            hold_ms,
            unlimited: false,
        };
        let product = PutProductItem::new(PRODUCT, Some(units.into()), terms);
        call_expecting(stream, FrameKind::PutProduct, &[product], done)?;
        let sale = PutSaleItem::new(name, SaleChange::default());
        call_expecting(stream, FrameKind::PutSale, &[sale], done)?;
        let member = SaleProductItem::new(name, PRODUCT);
        call_expecting(stream, FrameKind::AddSaleProduct, &[member], done)?;
        let change = LineChange {
            wave_ms: Some(wave_ms),
            ticket_ms: Some(hold_ms),
            ..LineChange::default()
        };
        let line = PutLineItem::new(name, change, SIGNING_KEY, ORDERING_KEY);
        call_expecting(stream, FrameKind::PutLine, &[line], done)?;
        Ok(shop)
    }

    pub(super) fn http_address(&self) -> SocketAddr {
        self.http_address
    }

    /// Starts the sale.
    pub(super) fn open(&self) -> Result<(), BenchError> {
        call_expecting(&mut self.connect()?, FrameKind::OpenSale, &[sale_name()], Status::Done)?;
        Ok(())
    }

    pub(super) fn sold_units(&self) -> Result<u64, BenchError> {
        let body =
            call(&mut self.connect()?, FrameKind::QueryProduct, &[ProductIdItem::new(PRODUCT)])?;
        match parse_items::<ProductReply>(&body) {
            Some([reply]) if reply.answer.status() == Some(Status::Done) => {
                Ok(ProductView::from(reply.record).sold)
            }
            other => Err(BenchError::Protocol(format!("cannot read the product: {other:?}"))),
        }
    }

    pub(super) fn counters(&self) -> Result<ShopCounters, BenchError> {
        let metrics = KeepAliveConnection::new(self.ops_address).get("/metrics")?;
        let counter = |name: &str| {
            let value =
                metrics.lines().find_map(|line| line.strip_prefix(name)?.trim().parse().ok());
            value.ok_or_else(|| BenchError::Protocol(format!("the server has no metric {name}")))
        };
        let ended = || BenchError::Protocol("the server has ended".to_owned());
        Ok(ShopCounters {
            requests: counter("sluice_items_total")?,
            log_entries: counter("sluice_log_entries_total")?,
            resident_bytes: self.server.process().resident_bytes().ok_or_else(ended)?,
        })
    }

    fn connect(&self) -> Result<TcpStream, BenchError> {
        let mut stream = connect(self.server.address())?;
        send_hello(&mut stream)?;
        Ok(stream)
    }
}
