//! The waiting room of a sale. Its short name is *line*.
//!
//! A user who joins gets a signed [`Place`]. The users who join before the start are the *early
//! crowd*. The *draw* gives each of them a random *position*, and all later users get positions
//! after them. The line then calls ranges of positions in *waves*. A user who is called presents
//! the place, and becomes an *applicant*. At the end of the wave, the applicants with the lowest
//! positions get tickets.
//!
//! - `settings`: the settings of a line, and the requests of operators
//! - `place`: places, and the requests of buyers
//! - `wish`: claims that name their products
//! - [`order`]: the hashes from which any person can compute the order again
//! - `view`: the public state of a line
//! - `room`: its absence, why it stands still, and the requests of doors
//! - `estimate`: the estimated place and waiting time of one user
//!
//! Deliberately not here: the rules by which a line advances. The ledger has them.

mod estimate;
pub mod order;
mod place;
mod room;
mod settings;
mod turn;
mod view;
mod wish;

pub use estimate::WaitEstimate;
pub use place::{
    BindTicketItem, ClaimItem, JoinLineItem, MovePlaceItem, Place, PlaceClaims, PlaceTextError,
    SignedReply, WaitStage,
};
pub use room::{JoinOnceItem, MoveToTierItem, OutageItem, RoomStatus, Standstill};
pub use settings::{
    Beacon, BeaconSource, BeaconValueItem, LineAnnouncement, LineChange, LineSettings,
    LineSettingsRecord, PutLineItem,
};
pub use turn::{TurnBegun, TurnItem, TurnStage};
pub use view::{LinePhase, LineReply, LineView, TierProgress};
pub use wish::{WantedUnits, WishItem, WishObstacle};

/// The key id in the tickets of a line.
pub const LINE_KEY_ID: u32 = u32::MAX;

/// A turnout of 100 percent. See [`TierProgress::turnout_ppm`].
pub const FULL_TURNOUT_PPM: u32 = 1_000_000;
