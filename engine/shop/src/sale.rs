//! Writes the file of the drop, with its waiting room or its raffle, and applies it. Staff do this
//! with `sluice apply`, or in the console.

use std::time::Duration;

use clap::Args;
use sluice_client::outcome::Outcome;
use sluice_client::{Client, ProductTerms, Utc};
use sluice_engine::command::parse_stock;
use sluice_engine::command::time::parse_duration;
use tokio::process::Command;

use crate::catalogue::ShopCatalogue;
use crate::settings::{PRODUCT_NAME, SALE, SOCKS_SKU, ShopError, ShopSettings, now_ms};

/// The sizes of the shoe.
pub(crate) const SIZES: [&str; 4] = ["41", "42", "43", "44"];

/// A cart can change for as long as it is held, up to the longest turn that a drop allows.
const TURN_MAX: Duration = Duration::from_secs(2 * 3600);

/// The terms of the sale. The times are short, so that a person can watch a whole sale.
#[derive(Debug, Args)]
#[command(next_help_heading = "Sale")]
pub(crate) struct SaleArgs {
    /// Number of pairs to sell, in all sizes together
    #[arg(long, value_name = "UNITS", default_value_t = 100, value_parser = parse_stock)]
    pub(crate) stock: u64,
    /// Number of pairs of socks
    #[arg(long, value_name = "UNITS", default_value_t = 60, value_parser = parse_stock)]
    socks: u64,
    /// Open the sale after this time
    #[arg(long, value_name = "DURATION", default_value = "45s", value_parser = parse_duration)]
    pub(crate) opens_in: Duration,
    /// Time in which a buyer must start to pay, and then pay
    #[arg(long, value_name = "DURATION", default_value = "2m", value_parser = parse_duration)]
    hold: Duration,
    /// Time in which the page of a called buyer must answer
    #[arg(long, value_name = "DURATION", default_value = "6s", value_parser = parse_duration)]
    wave: Duration,
    /// Time in which an admitted buyer must press the button
    #[arg(long, value_name = "DURATION", default_value = "60s", value_parser = parse_duration)]
    ticket_time: Duration,
    /// Sell by a raffle and a waiting list, instead of a waiting room
    #[arg(long, conflicts_with_all = ["wave", "ticket_time"])]
    pub(crate) raffle: bool,
}

impl SaleArgs {
    /// Creates the socks, which sell outside the drop, and then the drop with its shoes.
    pub(crate) async fn create(
        &self,
        settings: &ShopSettings,
        client: &Client,
    ) -> Result<ShopCatalogue, ShopError> {
        let hold_ms = u32::try_from(self.hold.as_millis()).unwrap_or(u32::MAX);
        let terms = ProductTerms { hold_ms, ..ProductTerms::default() };
        let socks = client.put_product(SOCKS_SKU, self.socks, terms).await?;
        if !socks.is_done() {
            let why = socks.report().explanation().to_string();
            return Err(format!("Sluice refused the socks; change the flags: {why}").into());
        }
        let file = settings.data.join("drop.toml");
        std::fs::write(&file, self.drop_file(settings))?;
        let mut apply = Command::new(std::env::current_exe()?);
        apply.args(["sluice", "apply", "--yes", "--deadline", "60s", "--server", &settings.engine]);
        let output = apply.arg(file).kill_on_drop(true).output().await?;
        if !output.status.success() {
            let text = [output.stdout, output.stderr].concat();
            let text = String::from_utf8_lossy(&text);
            return Err(format!("Sluice refused the drop; change the flags: {text}").into());
        }
        ShopCatalogue::read(settings, client).await
    }

    fn drop_file(&self, settings: &ShopSettings) -> String {
        let times = [self.hold, self.hold.min(TURN_MAX), self.wave, self.ticket_time];
        let [hold, turn, wave, ticket_time] = times.map(|time| format!("{}ms", time.as_millis()));
        let opens = Utc(now_ms().saturating_add(self.opens_in.as_millis() as u64));
        let mut lines = vec![
            format!("drop = '{SALE}'"),
            format!("title = '{PRODUCT_NAME}'"),
            format!("opens = '{opens}'"),
            "limit = 1".to_owned(),
            "user_rate = '5/s, burst 20'".to_owned(),
            format!("each_product.hold = '{hold}'"),
        ];
        let shoes = settings.skus().into_iter().filter_map(|(sku, size)| Some((sku, size?)));
        lines.extend(shoes.zip(0..).map(|((sku, size), nth)| {
            let stock = self.stock.saturating_sub(nth).div_ceil(SIZES.len() as u64);
            format!("products.{sku} = {{ title = 'Size {size}', stock = {stock} }}")
        }));
        lines.extend(match self.raffle {
            true => vec![
                "groups.offers.kinds = ['joined']".to_owned(),
                "[waiting_list]".to_owned(),
                format!("raffle_opens = '{}s'", self.opens_in.as_secs().saturating_add(60)),
                format!("answer_time = '{hold}'"),
            ],
            false => vec![
                "[waiting_room]".to_owned(),
                format!("wave = '{wave}'"),
                format!("ticket_time = '{ticket_time}'"),
                format!("turn = '{turn}'"),
                "login = true".to_owned(),
            ],
        });
        lines.join("\n") + "\n"
    }
}
