//! Refuses a file with far too many products before it is parsed, which takes a hundred times its
//! size in memory.

use std::collections::HashSet;

use sluice_protocol::limits::SALE_PRODUCTS_MAX;
use toml_parser::Source;
use toml_parser::lexer::TokenKind;

use crate::error::DropError;

/// A file names its products, their parts, and a few settings.
const NAMES_MAX: usize = 2 * SALE_PRODUCTS_MAX + 1024;

/// The largest drop with all settings for each product has fewer.
const TOKENS_MAX: usize = 128 * SALE_PRODUCTS_MAX;
const JSON_OBJECTS_MAX: usize = 6 * SALE_PRODUCTS_MAX;
const JSON_VALUES_MAX: usize = 24 * SALE_PRODUCTS_MAX;

pub(super) fn check_toml_size(text: &str) -> Result<(), DropError> {
    let mut names = HashSet::new();
    let mut last = "";
    let tokens = Source::new(text).lex().filter(|it| it.kind() != TokenKind::Whitespace);
    for (nth, token) in tokens.enumerate() {
        if matches!(
            token.kind(),
            TokenKind::Dot | TokenKind::Equals | TokenKind::RightSquareBracket
        ) {
            names.insert(last);
        }
        if names.len() > NAMES_MAX || nth > TOKENS_MAX {
            return Err(too_large());
        }
        last = &text[token.span().start()..token.span().end()];
    }
    Ok(())
}

/// Checks a request that has the file of a drop, before its JSON is parsed.
///
/// # Errors
/// It has more products than a drop can have.
pub fn check_json_size(body: &[u8]) -> Result<(), DropError> {
    let count = |mark: u8| body.iter().filter(|byte| **byte == mark).count();
    match count(b'{') + count(b'[') > JSON_OBJECTS_MAX || count(b',') > JSON_VALUES_MAX {
        true => Err(too_large()),
        false => Ok(()),
    }
}

fn too_large() -> DropError {
    let message = format!("a drop has at most {SALE_PRODUCTS_MAX} products: divide them");
    DropError::File { line: None, message }
}
