//! The texts that follow the items of a request.

use super::number;

/// The texts of one item, in the order of [`PRODUCT`] to [`TRACE`]. An absent one is empty.
pub type ItemTexts = [Vec<u8>; 9];

/// The position of the product's name among the texts of an item.
pub const PRODUCT: usize = 0;
const USER: usize = 1;
/// That of the name of an id.
pub const ID: usize = 2;
/// That of the note.
pub const NOTE: usize = 3;
const ORDER: usize = 4;
const KEYS: usize = 5;
const ROUND: usize = 6;
const PAYMENT: usize = 7;
/// That of the trace, which is the last.
pub const TRACE: usize = 8;

/// The bytes of the fifth text before the name of the order.
pub const LINK_LEN: usize = 24;

/// The bytes of a buyer key.
pub const KEY_LEN: usize = 28;

const REFERENCE_LEN: usize = 28;

/// The texts that the items of a request may have.
pub fn allowed(kind: u8) -> &'static [usize] {
    match kind {
        0x08 | 0x09 => &[PRODUCT, USER, ID, NOTE, KEYS, TRACE],
        0x0a => &[TRACE],
        0x0b => &[NOTE, KEYS, TRACE],
        0x0d => &[PRODUCT, USER, ID, NOTE, ORDER, TRACE],
        0x11 => &[ID, KEYS, TRACE],
        0x12 | 0x18 => &[ID, TRACE],
        0x1e => &[PRODUCT, USER, ID, ORDER, KEYS, PAYMENT, TRACE],
        0x2a => &[PRODUCT, USER, ID, ORDER, TRACE],
        0x2e => &[PRODUCT, USER, ID, NOTE, ORDER, KEYS, ROUND, PAYMENT],
        0x3a => &[PRODUCT, USER, ID, NOTE, ORDER, KEYS, ROUND, PAYMENT, TRACE],
        0x0f | 0x15 | 0x20 | 0x27 | 0x29 | 0x67 => &[PRODUCT],
        0x06 | 0x54 | 0x5e => &[USER, TRACE],
        0x19 | 0x4c | 0x5a | 0x5c | 0x5d | 0x7d => &[USER],
        0x0c | 0x13 | 0x14 | 0x21 | 0x22 | 0x28 | 0x6b => &[ID],
        0x61 | 0x63 | 0x65 => &[NOTE],
        _ => &[],
    }
}

/// Whether the rows of this kind of reply may have texts.
pub fn are_in_reply(kind: u8) -> bool {
    matches!(kind, 0x88 | 0x89 | 0x8b | 0x8c | 0x94 | 0x95 | 0x99 | 0xa4 | 0xac | 0xb8 | 0xbb)
        || matches!(kind, 0xc7 | 0xce | 0xe1 | 0xe4 | 0xe5)
}

/// Returns the texts of each item of a request, or `None` if they are invalid.
pub fn parse(kind: u8, count: u16, mut bytes: &[u8]) -> Option<Vec<ItemTexts>> {
    let mut items = vec![ItemTexts::default(); count.into()];
    if bytes.is_empty() {
        return Some(items);
    }
    for item in &mut items {
        let head = bytes.split_off(..5)?;
        let bits = number(&head[3..]) as usize;
        let lengths = [head[0].into(), head[1].into(), head[2].into(), bits % (1 << 11)];
        for (field, length) in lengths.into_iter().enumerate() {
            item[field] = bytes.split_off(..length)?.to_vec();
        }
        for (field, bit, unit) in
            [(ORDER, 15, 1), (KEYS, 13, KEY_LEN), (ROUND, 12, 1), (PAYMENT, 11, 1)]
        {
            if bits >> bit & 1 == 1 {
                let count = bytes.split_off_first().filter(|count| **count > 0)?;
                item[field] = bytes.split_off(..usize::from(*count) * unit)?.to_vec();
            }
        }
        if bits >> 14 & 1 == 1 {
            item[TRACE] = bytes.split_off(..25)?.to_vec();
        }
        for (field, text) in item.iter().enumerate().filter(|(_, text)| !text.is_empty()) {
            if !allowed(kind).contains(&field) || !is_valid(kind, field, text) {
                return None;
            }
        }
    }
    bytes.is_empty().then_some(items)
}

fn is_valid(kind: u8, field: usize, bytes: &[u8]) -> bool {
    match field {
        PRODUCT | USER | ID => is_name(field, bytes),
        NOTE => bytes.len() <= 256,
        ORDER => bytes.get(LINK_LEN..).is_some_and(|name| is_name(ID, name)),
        KEYS => are_keys(kind, bytes),
        ROUND => (10..=41).contains(&bytes.len()),
        PAYMENT => is_payment(bytes),
        _ => true,
    }
}

fn is_name(field: usize, bytes: &[u8]) -> bool {
    let Ok(text) = str::from_utf8(bytes) else { return false };
    let is_number = text.parse::<u64>().is_ok_and(|number| number.to_string() == text);
    let lengths: Vec<usize> = text.split('-').map(str::len).collect();
    let is_uuid = text.chars().all(|it| it == '-' || it.is_ascii_hexdigit())
        && (lengths == [32] || lengths == [8, 4, 4, 4, 12]);
    let belongs_into_item = if field == ID { is_uuid } else { is_number };
    text.len() <= 128 && !text.contains('\0') && !belongs_into_item
}

/// TakeOver and Nak repeat what the ledger has stored, which can include the keys of periods.
fn are_keys(request: u8, bytes: &[u8]) -> bool {
    let keys: Vec<&[u8]> = bytes.chunks(KEY_LEN).collect();
    let kinds: Vec<String> =
        keys.iter().map(|key| String::from_utf8_lossy(&key[20..]).into()).collect();
    let kinds: Vec<&str> = kinds.iter().map(|kind| kind.trim_end_matches('\0')).collect();
    let is_letter = |it: char| it.is_ascii_lowercase() || it.is_ascii_digit() || it == '_';
    if kinds.iter().any(|kind| kind.is_empty() || !kind.chars().all(is_letter)) {
        return false;
    }
    if matches!(request, 0x2e | 0x3a) {
        return keys.len() <= 8;
    }
    let is_own = |nth: usize| {
        number(&keys[nth][16..20]) != 0
            && kinds[nth] != "user"
            && !kinds[..nth].contains(&kinds[nth])
    };
    keys.len() <= 4 && (0..keys.len()).all(is_own)
}

/// A reference with the id of a payment, or the mark of an order by staff with its reason.
fn is_payment(bytes: &[u8]) -> bool {
    let Some((head, id)) = bytes.split_at_checked(REFERENCE_LEN + 1) else { return false };
    let has_form =
        usize::from(head[REFERENCE_LEN]) == id.len() || head.iter().all(|it| *it == 0xff);
    has_form && id.len() <= 200 && !id.contains(&0) && str::from_utf8(id).is_ok()
}
