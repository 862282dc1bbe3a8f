//! The columns of the table of commands, and the macro that turns the table into code.
//!
//! ```text
//! /// summary
//! Name(input): basis, group name;
//!     http "METHOD /path/{field}?field&field" => reply;
//!     redis "VERB field KEYWORD [KEYWORD field]";
//!     subject expression;
//!     trace field;
//!     direct expression;
//!     call expression;
//! ```
//!
//! - `Name`: With a small first letter, it is the name of the operation in generated clients.
//! - `input`: A struct with the types of `values`. Both ports fill it by the names of its fields.
//!   A field of the type `()` does not exist for them, so similar commands can share a struct.
//! - `group`, optional: The consumer group for the role `consume`. The default is all groups.
//! - `http`: A field `id` that is not in the path is the header `Idempotency-Key`. The other fields
//!   that the route does not name are the body.
//! - `redis`, optional: The syntax after `SLUICE.`. Options may have any order. `name:` puts the
//!   rest of an option into an object. An option with `...` after it can be repeated, and fills a
//!   list. No usage shows the options after a `|`.
//! - `subject`, optional: What the command concerns. Without it, it runs alone in a pipeline.
//! - `trace`, optional: The trace that the client adds to the call.
//! - `direct`, optional: The command as a net thread passes it to its frontend, or an `Option`.
//! - `call`: It gives a report, a view or a reply, and can use `.await` and `?`.

use schemars::{JsonSchema, Schema, SchemaGenerator};
use sluice_client::{ReservationId, UserId};
use sluice_protocol::operation::{Effect, Operation};

use super::arguments::{Argument, ArgumentError};

/// Generates the schema of a type.
pub(crate) type SchemaSource = fn(&mut SchemaGenerator) -> Schema;

/// The columns of a row that do not depend on a request.
pub(crate) struct CommandColumns<Command> {
    pub(crate) name: &'static str,
    pub(crate) summary: &'static str,
    pub(super) basis: CommandBasis,
    pub(crate) input: SchemaSource,
    pub(crate) parse: for<'a> fn(&'a Argument<'a>) -> Result<Command, ArgumentError>,
    pub(crate) route: &'static str,
    pub(crate) reply: ReplyShape,
    /// Empty if the Redis port lacks the command.
    pub(crate) syntax: &'static str,
}

impl<Command> CommandColumns<Command> {
    /// Whether the input has the field `traceparent`.
    pub(crate) fn is_traced(&self) -> bool {
        self.basis.operation().is_some_and(|it| it.declaration().item_texts.is_traced())
    }

    pub(crate) fn is_read_only(&self) -> bool {
        self.basis.operation().is_none_or(|it| !matches!(it.declaration().effect, Effect::Write(_)))
    }
}

/// What gives a command its permission, its audit messages, and its explanation of a full table.
#[derive(Clone, Copy)]
pub(super) enum CommandBasis {
    /// This request of the native protocol.
    Sends(Operation),
    /// The node signs a ticket. The native protocol has no request for this.
    IssuesTicket,
}

impl CommandBasis {
    pub(super) fn operation(self) -> Option<Operation> {
        match self {
            Self::Sends(operation) => Some(operation),
            Self::IssuesTicket => None,
        }
    }
}

/// What a command concerns. In a pipeline, commands about different reservations run together, and
/// so do those about different waiting users.
#[derive(Clone, Copy)]
pub(crate) enum CommandSubject {
    Reservation(ReservationId),
    WaitingUser(UserId),
    /// Units for display. Such reads run together too.
    Figures,
    /// A whole product or a whole line.
    Whole,
}

/// The successful replies of a command, for the OpenAPI document.
#[derive(Clone, Copy)]
pub(crate) struct ReplyShape {
    /// The fields of the report that they always have, besides `status`.
    pub(crate) always: &'static [&'static str],
    /// The fields of the report that some of them have.
    pub(crate) sometimes: &'static [&'static str],
    pub(crate) view: Option<SchemaSource>,
    pub(crate) delivery: ReplyDelivery,
}

/// How the HTTP port sends a successful reply.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum ReplyDelivery {
    Private,
    /// Any cache may store it, and serve it to all users.
    Cacheable,
    /// Like `Private`. The request chooses between JSON and CSV.
    JsonOrCsv,
    /// Each reply is a server-sent event.
    Streamed,
}

pub(super) const fn report(
    always: &'static [&'static str],
    sometimes: &'static [&'static str],
) -> ReplyShape {
    ReplyShape { always, sometimes, view: None, delivery: ReplyDelivery::Private }
}

pub(super) const fn view<T: JsonSchema>() -> ReplyShape {
    ReplyShape { view: Some(T::json_schema), ..report(&[], &[]) }
}

macro_rules! commands {
    (|$context:ident, $client:ident, $it:ident| $(
        #[doc = $summary:literal]
        $name:ident($input:ty): $basis:expr $(, group $group:expr)?;
            http $route:literal => $reply:expr;
            $(redis $syntax:literal;)?
            $(subject $subject:expr;)?
            $(trace $trace:expr;)?
            $(direct $direct:expr;)?
            call $call:expr;
    )*) => {
        /// A request of a Redis client or an HTTP client, which may repeat it after a lost reply.
        /// `Debug` prints no secret.
        #[derive(Clone, Debug, PartialEq, Eq)]
        pub enum AdapterCommand { $(#[doc = $summary] $name($input),)* }

        pub(crate) const COMMANDS: &[CommandDeclaration] = &[$(CommandDeclaration {
            name: stringify!($name),
            summary: $summary.trim_ascii_start(),
            basis: $basis,
            input: <$input as schemars::JsonSchema>::json_schema,
            parse: |arguments| super::arguments::read_input(arguments).map(AdapterCommand::$name),
            route: $route,
            reply: $reply,
            syntax: concat!($($syntax)?),
        },)*];

        #[allow(unused_variables, reason = "a column need not use the input")]
        impl AdapterCommand {
            pub(super) fn basis(&self) -> CommandBasis {
                match self { $(Self::$name(_) => $basis,)* }
            }

            pub(super) fn group(&self) -> &str {
                match self { $(Self::$name($it) => first!($($group.as_str(),)? ALL_GROUPS),)* }
            }

            #[inline]
            pub(crate) fn subject(&self) -> CommandSubject {
                match self { $(Self::$name($it) => first!($($subject,)? CommandSubject::Whole),)* }
            }

            pub(super) fn trace(&self) -> Option<sluice_client::TraceParent> {
                match self { $(Self::$name($it) => first!($($trace.0,)? None),)* }
            }

            #[inline]
            pub(crate) fn direct(&self) -> Option<DirectCommand<'_>> {
                match self { $(Self::$name($it) => first!($($direct.into(),)? None),)* }
            }

            /// The caller must have checked the permission. Each call has a box of its own, so the
            /// large futures cost the other commands nothing.
            pub(super) fn call<'a>(
                &'a self,
                $context: &'a AdapterContext,
                $client: &'a sluice_client::Client,
            ) -> BoxFuture<'a, AdapterResult> {
                match self { $(Self::$name($it) => Box::pin(async move { Ok($call.into()) }),)* }
            }
        }
    };
}

/// The value of an optional column, or else its default.
macro_rules! first {
    ($first:expr $(, $default:expr)?) => {
        $first
    };
}

pub(super) use {commands, first};
