//! Those who wait in the line: honest visitors, and the places of a script that solves puzzles.

use std::net::Ipv4Addr;
use std::ops::Range;
use std::time::Duration;

use super::http::DoorIdentity;
use super::shop::HONEST_ACCOUNT;

/// A fifth of the honest visitors sit in offices, each of which has one address for this many.
const OFFICE_SIZE: u32 = 400;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum MemberGroup {
    /// An honest visitor who shares the address with nobody.
    Alone,
    Office,
    Script,
}

impl MemberGroup {
    pub(super) fn is_honest(self) -> bool {
        self != Self::Script
    }
}

#[derive(Clone, Debug)]
pub(super) struct LineMember {
    pub(super) identity: DoorIdentity,
    pub(super) account: String,
    pub(super) group: MemberGroup,
    pub(super) passes_captcha: bool,
    /// When the phone is locked, counted from the opening of the sale.
    pub(super) lock: Option<Range<Duration>>,
}

impl LineMember {
    pub(super) fn honest(nth: u32) -> Self {
        let (group, address) = match nth % 5 {
            0 => (MemberGroup::Office, office_address(nth / 5 / OFFICE_SIZE)),
            _ => (MemberGroup::Alone, Ipv4Addr::from_bits((10 << 24) + (nth << 5))),
        };
        let account = format!("{HONEST_ACCOUNT}-{nth}");
        Self {
            identity: DoorIdentity::new(address),
            account,
            group,
            passes_captcha: true,
            lock: None,
        }
    }

    pub(super) fn of_script(address: Ipv4Addr, nth_account: u32, passes_captcha: bool) -> Self {
        let identity = DoorIdentity::new(address);
        let account = format!("script-{nth_account}");
        Self { identity, account, group: MemberGroup::Script, passes_captcha, lock: None }
    }

    pub(super) fn is_locked(&self, now: Duration) -> bool {
        self.lock.as_ref().is_some_and(|lock| lock.contains(&now))
    }
}

pub(super) fn office_address(office: u32) -> Ipv4Addr {
    Ipv4Addr::from_bits(40 << 24 | office << 8 | 1)
}

/// Spreads the addresses of the script evenly over its networks.
pub(super) fn script_address(nth: u32, networks: u32) -> Ipv4Addr {
    Ipv4Addr::from_bits(50 << 24 | (nth % networks) << 8 | (nth / networks))
}
