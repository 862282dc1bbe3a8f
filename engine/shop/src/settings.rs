//! The settings that all processes of the shop share. The supervisor writes them to `shop.toml`.

use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use serde::{Deserialize, Serialize};
use sluice_client::Client;

/// The error of a process of the shop. Its message says what to do.
pub type ShopError = Box<dyn std::error::Error + Send + Sync>;

/// The name of the shop's sale.
pub const SALE: &str = "drop";

/// The SKU of the shoe. That of a size has a hyphen and the size after it.
pub const SKU: &str = "HERON-ONE";

/// The SKU of the socks.
pub const SOCKS_SKU: &str = "HERON-SOCKS";

/// The name of the shoe.
pub const PRODUCT_NAME: &str = "Heron One";

/// The price of a pair of shoes, in euro cents.
pub const PRICE_CENTS: i64 = 49_900;

/// The price of a pair of socks, in euro cents.
pub const SOCKS_CENTS: i64 = 1_900;

/// The most pairs of socks in one cart.
pub const SOCKS_MAX: u32 = 2;

/// The name of the file with the settings, in the data directory.
pub const SETTINGS_FILE: &str = "shop.toml";

/// How long a process waits for the cluster at its start. It covers several elections.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(20);

/// The contents of [`SETTINGS_FILE`]. It has secrets, so this type has no `Debug`.
#[derive(Clone, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct ShopSettings {
    /// The directory of the settings, of the SQLite files and of the logs.
    #[serde(skip)]
    pub data: PathBuf,
    /// The name under which the gateway reports its funnel. Each gateway needs its own.
    pub name: String,
    /// The URL of the cluster.
    pub engine: String,
    /// The SKU of the shoe.
    pub sku: String,
    /// The sizes of the shoe. Without them, `sku` is its only product.
    #[serde(default)]
    pub sizes: Vec<String>,
    /// The SKU of the socks, if the shop sells any.
    pub socks: Option<String>,
    /// Whether carts wait for the shoe, in a raffle and then in a waiting list. There is no line.
    #[serde(default)]
    pub raffle: bool,
    /// The ops ports of its nodes.
    pub ops: Vec<SocketAddr>,
    /// The loopback address on which the gateway's door serves plain HTTP.
    pub local: SocketAddr,
    /// The URL of PostgreSQL. Without it, the orders are in `orders.sqlite`.
    pub postgres: Option<String>,
    /// Signs sessions, logins, order ids and the callbacks of the payment provider.
    pub secret: String,
    /// The number of requests that one address may send to the API in a second.
    pub requests_per_second: u32,
    /// The average number of attempts that the door's proof of work needs.
    pub work: u32,
    /// The time between two reconciliations, in seconds.
    pub reconcile_seconds: u64,
    /// A directory whose files the gateway serves instead of its built-in ones.
    pub web_dir: Option<PathBuf>,
    /// Where the gateway serves HTTPS, if buyers come from other machines.
    pub https: Option<HttpsSettings>,
}

/// The HTTPS port of the gateway.
#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct HttpsSettings {
    /// The address.
    pub listen: SocketAddr,
    /// The file with the certificate chain, in PEM.
    pub certificate: PathBuf,
    /// The file with its private key, in PEM.
    pub key: PathBuf,
}

impl ShopSettings {
    /// Reads the settings from a data directory.
    ///
    /// # Errors
    /// The file is missing or invalid.
    pub fn read(data: &Path) -> Result<Self, ShopError> {
        let path = data.join(SETTINGS_FILE);
        let text = std::fs::read_to_string(&path).map_err(|error| {
            let path = path.display();
            format!("cannot read {path}: {error}; give --data the directory of a running shop")
        })?;
        let settings: Self =
            toml::from_str(&text).map_err(|error| format!("{}: {error}", path.display()))?;
        Ok(Self { data: data.to_owned(), ..settings })
    }

    /// The SKU of each product, with its size if it is a shoe.
    pub fn skus(&self) -> Vec<(String, Option<String>)> {
        let sku = &self.sku;
        let sizes = self.sizes.iter().map(|size| (format!("{sku}-{size}"), Some(size.clone())));
        let only = self.sizes.is_empty().then(|| (sku.clone(), Some("standard".to_owned())));
        sizes.chain(only).chain(self.socks.clone().map(|socks| (socks, None))).collect()
    }

    /// Connects to the cluster. The name appears in the logs of the nodes.
    ///
    /// # Errors
    /// No node answers.
    pub async fn connect(&self, name: &str) -> Result<Client, ShopError> {
        Ok(Client::builder()
            .name(name)
            .connect_deadline(CONNECT_TIMEOUT)
            .connect(&self.engine)
            .await?)
    }
}

/// The time of this machine, in milliseconds since 1970.
pub fn now_ms() -> u64 {
    SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, |time| time.as_millis() as u64)
}
