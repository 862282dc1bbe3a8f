//! What events say about a drop or a pause, so that a restored cluster can repeat it. Such a
//! *notice* can be longer than a definition, so consecutive events have its pieces.

use super::items::SteerAction;
use super::packed::Packed;
use super::terms::{DropTerms, OfferTerms};
use crate::limits::SALE_PRODUCTS_MAX;
use crate::sale::SaleName;
use crate::{ProductId, packed};

/// The bytes of a notice in one event. With their head, they fit into a note.
pub const NOTICE_PIECE_LEN: usize = 200;

/// The most bytes of a notice. More events would delay the orders that follow them for too long.
pub const NOTICE_BYTES_MAX: usize = 16_384 * NOTICE_PIECE_LEN;

/// One change of a drop, or the pause of any sale. It has no secret.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum DropNotice {
    /// A change of the drop begins. A record is incomplete unless it also has the revision.
    Beginning,
    /// It is [wrapped](DropRevision::wrapped).
    Revision(Box<DropRevision>),
    Removal,
    /// The id and the fingerprint of each ticket key.
    Keys(Vec<(u32, u64)>),
    Steering(SteerAction),
}

packed! {
    /// How a revision of a drop follows from the one before it.
    pub struct DropRevision {
        pub revision: u64,
        pub terms: DropTerms,
        /// The slot that names its present round. This can depend on carts that have not ended yet.
        pub slot_ms: u64,
        pub offers: ChangedOffers,
        /// `None` if it stays.
        pub memo: Option<Vec<u8>>,
    }

    /// What precedes each piece of a notice.
    #[derive(Copy)]
    pub struct PieceHead {
        pub name: SaleName,
        /// A notice outdates the earlier ones with this name and this topic.
        pub topic: u8,
        /// The sequence of its first piece.
        pub notice: u64,
        /// The bytes in the earlier pieces, and in all.
        pub offset: u32,
        pub size: u32,
    }
}

/// The offers that are new, changed or removed. Packed, each has the distance from the previous
/// product, and its terms only if they differ from the previous ones.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ChangedOffers(pub Vec<(ProductId, Option<OfferTerms>)>);

impl DropNotice {
    /// Its pieces, if the first gets this sequence.
    pub fn pieces(&self, name: SaleName, sequence: u64) -> Vec<(PieceHead, Vec<u8>)> {
        let packed = self.to_packed();
        let size = packed.len() as u32;
        let head = |offset| PieceHead { name, topic: self.topic(), notice: sequence, offset, size };
        let heads = (0..size).step_by(NOTICE_PIECE_LEN).map(head);
        heads.zip(packed.chunks(NOTICE_PIECE_LEN).map(Vec::from)).collect()
    }

    fn topic(&self) -> u8 {
        match self {
            Self::Beginning => 0,
            Self::Revision(_) | Self::Removal => 1,
            Self::Keys(_) => 2,
            Self::Steering(SteerAction::Pause { .. } | SteerAction::Resume) => 3,
            Self::Steering(SteerAction::BeginTrial { .. } | SteerAction::EndTrial) => 4,
            Self::Steering(SteerAction::CallOff) => 5,
            Self::Steering(SteerAction::RoomOff | SteerAction::RoomOn) => 6,
            Self::Steering(SteerAction::SetAbsence { .. }) => 7,
        }
    }
}

impl PieceHead {
    /// Whether this piece completes its notice.
    pub fn is_last(&self, piece: &[u8]) -> bool {
        self.offset as usize + piece.len() >= self.size as usize
    }
}

impl Packed for DropNotice {
    fn pack(&self, out: &mut Vec<u8>) {
        match self {
            Self::Beginning => out.push(0),
            Self::Revision(revision) => {
                out.push(1);
                revision.pack(out);
            }
            Self::Removal => out.push(2),
            Self::Keys(keys) => (3_u8, keys.clone()).pack(out),
            Self::Steering(SteerAction::Pause { message }) => (4_u8, message.clone()).pack(out),
            Self::Steering(SteerAction::Resume) => out.push(5),
            Self::Steering(SteerAction::CallOff) => out.push(6),
            Self::Steering(SteerAction::BeginTrial { testers, wait_ms, length_ms }) => {
                (7_u8, (testers.clone(), (*wait_ms, *length_ms))).pack(out);
            }
            Self::Steering(SteerAction::EndTrial) => out.push(8),
            Self::Steering(SteerAction::RoomOff) => out.push(9),
            Self::Steering(SteerAction::RoomOn) => out.push(10),
            Self::Steering(SteerAction::SetAbsence { absence_ms }) => {
                (11_u8, *absence_ms).pack(out);
            }
        }
    }

    fn unpack(bytes: &mut &[u8]) -> Option<Self> {
        Some(match u8::unpack(bytes)? {
            0 => Self::Beginning,
            1 => {
                let wrapped = DropRevision::unpack(bytes).filter(|it| it.last_setting() == 0)?;
                Self::Revision(Box::new(wrapped))
            }
            2 => Self::Removal,
            3 => Self::Keys(Packed::unpack(bytes)?),
            4 => Self::Steering(SteerAction::Pause { message: Packed::unpack(bytes)? }),
            5 => Self::Steering(SteerAction::Resume),
            6 => Self::Steering(SteerAction::CallOff),
            7 => {
                let (testers, (wait_ms, length_ms)) = Packed::unpack(bytes)?;
                Self::Steering(SteerAction::BeginTrial { testers, wait_ms, length_ms })
            }
            8 => Self::Steering(SteerAction::EndTrial),
            9 => Self::Steering(SteerAction::RoomOff),
            10 => Self::Steering(SteerAction::RoomOn),
            11 => Self::Steering(SteerAction::SetAbsence { absence_ms: Packed::unpack(bytes)? }),
            _ => return None,
        })
    }
}

impl Packed for ChangedOffers {
    fn pack(&self, out: &mut Vec<u8>) {
        (self.0.len() as u64).pack(out);
        let mut previous = (0, &None);
        for (product, terms) in &self.0 {
            product.0.wrapping_sub(previous.0).pack(out);
            (terms != previous.1).then(|| terms.clone()).pack(out);
            previous = (product.0, terms);
        }
    }

    fn unpack(bytes: &mut &[u8]) -> Option<Self> {
        let len = u64::unpack(bytes).filter(|len| *len <= 2 * SALE_PRODUCTS_MAX as u64)?;
        let mut offers = Vec::new();
        let mut product = 0_u64;
        let mut terms = None;
        for _ in 0..len {
            product = product.wrapping_add(u64::unpack(bytes)?);
            if bool::unpack(bytes)? {
                terms = Option::<OfferTerms>::unpack(bytes)?;
            }
            offers.push((ProductId(product), terms.clone()));
        }
        Some(Self(offers))
    }
}
