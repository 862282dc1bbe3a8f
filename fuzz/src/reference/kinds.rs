//! The kinds of frames, with the lengths and the reserved bytes of their items.

use super::{HELLO, PING};

/// The specification of one frame kind.
#[derive(Clone, Copy, Debug)]
pub struct KindRow {
    /// The number of the kind.
    pub kind: u8,
    /// Length of an item in bytes; 0 if the body does not consist of items.
    pub item_len: usize,
    /// Minimum and maximum number of items.
    pub count: (u16, u16),
    /// Maximum length of the body, in bytes.
    pub body_max: usize,
    /// Ranges of bytes in an item that must be zero.
    pub reserved: &'static [(usize, usize)],
}

/// Creates a row of [`KINDS`].
const fn row(
    kind: u8,
    item_len: usize,
    count: (u16, u16),
    body_max: usize,
    reserved: &'static [(usize, usize)],
) -> KindRow {
    KindRow { kind, item_len, count, body_max, reserved }
}

/// Maximum lengths of bodies, in bytes.
const REQUEST_BODY_MAX: usize = 65_536;
const REPLY_BODY_MAX: usize = 1024 * 128;

/// All kinds, requests first. docs/internals/frames.md has the name of each number.
pub const KINDS: &[KindRow] = &[
    row(HELLO, 0, (0, 0), 4168, &[]),
    row(PING, 0, (0, 0), 0, &[]),
    row(0x05, 120, (1, 1), REQUEST_BODY_MAX, &[]),
    row(0x06, 80, (1, 256), REQUEST_BODY_MAX, &[(41, 48), (76, 80)]),
    row(0x07, 56, (1, 1), REQUEST_BODY_MAX, &[(52, 56)]),
    row(0x08, 64, (1, 1024), REQUEST_BODY_MAX, &[(37, 40), (54, 64)]),
    row(0x09, 176, (1, 372), REQUEST_BODY_MAX, &[(37, 40), (54, 64)]),
    row(0x0a, 32, (1, 1024), REQUEST_BODY_MAX, &[(29, 32)]),
    row(0x0b, 32, (1, 1024), REQUEST_BODY_MAX, &[(29, 32)]),
    row(0x0c, 16, (1, 1), REQUEST_BODY_MAX, &[]),
    row(0x0d, 88, (1, 744), REQUEST_BODY_MAX, &[(54, 56), (85, 88)]),
    row(0x0e, 40, (1, 256), REQUEST_BODY_MAX, &[]),
    row(0x0f, 8, (1, 512), REQUEST_BODY_MAX, &[]),
    row(0x11, 24, (1, 1024), REQUEST_BODY_MAX, &[(20, 24)]),
    row(0x12, 24, (1, 1024), REQUEST_BODY_MAX, &[(20, 24)]),
    row(0x13, 24, (1, 1024), REQUEST_BODY_MAX, &[(20, 24)]),
    row(0x14, 24, (1, 1024), REQUEST_BODY_MAX, &[(20, 24)]),
    row(0x15, 8, (1, 1024), REQUEST_BODY_MAX, &[]),
    row(0x18, 24, (1, 1024), REQUEST_BODY_MAX, &[]),
    row(0x19, 32, (1, 1), REQUEST_BODY_MAX, &[(26, 32)]),
    row(0x1e, 72, (1, 910), REQUEST_BODY_MAX, &[(62, 64), (65, 72)]),
    row(0x20, 48, (1, 1024), REQUEST_BODY_MAX, &[(44, 48)]),
    row(0x21, 32, (1, 1024), REQUEST_BODY_MAX, &[(29, 32)]),
    row(0x22, 32, (1, 1024), REQUEST_BODY_MAX, &[(29, 32)]),
    row(0x23, 8, (1, 1024), REQUEST_BODY_MAX, &[]),
    row(0x24, 16, (1, 1), REQUEST_BODY_MAX, &[(12, 16)]),
    row(0x25, 8, (1, 1024), REQUEST_BODY_MAX, &[]),
    row(0x26, 16, (1, 1), REQUEST_BODY_MAX, &[]),
    row(0x27, 56, (1, 1024), REQUEST_BODY_MAX, &[(44, 48), (52, 56)]),
    row(0x28, 40, (1, 1024), REQUEST_BODY_MAX, &[(36, 40)]),
    row(0x29, 56, (1, 1024), REQUEST_BODY_MAX, &[(44, 48), (52, 56)]),
    row(0x2a, 56, (1, 1024), REQUEST_BODY_MAX, &[(54, 56)]),
    row(0x2b, 104, (1, 1), REQUEST_BODY_MAX, &[]),
    row(0x2c, 8, (1, 1), REQUEST_BODY_MAX, &[]),
    row(0x2d, 8, (1, 256), REQUEST_BODY_MAX, &[]),
    row(0x2e, 64, (1, 1024), REQUEST_BODY_MAX, &[]),
    row(0x2f, 16, (1, 1), REQUEST_BODY_MAX, &[]),
    row(0x30, 168, (1, 1), REQUEST_BODY_MAX, &[(152, 168)]),
    row(0x31, 32, (1, 1), REQUEST_BODY_MAX, &[]),
    row(0x32, 32, (1, 1), REQUEST_BODY_MAX, &[]),
    row(0x33, 32, (1, 1), REQUEST_BODY_MAX, &[]),
    row(0x34, 48, (1, 1), REQUEST_BODY_MAX, &[(40, 48)]),
    row(0x35, 16, (1, 1), REQUEST_BODY_MAX, &[(8, 16)]),
    row(0x36, 48, (1, 1), REQUEST_BODY_MAX, &[(40, 48)]),
    row(0x37, 16, (1, 1), REQUEST_BODY_MAX, &[(4, 8)]),
    row(0x38, 48, (1, 1), REQUEST_BODY_MAX, &[(4, 8)]),
    row(0x39, 48, (1, 1024), REQUEST_BODY_MAX, &[(4, 8), (40, 48)]),
    row(0x3a, 128, (1, 512), REQUEST_BODY_MAX, &[(4, 8), (36, 48)]),
    row(0x3b, 24, (1, 1), REQUEST_BODY_MAX, &[]),
    row(0x3c, 24, (1, 1024), REQUEST_BODY_MAX, &[]),
    row(0x3d, 24, (1, 1024), REQUEST_BODY_MAX, &[]),
    row(0x3e, 24, (1, 1024), REQUEST_BODY_MAX, &[]),
    row(0x40, 80, (1, 1), REQUEST_BODY_MAX, &[(76, 80)]),
    row(0x41, 32, (1, 1), REQUEST_BODY_MAX, &[]),
    row(0x42, 32, (1, 1), REQUEST_BODY_MAX, &[]),
    row(0x43, 32, (1, 1), REQUEST_BODY_MAX, &[]),
    row(0x44, 48, (1, 1), REQUEST_BODY_MAX, &[(44, 48)]),
    row(0x46, 40, (1, 512), REQUEST_BODY_MAX, &[]),
    row(0x47, 48, (1, 1), REQUEST_BODY_MAX, &[(44, 48)]),
    row(0x48, 72, (1, 1), REQUEST_BODY_MAX, &[(36, 40)]),
    row(0x49, 72, (1, 1), REQUEST_BODY_MAX, &[(36, 40)]),
    row(0x4b, 8, (1, 1), REQUEST_BODY_MAX, &[]),
    row(0x4c, 24, (1, 1024), REQUEST_BODY_MAX, &[]),
    row(0x4d, 8, (1, 1024), REQUEST_BODY_MAX, &[]),
    row(0x4e, 16, (1, 1), REQUEST_BODY_MAX, &[(12, 16)]),
    row(0x50, 168, (1, 1), REQUEST_BODY_MAX, &[]),
    row(0x51, 32, (1, 1), REQUEST_BODY_MAX, &[]),
    row(0x52, 64, (1, 1), REQUEST_BODY_MAX, &[]),
    row(0x53, 32, (1, 1), REQUEST_BODY_MAX, &[]),
    row(0x54, 48, (1, 256), REQUEST_BODY_MAX, &[(41, 48)]),
    row(0x55, 160, (1, 256), REQUEST_BODY_MAX, &[(44, 48)]),
    row(0x56, 256, (1, 256), REQUEST_BODY_MAX, &[(44, 48)]),
    row(0x57, 160, (1, 256), REQUEST_BODY_MAX, &[(44, 48)]),
    row(0x58, 80, (1, 256), REQUEST_BODY_MAX, &[(77, 80)]),
    row(0x59, 32, (1, 1024), REQUEST_BODY_MAX, &[(28, 32)]),
    row(0x5a, 120, (1, 256), REQUEST_BODY_MAX, &[]),
    row(0x5b, 5176, (1, 1), REQUEST_BODY_MAX, &[]),
    row(0x5c, 168, (1, 256), REQUEST_BODY_MAX, &[(52, 56)]),
    row(0x5d, 176, (1, 256), REQUEST_BODY_MAX, &[(52, 56), (169, 176)]),
    row(0x5e, 56, (1, 256), REQUEST_BODY_MAX, &[(41, 48)]),
    row(0x5f, 40, (1, 1), REQUEST_BODY_MAX, &[(36, 40)]),
    row(0x60, 168, (1, 1), REQUEST_BODY_MAX, &[(152, 168)]),
    row(0x61, 88, (1, 1), REQUEST_BODY_MAX, &[(61, 64), (84, 88)]),
    row(0x62, 40, (1, 1024), REQUEST_BODY_MAX, &[]),
    row(0x63, 48, (1, 1), REQUEST_BODY_MAX, &[(41, 48)]),
    row(0x64, 32, (1, 1), REQUEST_BODY_MAX, &[]),
    row(0x65, 64, (1, 1), REQUEST_BODY_MAX, &[]),
    row(0x66, 32, (1, 1024), REQUEST_BODY_MAX, &[]),
    row(0x67, 8, (1, 512), REQUEST_BODY_MAX, &[]),
    row(0x6b, 32, (1, 1024), REQUEST_BODY_MAX, &[]),
    row(0x6c, 512, (1, 112), REQUEST_BODY_MAX, &[]),
    row(0x6d, 152, (1, 1), REQUEST_BODY_MAX, &[]),
    row(0x6e, 440, (1, 1), REQUEST_BODY_MAX, &[(34, 40)]),
    row(0x6f, 56, (1, 1), REQUEST_BODY_MAX, &[(49, 56)]),
    row(0x70, 24, (1, 1024), REQUEST_BODY_MAX, &[(17, 24)]),
    row(0x71, 8, (1, 1024), REQUEST_BODY_MAX, &[]),
    row(0x72, 240, (1, 1), REQUEST_BODY_MAX, &[(44, 48)]),
    row(0x73, 32, (1, 1), REQUEST_BODY_MAX, &[]),
    row(0x74, 8, (1, 1), REQUEST_BODY_MAX, &[(0, 8)]),
    row(0x76, 8, (1, 1), REQUEST_BODY_MAX, &[(0, 8)]),
    row(0x77, 24, (1, 64), REQUEST_BODY_MAX, &[(22, 24)]),
    row(0x78, 8, (1, 1), REQUEST_BODY_MAX, &[]),
    row(0x7a, 40, (1, 1), REQUEST_BODY_MAX, &[(33, 40)]),
    row(0x7b, 248, (1, 1), REQUEST_BODY_MAX, &[]),
    row(0x7c, 32, (1, 1), REQUEST_BODY_MAX, &[]),
    row(0x7d, 8, (1, 1), REQUEST_BODY_MAX, &[]),
    row(0x7e, 8, (1, 1), REQUEST_BODY_MAX, &[]),
    row(0x81, 0, (0, 0), 56 + 255, &[]),
    row(0x82, 0, (0, 0), 0, &[]),
    row(0x85, 48, (1, 1), REPLY_BODY_MAX, &[]),
    row(0x86, 160, (1, 256), REPLY_BODY_MAX, &[]),
    row(0x87, 48, (1, 1), REPLY_BODY_MAX, &[]),
    row(0x88, 48, (1, 1024), REPLY_BODY_MAX, &[]),
    row(0x89, 48, (1, 372), REPLY_BODY_MAX, &[]),
    row(0x8a, 48, (1, 1024), REPLY_BODY_MAX, &[]),
    row(0x8b, 48, (1, 1024), REPLY_BODY_MAX, &[]),
    row(0x8c, 112, (0, 100), REPLY_BODY_MAX, &[]),
    row(0x8d, 48, (1, 744), REPLY_BODY_MAX, &[]),
    row(0x8e, 48, (1, 256), REPLY_BODY_MAX, &[]),
    row(0x8f, 216, (1, 512), REPLY_BODY_MAX, &[]),
    row(0x91, 48, (1, 1024), REPLY_BODY_MAX, &[]),
    row(0x92, 48, (1, 1024), REPLY_BODY_MAX, &[]),
    row(0x93, 48, (1, 1024), REPLY_BODY_MAX, &[]),
    row(0x94, 112, (1, 1024), REPLY_BODY_MAX, &[]),
    row(0x95, 128, (1, 1024), REPLY_BODY_MAX, &[]),
    row(0x98, 48, (1, 1024), REPLY_BODY_MAX, &[]),
    row(0x99, 112, (0, 1024), REPLY_BODY_MAX, &[]),
    row(0x9e, 48, (1, 910), REPLY_BODY_MAX, &[]),
    row(0xa0, 48, (1, 1024), REPLY_BODY_MAX, &[]),
    row(0xa1, 48, (1, 1024), REPLY_BODY_MAX, &[]),
    row(0xa2, 48, (1, 1024), REPLY_BODY_MAX, &[]),
    row(0xa3, 48, (1, 1024), REPLY_BODY_MAX, &[]),
    row(0xa4, 128, (0, 1024), REPLY_BODY_MAX, &[]),
    row(0xa5, 48, (1, 1024), REPLY_BODY_MAX, &[]),
    row(0xa6, 48, (1, 1), REPLY_BODY_MAX, &[]),
    row(0xa7, 48, (1, 1024), REPLY_BODY_MAX, &[]),
    row(0xa8, 48, (1, 1024), REPLY_BODY_MAX, &[]),
    row(0xa9, 48, (1, 1024), REPLY_BODY_MAX, &[]),
    row(0xaa, 48, (1, 1024), REPLY_BODY_MAX, &[]),
    row(0xab, 48, (1, 1), REPLY_BODY_MAX, &[]),
    row(0xac, 128, (0, 8), REPLY_BODY_MAX, &[]),
    row(0xad, 120, (1, 256), REPLY_BODY_MAX, &[]),
    row(0xae, 48, (1, 1024), REPLY_BODY_MAX, &[]),
    row(0xaf, 48, (1, 1), REPLY_BODY_MAX, &[]),
    row(0xb0, 48, (1, 1), REPLY_BODY_MAX, &[]),
    row(0xb1, 48, (1, 1), REPLY_BODY_MAX, &[]),
    row(0xb2, 272, (0, 64), REPLY_BODY_MAX, &[]),
    row(0xb3, 80, (0, 64), REPLY_BODY_MAX, &[]),
    row(0xb4, 48, (1, 1), REPLY_BODY_MAX, &[]),
    row(0xb5, 48, (1, 1), REPLY_BODY_MAX, &[]),
    row(0xb6, 48, (1, 1), REPLY_BODY_MAX, &[]),
    row(0xb7, 48, (1, 1), REPLY_BODY_MAX, &[]),
    row(0xb8, 80, (1, 1024), REPLY_BODY_MAX, &[]),
    row(0xb9, 48, (1, 1024), REPLY_BODY_MAX, &[]),
    row(0xba, 48, (1, 512), REPLY_BODY_MAX, &[]),
    row(0xbb, 152, (0, 512), REPLY_BODY_MAX, &[]),
    row(0xbc, 48, (1, 1024), REPLY_BODY_MAX, &[]),
    row(0xbd, 48, (1, 1024), REPLY_BODY_MAX, &[]),
    row(0xbe, 48, (1, 1024), REPLY_BODY_MAX, &[]),
    row(0xc0, 48, (1, 1), REPLY_BODY_MAX, &[]),
    row(0xc1, 48, (1, 1), REPLY_BODY_MAX, &[]),
    row(0xc2, 48, (1, 1), REPLY_BODY_MAX, &[]),
    row(0xc3, 48, (1, 1), REPLY_BODY_MAX, &[]),
    row(0xc4, 232, (0, 512), REPLY_BODY_MAX, &[]),
    row(0xc6, 48, (1, 512), REPLY_BODY_MAX, &[]),
    row(0xc7, 128, (0, 1024), REPLY_BODY_MAX, &[]),
    row(0xc8, 48, (1, 1), REPLY_BODY_MAX, &[]),
    row(0xc9, 48, (1, 1), REPLY_BODY_MAX, &[]),
    row(0xcb, 96, (0, 16), REPLY_BODY_MAX, &[]),
    row(0xcc, 48, (1, 1024), REPLY_BODY_MAX, &[]),
    row(0xcd, 48, (1, 1024), REPLY_BODY_MAX, &[]),
    row(0xce, 88, (0, 1024), REPLY_BODY_MAX, &[]),
    row(0xd0, 48, (1, 1), REPLY_BODY_MAX, &[]),
    row(0xd1, 48, (1, 1), REPLY_BODY_MAX, &[]),
    row(0xd2, 48, (1, 1), REPLY_BODY_MAX, &[]),
    row(0xd3, 936, (1, 1), REPLY_BODY_MAX, &[]),
    row(0xd4, 160, (1, 256), REPLY_BODY_MAX, &[]),
    row(0xd5, 160, (1, 256), REPLY_BODY_MAX, &[]),
    row(0xd6, 160, (1, 256), REPLY_BODY_MAX, &[]),
    row(0xd7, 48, (1, 256), REPLY_BODY_MAX, &[]),
    row(0xd8, 160, (1, 256), REPLY_BODY_MAX, &[]),
    row(0xd9, 48, (1, 1024), REPLY_BODY_MAX, &[]),
    row(0xda, 160, (1, 256), REPLY_BODY_MAX, &[]),
    row(0xdb, 5432, (1, 1), REPLY_BODY_MAX, &[]),
    row(0xdc, 160, (1, 256), REPLY_BODY_MAX, &[]),
    row(0xdd, 160, (1, 256), REPLY_BODY_MAX, &[]),
    row(0xde, 160, (1, 256), REPLY_BODY_MAX, &[]),
    row(0xdf, 48, (1, 1), REPLY_BODY_MAX, &[]),
    row(0xe0, 48, (1, 1), REPLY_BODY_MAX, &[]),
    row(0xe1, 80, (1, 1024), REPLY_BODY_MAX, &[]),
    row(0xe2, 48, (1, 1024), REPLY_BODY_MAX, &[]),
    row(0xe3, 48, (1, 1), REPLY_BODY_MAX, &[]),
    row(0xe4, 80, (0, 1024), REPLY_BODY_MAX, &[]),
    row(0xe5, 80, (0, 1024), REPLY_BODY_MAX, &[]),
    row(0xe6, 48, (1, 1024), REPLY_BODY_MAX, &[]),
    row(0xe7, 112, (1, 512), REPLY_BODY_MAX, &[]),
    row(0xeb, 48, (1, 1024), REPLY_BODY_MAX, &[]),
    row(0xec, 48, (1, 112), REPLY_BODY_MAX, &[]),
    row(0xed, 48, (1, 1), REPLY_BODY_MAX, &[]),
    row(0xee, 48, (1, 1), REPLY_BODY_MAX, &[]),
    row(0xef, 548, (0, 232), REPLY_BODY_MAX, &[]),
    row(0xf0, 48, (1, 1024), REPLY_BODY_MAX, &[]),
    row(0xf1, 48, (1, 1024), REPLY_BODY_MAX, &[]),
    row(0xf2, 48, (1, 1), REPLY_BODY_MAX, &[]),
    row(0xf3, 240, (1, 1), REPLY_BODY_MAX, &[]),
    row(0xf4, 440, (0, 256), REPLY_BODY_MAX, &[]),
    row(0xf6, 48, (1, 1), REPLY_BODY_MAX, &[]),
    row(0xf7, 176, (1, 64), REPLY_BODY_MAX, &[]),
    row(0xf8, 72, (0, 4), REPLY_BODY_MAX, &[]),
    row(0xfa, 48, (1, 1), REPLY_BODY_MAX, &[]),
    row(0xfb, 48, (1, 1), REPLY_BODY_MAX, &[]),
    row(0xfc, 260, (0, 4), REPLY_BODY_MAX, &[]),
    row(0xfd, 48, (1, 1), REPLY_BODY_MAX, &[]),
    row(0xfe, 112, (0, 64), REPLY_BODY_MAX, &[]),
    row(0xff, 0, (0, 0), 520, &[]),
];

/// Returns the specification of a kind.
pub fn kind(number: u8) -> Option<KindRow> {
    KINDS.iter().copied().find(|row| row.kind == number)
}

/// Whether this is a request that only older programs send, or its reply.
pub fn is_retired(kind: u8) -> bool {
    matches!(kind & 0x7f, 0x10 | 0x16 | 0x17 | 0x1a..=0x1d | 0x45 | 0x4a | 0x4f | 0x68..=0x6a | 0x79)
}

/// Returns the position of each byte with flags in an item, and the mask of its valid flags.
pub fn item_flags(kind: u8) -> &'static [(usize, u8)] {
    match kind {
        0x06 => &[(72, 7), (73, 0), (74, 0), (75, 0)], // JoinAtDoor
        0x07 => &[(48, 1), (49, 0), (50, 0), (51, 0)], // BanAddress
        0x08 | 0x09 => &[(53, 31)],                    // HoldPurchase
        0x0a | 0x0b => &[(28, 1)],                     // AnnouncePayment, Settle
        0x0d => &[(53, 7), (84, 1)],                   // ReturnPurchase
        0x19 => &[(25, 1)],                            // ListReservations
        0x1e => &[(61, 7), (64, 7)],                   // ReplaceOrder
        0x20 | 0x27 | 0x29 => &[(41, 0), (42, 0), (43, 0)], // PutProduct
        0x2a => &[(53, 7)],                            // Return
        0x2e => &[(63, 15)],                           // TakeOver
        0x2f => &[(12, 31), (13, 0), (14, 0), (15, 0)], // Resume
        // PutGroup, also with the ten bits of its field `keep`
        0x30 | 0x60 => &[(44, 1), (45, 0), (46, 0), (47, 0), (69, 3), (70, 0), (71, 0)],
        0x3a => &[(32, 1), (33, 0), (34, 0), (35, 0)], // Nak
        0x40 => &[(72, 63), (73, 0), (74, 0), (75, 0)], // PutSale
        0x4c => &[(20, 1), (21, 0), (22, 0), (23, 0)], // AddBan
        0x50 => &[(44, 15), (45, 0), (46, 0), (47, 0)], // PutLine
        0x5b => &[(52, 1), (53, 0), (54, 0), (55, 0)], // ExchangeBulletins
        0x61 => &[(60, 1), (80, 15), (81, 0), (82, 0), (83, 0)], // TakeEvents
        0x65 => &[(60, 1), (61, 0), (62, 0), (63, 0)], // ListPending
        0x66 => &[(28, 1), (29, 0), (30, 0), (31, 0)], // Deliver
        0x6d => &[(52, 1), (53, 0), (54, 0), (55, 0)], // CommitDrop
        0x70 => &[(16, 7)],                            // SetReturnTerms
        0x72 => &[(40, 1), (41, 0), (42, 0), (43, 0)], // BindGroup
        0x77 => &[(21, 1)],                            // QueryPurchase
        0x7a => &[(32, 1)],                            // AcceptReplacements
        0x7b => &[(44, 3), (45, 0), (46, 0), (47, 0)], // SetKeyLimit
        _ => &[],
    }
}
