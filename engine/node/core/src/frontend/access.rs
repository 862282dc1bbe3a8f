//! Verifies the ticket of a request, looks up the ban of its user, and applies the rate limits.
//!
//! The cheap checks come first, and the signature comes last. So most scripts are rejected without
//! the cost of a signature. A request takes a token only after its ticket is verified. So a forged
//! ticket cannot use up the tokens of the user that it names.
//!
//! Deliberately not here: the refusal for a ban or a bad ticket (`ledger::admission`), and when a
//! rejection may be sent (`hold_decision`).

use sluice_protocol::Answer;
use sluice_protocol::response::LedgerPosition;
use sluice_protocol::sale::RateScope;
use sluice_protocol::text::BuyerKey;
use sluice_protocol::ticket::{Ticket, TicketFault};

use crate::fault::mutant;
use crate::gate::{BucketEmpty, ProductRules, PublishedSale, UserBucket};
use crate::ledger::command::TicketVerdict;
use crate::ledger::key_reader::KeyReader;
use crate::ledger::outcome::Refusal;
use crate::published::PublishedState;
use crate::time::Moment;

/// The start of a ticket that a binding has returned. Such a ticket cannot move again.
pub(super) const BOUND_EARLIEST_MS: u64 = 1;

/// What the decisions about the holds of one frame have in common.
pub(super) struct DecisionContext<'a> {
    pub(super) published: &'a PublishedState,
    pub(super) keys: &'a KeyReader,
    /// The buyer keys of the present hold.
    pub(super) buyer_keys: &'a [BuyerKey],
    /// The stripe of the gate's tokens that belongs to this thread.
    pub(super) stripe: usize,
    /// The applied position. The caller must have loaded it before the decision.
    pub(super) applied: LedgerPosition,
    /// Whether the ReadIndex has completed. Only then may the hold be refused.
    pub(super) is_confirmed: bool,
    pub(super) now: Moment,
}

impl DecisionContext<'_> {
    /// The ledger clock. It is at least the ledger time of `applied`.
    #[inline]
    pub(super) fn clock_ms(&self) -> u64 {
        self.published.ledger_clock_ms(self.now).max(self.applied.time_ms)
    }

    #[inline]
    pub(super) fn access_check<'a>(
        &'a self,
        rules: Option<&'a ProductRules>,
        ticket: Option<&'a Ticket>,
    ) -> AccessCheck<'a> {
        AccessCheck {
            published: self.published,
            sale: rules.and_then(|rules| rules.sale.as_deref()),
            ticket,
            buyer_keys: self.buyer_keys,
            applied: self.applied,
            clock_ms: self.clock_ms(),
            mono_ms: self.now.mono_ms,
        }
    }

    #[inline]
    pub(super) fn may_know_id(&self, id: u128) -> bool {
        self.published.may_know_id(self.keys, id.into())
    }

    /// The user whom a ticket names, if the cart of another user may borrow it.
    #[inline]
    pub(super) fn lender_of(&self, ticket: &Ticket, user: u64) -> Option<u64> {
        let claims = ticket.claims();
        let is_lent = claims.earliest_ms != BOUND_EARLIEST_MS
            && !self.published.is_same_user(claims.user, user.into());
        is_lent.then_some(claims.user.0)
    }
}

/// The results of the checks of one hold in one sale. A deferred hold is decided again later. Then
/// it must not take a second token, and its signature is not computed again.
#[derive(Clone, Copy, Debug)]
pub(super) struct SaleAccess {
    pub(super) user: u64,
    pub(super) verdict: TicketVerdict,
    /// Whether the ticket of a line may name another user.
    pub(super) borrows_ticket: bool,
    /// The fingerprint of the key with which the signature was checked, and whether it matched.
    pub(super) signature: Option<(u64, bool)>,
    pub(super) has_user_token: bool,
    pub(super) has_sale_token: bool,
}

impl SaleAccess {
    #[inline]
    pub(super) fn new(user: u64) -> Self {
        Self {
            user,
            verdict: TicketVerdict::Absent,
            borrows_ticket: false,
            signature: None,
            has_user_token: false,
            has_sale_token: false,
        }
    }
}

/// Why a request may not proceed.
#[derive(Clone, Copy, Debug)]
pub(super) enum AccessRejection {
    /// The user is banned.
    Banned(Answer),
    /// A rate limit is reached.
    Limited(Answer),
    /// The ledger clock has passed the ticket's latest use, but ledger time has not. A refusal must
    /// be true at the ledger time in its answer. So the request goes to the log, where its entry
    /// moves ledger time forward.
    JustExpired,
}

/// What the rule of admission must know about the user of a request.
pub(super) struct UserCredentials {
    /// The answer `Banned`. The ban is not looked up if the claims of the ticket are wrong.
    pub(super) ban: Option<Refusal>,
    /// The ticket of a banned user is not verified, and counts as absent.
    pub(super) ticket: TicketVerdict,
}

/// What the checks of one request read.
pub(super) struct AccessCheck<'a> {
    pub(super) published: &'a PublishedState,
    /// The sale of the product.
    pub(super) sale: Option<&'a PublishedSale>,
    pub(super) ticket: Option<&'a Ticket>,
    pub(super) buyer_keys: &'a [BuyerKey],
    /// The applied position that was loaded before all other state.
    pub(super) applied: LedgerPosition,
    /// The ledger clock. It is at least the ledger time of `applied`.
    pub(super) clock_ms: u64,
    pub(super) mono_ms: u64,
}

impl AccessCheck<'_> {
    /// Reads the credentials, and stops at the first one for which the request will be refused. If
    /// there is none, it takes a token of the user, and `attempt` contains the verdict.
    #[inline]
    pub(super) fn read_credentials(
        &self,
        attempt: &mut SaleAccess,
    ) -> Result<UserCredentials, AccessRejection> {
        if self.sale.is_none() && self.ticket.is_none() {
            return Ok(UserCredentials {
                ban: self.ban(attempt.user),
                ticket: TicketVerdict::Absent,
            });
        }
        if let Err(fault) = self.check_claims(attempt) {
            return Ok(UserCredentials { ban: None, ticket: TicketVerdict::Invalid(fault as u8) });
        }
        if let Some(banned) = self.ban(attempt.user) {
            return Ok(UserCredentials { ban: Some(banned), ticket: TicketVerdict::Absent });
        }
        let bucket = self.user_bucket(attempt).filter(|_| !attempt.has_user_token);
        if self.ticket.is_some()
            && let Some(bucket) = &bucket
        {
            bucket.check().map_err(limited)?;
        }
        self.record_verdict(attempt);
        let credentials = UserCredentials { ban: None, ticket: attempt.verdict };
        match credentials.ticket.fault(false) {
            Some(TicketFault::Expired) => return Err(AccessRejection::JustExpired),
            Some(_) => return Ok(credentials),
            None => {}
        }
        if let Some(bucket) = bucket {
            bucket.take().map_err(limited)?;
            attempt.has_user_token = true;
        }
        Ok(credentials)
    }

    /// The answer `Banned`, if the user or a key certainly has a ban.
    #[inline]
    pub(super) fn ban(&self, user: u64) -> Option<Refusal> {
        let ban_of = |user| self.published.bans.refusal(user, self.applied, self.clock_ms);
        if let Some(banned) = ban_of(user.into()) {
            return Some(banned);
        }
        self.buyer_keys.iter().find_map(|key| Some(ban_of(key.number())?.of_key(key.kind, 0)))
    }

    /// Takes a token of the user for a request that may need no ticket.
    pub(super) fn take_user_token(&self, attempt: &mut SaleAccess) -> Result<(), AccessRejection> {
        if let Some(bucket) = self.user_bucket(attempt)
            && !attempt.has_user_token
        {
            bucket.take().map_err(limited)?;
            attempt.has_user_token = true;
        }
        Ok(())
    }

    /// Takes a token of the whole sale. For a first attempt, call it after the checks of the
    /// product. Then users learn that the product is closed or sold out, even while the bucket is
    /// empty.
    #[inline]
    pub(super) fn take_sale_token(&self, attempt: &mut SaleAccess) -> Result<(), AccessRejection> {
        if let Some(sale) =
            self.sale.filter(|sale| sale.bucket.is_some() && !attempt.has_sale_token)
        {
            let taken = self.published.take_sale_token(sale, attempt.user, self.mono_ms);
            taken.map_err(AccessRejection::Limited)?;
            attempt.has_sale_token = true;
        }
        Ok(())
    }

    /// Checks the ticket completely, and stores the verdict. Call it before any
    /// command goes to the replica. Otherwise the ledger treats the ticket as absent.
    #[inline]
    pub(super) fn record_verdict(&self, attempt: &mut SaleAccess) {
        if let Some(ticket) = self.ticket {
            attempt.verdict = match self.verify(ticket, attempt) {
                Ok(()) if ticket.claims().reservation.is_some() => {
                    TicketVerdict::SingleUse(ticket.claims().tier)
                }
                Ok(()) => TicketVerdict::Valid(ticket.claims().tier),
                Err(fault) => TicketVerdict::Invalid(fault as u8),
            };
        }
    }

    fn verify(&self, ticket: &Ticket, attempt: &mut SaleAccess) -> Result<(), TicketFault> {
        self.check_claims(attempt)?;
        let key = self.sale.and_then(|sale| sale.key(ticket.key_id()));
        let (key, fingerprint) = key.ok_or(TicketFault::UnknownKey)?;
        let is_signed = match attempt.signature {
            Some((checked_with, is_signed)) if checked_with == *fingerprint => is_signed,
            _ => key.has_signed(ticket) || self.is_of_presale(ticket),
        };
        mutant!(SignatureUnchecked => let is_signed = true);
        attempt.signature = Some((*fingerprint, is_signed));
        if !is_signed {
            return Err(TicketFault::BadSignature);
        }
        // A ticket that has just expired is refused through the log. This check comes after the
        // signature, so that a forged ticket cannot cause this log entry.
        if self.has_expired(ticket, self.clock_ms) { Err(TicketFault::Expired) } else { Ok(()) }
    }

    /// The checks of a ticket that need no key.
    #[inline]
    fn check_claims(&self, attempt: &SaleAccess) -> Result<(), TicketFault> {
        let Some(ticket) = self.ticket else {
            let is_required = self.sale.is_some_and(|sale| sale.settings.requires_ticket);
            return if is_required { Err(TicketFault::Missing) } else { Ok(()) };
        };
        let claims = ticket.claims();
        if !ticket.is_well_formed() {
            return Err(TicketFault::Malformed);
        }
        if self.sale.is_none_or(|sale| sale.source.name != claims.sale) {
            return Err(TicketFault::WrongSale);
        }
        let is_lent = attempt.borrows_ticket && self.sale.is_some_and(|it| it.tickets.is_some());
        if !is_lent && !self.published.is_same_user(claims.user, attempt.user.into()) {
            return Err(TicketFault::WrongUser);
        }
        if self.clock_ms < claims.earliest_ms && !self.is_in_time_for_voters(ticket) {
            return Err(TicketFault::TooEarly);
        }
        if self.has_expired(ticket, self.applied.time_ms) {
            return Err(TicketFault::Expired);
        }
        Ok(())
    }

    /// The bucket of the user, if the sale has a limit for users.
    #[inline]
    fn user_bucket(&self, attempt: &SaleAccess) -> Option<UserBucket<'_>> {
        self.published.user_bucket(self.sale?, attempt.user, self.mono_ms)
    }

    fn has_expired(&self, ticket: &Ticket, time_ms: u64) -> bool {
        time_ms > ticket.claims().latest_ms
            && !self.is_in_time_for_voters(ticket)
            && !self.may_be_prolonged(ticket)
    }

    #[cold]
    fn is_of_presale(&self, ticket: &Ticket) -> bool {
        self.published.line(ticket.claims().sale).is_some_and(|line| line.is_of_presale(ticket))
    }

    /// Whether a standstill of its line can have moved the end of a ticket.
    #[cold]
    fn may_be_prolonged(&self, ticket: &Ticket) -> bool {
        let claims = ticket.claims();
        let line = self.published.line(claims.sale);
        line.is_some_and(|line| claims.latest_ms >= line.earliest_ticket_end_ms)
    }

    /// Whether ledger time is wrong, and the ticket is valid by the clocks of the voters. A gateway
    /// dates its tickets by its own clock, so wrong ledger time would refuse all of them.
    fn is_in_time_for_voters(&self, ticket: &Ticket) -> bool {
        let claims = ticket.claims();
        let offset_ms = self.published.voters_offset_ms();
        let voters_ms = self.clock_ms.saturating_add_signed(offset_ms);
        offset_ms != 0 && (claims.earliest_ms..=claims.latest_ms).contains(&voters_ms)
    }
}

fn limited(empty: BucketEmpty) -> AccessRejection {
    AccessRejection::Limited(Answer::limited(RateScope::User, empty.wait_ms))
}
