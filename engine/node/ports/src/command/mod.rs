//! The commands of the Redis port and the HTTP port. A port converts a request to arguments, and
//! the table turns them into an [`AdapterCommand`]. The port passes this to `execute`, and encodes
//! the [`AdapterReply`].
//!
//! A new command is a row in `table`, and a struct for its input in the module of its subject.
//!
//! - `batch`: the commands of one connection; `call_frame`, `frame_reader`: those in a shop's frame
//! - `direct`: the commands whose items a net thread makes; `forwarded`: all others
//! - `execute`: checks the permission, makes the call, and writes the audit log
//! - `table`: all commands; `declaration`: its columns; `reply_shapes`: the fields of its replies
//! - `carts`, `reservations`, `checkout`, `replacements`, `customers`, `lookups`, `products`,
//!   `sales`, `lines`, `groups`, `pools`: the inputs, and the longer calls
//! - `available`, `explanation`: the same for reads for display, and for support
//! - `payments`: the same for payments; `drops`: for drops, and the message of a pause
//! - `consumer_table`: the last rows of the table; `table_imports`: the names that its rows use
//! - `limit_lookup`: whose orders have caused `limit_reached`
//! - `group_reader`: reads the events of a member; `receipt`: what the member acknowledges
//! - `values`: the types of the fields in inputs; `rules`: the forms that they accept
//! - `number_pattern`: a range of numbers as a regular expression
//! - `arguments`: the unchecked values of a request, from which serde fills an input
//! - `refusal_texts`: formats equal refusals once
//! - `reply`: a reply, and the replies to errors of the client

mod arguments;
mod available;
mod batch;
mod call_frame;
mod carts;
mod checkout;
mod consumer_table;
mod customers;
mod declaration;
mod direct;
mod doubts;
mod drop_file;
mod drop_plan;
mod drops;
mod execute;
mod explanation;
mod forwarded;
mod frame_reader;
mod group_reader;
mod groups;
mod limit_lookup;
mod lines;
mod lookups;
mod number_pattern;
mod payments;
mod pools;
mod products;
mod receipt;
mod refusal_texts;
mod replacements;
mod reply;
mod reply_shapes;
mod reservations;
mod rules;
mod sales;
mod table;
mod table_imports;
pub mod values;

pub(crate) use self::arguments::{Argument, ArgumentError, check_names};
pub(crate) use self::available::AvailableInput;
pub(crate) use self::batch::PortBatch;
pub(crate) use self::call_frame::{CALLS_MAX, CallFrame};
pub(crate) use self::carts::{HIDDEN_HOLD_FIELDS, HoldCartInput};
pub(crate) use self::declaration::{CommandSubject, ReplyDelivery, ReplyShape, SchemaSource};
pub(crate) use self::direct::{AnswerTexts, CommandProgress, DirectCommand, DirectStage};
pub(crate) use self::drop_file::{DROP_FILE_BODY_BYTES_MAX, DROP_FILE_PATH};
pub(crate) use self::execute::{authorize, authorize_again, execute};
pub(crate) use self::forwarded::{ForwardedBatch, execute_batch};
pub(crate) use self::group_reader::GroupReader;
pub(crate) use self::groups::StreamInput;
pub(crate) use self::number_pattern::number_pattern;
pub(crate) use self::payments::SettleInput;
pub(crate) use self::refusal_texts::RefusalTexts;
pub use self::refusal_texts::SharedRefusal;
pub(crate) use self::reply::SOLD_MESSAGE;
pub use self::reply::{AdapterReply, BatchReply, HeldCart};
pub(crate) use self::reply_shapes::RESERVATION;
pub(crate) use self::rules::OTHER_FORMS;
pub use self::table::AdapterCommand;
pub(crate) use self::table::{COMMANDS, CommandDeclaration};
pub(crate) use self::values::InputValue;
