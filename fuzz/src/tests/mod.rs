//! Tests that need no fuzzer. `replay` runs each target on its stored inputs, and `seeds` creates
//! the first inputs. `requests` compares the reference with the protocol.

mod replay;
mod requests;
mod seeds;

/// The bytes from which `arbitrary` makes the variant with this number, in an enum of `count`.
pub(crate) fn variant(number: u64, count: u64) -> [u8; 4] {
    ((number << 32).div_ceil(count) as u32).to_le_bytes()
}
