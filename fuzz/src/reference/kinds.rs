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
pub const KINDS: [KindRow; 105] = [
    row(HELLO, 0, (0, 0), 4168, &[]),
    row(PING, 0, (0, 0), 0, &[]),
    row(0x10, 40, (1, 1024), REQUEST_BODY_MAX, &[(37, 40)]),
    row(0x11, 24, (1, 1024), REQUEST_BODY_MAX, &[(20, 24)]),
    row(0x12, 24, (1, 1024), REQUEST_BODY_MAX, &[(20, 24)]),
    row(0x13, 24, (1, 1024), REQUEST_BODY_MAX, &[(20, 24)]),
    row(0x14, 24, (1, 1024), REQUEST_BODY_MAX, &[(20, 24)]),
    row(0x15, 8, (1, 1024), REQUEST_BODY_MAX, &[]),
    row(0x16, 152, (1, 431), REQUEST_BODY_MAX, &[(37, 40)]),
    row(0x20, 48, (1, 1024), REQUEST_BODY_MAX, &[(44, 48)]),
    row(0x21, 32, (1, 1024), REQUEST_BODY_MAX, &[(29, 32)]),
    row(0x22, 32, (1, 1024), REQUEST_BODY_MAX, &[(29, 32)]),
    row(0x23, 8, (1, 1024), REQUEST_BODY_MAX, &[]),
    row(0x24, 16, (1, 1), REQUEST_BODY_MAX, &[(12, 16)]),
    row(0x25, 8, (1, 1024), REQUEST_BODY_MAX, &[]),
    row(0x26, 16, (1, 1), REQUEST_BODY_MAX, &[]),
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
    row(0x45, 40, (1, 512), REQUEST_BODY_MAX, &[]),
    row(0x46, 40, (1, 512), REQUEST_BODY_MAX, &[]),
    row(0x47, 48, (1, 1), REQUEST_BODY_MAX, &[(44, 48)]),
    row(0x48, 72, (1, 1), REQUEST_BODY_MAX, &[(36, 40)]),
    row(0x49, 72, (1, 1), REQUEST_BODY_MAX, &[(36, 40)]),
    row(0x4a, 40, (1, 1024), REQUEST_BODY_MAX, &[(37, 40)]),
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
    row(0x81, 0, (0, 0), 56 + 255, &[]),
    row(0x82, 0, (0, 0), 0, &[]),
    row(0x90, 48, (1, 1024), REPLY_BODY_MAX, &[]),
    row(0x91, 48, (1, 1024), REPLY_BODY_MAX, &[]),
    row(0x92, 48, (1, 1024), REPLY_BODY_MAX, &[]),
    row(0x93, 48, (1, 1024), REPLY_BODY_MAX, &[]),
    row(0x94, 112, (1, 1024), REPLY_BODY_MAX, &[]),
    row(0x95, 128, (1, 1024), REPLY_BODY_MAX, &[]),
    row(0x96, 48, (1, 1024), REPLY_BODY_MAX, &[]),
    row(0xa0, 48, (1, 1024), REPLY_BODY_MAX, &[]),
    row(0xa1, 48, (1, 1024), REPLY_BODY_MAX, &[]),
    row(0xa2, 48, (1, 1024), REPLY_BODY_MAX, &[]),
    row(0xa3, 48, (1, 1024), REPLY_BODY_MAX, &[]),
    row(0xa4, 128, (0, 1024), REPLY_BODY_MAX, &[]),
    row(0xa5, 48, (1, 1024), REPLY_BODY_MAX, &[]),
    row(0xa6, 48, (1, 1), REPLY_BODY_MAX, &[]),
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
    row(0xba, 48, (1, 1024), REPLY_BODY_MAX, &[]),
    row(0xbb, 152, (0, 512), REPLY_BODY_MAX, &[]),
    row(0xbc, 48, (1, 1024), REPLY_BODY_MAX, &[]),
    row(0xbd, 48, (1, 1024), REPLY_BODY_MAX, &[]),
    row(0xbe, 48, (1, 1024), REPLY_BODY_MAX, &[]),
    row(0xc0, 48, (1, 1), REPLY_BODY_MAX, &[]),
    row(0xc1, 48, (1, 1), REPLY_BODY_MAX, &[]),
    row(0xc2, 48, (1, 1), REPLY_BODY_MAX, &[]),
    row(0xc3, 48, (1, 1), REPLY_BODY_MAX, &[]),
    row(0xc4, 232, (0, 512), REPLY_BODY_MAX, &[]),
    row(0xc5, 48, (1, 1024), REPLY_BODY_MAX, &[]),
    row(0xc6, 48, (1, 1024), REPLY_BODY_MAX, &[]),
    row(0xc7, 128, (0, 1024), REPLY_BODY_MAX, &[]),
    row(0xc8, 48, (1, 1), REPLY_BODY_MAX, &[]),
    row(0xc9, 48, (1, 1), REPLY_BODY_MAX, &[]),
    row(0xca, 48, (1, 1024), REPLY_BODY_MAX, &[]),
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
    row(0xff, 0, (0, 0), 520, &[]),
];

/// The kinds that version 2 adds.
pub const KINDS_OF_VERSION_2: [KindRow; 52] = [
    row(0x17, 160, (1, 409), REQUEST_BODY_MAX, &[(37, 40), (44, 48)]),
    row(0x18, 24, (1, 1024), REQUEST_BODY_MAX, &[]),
    row(0x27, 56, (1, 1024), REQUEST_BODY_MAX, &[(44, 48), (52, 56)]),
    row(0x19, 32, (1, 1), REQUEST_BODY_MAX, &[(26, 32)]),
    row(0x28, 40, (1, 1024), REQUEST_BODY_MAX, &[(36, 40)]),
    row(0x29, 56, (1, 1024), REQUEST_BODY_MAX, &[(44, 48), (52, 56)]),
    row(0x1a, 48, (1, 1024), REQUEST_BODY_MAX, &[(37, 40)]),
    row(0x1b, 160, (1, 409), REQUEST_BODY_MAX, &[(37, 40)]),
    row(0x1c, 24, (1, 1024), REQUEST_BODY_MAX, &[(18, 24)]),
    row(0x2a, 56, (1, 1024), REQUEST_BODY_MAX, &[(54, 56)]),
    row(0x2b, 104, (1, 1), REQUEST_BODY_MAX, &[]),
    row(0x2c, 8, (1, 1), REQUEST_BODY_MAX, &[]),
    row(0x2d, 8, (1, 256), REQUEST_BODY_MAX, &[]),
    row(0x2e, 64, (1, 1024), REQUEST_BODY_MAX, &[]),
    row(0x2f, 16, (1, 1), REQUEST_BODY_MAX, &[]),
    row(0x4f, 40, (1, 1), REQUEST_BODY_MAX, &[(36, 40)]),
    row(0x56, 256, (1, 256), REQUEST_BODY_MAX, &[(44, 48)]),
    row(0x57, 160, (1, 256), REQUEST_BODY_MAX, &[(44, 48)]),
    row(0x58, 80, (1, 256), REQUEST_BODY_MAX, &[(77, 80)]),
    row(0x59, 32, (1, 1024), REQUEST_BODY_MAX, &[(28, 32)]),
    row(0xd9, 48, (1, 1024), REPLY_BODY_MAX, &[]),
    row(0xd8, 160, (1, 256), REPLY_BODY_MAX, &[]),
    row(0xd6, 160, (1, 256), REPLY_BODY_MAX, &[]),
    row(0xd7, 48, (1, 256), REPLY_BODY_MAX, &[]),
    row(0x9a, 48, (1, 1024), REPLY_BODY_MAX, &[]),
    row(0x9b, 48, (1, 1024), REPLY_BODY_MAX, &[]),
    row(0x9c, 48, (1, 1024), REPLY_BODY_MAX, &[]),
    row(0xaa, 48, (1, 1024), REPLY_BODY_MAX, &[]),
    row(0xab, 48, (1, 1), REPLY_BODY_MAX, &[]),
    row(0xac, 128, (0, 8), REPLY_BODY_MAX, &[]),
    row(0xad, 120, (1, 256), REPLY_BODY_MAX, &[]),
    row(0xae, 48, (1, 1024), REPLY_BODY_MAX, &[]),
    row(0xaf, 48, (1, 1), REPLY_BODY_MAX, &[]),
    row(0xcf, 48, (1, 1), REPLY_BODY_MAX, &[]),
    row(0x99, 112, (0, 1024), REPLY_BODY_MAX, &[]),
    row(0xa8, 48, (1, 1024), REPLY_BODY_MAX, &[]),
    row(0xa9, 48, (1, 1024), REPLY_BODY_MAX, &[]),
    row(0x97, 48, (1, 1024), REPLY_BODY_MAX, &[]),
    row(0x98, 48, (1, 1024), REPLY_BODY_MAX, &[]),
    row(0xa7, 48, (1, 1024), REPLY_BODY_MAX, &[]),
    row(0x60, 168, (1, 1), REQUEST_BODY_MAX, &[(152, 168)]),
    row(0xe0, 48, (1, 1), REPLY_BODY_MAX, &[]),
    row(0x61, 88, (1, 1), REQUEST_BODY_MAX, &[(61, 64), (84, 88)]),
    row(0xe1, 80, (1, 1024), REPLY_BODY_MAX, &[]),
    row(0x62, 40, (1, 1024), REQUEST_BODY_MAX, &[]),
    row(0xe2, 48, (1, 1024), REPLY_BODY_MAX, &[]),
    row(0x63, 48, (1, 1), REQUEST_BODY_MAX, &[(41, 48)]),
    row(0xe3, 48, (1, 1), REPLY_BODY_MAX, &[]),
    row(0x64, 32, (1, 1), REQUEST_BODY_MAX, &[]),
    row(0xe4, 80, (0, 1024), REPLY_BODY_MAX, &[]),
    row(0x65, 64, (1, 1), REQUEST_BODY_MAX, &[]),
    row(0xe5, 80, (0, 1024), REPLY_BODY_MAX, &[]),
];

/// The kinds that version 3 adds.
pub const KINDS_OF_VERSION_3: [KindRow; 18] = [
    row(0x5a, 120, (1, 256), REQUEST_BODY_MAX, &[]),
    row(0xda, 160, (1, 256), REPLY_BODY_MAX, &[]),
    row(0x5b, 5176, (1, 1), REQUEST_BODY_MAX, &[(52, 56)]),
    row(0xdb, 5432, (1, 1), REPLY_BODY_MAX, &[]),
    row(0x5c, 168, (1, 256), REQUEST_BODY_MAX, &[(52, 56)]),
    row(0xdc, 160, (1, 256), REPLY_BODY_MAX, &[]),
    row(0x70, 24, (1, 1024), REQUEST_BODY_MAX, &[(17, 24)]),
    row(0xf0, 48, (1, 1024), REPLY_BODY_MAX, &[]),
    row(0x71, 8, (1, 1024), REQUEST_BODY_MAX, &[]),
    row(0xf1, 48, (1, 1024), REPLY_BODY_MAX, &[]),
    row(0x72, 240, (1, 1), REQUEST_BODY_MAX, &[(44, 48)]),
    row(0xf2, 48, (1, 1), REPLY_BODY_MAX, &[]),
    row(0x73, 32, (1, 1), REQUEST_BODY_MAX, &[]),
    row(0xf3, 240, (1, 1), REPLY_BODY_MAX, &[]),
    row(0x74, 8, (1, 1), REQUEST_BODY_MAX, &[(0, 8)]),
    row(0xf4, 440, (0, 256), REPLY_BODY_MAX, &[]),
    row(0x76, 8, (1, 1), REQUEST_BODY_MAX, &[(0, 8)]),
    row(0xf6, 48, (1, 1), REPLY_BODY_MAX, &[]),
];

/// The kinds that version 4 adds.
const KINDS_OF_VERSION_4: [KindRow; 26] = [
    row(0x5d, 176, (1, 256), REQUEST_BODY_MAX, &[(52, 56), (169, 176)]),
    row(0xdd, 160, (1, 256), REPLY_BODY_MAX, &[]),
    row(0x5e, 56, (1, 256), REQUEST_BODY_MAX, &[(41, 48)]),
    row(0xde, 160, (1, 256), REPLY_BODY_MAX, &[]),
    row(0x5f, 40, (1, 1), REQUEST_BODY_MAX, &[(36, 40)]),
    row(0xdf, 48, (1, 1), REPLY_BODY_MAX, &[]),
    row(0x67, 8, (1, 512), REQUEST_BODY_MAX, &[]),
    row(0xe7, 112, (1, 512), REPLY_BODY_MAX, &[]),
    row(0x68, 64, (1, 1024), REQUEST_BODY_MAX, &[(37, 40), (54, 64)]),
    row(0xe8, 48, (1, 1024), REPLY_BODY_MAX, &[]),
    row(0x69, 176, (1, 372), REQUEST_BODY_MAX, &[(37, 40), (54, 64)]),
    row(0xe9, 48, (1, 1024), REPLY_BODY_MAX, &[]),
    row(0x6a, 64, (1, 1024), REQUEST_BODY_MAX, &[(37, 40), (54, 64)]),
    row(0xea, 48, (1, 1024), REPLY_BODY_MAX, &[]),
    row(0x6b, 32, (1, 1024), REQUEST_BODY_MAX, &[]),
    row(0xeb, 48, (1, 1024), REPLY_BODY_MAX, &[]),
    row(0x6c, 512, (1, 112), REQUEST_BODY_MAX, &[]),
    row(0xec, 48, (1, 112), REPLY_BODY_MAX, &[]),
    row(0x6d, 152, (1, 1), REQUEST_BODY_MAX, &[]),
    row(0xed, 48, (1, 1), REPLY_BODY_MAX, &[]),
    row(0x6e, 440, (1, 1), REQUEST_BODY_MAX, &[(34, 40)]),
    row(0xee, 48, (1, 1), REPLY_BODY_MAX, &[]),
    row(0x6f, 56, (1, 1), REQUEST_BODY_MAX, &[(49, 56)]),
    row(0xef, 548, (0, 232), REPLY_BODY_MAX, &[]),
    row(0x7e, 8, (1, 1), REQUEST_BODY_MAX, &[]),
    row(0xfe, 112, (0, 64), REPLY_BODY_MAX, &[]),
];

/// The kinds that version 5 adds.
const KINDS_OF_VERSION_5: [KindRow; 22] = [
    row(0x05, 120, (1, 1), REQUEST_BODY_MAX, &[]),
    row(0x85, 48, (1, 1), REPLY_BODY_MAX, &[]),
    row(0x06, 80, (1, 256), REQUEST_BODY_MAX, &[(41, 48), (76, 80)]),
    row(0x86, 160, (1, 256), REPLY_BODY_MAX, &[]),
    row(0x07, 56, (1, 1), REQUEST_BODY_MAX, &[(52, 56)]),
    row(0x87, 48, (1, 1), REPLY_BODY_MAX, &[]),
    row(0x08, 64, (1, 1024), REQUEST_BODY_MAX, &[(37, 40), (54, 64)]),
    row(0x88, 48, (1, 1024), REPLY_BODY_MAX, &[]),
    row(0x09, 176, (1, 372), REQUEST_BODY_MAX, &[(37, 40), (54, 64)]),
    row(0x89, 48, (1, 372), REPLY_BODY_MAX, &[]),
    row(0x0a, 32, (1, 1024), REQUEST_BODY_MAX, &[(29, 32)]),
    row(0x8a, 48, (1, 1024), REPLY_BODY_MAX, &[]),
    row(0x0b, 32, (1, 1024), REQUEST_BODY_MAX, &[(29, 32)]),
    row(0x8b, 48, (1, 1024), REPLY_BODY_MAX, &[]),
    row(0x0c, 16, (1, 1), REQUEST_BODY_MAX, &[]),
    row(0x8c, 112, (0, 100), REPLY_BODY_MAX, &[]),
    row(0x0d, 88, (1, 744), REQUEST_BODY_MAX, &[(54, 56), (84, 88)]),
    row(0x8d, 48, (1, 744), REPLY_BODY_MAX, &[]),
    row(0x0e, 40, (1, 256), REQUEST_BODY_MAX, &[]),
    row(0x8e, 48, (1, 256), REPLY_BODY_MAX, &[]),
    row(0x0f, 8, (1, 512), REQUEST_BODY_MAX, &[]),
    row(0x8f, 216, (1, 512), REPLY_BODY_MAX, &[]),
];

/// The kinds that version 6 adds.
const KINDS_OF_VERSION_6: [KindRow; 2] = [
    row(0x66, 32, (1, 1024), REQUEST_BODY_MAX, &[]),
    row(0xe6, 48, (1, 1024), REPLY_BODY_MAX, &[]),
];

/// Returns the specification of a kind in a version of the protocol.
pub fn kind(number: u8, version: u8) -> Option<KindRow> {
    let second = KINDS_OF_VERSION_2.into_iter().filter(|_| version >= 2);
    let third = KINDS_OF_VERSION_3.into_iter().filter(|_| version >= 3);
    let fourth = KINDS_OF_VERSION_4.into_iter().filter(|_| version >= 4);
    let fifth = KINDS_OF_VERSION_5.into_iter().filter(|_| version >= 5);
    let sixth = KINDS_OF_VERSION_6.into_iter().filter(|_| version >= 6);
    KINDS
        .into_iter()
        .chain(second)
        .chain(third)
        .chain(fourth)
        .chain(fifth)
        .chain(sixth)
        .find(|row| row.kind == number)
}
