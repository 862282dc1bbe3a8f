//! What a visitor carries and proves.
//!
//! - `keys`: seals values, so that only doors can make them
//! - `cookies`: reads and sets cookies
//! - `badge`: the two sealed cookies, with the place and with the admission
//! - `checked_badge`: remembers recent badges, with their headers
//! - `puzzle`: the proof of work, and the id that it buys
//! - `login`: the token with which a shop vouches for an account
//! - `captcha`: asks a captcha service

mod badge;
mod captcha;
mod checked_badge;
pub(crate) mod cookies;
mod keys;
mod login;
mod puzzle;

pub(crate) use badge::{Badge, KeptPlace};
pub(crate) use captcha::CaptchaChecker;
pub(crate) use checked_badge::CheckedBadge;
pub(crate) use keys::{DoorKeys, SealPurpose};
pub use login::LoginClaims;
pub(crate) use puzzle::Puzzle;
pub use puzzle::SolvedPuzzle;
