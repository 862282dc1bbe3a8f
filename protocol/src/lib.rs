//! The wire protocol of Sluice: the bytes that clients and servers exchange.
//!
//! `docs/internals/protocol.md` has the rules for other languages. `docs/internals/frames.md` has
//! the bytes, and is generated from this crate. Every message is a frame. A frame has a [`header`]
//! of 32 bytes and a body, which usually consists of items of a fixed size. All integers are
//! little-endian, and all reserved bytes are zero. The [`FrameType`] of a frame determines the type
//! of its items. A reply has the same correlation number as its request, and contains the answers
//! in the order of the request's items.
//!
//! The modules:
//! - [`header`]: the frame header, and the checks before memory is allocated for the body;
//!   [`FrameType`] lists the kinds of frames
//! - [`ids`]: the ids of products, users, reservations, nodes and clusters
//! - [`text`]: the names that a shop gives them, and notes
//! - [`limits`]: every limit of the protocol
//! - [`handshake`]: the hello of the client, and the welcome and the fault of the server
//! - `operation`: the table that declares each request; `wire_type`: the rows of each struct
//! - `retired`: the numbers of the requests that Sluice no longer serves
//! - [`request`]: the items that clients send; [`hold`]: those that choose a deadline;
//!   [`stock`]: counts and lookups
//! - [`basket`]: returns, and the items of orders; [`cart`]: the hold of a cart as one request
//! - [`outcome`]: the outcomes of each request; `report`: their names and fields in JSON
//! - [`response`]: the answers, with their statuses and records
//! - [`InvalidCause`]: why a request is invalid
//! - [`sale`], [`ticket`], [`tier`], [`ban`]: the rules on who may buy; [`schedule`]: when
//! - `drops`: sales with quotas and rounds; [`availability`]: what a new order would meet
//! - [`line`](mod@line): the waiting room of a sale; [`waiting`]: carts that wait for units
//! - `lots`: the joins of doors, and the addresses of their guests
//! - [`restore`]: how a restored cluster catches up; `definition`: what events say for this
//! - `service`: the health of doors, connectors and backups
//! - [`returns`]: the return terms of a product
//! - [`event`]: committed changes, as consumers receive them
//! - [`group`], [`consumer_request`]: the requests for consumer groups
//! - [`consumer_response`]: the replies to these requests
//! - [`error`]: the errors in received bytes, and the codes with which a server reports them
//!
//! Deliberately not here: sockets, growing buffers, and the rules for requests. The ledger may
//! refuse a request although its frame is valid.
//!
//! Items that this documentation does not show are internal.

#![forbid(unsafe_code)]

mod access_answers;
pub mod availability;
pub mod ban;
pub mod basket;
#[doc(hidden)]
pub mod binding;
pub mod cart;
pub mod consumer_request;
pub mod consumer_response;
pub mod deal;
#[doc(hidden)]
pub mod definition;
#[doc(hidden)]
pub mod door;
#[doc(hidden)]
pub mod drops;
pub mod error;
pub mod event;
pub mod folded;
mod frame_kind;
pub mod group;
pub mod handshake;
pub mod header;
pub mod hold;
pub mod ids;
mod invalid_cause;
pub mod key_limit;
pub mod limits;
pub mod limits_request;
pub mod line;
#[doc(hidden)]
#[allow(missing_docs, reason = "only the programs of Sluice use it")]
pub mod lots;
#[doc(hidden)]
pub mod old_nodes;
#[doc(hidden)]
pub mod operation;
pub mod outcome;
pub mod payment;
#[doc(hidden)]
pub mod pool;
pub mod replacement;
mod replacement_kind;
#[doc(hidden)]
pub mod report;
pub mod request;
pub mod response;
pub mod restore;
#[doc(hidden)]
pub mod retired;
pub mod returns;
pub mod sale;
pub mod schedule;
#[doc(hidden)]
pub mod service;
#[doc(hidden)]
pub mod staff;
mod status;
pub mod stock;
pub mod text;
pub mod ticket;
pub mod tier;
pub mod waiting;
#[doc(hidden)]
pub mod wire_type;

pub use error::{DecodeError, FaultCode};
pub use frame_kind::FrameType;
pub use header::HEADER_LEN;
pub use ids::{ClusterId, IdError, NodeId, ProductId, ReservationId, UserId};
pub use invalid_cause::InvalidCause;
pub use response::{Answer, RefusedField, ReservationState, Status};
pub use text::{
    DropRound, Name, OrderPart, ProductKey, ReservationKey, TextError, Texts, TraceParent,
    TraceParentError, UserKey,
};

/// The oldest version of the protocol that servers and clients support: that of release 0.1.3.
pub const PROTOCOL_VERSION: u8 = 6;

/// The newest version of the protocol.
pub const PROTOCOL_VERSION_MAX: u8 = 7;

/// The default port of a server for client connections.
pub const DEFAULT_PORT: u16 = 7400;
