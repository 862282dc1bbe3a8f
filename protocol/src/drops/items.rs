//! The requests that change, steer and read a drop.

use zerocopy::FromZeros;
use zerocopy::little_endian::{U32, U64};

use super::history::{AUTHOR_MAX, author_field, author_of};
use crate::request::RequestItem;
use crate::response::LedgerPosition;
use crate::sale::SaleName;
use crate::text::DropRound;
use crate::ticket::{KeySecret, TicketKey};
use crate::wire_type::layouts;
use crate::{Answer, Status, UserId};

/// The bytes of a packed value in one item or row.
pub const PIECE_LEN: usize = 496;
/// The most parts of a change in one frame, which then fits into a log entry.
pub const PARTS_PER_FRAME_MAX: usize = 112;
/// The most rows in the reply to ReadDrop.
pub const PIECES_MAX: usize = 232;
/// The most bytes of a packed change.
pub const CHANGE_BYTES_MAX: usize = 16 << 20;
/// The longest message of a pause, in bytes.
pub const PAUSE_MESSAGE_MAX: usize = 200;
/// The most users whom a trial names.
pub const TESTERS_MAX: usize = 16;

/// The bit of a subject that asks for added settings.
const WITH_ADDED: u8 = 128;

layouts! {
    /// A part of a packed change. The parts of one change must arrive in their order.
    pub struct DropPartItem: Debug, RequestItem {
        /// A random number that names the change.
        change: U64 => u64,
        /// The bytes in the parts before this one.
        offset: U32 => u32,
        /// The bytes in this part, up to 496.
        len: U32,
        /// The bytes, followed by zeros.
        bytes: [u8; PIECE_LEN] as WireForm::Secret,
    }

    /// Makes a staged change, or nothing of it.
    pub struct CommitDropItem: Debug, RequestItem {
        /// The drop.
        pub name: SaleName,
        /// The number of the change. A repeat gets `Done` again.
        change: U64 => u64,
        /// The revision that the drop must have. 0 for a new drop.
        revision: U64 => u64,
        /// The bytes in all parts.
        size: U32 => u32,
        flags: U32 {
            /// The ledger only checks the change.
            const IS_PREVIEW: u32 = 1;
        },
        /// Random bytes from which the keys of all draws follow. A drop keeps its first secret.
        pub secret: KeySecret,
        /// Who sends it, for the history of the drop: UTF-8, followed by zeros. The server replaces
        /// it with the name of the account.
        author: [u8; AUTHOR_MAX] as WireForm::Secret,
    }

    /// Pauses or resumes a sale, or tries a drop, or calls it off.
    pub struct SteerSaleItem: Debug, RequestItem {
        /// The sale or the drop.
        pub name: SaleName,
        /// 1 = pause, 2 = resume, 3 = call off, 4 = begin a trial, 5 = end it, 6 = switch the room
        /// off, 7 = switch it on, 8 = set its absence.
        action: u8,
        /// The number of testers, up to 16. With 0, everybody can buy in the trial.
        tester_count: u8,
        reserved: [u8; 6] as WireForm::Reserved,
        /// How long the testers can join before the trial opens.
        wait_ms: U32,
        /// How long it stays open, or the absence.
        length_ms: U32,
        /// The users who can buy in the trial.
        testers: [U64; TESTERS_MAX],
        /// The message of a pause in UTF-8, followed by zeros.
        message: [u8; PAUSE_MESSAGE_MAX] as WireForm::Secret,
        /// Who sends it, for the history of the drop: UTF-8, followed by zeros. The server replaces
        /// it with the name of the account.
        author: [u8; AUTHOR_MAX] as WireForm::Secret,
    }

    /// Reads a packed value about a drop.
    pub struct ReadDropItem: Debug, RequestItem {
        /// The drop. If it is empty, `from` is the id of the sale whose status is read.
        pub name: SaleName,
        /// The position of the page. 0 = the first.
        from: U64 => u64,
        /// The slot, or the start of the trial.
        slot_ms: U64,
        /// 1 = status, 2 = memo, 3 = rounds, 4 = products with the results of all rounds, 5 = with
        /// those of one round, 6 = with those of one trial, 7 = the draws that are not over,
        /// 8 = history, 9 = the titles of all products, 10 = the refused buyers of all rounds, 11 =
        /// those of one round, 12 = those of one trial, 13 = what remains after its removal, 14 =
        /// the format of the ledger, 15 = the lots of addresses, 16 = its lists, 17 = the first
        /// carts that wait for the product `from`, 18 = the waiting carts of the user `from`. Add
        /// 128 to get terms and offers with their added settings.
        subject: u8,
        reserved: [u8; 7] as WireForm::Reserved,
    }

    /// A piece of the packed reply to ReadDrop.
    pub struct DropPieceReply: Debug {
        /// `Done` with the revision in `a`, or the reason why there is no value.
        pub answer: Answer,
        /// The bytes in this piece.
        len: U32,
        /// The bytes, followed by zeros.
        bytes: [u8; PIECE_LEN] as WireForm::Secret,
    }
}

/// What staff do with a sale.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SteerAction {
    Pause { message: String },
    Resume,
    CallOff,
    BeginTrial { testers: Vec<UserId>, wait_ms: u32, length_ms: u32 },
    EndTrial,
    RoomOff,
    RoomOn,
    SetAbsence { absence_ms: u32 },
}

/// What ReadDrop returns.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DropSubject {
    Status,
    Memo,
    Rounds,
    /// With the results of one round, or else of all but the trials.
    Products(Option<DropRound>),
    Draws,
    History,
    /// Those of all products. It needs no name.
    Titles,
    /// In one round, or else in all but the trials.
    Refusals(Option<DropRound>),
    /// What remains of a removed drop, while no sale has its name.
    Ended,
    /// The format that the ledger has reached. It needs no name.
    Format,
    /// The addresses with the most lots, and the banned ones. With `from`, a page of all addresses.
    Lots,
    /// The lists that have not ended. That of a trial is first.
    Lists,
    /// The first carts of that first list which wait for the product with the number `from`.
    FirstCarts,
    /// The waiting carts of the user `from`, in all drops. It needs no name.
    CartsOfUser,
    /// The doors that have lately shown that they run.
    Doors,
}

fn padded(piece: &[u8]) -> (U32, [u8; PIECE_LEN]) {
    let mut bytes = [0; PIECE_LEN];
    bytes[..piece.len()].copy_from_slice(piece);
    ((piece.len() as u32).into(), bytes)
}

impl DropPartItem {
    /// # Panics
    /// If the piece is longer than [`PIECE_LEN`].
    pub fn new(change: u64, offset: u32, piece: &[u8]) -> Self {
        let (len, bytes) = padded(piece);
        Self { change: change.into(), offset: offset.into(), len, bytes }
    }

    /// All parts of a packed change.
    pub fn split(change: u64, packed: &[u8]) -> Vec<Self> {
        let part = |(piece, offset)| Self::new(change, offset, piece);
        packed.chunks(PIECE_LEN).zip((0..).step_by(PIECE_LEN)).map(part).collect()
    }

    pub fn piece(&self) -> &[u8] {
        &self.bytes[..PIECE_LEN.min(self.len.get() as usize)]
    }
}

impl CommitDropItem {
    pub fn new(name: SaleName, revision: u64, change: u64, len: usize, secret: KeySecret) -> Self {
        let size = u32::try_from(len).unwrap_or(u32::MAX).into();
        Self {
            name,
            change: change.into(),
            revision: revision.into(),
            size,
            flags: U32::ZERO,
            secret,
            author: [0; AUTHOR_MAX],
        }
    }

    #[must_use]
    pub fn as_preview(self) -> Self {
        Self { flags: IS_PREVIEW.into(), ..self }
    }

    #[must_use]
    pub fn with_author(self, name: &str) -> Self {
        Self { author: author_field(name), ..self }
    }

    pub fn author(&self) -> &str {
        author_of(&self.author)
    }

    pub fn is_preview(&self) -> bool {
        self.flags.get() & IS_PREVIEW != 0
    }
}

impl SteerSaleItem {
    /// `None` if the message is too long or has the character NUL, or there are too many testers.
    pub fn new(name: SaleName, action: &SteerAction) -> Option<Self> {
        let mut item = Self { name, ..Self::new_zeroed() };
        item.action = match action {
            SteerAction::Pause { message } if message.contains('\0') => return None,
            SteerAction::Pause { message } => {
                item.message.get_mut(..message.len())?.copy_from_slice(message.as_bytes());
                1
            }
            SteerAction::Resume => 2,
            SteerAction::CallOff => 3,
            SteerAction::BeginTrial { testers, wait_ms, length_ms } => {
                let fields = item.testers.get_mut(..testers.len())?;
                fields.iter_mut().zip(testers).for_each(|(field, user)| field.set(user.0));
                item.tester_count = testers.len() as u8;
                item.wait_ms.set(*wait_ms);
                item.length_ms.set(*length_ms);
                4
            }
            SteerAction::EndTrial => 5,
            SteerAction::RoomOff => 6,
            SteerAction::RoomOn => 7,
            SteerAction::SetAbsence { absence_ms } => {
                item.length_ms.set(*absence_ms);
                8
            }
        };
        Some(item)
    }

    #[must_use]
    pub fn with_author(self, name: &str) -> Self {
        Self { author: author_field(name), ..self }
    }

    pub fn author(&self) -> &str {
        author_of(&self.author)
    }

    /// `None` if the item is invalid.
    pub fn action(&self) -> Option<SteerAction> {
        match self.action {
            1 => {
                let message = str::from_utf8(&self.message).ok()?.split('\0').next()?.to_owned();
                Some(SteerAction::Pause { message })
            }
            2 => Some(SteerAction::Resume),
            3 => Some(SteerAction::CallOff),
            4 if self.length_ms > 0 => {
                let testers = self.testers.get(..self.tester_count.into())?;
                Some(SteerAction::BeginTrial {
                    testers: testers.iter().map(|user| UserId(user.get())).collect(),
                    wait_ms: self.wait_ms.get(),
                    length_ms: self.length_ms.get(),
                })
            }
            5 => Some(SteerAction::EndTrial),
            6 => Some(SteerAction::RoomOff),
            7 => Some(SteerAction::RoomOn),
            8 => Some(SteerAction::SetAbsence { absence_ms: self.length_ms.get() }),
            _ => None,
        }
    }
}

impl ReadDropItem {
    pub fn new(name: SaleName, subject: DropSubject, from: u64) -> Self {
        let (subject, slot_ms) = match subject {
            DropSubject::Status => (1, 0),
            DropSubject::Memo => (2, 0),
            DropSubject::Rounds => (3, 0),
            DropSubject::Draws => (7, 0),
            DropSubject::History => (8, 0),
            DropSubject::Titles => (9, 0),
            DropSubject::Ended => (13, 0),
            DropSubject::Format => (14, 0),
            DropSubject::Lots => (15, 0),
            DropSubject::Lists => (16, 0),
            DropSubject::FirstCarts => (17, 0),
            DropSubject::CartsOfUser => (18, 0),
            DropSubject::Doors => (19, 0),
            DropSubject::Refusals(None) => (10, 0),
            DropSubject::Refusals(Some(round)) => (11 + u8::from(round.is_trial), round.slot_ms),
            DropSubject::Products(None) => (4, 0),
            DropSubject::Products(Some(round)) => (5 + u8::from(round.is_trial), round.slot_ms),
        };
        Self { name, from: from.into(), slot_ms: slot_ms.into(), subject, reserved: [0; 7] }
    }

    /// A release without added settings refuses it as malformed.
    #[must_use]
    pub fn with_added_settings(self) -> Self {
        Self { subject: self.subject | WITH_ADDED, ..self }
    }

    pub fn wants_added_settings(&self) -> bool {
        self.subject & WITH_ADDED != 0
    }

    /// `None` if it is unknown.
    pub fn subject(&self) -> Option<DropSubject> {
        let subject = self.subject & !WITH_ADDED;
        let round = DropRound::new(self.name, self.slot_ms.get(), matches!(subject, 6 | 12));
        match subject {
            1 => Some(DropSubject::Status),
            2 => Some(DropSubject::Memo),
            3 => Some(DropSubject::Rounds),
            4 => Some(DropSubject::Products(None)),
            5 | 6 => Some(DropSubject::Products(Some(round))),
            7 => Some(DropSubject::Draws),
            8 => Some(DropSubject::History),
            9 => Some(DropSubject::Titles),
            10 => Some(DropSubject::Refusals(None)),
            11 | 12 => Some(DropSubject::Refusals(Some(round))),
            13 => Some(DropSubject::Ended),
            14 => Some(DropSubject::Format),
            15 => Some(DropSubject::Lots),
            16 => Some(DropSubject::Lists),
            17 => Some(DropSubject::FirstCarts),
            18 => Some(DropSubject::CartsOfUser),
            19 => Some(DropSubject::Doors),
            _ => None,
        }
    }
}

impl DropPieceReply {
    /// The rows with a packed value.
    pub fn split(answer: Answer, packed: &[u8]) -> impl Iterator<Item = Self> {
        packed.chunks(PIECE_LEN).map(padded).map(move |(len, bytes)| Self { answer, len, bytes })
    }

    pub fn piece(&self) -> &[u8] {
        &self.bytes[..PIECE_LEN.min(self.len.get() as usize)]
    }
}

impl KeySecret {
    /// The key for one purpose. It reveals neither this secret nor the key for another purpose.
    #[doc(hidden)]
    #[must_use]
    pub fn derive(&self, purpose: &[u8]) -> Self {
        Self(TicketKey::new(0, self).signature_of(purpose))
    }
}

impl Answer {
    /// The answer to CommitDrop and ReadDrop: the drop has this revision.
    #[doc(hidden)]
    pub fn drop_revision(at: LedgerPosition, revision: u64) -> Self {
        Self::new(Status::Done, at).with_numbers(revision, 0, 0)
    }
}
