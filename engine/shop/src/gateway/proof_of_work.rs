//! A proof of work instead of a picture puzzle. A place in the line costs a browser a second or so,
//! and a script pays this price for each account.
//!
//! The gateway chooses the answer first, and signs it into the challenge. So it rejects a wrong
//! answer with two signatures, and never repeats the work. A challenge names its user, so the
//! gateway needs no list of used ones.

use std::collections::BTreeMap;

use altcha::{Challenge, CreateChallengeOptions, Payload, VerifySolutionOptions};
use serde_json::Value;
use sluice_client::UserId;

use crate::settings::{ShopError, ShopSettings, now_ms};
use crate::signer::Signer;

/// The rounds of PBKDF2 in one attempt. Creating a challenge costs the gateway one attempt.
const ROUNDS: u32 = 100;

/// How long a challenge is valid, in seconds.
const VALID_SECONDS: u64 = 600;

pub(super) struct ProofOfWork {
    attempts_max: u32,
    challenge_secret: String,
    key_secret: String,
}

impl ProofOfWork {
    pub(super) fn new(settings: &ShopSettings) -> Self {
        let signer = Signer::new(&settings.secret, "proof of work");
        let challenge_secret = signer.sign("challenge");
        let key_secret = signer.sign("key");
        Self { attempts_max: settings.work.max(1), challenge_secret, key_secret }
    }

    pub(super) fn challenge(&self, user: UserId) -> Result<Challenge, ShopError> {
        let random = getrandom::u32().map_err(|error| error.to_string())?;
        Ok(altcha::create_challenge(CreateChallengeOptions {
            algorithm: "PBKDF2/SHA-256".to_owned(),
            cost: ROUNDS,
            counter: Some(random % self.attempts_max),
            data: Some(self.data(user)),
            expires_at: Some((now_ms() / 1000 + VALID_SECONDS) as i64),
            hmac_signature_secret: Some(self.challenge_secret.clone()),
            hmac_key_signature_secret: Some(self.key_secret.clone()),
            ..CreateChallengeOptions::default()
        })?)
    }

    pub(super) fn is_solved(&self, user: UserId, proof: &Payload) -> bool {
        let options = VerifySolutionOptions {
            hmac_key_signature_secret: Some(self.key_secret.clone()),
            ..VerifySolutionOptions::new(&proof.challenge, &proof.solution, &self.challenge_secret)
        };
        proof.challenge.parameters.data == Some(self.data(user))
            && altcha::verify_solution(options).is_ok_and(|result| result.verified)
    }

    /// The signed data of a challenge. The page shows its progress from `work`.
    fn data(&self, user: UserId) -> BTreeMap<String, Value> {
        // JavaScript would round a number with 64 bits, which breaks the signature.
        let data = [("user", user.to_string().into()), ("work", self.attempts_max.into())];
        data.map(|(name, value)| (name.to_owned(), value)).into()
    }
}
