//! Admission: whether a user may have units.
//!
//! [`check_item`] is the only list of the checks. It decides one item. A basket or a change calls
//! it for each ordered product, and a reserve is a basket of one item.
//!
//! The rule reads two things. A [`ProductDemand`](crate::demand::ProductDemand) says what the
//! request wants of a product, and what the product offers. An [`AdmissionView`] looks up the rest,
//! and only if a check asks for it. Three parts of a node call the rule:
//!
//! | who | with the view of | if a refusal is not certain |
//! |---|---|---|
//! | a net thread | the published state | it waits, or asks the replica |
//! | the replica, before the log | the ledger | it proposes the request |
//! | the ledger, in a log entry | the ledger | it expires due holds, and checks again |
//!
//! - `rule`: the checks, in their order
//! - `fields`: the values that no state allows
//! - `ledger_view`: the ledger as a view, and the demand of a reserve
//! - `basket`: the demand of a basket, a change or an expired order
//! - `by_staff`: the demand of an order by staff; `waiting`: that of a waiting cart
//! - `scope`: whose terms apply, and where units count
//! - `so_far`: what the other products of a request have taken
//! - `sweeps`: expires due holds before a log entry refuses
//! - `without_log`: the refusals that need no log entry
//! - `inquiry`: the answer that a reserve would get, for staff
//!
//! The caller has already checked that the id has no outcome. So no check can hide one.
//!
//! Deliberately not here: signatures and rate limits (the frontend), taking the units, and storing
//! a refusal (`reservation`, `orders`).

mod basket;
mod by_staff;
mod fields;
mod inquiry;
pub(crate) mod late;
pub(crate) mod ledger_view;
mod rule;
mod scope;
mod so_far;
mod sweeps;
mod waiting;
mod without_log;

pub(crate) use basket::{OldPortion, round_growth, ticket_units, units_where};
pub(crate) use fields::check_payload;
pub(crate) use rule::check_limit;
pub use rule::{AdmissionView, NO_COMPONENTS, check_basket, check_item};
pub(crate) use scope::LimitScope;
pub(crate) use so_far::RequestSoFar;
