//! Whose orders have caused `limit_reached`. A port only names their lookup, because a refusal must
//! cost the engine no work.

use sluice_client::{BuyerKey, UserKey};

use super::customers::KeysValue;
use super::table::AdapterCommand;

impl AdapterCommand {
    /// The user or the key that has reached a limit. `key_kind` is that of the refusal. `None` if
    /// the command names neither.
    pub(crate) fn limit_holder(&self, key_kind: Option<&str>) -> Option<UserKey> {
        if let Some(key) = self.buyer_keys().iter().find(|key| Some(key.kind.as_str()) == key_kind)
        {
            return Some(key.to_string().into());
        }
        let user = match self {
            Self::HoldCart(input) => input.cart.user(),
            Self::ClaimTicket(input) => &input.user.0,
            Self::Transfer(input) => &input.to.0,
            Self::Exchange(input) => &input.user.as_ref()?.0,
            _ => return None,
        };
        Some(user.clone())
    }

    fn buyer_keys(&self) -> &[BuyerKey] {
        match self {
            Self::HoldCart(input) => input.cart.keys(),
            Self::Exchange(input) => KeysValue::of(input.keys.as_ref()),
            _ => &[],
        }
    }
}
