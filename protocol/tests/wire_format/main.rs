//! Tests that the bytes on the wire are those in `docs/internals/protocol.md` and `frames.md`, from
//! which clients in other languages are written. Valid frames must have exactly the documented
//! bytes, and invalid ones must be rejected with the documented error.

mod page;

mod audit_text;
mod drops;
mod example_session;
mod ids;
mod invalid_causes;
mod kinds;
mod line_estimate;
mod line_order;
mod malformed;
mod reference;
mod schedules;
mod short_references;
mod texts;
mod tickets;
mod version_2;
mod version_3;
mod version_4;
mod version_5;
mod waiting;
