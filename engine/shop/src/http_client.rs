//! A small HTTP client for JSON, for calls to the ops ports and between the parts of the shop.

use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use bytes::Bytes;
use http_body_util::{BodyExt, Full};
use hyper::{Request, Response, header};
use hyper_util::client::legacy::Client;
use hyper_util::client::legacy::connect::HttpConnector;
use hyper_util::rt::TokioExecutor;
use serde_json::Value;

use crate::settings::{ShopError, ShopSettings};

/// The time limit of a request. It is longer than the deadline of a call to the engine.
const TIMEOUT: Duration = Duration::from_secs(30);

/// Sends requests without TLS, and keeps its connections open. Clones share them.
#[derive(Clone, Debug)]
pub struct JsonClient(Client<HttpConnector, Full<Bytes>>);

impl JsonClient {
    /// Creates a client whose connections come from this address, or from the default one.
    pub fn new(source: Option<IpAddr>) -> Self {
        let mut connector = HttpConnector::new();
        connector.set_local_address(source);
        connector.set_nodelay(true);
        Self(Client::builder(TokioExecutor::new()).build(connector))
    }

    /// Sends a POST request with this body, or a GET request without one.
    ///
    /// # Errors
    /// There is no complete response in time. A response with any status is not an error.
    pub async fn send(
        &self,
        address: SocketAddr,
        path: &str,
        headers: &[(&str, &str)],
        body: Option<&Value>,
    ) -> Result<Response<Bytes>, ShopError> {
        let uri = format!("http://{address}{path}");
        let request = match body {
            Some(_) => Request::post(uri).header(header::CONTENT_TYPE, "application/json"),
            None => Request::get(uri),
        };
        let request =
            headers.iter().fold(request, |request, (name, value)| request.header(*name, *value));
        let request = request.body(Full::from(body.map(Value::to_string).unwrap_or_default()))?;
        let exchange = async {
            let (head, body) = self.0.request(request).await?.into_parts();
            Ok(Response::from_parts(head, body.collect().await?.to_bytes()))
        };
        tokio::time::timeout(TIMEOUT, exchange).await?
    }

    /// Sends a report to the dashboards of all nodes, and does not wait for them. A node that is
    /// down gets the next report.
    pub fn report(&self, settings: &ShopSettings, kind: &str, report: &Value) {
        for address in settings.ops.iter().copied() {
            let client = self.clone();
            let path = format!("/reports/{kind}");
            let report = report.clone();
            tokio::spawn(async move {
                if let Ok(response) = client.send(address, &path, &[], Some(&report)).await
                    && !response.status().is_success()
                {
                    tracing::warn!(%address, path, status = %response.status(), "a node refused a report");
                }
            });
        }
    }
}
