//! A pretend payment provider. It misbehaves as real ones do: it declines cards, reports a payment
//! late, reports it twice, and lets an authorisation lapse.
//!
//! It has its own books in `provider.sqlite`, and reaches the shop only with signed callbacks over
//! HTTP. It repeats a callback until the shop has accepted it. Replace this module with a real
//! provider.

use std::net::SocketAddr;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use rusqlite::{Connection, OptionalExtension, params};
use serde::{Deserialize, Serialize};
use sluice_client::{Reference, ReservationId};
use tokio::task::JoinSet;

use crate::database::PaymentId;
use crate::http_client::JsonClient;
use crate::settings::{ShopError, ShopSettings, now_ms};
use crate::signer::Signer;

/// The path of the shop that receives the callbacks.
pub(crate) const CALLBACK_PATH: &str = "/api/payment-callback";

const SCHEMA: &str = "
    PRAGMA journal_mode = WAL;
    PRAGMA synchronous = FULL;
    CREATE TABLE IF NOT EXISTS charges (
        order_id TEXT PRIMARY KEY,
        cents INTEGER NOT NULL,
        state TEXT NOT NULL, -- open, failed, authorised, lapsing, charged or voided
        callbacks_left INTEGER NOT NULL,
        due_ms INTEGER NOT NULL
    );
    CREATE TABLE IF NOT EXISTS purposes (order_id TEXT PRIMARY KEY, reference TEXT NOT NULL);
    CREATE INDEX IF NOT EXISTS by_reference ON purposes (reference);
    CREATE TABLE IF NOT EXISTS credits (
        idempotency_key TEXT PRIMARY KEY,
        order_id TEXT NOT NULL,
        cents INTEGER NOT NULL
    );
    CREATE INDEX IF NOT EXISTS due ON charges (due_ms) WHERE callbacks_left > 0";

/// What the buyer asks the provider to pretend.
#[derive(Clone, Copy, Debug, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum PaymentBehaviour {
    Succeed,
    Fail,
    /// The callback comes after the hold has expired.
    Late,
    Twice,
    /// The capture fails for good.
    Lapse,
}

/// The message that a payment is authorised.
#[derive(Deserialize, Serialize)]
pub(crate) struct PaymentCallback {
    /// The text of a [`PaymentId`].
    pub(crate) order: String,
    /// What the shop has named at the start of the payment.
    pub(crate) reference: String,
    signature: String,
}

/// The provider. Clones share its books.
#[derive(Clone)]
pub(crate) struct PaymentProvider {
    books: Arc<Mutex<Connection>>,
    signer: Arc<Signer>,
}

impl PaymentProvider {
    pub(crate) fn open(settings: &ShopSettings) -> Result<Self, ShopError> {
        let books = Connection::open(settings.data.join("provider.sqlite"))?;
        books.execute_batch(SCHEMA)?;
        let signer = Arc::new(Signer::new(&settings.secret, "payment callback"));
        Ok(Self { books: Arc::new(Mutex::new(books)), signer })
    }

    /// Tells the provider what a payment is for, and its amount. A second call changes nothing.
    pub(crate) async fn start(
        &self,
        payment: PaymentId,
        reference: Reference,
        cents: i64,
    ) -> Result<(), ShopError> {
        self.with_books(move |books| {
            let both = books.unchecked_transaction()?;
            let sql = "INSERT INTO purposes VALUES (?1, ?2) ON CONFLICT DO NOTHING";
            both.execute(sql, [payment.to_string(), reference.to_string()])?;
            let sql = "INSERT INTO charges VALUES (?1, ?2, 'open', 0, 0) ON CONFLICT DO NOTHING";
            both.execute(sql, (payment.to_string(), cents))?;
            both.commit()
        })
        .await
    }

    /// Authorises a started payment, at most once. `until_ms` is the end of its hold.
    pub(crate) async fn authorise(
        &self,
        payment: PaymentId,
        behaviour: PaymentBehaviour,
        until_ms: i64,
    ) -> Result<(), ShopError> {
        let (state, callbacks, due_ms) = match behaviour {
            PaymentBehaviour::Succeed => ("authorised", 1, 0),
            PaymentBehaviour::Fail => ("failed", 0, 0),
            PaymentBehaviour::Late => ("authorised", 1, until_ms.saturating_add(1000)),
            PaymentBehaviour::Twice => ("authorised", 2, 0),
            PaymentBehaviour::Lapse => ("lapsing", 1, 0),
        };
        let sql = "UPDATE charges SET state = ?2, callbacks_left = ?3, due_ms = ?4
            WHERE order_id = ?1 AND state IN ('open', 'failed')";
        self.with_books(move |books| {
            books.execute(sql, params![payment.to_string(), state, callbacks, due_ms]).map(drop)
        })
        .await
    }

    /// Takes the money of an authorised payment. Returns whether it is charged now.
    pub(crate) async fn capture(&self, payment: PaymentId) -> Result<bool, ShopError> {
        self.end_authorisation(payment, "charged").await
    }

    /// Gives up an authorised payment. Returns whether it was charged before.
    pub(crate) async fn void(&self, payment: PaymentId) -> Result<bool, ShopError> {
        self.end_authorisation(payment, "voided").await
    }

    /// Whether a payment for this reference is authorised, and neither captured nor voided.
    pub(crate) async fn is_undecided(&self, reference: Reference) -> Result<bool, ShopError> {
        let sql = "SELECT 1 FROM purposes JOIN charges USING (order_id)
            WHERE reference = ?1 AND state = 'authorised'";
        self.with_books(move |books| books.prepare(sql)?.exists([reference.to_string()])).await
    }

    /// The state in the books. `None` if the buyer has not tried to pay.
    pub(crate) async fn state(&self, payment: PaymentId) -> Result<Option<String>, ShopError> {
        let sql = "SELECT state FROM charges WHERE order_id = ?1 AND state <> 'open'";
        self.with_books(move |books| {
            books.query_row(sql, [payment.to_string()], |row| row.get(0)).optional()
        })
        .await
    }

    /// Whether the shop has voided the payment of another version of this order.
    pub(crate) async fn has_voided_other(&self, payment: PaymentId) -> Result<bool, ShopError> {
        let sql = "SELECT 1 FROM charges
            WHERE order_id GLOB ?1 AND order_id <> ?2 AND state = 'voided'";
        let values = [format!("{}*", payment.order), payment.to_string()];
        self.with_books(move |books| books.prepare(sql)?.exists(values)).await
    }

    /// Pays back a part of the payment that has bought an order, once for each key.
    pub(crate) async fn credit(
        &self,
        key: String,
        order: ReservationId,
        payment: PaymentId,
        cents: i64,
    ) -> Result<(), ShopError> {
        if self.state(payment).await?.as_deref() == Some("authorised") {
            return Err(format!("the payment {payment} is not captured yet").into());
        }
        let sql = "INSERT INTO credits SELECT ?1, ?2, ?3 FROM charges
            WHERE order_id = ?4 AND state = 'charged' ON CONFLICT DO NOTHING";
        let values = (key, order.to_string(), cents, payment.to_string());
        self.with_books(move |books| books.execute(sql, values).map(drop)).await
    }

    /// Whether the provider has sent this callback.
    pub(crate) fn has_signed(&self, callback: &PaymentCallback) -> bool {
        self.signer
            .verify(&format!("{} {}", callback.order, callback.reference), &callback.signature)
    }

    /// Sends the due callbacks to the shop at this address, for ever.
    pub(crate) async fn send_callbacks(self, shop: SocketAddr) {
        let http = JsonClient::new(None);
        loop {
            tokio::time::sleep(Duration::from_millis(200)).await;
            let mut calls = JoinSet::new();
            match self.due_callbacks().await {
                Ok(due) => due.into_iter().for_each(|(order, reference)| {
                    calls.spawn(self.clone().call_back(http.clone(), shop, order, reference));
                }),
                Err(error) => tracing::warn!(%error, "the provider cannot read its books"),
            }
            if let Some(error) = calls.join_all().await.into_iter().find_map(Result::err) {
                tracing::warn!(%error, "a payment callback failed; the provider will repeat it");
            }
        }
    }

    /// A second call changes nothing. Returns whether the payment is charged.
    async fn end_authorisation(
        &self,
        payment: PaymentId,
        state: &'static str,
    ) -> Result<bool, ShopError> {
        let sql = "UPDATE charges
            SET state = CASE state WHEN 'authorised' THEN ?2 WHEN 'lapsing' THEN 'voided' END
            WHERE order_id = ?1 AND state IN ('authorised', 'lapsing')";
        self.with_books(move |books| books.execute(sql, (payment.to_string(), state))).await?;
        Ok(self.state(payment).await?.as_deref() == Some("charged"))
    }

    /// Takes the oldest due callbacks. If one fails, it is due again a second later, so that it
    /// does not block the others.
    async fn due_callbacks(&self) -> Result<Vec<(String, String)>, ShopError> {
        let sql = "UPDATE charges SET due_ms = ?1 + 1000 WHERE order_id IN (
                SELECT order_id FROM charges WHERE callbacks_left > 0 AND due_ms <= ?1
                ORDER BY due_ms LIMIT 256
            ) RETURNING order_id, COALESCE(
                (SELECT reference FROM purposes WHERE purposes.order_id = charges.order_id), ''
            )";
        self.with_books(move |books| {
            let mut statement = books.prepare_cached(sql)?;
            statement.query_map([now_ms() as i64], |row| Ok((row.get(0)?, row.get(1)?)))?.collect()
        })
        .await
    }

    async fn call_back(
        self,
        http: JsonClient,
        shop: SocketAddr,
        order: String,
        reference: String,
    ) -> Result<(), ShopError> {
        let signature = self.signer.sign(&format!("{order} {reference}"));
        let body =
            serde_json::to_value(PaymentCallback { order: order.clone(), reference, signature })?;
        let status = http.send(shop, CALLBACK_PATH, &[], Some(&body)).await?.status();
        if !status.is_success() {
            return Err(format!("the shop answered {status}").into());
        }
        let sql = "UPDATE charges SET callbacks_left = callbacks_left - 1 WHERE order_id = ?1";
        self.with_books(move |books| books.execute(sql, [order]).map(drop)).await
    }

    /// Uses the books on a thread that may wait for the disk.
    async fn with_books<T: Send + 'static>(
        &self,
        job: impl FnOnce(&Connection) -> rusqlite::Result<T> + Send + 'static,
    ) -> Result<T, ShopError> {
        let books = Arc::clone(&self.books);
        let job = move || job(&books.lock().unwrap_or_else(PoisonError::into_inner));
        Ok(tokio::task::spawn_blocking(job).await??)
    }
}
