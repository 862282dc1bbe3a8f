//! The joins of doors, the lots of addresses, and their bans. The last line of a sale has them.
//!
//! Deliberately not here: the limits of their tables, which no comparison reaches.

use std::collections::BTreeSet;

use sluice_protocol::drops::AddedRoom;
use sluice_protocol::lots::{AddressBanItem, DoorJoinItem, JoinObstacle, JoinProofs};
use sluice_protocol::sale::SaleName;
use sluice_protocol::{Answer, Status};

use super::applier::ModelApplier;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct ModelLots {
    /// Each has an address and a guest.
    all: BTreeSet<(u64, u64)>,
    banned: BTreeSet<u64>,
}

impl ModelApplier<'_> {
    pub(super) fn join_at_door(&mut self, item: &DoorJoinItem) -> Result<Answer, Answer> {
        let join = item.once.join;
        let lot = (item.address(), join.user().0);
        let JoinProofs { has_login, has_captcha, has_place } = item.proofs();
        let is_new_guest = !has_login && !has_place;
        let room = self.added_room(join.name);
        let lots = self.lots_mut(join.name, item.line_id())?;
        let taken = lots.all.iter().filter(|it| it.0 == lot.0).count() as u32;
        let is_surplus = (1..=taken).contains(&room.lots_per_address) && !lots.all.contains(&lot);
        let obstacles = [
            (JoinObstacle::Login, room.needs_login && !has_login),
            (JoinObstacle::AddressBanned, is_new_guest && lots.banned.contains(&lot.0)),
            (JoinObstacle::Captcha, room.needs_captcha && !has_captcha && !has_place),
            (JoinObstacle::AddressFull, is_new_guest && !has_captcha && is_surplus),
        ];
        if let Some((obstacle, _)) = obstacles.into_iter().find(|(_, applies)| *applies) {
            return Err(obstacle.answer(self.at));
        }
        let answer = self.join_line_once(&item.once, has_place)?;
        if has_login && answer.status() == Some(Status::Done) {
            self.remember_early_join(&join, answer);
        }
        if is_new_guest && answer.status() == Some(Status::Done) {
            self.lots_mut(join.name, item.line_id())?.all.insert(lot);
        }
        Ok(answer)
    }

    /// Returns whether it is a change.
    pub(super) fn ban_address(&mut self, item: &AddressBanItem) -> Result<bool, Answer> {
        let banned = &mut self.lots_mut(item.name, item.line_id())?.banned;
        Ok(match item.is_banned() {
            true => banned.insert(item.address()),
            false => banned.remove(&item.address()),
        })
    }

    pub(super) fn is_guest_banned(&self, name: SaleName, user: u64) -> bool {
        self.ids_of_lines(name).into_iter().any(|id| {
            let lots = &self.state.line_with_id(id).lots;
            lots.banned.iter().any(|address| lots.all.contains(&(*address, user)))
        })
    }

    pub(super) fn added_room(&self, name: SaleName) -> AddedRoom {
        self.drops().all.get(&name).and_then(|drop| drop.terms.room).unwrap_or_default().added
    }

    fn lots_mut(&mut self, name: SaleName, line_of_key: u64) -> Result<&mut ModelLots, Answer> {
        let ids = self.ids_of_lines(name);
        let last = ids.last().filter(|_| ids.contains(&line_of_key));
        let last = *last.ok_or(Answer::status_only(self.at, Status::UnknownLine))?;
        Ok(&mut self.state.line_with_id_mut(last).lots)
    }

    fn ids_of_lines(&self, name: SaleName) -> Vec<u64> {
        match self.drops().all.get(&name) {
            Some(drop) => drop.line_ids().collect(),
            None => Vec::from_iter(self.state.lines.get(&name).map(|line| line.public.id)),
        }
    }
}
