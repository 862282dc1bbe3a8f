//! The texts that follow the items of a request in version 2.

/// The texts of one item: product, user, id, note, order and trace.
pub type ItemTexts = [Vec<u8>; 6];

/// The bytes of the fifth text before the name of the order.
pub const LINK_LEN: usize = 24;

/// Which of the five texts the items of a request may have.
pub fn allowed(kind: u8) -> [bool; 5] {
    match kind {
        0x2e | 0x3a => [true; 5],
        0x08 | 0x09 | 0x10 | 0x16 | 0x17 | 0x1a | 0x1b | 0x68..=0x6a => {
            [true, true, true, true, false]
        }
        0x0d | 0x2a => [true, true, true, false, true],
        0x0f | 0x15 | 0x20 | 0x27 | 0x29 | 0x67 => [true, false, false, false, false],
        0x06 | 0x19 | 0x4c | 0x54 | 0x5a | 0x5c..=0x5e => [false, true, false, false, false],
        0x0c | 0x11..=0x14 | 0x18 | 0x1c | 0x21 | 0x22 | 0x28 | 0x6b => {
            [false, false, true, false, false]
        }
        0x0b | 0x61 | 0x63 | 0x65 => [false, false, false, true, false],
        _ => [false; 5],
    }
}

/// Whether the items of a request may have a trace.
pub fn allows_trace(kind: u8) -> bool {
    matches!(kind, 0x06 | 0x08..=0x0b | 0x0d | 0x10..=0x12 | 0x16..=0x18 | 0x1a..=0x1c)
        || matches!(kind, 0x2a | 0x3a | 0x54 | 0x5e | 0x68..=0x6a)
}

/// Returns the texts of each item, or `None` if they are invalid.
pub fn parse(kind: u8, count: u16, mut bytes: &[u8]) -> Option<Vec<ItemTexts>> {
    let mut items = vec![ItemTexts::default(); count.into()];
    if bytes.is_empty() {
        return Some(items);
    }
    for item in &mut items {
        let lengths = bytes.split_off(..5)?;
        let has_order = lengths[4] >= 0x80;
        let has_trace = lengths[4] & 0x40 != 0;
        let lengths = [&lengths[..1], &lengths[1..2], &lengths[2..3], &lengths[3..]];
        for (field, length) in lengths.into_iter().enumerate() {
            let text = bytes.split_off(..super::number(length) as usize % 0x4000)?;
            let is_accepted = allowed(kind)[field] && is_valid(field, text);
            if !text.is_empty() && !is_accepted {
                return None;
            }
            item[field] = text.to_vec();
        }
        if has_order {
            let length = bytes.split_off(..1)?[0];
            let order = bytes.split_off(..usize::from(length))?;
            if !allowed(kind)[4] || !is_valid(2, order.get(LINK_LEN..)?) {
                return None;
            }
            item[4] = order.to_vec();
        }
        if has_trace {
            item[5] = bytes.split_off(..25).filter(|_| allows_trace(kind))?.to_vec();
        }
    }
    bytes.is_empty().then_some(items)
}

fn is_valid(field: usize, bytes: &[u8]) -> bool {
    let Ok(text) = str::from_utf8(bytes) else { return field == 3 && bytes.len() <= 256 };
    let is_number = text.parse::<u64>().is_ok_and(|number| number.to_string() == text);
    let lengths: Vec<usize> = text.split('-').map(str::len).collect();
    let is_uuid = text.chars().all(|it| it == '-' || it.is_ascii_hexdigit())
        && (lengths == [32] || lengths == [8, 4, 4, 4, 12]);
    match field {
        3 => text.len() <= 256,
        _ => text.len() <= 128 && !text.contains('\0') && ![is_number, is_number, is_uuid][field],
    }
}
