//! What a visitor carries and proves.
//!
//! - `keys`: seals values, so that only doors can make them
//! - `cookies`: reads and sets cookies
//! - `badge`: the two sealed cookies, with the place and with the admission
//! - `checked_badge`: a genuine badge, and its headers for the shop
//! - `puzzle`: the proof of work, and the id that it buys
//! - `login`: the token with which a shop vouches for an account; `login_provider`: its HMAC
//! - `staff_pass`: lets staff in without a turn
//! - `state`: where a visitor stands
//! - `captcha`: asks a captcha service

mod badge;
mod captcha;
mod checked_badge;
pub(crate) mod cookies;
mod keys;
mod login;
mod login_provider;
mod puzzle;
mod staff_pass;
mod state;

pub(crate) use badge::{Badge, KeptPlace};
pub(crate) use captcha::CaptchaChecker;
pub(crate) use checked_badge::{CheckedBadge, visitor_header};
pub(crate) use keys::{DoorKeys, SealPurpose};
pub use login::LoginClaims;
pub(crate) use puzzle::Puzzle;
pub use puzzle::SolvedPuzzle;
pub(crate) use staff_pass::StaffPass;
pub use state::{BlockReason, Invitation, VisitorState, WaitingPlace};
