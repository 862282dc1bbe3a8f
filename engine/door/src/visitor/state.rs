//! Where a visitor stands. `web/calls.js` has the same type for the page.

use std::ops::Not;

use serde::{Deserialize, Serialize};
use serde_json::Value;

/// The answer to `me`, `join` and `leave`. Its JSON is released.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[serde(tag = "state", rename_all = "snake_case")]
pub enum VisitorState {
    /// The visitor has no place.
    New(Invitation),
    /// The visitor was away for longer than the line forgives.
    Missed(Invitation),
    /// The visitor has had the turn.
    Over(Invitation),
    /// The visitor has a place.
    Waiting(WaitingPlace),
    /// The visitor has a badge, or needs none.
    Admitted {
        /// Whether this answer brings the badge.
        #[serde(default, skip_serializing_if = "Not::not")]
        is_new: bool,
        /// Whether the shop is down or the sale is paused, so that the visitor should stay.
        #[serde(default, skip_serializing_if = "Not::not")]
        paused: bool,
    },
    /// The visitor must log in first.
    Login {
        /// The address of the shop's login.
        login_page: String,
        /// What was wrong with the visitor's token.
        token_error: Option<String>,
        /// Why this visitor must, if others need not.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        reason: Option<BlockReason>,
    },
    /// The drop lets nobody join this draw yet.
    NotOpen {
        /// When it does. `None` while the drop has no date.
        list_opens_ms: Option<u64>,
        /// The line that the visitor would join.
        line_id: u64,
    },
    /// The visitor would have to prove something that this door cannot ask for.
    Blocked {
        /// Why.
        reason: BlockReason,
        /// The same in English.
        message: String,
    },
    /// The sale has no line yet, or the door has yet to read it.
    NotReady,
    /// The account has a ban.
    Banned,
    /// The account may buy no more.
    LimitReached,
    /// The sale has ended.
    Closed,
    /// The visitor has just given the place back.
    Left,
}

/// What a visitor needs to join.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, Serialize)]
pub struct Invitation {
    /// The sealed puzzle, which the join sends back.
    pub puzzle: String,
    /// The text to which the visitor appends numbers.
    pub seed: String,
    /// The average number of hashes for an answer.
    pub work: u32,
    /// What the page needs to show a captcha.
    pub captcha: Option<Value>,
    /// Whether the badge of an earlier turn still opens the shop.
    pub has_badge: bool,
    /// The line that the visitor would join.
    pub line_id: u64,
    /// Why this visitor gets a captcha, if others do not.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reason: Option<BlockReason>,
    /// Where the visitor can log in instead.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub login_page: Option<String>,
}

/// Why a puzzle is not enough to join.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum BlockReason {
    /// The address has no lot left, or the cluster counts no further one.
    AddressFull,
    /// Staff have banned the address.
    AddressBanned,
    /// The drop needs a captcha, and the door has none.
    NoCaptcha,
    /// The drop needs a login, and the door has no login page.
    NoLogin,
}

impl BlockReason {
    pub(crate) fn to_state(self) -> VisitorState {
        let message = match self {
            Self::AddressFull => "No further guest can join from this address.",
            Self::AddressBanned => "The shop lets no guest join from this address.",
            Self::NoCaptcha => "This drop needs a captcha, but the door runs without --captcha.",
            Self::NoLogin => "This drop needs a login, but the door runs without --login-page.",
        };
        VisitorState::Blocked { reason: self, message: message.to_owned() }
    }
}

/// How far a place is from its turn.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, Serialize)]
pub struct WaitingPlace {
    /// Its line.
    pub line_id: u64,
    /// `None` before the draw.
    pub position: Option<u64>,
    /// Its tier. 0 = none.
    pub tier: u8,
    /// Whether the line has reached it.
    pub called: bool,
    /// The estimated number of earlier places.
    pub ahead: Option<u64>,
    /// The likely wait, in milliseconds.
    pub wait_ms: Option<u64>,
    /// The name of the reason why the visitor cannot get the chosen product now.
    pub obstacle: Option<String>,
    /// The units that its ticket should have.
    #[serde(default)]
    pub units: u32,
    /// The most units that the visitor can choose. `None` if there is no choice.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub units_max: Option<u32>,
    /// When to ask again at the latest, in milliseconds.
    pub retry_after_ms: u64,
}
