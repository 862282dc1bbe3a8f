//! Remembers the badges that a thread has recently checked. An admitted visitor sends many
//! requests, and the signature and the headers would otherwise be a third of the cost of each.

use std::cell::RefCell;
use std::sync::Arc;

use hyper::header::{HeaderName, HeaderValue};
use percent_encoding::{AsciiSet, CONTROLS, utf8_percent_encode};
use sluice_client::{UserId, UserKey};

use super::badge::Badge;
use super::keys::DoorKeys;

const VISITOR_HEADER: HeaderName = HeaderName::from_static("sluice-visitor");
const TICKET_HEADER: HeaderName = HeaderName::from_static("sluice-ticket");
const TURN_HEADER: HeaderName = HeaderName::from_static("sluice-turn");

const UNSAFE_IN_HEADER: &AsciiSet = &CONTROLS.add(b' ').add(b'%');

/// The most badges of a thread. They need about 3 MiB.
const SLOTS: usize = 4093;

thread_local! {
    static RECENT: RefCell<Vec<Option<RecentBadge>>> = RefCell::new(vec![None; SLOTS]);
}

#[derive(Clone)]
struct RecentBadge {
    /// The end of the signature. It is compared first and in one step, so that the time of a
    /// comparison says nothing about the badge of another visitor.
    tail: u128,
    sealed: Box<[u8]>,
    keys: (u64, u64),
    checked: Arc<CheckedBadge>,
}

/// A genuine badge, which may have expired.
pub(crate) struct CheckedBadge {
    pub(crate) badge: Badge,
    pub(crate) user: UserId,
    visitor: HeaderValue,
    turn: HeaderValue,
    ticket: Option<HeaderValue>,
}

impl CheckedBadge {
    pub(crate) fn open(sealed: &[u8], keys: &DoorKeys) -> Option<Arc<Self>> {
        let tail = u128::from_le_bytes(*sealed.last_chunk()?);
        RECENT.with_borrow_mut(|recent| {
            let slot = &mut recent[tail as usize % SLOTS];
            if let Some(known) = slot
                && (known.tail, known.keys) == (tail, keys.version())
                && *known.sealed == *sealed
            {
                return Some(Arc::clone(&known.checked));
            }
            let checked = Arc::new(Self::new(Badge::open(sealed, keys)?));
            let known = RecentBadge { tail, sealed: sealed.into(), keys: keys.version(), checked };
            Some(Arc::clone(&slot.insert(known).checked))
        })
    }

    /// The headers that tell the shop about the visitor.
    pub(crate) fn headers(
        &self,
        has_ticket: bool,
    ) -> impl Iterator<Item = (HeaderName, HeaderValue)> {
        let ticket = self.ticket.clone().filter(|_| has_ticket).map(|it| (TICKET_HEADER, it));
        [(VISITOR_HEADER, self.visitor.clone()), (TURN_HEADER, self.turn.clone())]
            .into_iter()
            .chain(ticket)
    }

    fn new(badge: Badge) -> Self {
        let value = |text: String| HeaderValue::try_from(text).expect("the text is ASCII");
        Self {
            user: UserKey::from(badge.visitor.as_str()).id(),
            visitor: value(utf8_percent_encode(&badge.visitor, UNSAFE_IN_HEADER).to_string()),
            turn: value(badge.turn.to_string()),
            ticket: badge.ticket.map(|ticket| value(ticket.to_string())),
            badge,
        }
    }
}

#[cfg(test)]
mod tests {
    use sluice_client::ReservationId;

    use super::*;

    #[test]
    fn a_remembered_badge_opens_only_unchanged_and_while_its_key_lasts() {
        let keys = DoorKeys::at_period(100);
        let badge = Badge {
            visitor: "ada".to_owned(),
            turn: ReservationId(1),
            expires_ms: 1,
            ticket: None,
        };
        let sealed = badge.seal(&keys).into_bytes();
        assert_eq!(CheckedBadge::open(&sealed, &keys).unwrap().badge, badge);
        let mut changed = sealed.clone();
        changed[10] ^= 2;
        assert!(CheckedBadge::open(&changed, &keys).is_none());
        assert!(CheckedBadge::open(&sealed, &DoorKeys::at_period(105)).is_none());
    }
}
