//! The labels of the metrics. The set of values of each label is fixed, so the number of time
//! series is known in advance.

use std::fmt;

use prometheus_client::encoding::{EncodeLabelSet, LabelSetEncoder};
use sluice_protocol::sale::RateScope;
use sluice_protocol::ticket::TicketFault;
use sluice_protocol::{Answer, FaultCode, Status};

macro_rules! label {
    ($(#[$doc:meta])* $name:ident as $label:literal { $($(#[$vdoc:meta])* $variant:ident,)* }) => {
        $(#[$doc])*
        #[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, strum::IntoStaticStr)]
        #[strum(serialize_all = "snake_case")]
        pub enum $name { $($(#[$vdoc])* $variant,)* }

        impl $name {
            /// All values. The index of a value is `value as usize`.
            pub const ALL: &'static [Self] = &[$(Self::$variant,)*];

            /// The text of the value in the exported metrics.
            pub fn name(self) -> &'static str {
                self.into()
            }
        }

        impl EncodeLabelSet for $name {
            fn encode(&self, encoder: &mut LabelSetEncoder<'_>) -> fmt::Result {
                [($label, self.name())].encode(encoder)
            }
        }
    };
}

label! {
    /// A bounded queue between threads.
    Queue as "queue" {
        /// Frames from the net threads to the replica thread.
        Requests,
        /// Log steps from the replica thread to the log thread.
        LogSteps,
        /// Reports of the log thread and the snapshot thread to the replica thread.
        StorageReports,
        /// Answered frames from the replica thread to the net threads.
        Replies,
    }
}

label! {
    /// What happened to the first attempt of a hold that the gate did not admit at once.
    GateOutcome as "outcome" {
        /// Refused from committed state, without the log.
        Refused,
        /// Deferred, because it can be neither admitted nor refused yet. If it is later refused or
        /// sent to the ledger, it is counted for that outcome too.
        Deferred,
        /// Sent to the ledger, because the user may have reached the limit of units, or the ledger
        /// may already know the request id.
        SentToLedger,
    }
}

label! {
    /// Why the user of a hold was not allowed to buy.
    RejectionReason as "reason" {
        /// The sale requires a ticket, and the request had none.
        TicketMissing,
        /// The bytes were not a ticket.
        TicketMalformed,
        /// The ticket named another sale.
        TicketWrongSale,
        /// The ticket named another user.
        TicketWrongUser,
        /// The ticket named another reservation id.
        TicketWrongReservation,
        /// The ticket was not valid yet.
        TicketTooEarly,
        /// The ticket was no longer valid.
        TicketExpired,
        /// The sale did not have the key of the ticket.
        TicketUnknownKey,
        /// The signature did not match the ticket.
        TicketBadSignature,
        /// The line of the sale had no valid, unused ticket for the user.
        TicketNotAdmitted,
        /// The request asked for more units than the line had promised.
        TicketTooManyUnits,
        /// The user was banned.
        Banned,
        /// The rate limit for each user was reached.
        UserRate,
        /// The rate limit of the whole sale was reached.
        SaleRate,
    }
}

impl RejectionReason {
    /// The reason in an answer. `None` if the answer is not a rejection.
    pub(super) fn of(answer: &Answer) -> Option<Self> {
        Some(match answer.status()? {
            Status::BadTicket => match answer.ticket_fault()? {
                TicketFault::Missing => Self::TicketMissing,
                TicketFault::Malformed => Self::TicketMalformed,
                TicketFault::WrongSale => Self::TicketWrongSale,
                TicketFault::WrongUser => Self::TicketWrongUser,
                TicketFault::WrongReservation => Self::TicketWrongReservation,
                TicketFault::TooEarly => Self::TicketTooEarly,
                TicketFault::Expired => Self::TicketExpired,
                TicketFault::UnknownKey => Self::TicketUnknownKey,
                TicketFault::BadSignature => Self::TicketBadSignature,
                TicketFault::NotAdmitted => Self::TicketNotAdmitted,
                TicketFault::TooManyUnits => Self::TicketTooManyUnits,
            },
            Status::Banned => Self::Banned,
            Status::Limited => match answer.rate_scope()? {
                RateScope::User => Self::UserRate,
                RateScope::Sale => Self::SaleRate,
            },
            _ => return None,
        })
    }
}

label! {
    /// The interface of the kernel with which the net threads use their sockets.
    IoDriver as "driver" {
        /// epoll, which every Linux has.
        Epoll,
        /// io_uring.
        IoUring,
        /// poll, for macOS.
        Poll,
    }
}

label! {
    /// The role of a node in its cluster.
    Role as "role" {
        /// Loads its state and does not take part in the cluster yet.
        Starting,
        /// Has not joined a cluster yet.
        NotJoined,
        /// Receives the log but does not vote.
        Learner,
        /// Follows a leader, or waits for one.
        Follower,
        /// Requests votes.
        Candidate,
        /// Proposes entries and serves clients.
        Leader,
        /// Was removed from the cluster, and continues to run while other nodes may need it.
        Removed,
    }
}

/// The reason why a connection was closed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct FaultLabel(pub FaultCode);

impl EncodeLabelSet for FaultLabel {
    fn encode(&self, encoder: &mut LabelSetEncoder<'_>) -> fmt::Result {
        [("code", <&str>::from(self.0))].encode(encoder)
    }
}
