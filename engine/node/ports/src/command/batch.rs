//! The commands that one connection has sent together.

use super::call_frame::{CallFrame, FramedCall};
use super::direct::DirectCommand;
use super::payments::SettleInput;
use super::table::AdapterCommand;

/// They run concurrently, and each gets one reply.
#[derive(Clone, Copy)]
pub(crate) enum PortBatch<'a> {
    Commands(&'a [AdapterCommand]),
    /// The valid calls of a shop's frame.
    Frame(&'a CallFrame),
}

impl<'a> PortBatch<'a> {
    #[inline]
    pub(crate) fn len(self) -> usize {
        match self {
            Self::Commands(commands) => commands.len(),
            Self::Frame(frame) => frame.len(),
        }
    }

    /// Whether a net thread can make the items of all its commands.
    pub(crate) fn is_direct(self) -> bool {
        match self {
            Self::Commands(commands) => commands.iter().all(|it| it.direct().is_some()),
            Self::Frame(_) => true,
        }
    }

    /// Panics unless the batch is direct.
    #[inline]
    pub(crate) fn direct(self, index: usize) -> DirectCommand<'a> {
        match self {
            Self::Commands(commands) => commands[index].direct().expect("the batch is direct"),
            Self::Frame(frame) => match &frame.calls[index] {
                FramedCall::Hold(hold) => DirectCommand::FramedHold(frame.hold(hold)),
                FramedCall::Paying(input) => DirectCommand::AnnouncePayment(input),
                FramedCall::Settle(input) => DirectCommand::Settle(input),
            },
        }
    }

    /// A copy for an adapter thread.
    pub(crate) fn to_command(self, index: usize) -> AdapterCommand {
        match self {
            Self::Commands(commands) => commands[index].clone(),
            Self::Frame(frame) => match &frame.calls[index] {
                FramedCall::Hold(it) => AdapterCommand::HoldCart(frame.hold(it).to_input().into()),
                FramedCall::Paying(input) => AdapterCommand::AnnouncePayment(input.clone()),
                FramedCall::Settle(input) => AdapterCommand::Settle(SettleInput::clone(input)),
            },
        }
    }
}
