//! The commands of the Redis port and the HTTP port. This is the only place that maps their
//! requests to calls of the engine, and the outcomes to replies.
//!
//! A port parses a request into an [`AdapterCommand`], passes it to `execute`, and encodes the
//! [`AdapterReply`].
//!
//! - `execute`: checks the permission, and calls the client
//! - `lists`, `sales`, `bans`, `groups`: the commands that only the HTTP port has
//! - `lines`: the commands about the line of a sale; `line_state`: its public state
//! - `group_reader`: reads the events of a member; `receipt`: what the member acknowledges
//! - `outcomes`: converts outcomes and errors of the client to replies
//! - `server_time`: adds the time of the server to a reply that rejects the time in an id
//! - `reply`: a reply and its fields; `status`: all statuses
//!
//! Deliberately not here: the syntax of requests and replies.

mod bans;
mod execute;
mod group_reader;
mod groups;
mod line_state;
mod lines;
mod lists;
mod outcomes;
mod receipt;
mod reply;
mod sales;
mod server_time;
mod status;

use sluice_access::role::Permission;
use sluice_client::{GroupName, ProductId, ProductPut, ReservationId, SaleName, Ticket, UserId};

pub use self::bans::BanAction;
pub(crate) use self::execute::{authorize, authorize_again, execute, execute_all};
pub(crate) use self::group_reader::{GroupReader, event_kind_name};
pub use self::groups::GroupAction;
pub use self::lines::LineAction;
pub use self::lists::ProductPage;
pub use self::receipt::DeliveryReceipt;
pub(crate) use self::reply::COUNT_MAX;
pub use self::reply::{AdapterReply, ReplyValue};
pub use self::sales::{SaleAction, TicketOrder};
pub use self::status::ReplyStatus;

/// A request of a Redis client or an HTTP client. The client may repeat it after a lost reply.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AdapterCommand {
    /// Reserves units.
    Reserve {
        /// The id of the reservation.
        id: ReservationId,
        /// The product.
        product: ProductId,
        /// The user who gets the units.
        user: UserId,
        /// The number of units.
        quantity: u32,
        /// The ticket of the user.
        ticket: Option<Ticket>,
    },
    /// Changes or reads the reservation with an id.
    Reservation {
        /// The id of the reservation.
        id: ReservationId,
        /// The product that the reservation must have. `None` if the client has not named one.
        product: Option<ProductId>,
        /// What to do.
        action: ReservationAction,
    },
    /// Changes or reads a product.
    Product(ProductId, ProductAction),
    /// Lists products.
    ListProducts(ProductPage),
    /// Changes or reads a sale, or issues one of its tickets.
    Sale(SaleName, SaleAction),
    /// Changes or reads the line of a sale, or acts for one of its users.
    Line(SaleName, LineAction),
    /// Lists all sales.
    ListSales,
    /// Bans a user, or removes the ban.
    Ban(UserId, BanAction),
    /// Changes or reads a consumer group, or acts as one of its members.
    Group(GroupName, GroupAction),
}

/// What a command does with a reservation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReservationAction {
    /// Sells its units.
    Confirm,
    /// Frees its units. The number is a reason that the application defines.
    Cancel(u32),
    /// Returns its outcome. If it has none, blocks the id.
    Resolve,
    /// Reads it.
    Show,
}

/// What a command does with a product.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ProductAction {
    /// Reads it.
    Show,
    /// Creates it, or changes its terms.
    Put(ProductPut),
    /// Adds this many units, once for this id.
    Restock(ReservationId, u32),
    /// Removes this many free units, once for this id.
    WriteOff(ReservationId, u32),
    /// Promises that it will never be restocked.
    Seal,
    /// Stops selling it permanently.
    Retire,
}

impl AdapterCommand {
    /// The permission that the command needs.
    pub fn permission(&self) -> Permission<'_> {
        match self {
            Self::Reservation { action: ReservationAction::Show, .. }
            | Self::Product(_, ProductAction::Show) => Permission::Read,
            Self::Reserve { .. } | Self::Reservation { .. } => Permission::Buy,
            Self::Product(..) | Self::Ban(..) => Permission::Operate,
            Self::ListProducts(_) | Self::ListSales => Permission::Read,
            Self::Sale(_, action) => action.permission(),
            Self::Line(_, action) => action.permission(),
            Self::Group(name, action) => action.permission(name),
        }
    }
}
