//! The token with which a shop vouches for a login: a JSON Web Token (RFC 7519) with HS256.

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use jsonwebtoken::errors::ErrorKind;
use jsonwebtoken::{DecodingKey, EncodingKey, Header, Validation};
use serde_json::{Value, json};
use sluice_client::UserKey;

use super::login_provider::use_ring;

/// What the shop says about a visitor.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LoginClaims {
    /// The user of the shop's reservations.
    pub account: String,
    /// The tier. 0 = none.
    pub tier: u8,
    /// The end of the token, in seconds since 1970.
    pub expires_seconds: u64,
}

impl LoginClaims {
    /// The token for the doors of a sale.
    pub fn sign(&self, sale: &str, secret: &str) -> String {
        let claims = json!({ "sub": self.account, "aud": sale, "exp": self.expires_seconds, "tier": self.tier });
        use_ring();
        EncodingKey::from_secret(secret.as_bytes())
            .and_then(|key| jsonwebtoken::encode(&Header::default(), &claims, &key))
            .expect("the secret is not empty")
    }

    pub(crate) fn has_expired(&self, now_ms: u64) -> bool {
        self.expires_seconds <= now_ms / 1000
    }

    /// Whether a token names this account in the usual spelling. It is cheap, and proves nothing.
    pub(crate) fn seems_to_name(token: &[u8], account: &str) -> bool {
        let claims = token.split(|byte| *byte == b'.').nth(1).unwrap_or_default();
        let Ok(claims) = URL_SAFE_NO_PAD.decode(claims) else { return false };
        let key = br#""sub""#;
        let mut values =
            memchr::memmem::find_iter(&claims, key).map(|at| &claims[at + key.len()..]);
        let rest =
            values.next().and_then(|it| it.strip_prefix(b":\"")?.strip_prefix(account.as_bytes()));
        rest.is_some_and(|rest| rest.starts_with(b"\"")) && values.next().is_none()
    }

    /// An error is for the developer of the shop. The result may have expired.
    pub(crate) fn verify(
        token: &[u8],
        audiences: &[&str],
        secret: &str,
        now_ms: u64,
    ) -> Result<Self, &'static str> {
        use_ring();
        // The door goes by the clock of the cluster.
        let mut rules = Validation { validate_exp: false, ..Validation::default() };
        rules.set_audience(audiences);
        rules.set_required_spec_claims(&["aud"]);
        let claims: Value = DecodingKey::from_secret(secret.as_bytes())
            .and_then(|key| jsonwebtoken::decode(token, &key, &rules))
            .map_err(|error| cause_of(error.kind()))?
            .claims;
        let expires_seconds = claims["exp"].as_f64().ok_or("exp is missing")? as u64;
        if claims["nbf"].as_f64().is_some_and(|start| start as u64 > now_ms / 1000) {
            return Err("it is not valid yet");
        }
        let account = match &claims["sub"] {
            Value::String(name) => name.clone(),
            number => number.as_u64().ok_or("sub must be the account")?.to_string(),
        };
        if account.is_empty() || UserKey::from(account.as_str()).checked_bytes().is_err() {
            return Err("sub must be a user of 1 to 128 bytes, without control characters");
        }
        let tier = match &claims["tier"] {
            Value::Null => Some(0),
            tier => tier.as_u64().and_then(|tier| u8::try_from(tier).ok()),
        };
        Ok(Self { account, tier: tier.ok_or("tier must be a number up to 255")?, expires_seconds })
    }
}

fn cause_of(error: &ErrorKind) -> &'static str {
    match error {
        ErrorKind::InvalidSignature | ErrorKind::InvalidAlgorithm => {
            "it is not signed with HS256 and the door's login secret"
        }
        ErrorKind::InvalidAudience | ErrorKind::MissingRequiredClaim(_) => {
            "aud must be the name of the drop, or the door's --login-audience"
        }
        _ => "it is no JSON Web Token",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_token_is_valid_only_for_its_sale_its_secret_and_its_time() {
        let claims = LoginClaims { account: "张三".to_owned(), tier: 2, expires_seconds: 10 };
        let token = claims.sign("drop", "secret");
        let verify =
            |sale, secret, now_ms| LoginClaims::verify(token.as_bytes(), &[sale], secret, now_ms);
        assert!(!claims.has_expired(9999) && claims.has_expired(10_000));
        assert_eq!(verify("drop", "secret", 9999), Ok(claims));
        assert!(verify("other", "secret", 0).unwrap_err().starts_with("aud"));
        assert!(verify("drop", "guess", 0).unwrap_err().contains("not signed"));
        let unsigned = &token[..=token.rfind('.').unwrap()];
        assert!(LoginClaims::verify(unsigned.as_bytes(), &["drop"], "secret", 0).is_err());
    }

    #[test]
    fn a_token_of_pyjwt_is_accepted() {
        let token = "eyJhbGciOiJIUzI1NiIsInR5cCI6IkpXVCJ9.\
            eyJzdWIiOiJhZGEiLCJhdWQiOlsiZHJvcCJdLCJleHAiOjl9.\
            aSbxUR4o_oiMQohuJUsdAfICiYwj85yW7GoKwNb4jew";
        let claims = LoginClaims::verify(token.as_bytes(), &["drop"], &"s".repeat(32), 0).unwrap();
        assert_eq!((claims.account.as_str(), claims.tier), ("ada", 0));
    }
}
