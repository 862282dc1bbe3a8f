//! Issues tickets, and generates the secrets of keys. Neither needs a server.
//!
//! Deliberately not here: the format and the signature of a ticket ([`sluice_protocol::ticket`]),
//! and the decision which user gets a ticket.

use std::ops::RangeInclusive;

use sluice_protocol::sale::SaleName;
use sluice_protocol::ticket::{KeySecret, Ticket, TicketClaims, TicketKey};
use sluice_protocol::{ReservationId, UserId, UserKey};

use crate::error::Error;
use crate::sales::parse_sale_name;

/// Issues the tickets of one sale with one key. Your gateway creates it once, and threads can share
/// it. `Debug` does not print the secret.
///
/// ```
/// # fn main() -> Result<(), Box<dyn std::error::Error>> {
/// use sluice_client::{Cart, Ticket, TicketIssuer, new_key_secret};
///
/// let issuer = TicketIssuer::new("drop", 1, &new_key_secret())?;
/// let now_ms = 1_795_809_600_000;
/// let text = issuer.issue(4242, 0, now_ms..=now_ms + 60_000).to_string();
///
/// // The browser sends the text back with the order.
/// let ticket: Ticket = text.parse()?;
/// let cart = Cart::new("cart-1", 4242).item(7, 1).with_ticket(ticket);
/// # Ok(())
/// # }
/// ```
#[derive(Clone, Debug)]
pub struct TicketIssuer {
    sale: SaleName,
    key: TicketKey,
}

impl TicketIssuer {
    /// Creates the issuer. The sale must have the same secret under the same id: see
    /// [`Client::add_sale_key`](crate::Client::add_sale_key).
    ///
    /// # Errors
    /// [`Error::InvalidSetting`] if the name of the sale is invalid.
    pub fn new(sale: &str, key_id: u32, secret: &KeySecret) -> Result<Self, Error> {
        Ok(Self { sale: parse_sale_name(sale)?, key: TicketKey::new(key_id, secret) })
    }

    /// Issues a ticket that the user can present any number of times. `tier` is 0 for a user
    /// without a tier. `period_ms` is the earliest and the latest use, in ledger time, in
    /// milliseconds since 1970.
    pub fn issue(
        &self,
        user: impl Into<UserKey>,
        tier: u8,
        period_ms: RangeInclusive<u64>,
    ) -> Ticket {
        self.key.sign(&self.claims(user.into().id(), tier, &period_ms))
    }

    /// Issues a ticket that buys at most once, because it names a new reservation id. The
    /// arguments are those of [`TicketIssuer::issue`].
    ///
    /// The id is dated at the earliest use. So the period must be shorter than the time for which
    /// the servers remember outcomes, 24 hours by default. Otherwise a late use can end with
    /// [`Error::TooOld`].
    ///
    /// # Panics
    /// If the operating system cannot provide random bytes.
    pub fn issue_single_use(
        &self,
        user: impl Into<UserKey>,
        tier: u8,
        period_ms: RangeInclusive<u64>,
    ) -> Ticket {
        let id = ReservationId::with_time(*period_ms.start(), u128::from_le_bytes(random_bytes()));
        let claims = self.claims(user.into().id(), tier, &period_ms);
        self.key.sign(&TicketClaims { reservation: Some(id), ..claims })
    }

    /// Returns the fingerprint of the secret. Compare it with [`Sale::keys`](crate::Sale::keys) to
    /// check that the servers have the same secret.
    pub fn fingerprint(&self) -> u64 {
        self.key.fingerprint()
    }

    fn claims(&self, user: UserId, tier: u8, period_ms: &RangeInclusive<u64>) -> TicketClaims {
        let earliest_ms = *period_ms.start();
        let latest_ms = *period_ms.end();
        TicketClaims { sale: self.sale, user, tier, earliest_ms, latest_ms, reservation: None }
    }
}

/// Returns a random secret for a new ticket key.
///
/// # Panics
/// If the operating system cannot provide random bytes.
pub fn new_key_secret() -> KeySecret {
    KeySecret(random_bytes())
}

fn random_bytes<const LEN: usize>() -> [u8; LEN] {
    let mut bytes = [0; LEN];
    getrandom::fill(&mut bytes).expect("the operating system provides random bytes");
    bytes
}
