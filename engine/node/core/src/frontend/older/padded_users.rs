//! Replaces users such as `007` by their numbers, in a ledger that is older than names. The rest of
//! the node then sees the request that release 71fa258f would have seen.
//!
//! Deliberately not here: which texts are numbers (`PaddedUsers`), and lookups, which a follower
//! answers from its own ledger.

use sluice_protocol::UserId;
use sluice_protocol::operation::{Effect, Operation};
use sluice_protocol::text::{TextFields, TextKinds, TextList};
use sluice_protocol::wire_type::WireForm;

use crate::frontend::Frontend;
use crate::frontend::pending_frames::NewFrame;
use crate::ledger::PaddedUsers;
use crate::published::PublishedState;
use crate::request::FrameTexts;
use crate::session::RequestItems;
use crate::time::Moment;

impl Frontend {
    /// Like [`Frontend::route`], for a frame with texts.
    pub(in crate::frontend) fn route_texts(
        &mut self,
        frame: NewFrame,
        request: RequestItems<'_>,
        now: Moment,
    ) {
        let replaced = match self.published.padded_users.load().as_deref() {
            Some(padded) => with_numbers(padded, request, &frame.texts),
            None => None,
        };
        let Some((body, texts)) = replaced else { return self.route(frame, request, now) };
        let request = RequestItems::parse(request.operation(), &body).expect("any user is valid");
        self.route(NewFrame { texts: texts.into(), ..frame }, request, now);
    }
}

impl PublishedState {
    /// Whether `given` is this user, or the hash of a text that means this user.
    #[inline]
    pub(in crate::frontend) fn is_same_user(&self, given: UserId, user: UserId) -> bool {
        given == user
            || self.padded_users.load().as_ref().is_some_and(|it| it.is_spelling_of(given, user))
    }
}

/// The items and the texts of a frame after the replacement. `None` if nothing changes.
fn with_numbers(
    padded: &PaddedUsers,
    request: RequestItems<'_>,
    texts: &FrameTexts,
) -> Option<(Vec<u8>, TextList)> {
    let may_change = (0..request.len()).any(|nth| texts.get(nth).user.starts_with(b"0"));
    if !may_change {
        return None;
    }
    let offset = offset_of_named_user(request.operation())?;
    let declared = request.operation().declaration();
    let mut body = request.bytes().to_vec();
    let mut new_texts = TextList::new();
    // All items of a hold or a return have the hash, but only the first needs the text.
    let mut last = None;
    for (nth, item) in body.chunks_exact_mut(declared.item_len).enumerate() {
        let field: &mut [u8; 8] = item[offset..].first_chunk_mut().expect("a user has 8 bytes");
        let hash = UserId(u64::from_le_bytes(*field));
        let fields = texts.get(nth);
        if !fields.user.is_empty() {
            last = padded.number_of(fields.user, hash).map(|number| (hash, number));
        }
        match last {
            Some((replaced, number)) if replaced == hash => {
                *field = number.0.to_le_bytes();
                new_texts.set(nth, TextFields { user: &[], ..fields });
            }
            _ => new_texts.set(nth, fields),
        }
    }
    Some((body, new_texts))
}

/// The position of the user in the items of a write in which the caller can name a user.
fn offset_of_named_user(operation: Operation) -> Option<usize> {
    // These repeat the texts of events, which the ledger has accepted as they are.
    if matches!(operation, Operation::TakeOver | Operation::Nak) {
        return None;
    }
    let declared = operation.declaration();
    let is_write = matches!(declared.effect, Effect::Write(_));
    if !is_write || !declared.item_texts.contains(TextKinds::USER) {
        return None;
    }
    offset_of_user(declared.item_form)
}

/// The position of the field `user` in an item, or in an item that it contains.
fn offset_of_user(form: WireForm) -> Option<usize> {
    let WireForm::Fields(layout) = form else { return None };
    layout.fields.iter().find_map(|field| match field.name {
        "user" => Some(field.offset),
        _ => offset_of_user(field.form).map(|inner| field.offset + inner),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_write_that_names_a_user_is_found_with_its_offset() {
        let found = Operation::ALL.iter().filter_map(|it| Some((*it, offset_of_named_user(*it)?)));
        let expected = [
            (Operation::JoinAtDoor, 32),
            (Operation::HoldPurchase, 24),
            (Operation::HoldPurchaseWithTicket, 24),
            (Operation::ReturnPurchase, 40),
            (Operation::ReplaceOrder, 0),
            (Operation::Return, 40),
            (Operation::AddBan, 0),
            (Operation::JoinLine, 32),
            (Operation::BindTicket, 0),
            (Operation::MovePlace, 0),
            (Operation::MovePlaceToTier, 0),
            (Operation::JoinLineOnce, 32),
            (Operation::ForgetUser, 0),
        ];
        assert_eq!(found.collect::<Vec<_>>(), expected);
    }
}
