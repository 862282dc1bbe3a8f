//! The client of Sluice, the stock engine for flash sales.
//!
//! ```
//! # fn main() -> Result<(), Box<dyn std::error::Error>> {
//! # let server = sluice_testkit::TestServer::start();
//! # let url = server.url();
//! # let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
//! # runtime.block_on(async {
//! # let staff = sluice_client::Client::connect(&url).await?;
//! # assert!(staff.put_product("SNK-AIR-42", 100, Default::default()).await?.is_done());
//! use sluice_client::shop::{HoldResult, Settlement};
//! use sluice_client::{Cart, Shop};
//!
//! let shop = Shop::connect(&url).await?; // sluice://127.0.0.1:7400
//! let reference = match shop.hold(Cart::new("cart-1", "ada").item("SNK-AIR-42", 1)).await? {
//!     HoldResult::Held { reference, .. } => reference,
//!     other => return Err(format!("start no payment: {other:?}").into()),
//! };
//!
//! // Your provider authorises a payment for this reference, and calls it `pay-1`.
//! match shop.settle(reference, "pay-1").await? {
//!     Settlement::Sold { order, .. } => println!("capture the payment, and then ship {order}"),
//!     Settlement::Refund { message, .. } => println!("void the payment: {message}"),
//!     other => println!("ship nothing: {other:?}"),
//! }
//! # Ok(())
//! # })
//! # }
//! ```
//!
//! # Guarantees
//! - **An outcome is final.** A hold or a sale is stored on a majority of the nodes. A refusal
//!   depends only on committed state. If there is no outcome, the call returns an [`Error`], which
//!   says whether something may have been done.
//! - **A repeat takes effect once.** After a lost reply, the client repeats the request until its
//!   deadline. Then you can repeat the call. A change of stock, a return and an exchange have an id
//!   for this, which [`Error::Unresolved`] names.
//! - **A cluster looks like one server.** The client needs the addresses of its nodes, and sends
//!   calls to the leader. If the leader crashes, stops or hangs, calls wait for the next leader
//!   until their deadline. The client finds the new leader within 0.1 s after its election, and
//!   sends unfinished calls again. It never uses a server of another cluster. [`ReadFrom`] can
//!   distribute queries over all nodes.
//! - **Calls share frames.** Calls that arrive while the socket is busy are sent together
//!   afterwards, with many calls of one kind in each frame. A single call is sent at once. There is
//!   no batching timer, and an idle client does no work.
//! - **Changes are available as a stream.** A [consumer](consume) gets each change in order and
//!   at least once, also after a crash. `examples/consumer.rs` is a small order system.
//! - **Everything has a limit**: the queue, the frames in flight, and the duration of a call.
//!
//! The client works on the current-thread and the multi-thread runtime of tokio. It needs servers
//! of version 0.1.3 or later.
//!
//! Items that this documentation does not show are internal.
//!
//! # Overview
//! - [`Shop`]: all that a checkout needs. `examples/quickstart.rs` is a complete program
//! - [`Client`], [`Builder`], [`ClientTls`]: all other requests, and the settings
//! - [`Cart`]: all that a user wants to hold
//! - [`StockChange`], [`Count`], [`StockTarget`]: changes of stock
//! - [`WholeOrder`], [`Return`], [`Replacement`]: orders, their returns and their exchanges
//! - [`ProductKey`], [`UserKey`], [`ReservationKey`]: a number or UUID, or a text such as a SKU
//! - [`Lookup`]: the reservations of a user or of a product
//! - [`Client::add_bans`], [`TicketIssuer`]: who may buy. `examples/tickets.rs` sells with tickets
//! - [`Client::join_line`], [`Client::claim_ticket`], [`LineCache`]: the waiting room of a drop
//! - [`Client::drop_state`], [`DropCache`], [`Client::availability`]: what a page shows of a drop
//! - [`line_audit`], [`BeaconSchedule`]: the check that the order of a waiting room is fair
//! - [`consume`]: the event stream; [`ReservationWatch`]: the changes of one reservation
//! - [`statement`]: the stock of a server at one sequence, for auditors
//! - [`outcome`]: final answers; [`view`]: results of queries
//! - [`Error`]: why there is no final answer; [`ServerAttempt`], [`ServerFailure`]: the errors of
//!   single servers
//! - [`IdGenerator`], [`new_reservation_id`], [`last_server_time_ms`]: new ids;
//!   [`Utc`]: readable times
//!
//! # Layers
//! A module uses only modules of its own layer that come before it, and modules of lower layers.
//! From the lowest to the highest:
//!
//! 1. Values and errors
//!    - `server_failure`, `url`, `error`: addresses, and the reasons why a server or a call fails
//!    - `ids`, `utc`, [`outcome`], [`view`], [`statement`]: what the application sends and receives
//!    - `call`, `request`: requests and replies in the format of the protocol
//! 2. Transport
//!    - `pauses`, `router`: pauses between attempts, and the known servers
//!    - `certificates`: certificate files, also for the PostgreSQL sink and the relay
//!    - `tls`, `connector`, `connection_context`: TCP and TLS, and what all connections share
//!    - `reply_channel`, `send_queues`, `call_queue`: the queues that take a call to its
//!      connection, and the channel that returns its reply
//!    - `session`: converts calls to bytes, and bytes to replies
//!    - `handshake`, `leader_search`, `leader_watchdog`: the connection to one address, the search
//!      for the leader, and the detection of a leader that stops answering
//!    - `connection_loop`, `frame_pacer`, `connection`: the task of a connection
//! 3. Calls, which run in the futures of their callers
//!    - `retry_policy`: when a call is retried
//!    - `read_router`: distributes queries over all servers
//!    - `client`: the shared state of a client, its retries, and one method for each request
//! 4. The rest of the public client
//!    - `batch`, `products`, `tail`, `watch`: calls that consist of several requests
//!    - `catalogue`, `order`, `lookup`: products and reservations by name, counts, and lookups
//!    - `checkout`: whole orders, returns and draws; `available`: figures for display
//!    - `carts`: holds carts; `payments`: settles their payments
//!    - `restore`: the requests of a restored cluster
//!    - `sales`, `bans`, `ticket_issuer`: the rules on who may buy
//!    - `read_cache`, `drop_calls`, `drops`: drops and pauses
//!    - `lines`, `line_cache`, `beacon_schedule`, [`line_audit`]: the waiting room
//!    - [`consume`]: consumers. Each has its own task and its own connection
//!    - `member_requests`: single requests of a group's member, for the HTTP port
//!    - `node_events`: the events of one particular node, for the other nodes of its cluster
//!    - `builder`: the settings of a client, and its creation
//!    - [`shop`]: the calls of a shop, with their own results

mod available;
mod bans;
mod batch;
mod beacon_schedule;
#[doc(hidden)]
pub mod binding;
mod builder;
mod call;
mod call_queue;
mod carts;
mod catalogue;
#[doc(hidden)]
pub mod certificates;
mod checkout;
mod client;
mod connection;
mod connection_context;
mod connection_loop;
#[doc(hidden)]
pub mod connector;
pub mod consume;
mod counts;
mod customers;
mod draw_names;
#[doc(hidden)]
pub mod drop_calls;
mod drops;
#[doc(hidden)]
pub mod entrances;
mod error;
mod frame_pacer;
mod handshake;
mod ids;
mod leader_search;
mod leader_watchdog;
pub mod line_audit;
mod line_cache;
mod lines;
mod lookup;
#[doc(hidden)]
pub mod member_requests;
#[doc(hidden)]
pub mod node_events;
mod open_attempts;
mod order;
pub mod outcome;
#[doc(hidden)]
pub mod passed_on;
mod pauses;
#[doc(hidden)]
pub mod payments;
pub mod pool;
mod products;
mod read_cache;
mod read_router;
mod replacements;
mod reply_channel;
mod request;
mod restore;
mod retry_policy;
mod return_terms;
mod rooms;
mod router;
mod sales;
mod send_queues;
mod server_failure;
mod session;
pub mod shop;
mod staff;
pub mod statement;
mod tail;
#[cfg(test)]
mod tests;
mod ticket_issuer;
mod tls;
mod turns;
mod url;
mod utc;
pub mod view;
mod watch;

pub use beacon_schedule::BeaconSchedule;
pub use builder::{
    Builder, CONNECT_DEADLINE_DEFAULT, CONNECTIONS_MAX, DEADLINE_DEFAULT, REPLY_GRACE_DEFAULT,
};
pub use client::Client;
pub use consume::{
    ConsumeError, Consumer, ConsumerBuilder, ConsumerMessage, Delivery, RevokedDelivery, Start,
};
pub use drops::DropCache;
pub use error::Error;
pub use ids::{IdGenerator, last_server_time_ms, new_reservation_id};
pub use line_cache::LineCache;
pub use lines::Wish;
pub use lookup::{Lookup, ReservationPage};
pub use outcome::{
    BanOutcome, BindTicketOutcome, CallOffOutcome, CancelOutcome, CartOutcome, CartResult,
    ClaimOutcome, ConfirmOutcome, CountReport, DeadLetterOutcome, Detailed, DrawsOutcome,
    ExtendOutcome, FailedItem, ForgetOutcome, GroupOutcome, HoldOutcome, InvalidField, Itemised,
    JoinLineOutcome, LeaveLineOutcome, LedgerPosition, LimitsOutcome, LineOutcome,
    MovePlaceOutcome, OutcomeDetails, PutProductOutcome, PutReport, ReplaceOutcome, RetireOutcome,
    ReturnOutcome, SaleOutcome, SaleProductOutcome, SealOutcome, SetStockOutcome,
    StockChangeOutcome,
};
pub use products::Products;
pub use read_router::ReadFrom;
pub use request::{Cart, Count, ProductPut, Replacement, Return, StockChange, StockTarget};
pub use server_failure::{ServerAttempt, ServerFailure};
pub use shop::Shop;
pub use sluice_protocol::availability::ProductAvailability;
pub use sluice_protocol::ban::BanTerms;
pub use sluice_protocol::basket::{REASON_CHANGED, ReturnedUnits};
pub use sluice_protocol::deal::{Binding, DealOffer};
pub use sluice_protocol::event::{Event, EventKind};
pub use sluice_protocol::group::{GroupName, GroupSettings, GroupSettingsChange};
pub use sluice_protocol::key_limit::{KeyLimit, Renewal};
pub use sluice_protocol::line::order::{Bytes32, Draw};
pub use sluice_protocol::line::{
    Beacon, BeaconSource, LineAnnouncement, LineChange, LinePhase, LineSettings, LineView, Place,
    PlaceClaims, RoomStatus, Standstill, TierProgress, TurnStage, WaitEstimate, WaitStage,
    WishObstacle,
};
pub use sluice_protocol::operation::Operation;
pub use sluice_protocol::payment::{
    PaymentState, Reference, ReferenceError, RefundCause, RefundDue, UnknownCause,
};
pub use sluice_protocol::replacement::ReplacementKind;
pub use sluice_protocol::request::{ProductTerms, TermsChange};
pub use sluice_protocol::response::ExistingStock;
pub use sluice_protocol::restore::RestoreStatus;
pub use sluice_protocol::returns::ReturnTerms;
pub use sluice_protocol::sale::{
    KeyView, NOT_SCHEDULED, RateLimit, RateScope, SaleChange, SaleName, SaleSettings,
};
pub use sluice_protocol::schedule::{Opening, Schedule, SchedulePhase};
pub use sluice_protocol::stock::{CountEffect, REASON_CALLED_OFF, REASON_SHORTFALL};
pub use sluice_protocol::text::{BuyerKey, BuyerKeyError, KeyKind};
pub use sluice_protocol::ticket::{KeySecret, Ticket, TicketClaims, TicketFault, TicketTextError};
pub use sluice_protocol::tier::TierTerms;
pub use sluice_protocol::waiting::{ListEvent, ListStep};
pub use sluice_protocol::{
    ClusterId, DropRound, FaultCode, IdError, InvalidCause, Name, NodeId, OrderPart, ProductId,
    ProductKey, RefusedField, ReservationId, ReservationKey, ReservationState, Status, TextError,
    Texts, TraceParent, TraceParentError, UserId, UserKey,
};
pub use tail::{Tail, TailEvents};
pub use ticket_issuer::{TicketIssuer, new_key_secret};
pub use tls::ClientTls;
pub use turns::UserTurn;
pub use url::{ADDRESSES_MAX, ServerAddress, UrlError};
pub use utc::Utc;
pub use view::{
    Ban, DeadLetter, DropPhase, DropSales, DropSlot, DropState, Group, Line, Member,
    NamedDeadLetter, NamedReservation, Product, QueuePosition, Reservation, Sale, Selling,
    StreamBounds, Tier, WholeOrder,
};
pub use watch::ReservationWatch;
