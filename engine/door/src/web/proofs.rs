//! What a visitor must prove to join: all that the flags demand, all that the drop's file demands,
//! and more if the cluster has refused the guests of the address.

use sluice_client::UserId;
use sluice_protocol::lots::JoinObstacle;

use super::responses::DoorResponse;
use super::standing::{RoomVisit, account_number};
use super::visit::Visit;
use crate::room::RoomLine;
use crate::visitor::{BlockReason, Invitation, LoginClaims, Puzzle, VisitorState};

impl RoomVisit<'_> {
    /// The login of a visitor who may try to join now. An error is the state of any other.
    pub(super) fn check_newcomer(&self) -> Result<Option<LoginClaims>, Box<VisitorState>> {
        let Visit { door, now, .. } = *self.visit;
        let terms = self.lines.added();
        if terms.needs_captcha && door.captcha.is_none() {
            return Err(BlockReason::NoCaptcha.to_state().into());
        }
        let login = self.valid_token().and_then(Result::ok);
        if login.is_none() && (terms.needs_login || door.settings.demands_login()) {
            return Err(self.ask_for_login(None).into());
        }
        let own = self.line_for(login.as_ref());
        let line_id = own.line.state.id;
        if let Some(opens_ms) = self.lines.list_opens_ms(own)
            && now.ms < opens_ms
            && !self.lines.is_trial(line_id)
        {
            let list_opens_ms = (opens_ms != u64::MAX).then_some(opens_ms);
            return Err(VisitorState::NotOpen { list_opens_ms, line_id }.into());
        }
        Ok(login)
    }

    /// Whether everybody must pass the captcha.
    pub(super) fn needs_captcha(&self) -> bool {
        self.lines.added().needs_captcha || self.visit.door.settings.demands_captcha()
    }

    /// Answers a visitor who has no place. `state` says why.
    pub(super) fn invite(&self, state: fn(Invitation) -> VisitorState) -> DoorResponse {
        let Visit { room, origin, now, .. } = *self.visit;
        let reason = room.refused.find(origin.subscriber(), self.keys.line_id(), now.ms);
        // Whoever has a badge must first learn what has become of that turn.
        self.invite_past(reason.filter(|_| !self.has_badge()), state)
    }

    /// Answers a visitor whose join the cluster has refused.
    pub(super) fn ask_for_proof(&self, obstacle: JoinObstacle) -> DoorResponse {
        let Visit { room, origin, now, .. } = *self.visit;
        let reason = match obstacle {
            JoinObstacle::AddressFull => BlockReason::AddressFull,
            JoinObstacle::AddressBanned => BlockReason::AddressBanned,
            JoinObstacle::Login => return self.state(&self.ask_for_login(None)),
            // The door has yet to read a change of the drop.
            _ => return self.state(&VisitorState::NotReady),
        };
        room.refused.note(origin.subscriber(), self.keys.line_id(), reason, now.ms);
        self.invite_past(Some(reason), VisitorState::New)
    }

    fn invite_past(
        &self,
        reason: Option<BlockReason>,
        state: fn(Invitation) -> VisitorState,
    ) -> DoorResponse {
        let Visit { door, origin, now, .. } = *self.visit;
        let login = match self.check_newcomer() {
            Ok(login) => login,
            Err(state) => return self.state(&state),
        };
        let reason = reason.filter(|_| login.is_none());
        let can_captcha_help = reason == Some(BlockReason::AddressFull) && door.captcha.is_some();
        if reason.is_some() && !can_captcha_help {
            return self.state(&self.ask_for_login(reason));
        }
        let captcha = door.captcha.as_ref().filter(|_| can_captcha_help || self.needs_captcha());
        let work = door.limits.work_for(origin.subscriber(), now);
        self.invitation(&state(Invitation {
            captcha: captcha.map(|captcha| captcha.widget.clone()),
            has_badge: self.has_badge(),
            line_id: self.line_for(login.as_ref()).line.state.id,
            reason,
            login_page: reason.and(door.settings.login_page()).map(str::to_owned),
            ..Puzzle::new(work, account_number(login.as_ref()), now.ms).to_invitation(self.keys)
        }))
    }

    pub(super) fn ask_for_login(&self, reason: Option<BlockReason>) -> VisitorState {
        let Some(page) = self.visit.door.settings.login_page() else {
            return reason.unwrap_or(BlockReason::NoLogin).to_state();
        };
        let token_error = self.valid_token().and_then(Result::err).map(str::to_owned);
        VisitorState::Login { login_page: page.to_owned(), token_error, reason }
    }

    fn valid_token(&self) -> Option<Result<LoginClaims, &'static str>> {
        match self.visit.token()? {
            Ok(login) if login.has_expired(self.visit.now.ms) => Some(Err("it has expired")),
            token => Some(token),
        }
    }

    fn line_for(&self, login: Option<&LoginClaims>) -> &RoomLine {
        let user = login.map(|_| UserId(account_number(login)));
        self.lines.joined_by(user, login.map_or(0, |login| login.tier))
    }

    fn has_badge(&self) -> bool {
        self.visit.badge(self.keys, self.view).is_some()
    }
}
