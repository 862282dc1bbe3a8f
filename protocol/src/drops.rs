//! Drops: sales that offer a quota of each product, in one round or in many.
//! `docs/concepts/drops.md` has the model. They need version 4 of the protocol.
//!
//! The terms of a drop do not fit into items of a fixed size. So they travel as *packed* values, in
//! pieces. This module is internal to Sluice.
//!
//! - `packed`: values as bytes
//! - `calendar`: when the rounds of a drop are
//! - `terms`: what a drop offers, and a change of it; `fault`: why the ledger refuses one
//! - `added`: the settings after ledger format 4; `tagged`: their bytes; `releases`: how programs
//!   that know different settings work together
//! - `views`: what a read returns; `draws`: what it returns for a waiting page
//! - `list`: the terms of a list of waiting carts, and what a read returns about it
//! - `items`: the requests that carry all these
//! - `notice`: what events say about a change; `history`: what people read about it

mod added;
mod calendar;
mod draws;
mod fault;
mod history;
mod items;
mod list;
mod notice;
mod packed;
mod releases;
mod tagged;
mod terms;
mod views;

pub use self::added::{AddedCalendar, AddedOffer, AddedRoom, AddedTerms, SETTING_FORMATS};
pub use self::calendar::{DropCalendar, NEVER, RoundTimes, SKIPS_MAX, SlotSeries};
pub use self::draws::{
    DrawView, DropDraws, ENDED_DROPS_MAX, EndedDrop, LISTED_OFFERS_MAX, OfferStock,
};
pub use self::fault::{DropFault, DropRefusal};
pub use self::history::{DropEdit, DropHistory, EditKind, SUMMARY_MAX};
pub use self::items::{
    CHANGE_BYTES_MAX, CommitDropItem, DropPartItem, DropPieceReply, DropSubject,
    PARTS_PER_FRAME_MAX, PAUSE_MESSAGE_MAX, PIECE_LEN, PIECES_MAX, ReadDropItem, SteerAction,
    SteerSaleItem, TESTERS_MAX,
};
pub use self::list::{
    LIST_FORM_MAX, ListDemand, ListObstacle, ListSummary, ListTerms, SHOWN_CARTS_MAX,
    WaitingCartView,
};
pub use self::notice::{
    ChangedOffers, DropNotice, DropRevision, NOTICE_BYTES_MAX, NOTICE_PIECE_LEN, PieceHead,
};
pub use self::packed::Packed;
pub use self::releases::{ADDED_SETTINGS_FROM, ChangeHead};
pub use self::tagged::{TaggedSettings, WithAddedSettings};
pub use self::terms::{
    BeaconTerms, DropChange, DropTerms, NO_QUOTA, OfferTerms, OfferTier, ProductChange, RoomTerms,
    SLOT_SERIES_MAX, StockChange, TITLE_MAX,
};
pub use self::views::{
    DoorCensus, DropProduct, DropResults, DropStatus, DropUnits, MemoPage, ProductPage,
    RefusedBuyers, RoundPage, RoundView, SalePause, TitlePage,
};
