//! Sends events in signed batches to an HTTP endpoint, by the specification Standard Webhooks.
//! `docs/reference/brokers.md` describes the requests, and the meaning of each answer.
//!
//! - [`WebhookTarget`]: the URL and TLS
//! - [`WebhookSecrets`]: the signatures
//! - `payload`: the body and the id of a request
//! - `endpoint`: one request and its answer
//! - `batches`: [`WebhookDestination`], which cuts the batches and finds dead letters

mod batches;
mod endpoint;
mod payload;
mod secrets;
mod target;

pub use batches::WebhookDestination;
pub use secrets::WebhookSecrets;
pub use target::WebhookTarget;
