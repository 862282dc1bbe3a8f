//! Creates the products, and the sale with its line or its raffle. An operator does this with the
//! command `sluice`.

use std::time::Duration;

use clap::Args;
use sluice_client::outcome::Outcome;
use sluice_client::{Client, LineChange, ProductTerms, RateLimit, SaleChange, Utc};
use sluice_engine::command::parse_stock;
use sluice_engine::command::time::parse_duration;
use tokio::process::Command;

use crate::catalogue::ShopCatalogue;
use crate::settings::{SALE, ShopError, ShopSettings, now_ms};

/// The sizes of the shoe.
pub(crate) const SIZES: [&str; 4] = ["41", "42", "43", "44"];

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
    /// Prepares the sale. Call it before the gateway starts, because a product is open to all
    /// users until it joins the sale.
    pub(crate) async fn create(
        &self,
        settings: &ShopSettings,
        client: &Client,
    ) -> Result<ShopCatalogue, ShopError> {
        let millis = |time: Duration| u32::try_from(time.as_millis()).unwrap_or(u32::MAX);
        let terms = ProductTerms { hold_ms: millis(self.hold), ..ProductTerms::default() };
        for ((sku, size), nth) in settings.skus().into_iter().zip(0..) {
            let share = self.stock.saturating_sub(nth).div_ceil(SIZES.len() as u64);
            let stock = if size.is_some() { share } else { self.socks };
            let product = client.put_product(&sku, stock, terms).await?;
            require(product.is_done(), &sku, &product)?;
        }
        let catalogue = ShopCatalogue::read(settings, client).await?;
        if self.raffle {
            self.apply_raffle(settings, &catalogue).await?;
            return Ok(catalogue);
        }

        let user_rate = Some(RateLimit { burst: 20, ..RateLimit::per_second(5) });
        let sale = client.put_sale(SALE, SaleChange { user_rate, ..SaleChange::default() }).await?;
        require(sale.is_done(), "the sale", &sale)?;
        let limit = client.set_sale_limit(SALE, 1).await?;
        require(limit.is_done(), "the limit of the sale", &limit)?;
        // The socks stay outside the sale, so neither its limit nor its line counts them.
        let shoes: Vec<_> = catalogue.shoes().map(|shoe| shoe.id).collect();
        for added in client.add_sale_products(SALE, &shoes).await {
            let added = added?;
            require(added.is_done(), "a product of the sale", &added)?;
        }

        let wave_ms = Some(millis(self.wave));
        let ticket_ms = Some(millis(self.ticket_time));
        let line = client
            .put_line(SALE, LineChange { wave_ms, ticket_ms, ..LineChange::default() })
            .await?;
        require(line.is_done(), "the line", &line)?;

        let opens_ms = Some(now_ms().saturating_add(self.opens_in.as_millis() as u64));
        let schedule =
            client.put_sale(SALE, SaleChange { opens_ms, ..SaleChange::default() }).await?;
        require(schedule.is_done(), "the opening time", &schedule)?;
        Ok(catalogue)
    }

    /// Writes the file of the drop, and applies it.
    async fn apply_raffle(
        &self,
        settings: &ShopSettings,
        catalogue: &ShopCatalogue,
    ) -> Result<(), ShopError> {
        let opens = Utc(now_ms().saturating_add(self.opens_in.as_millis() as u64));
        let mut lines = vec![
            format!("drop = '{SALE}'"),
            format!("opens = '{opens}'"),
            "limit = 1".to_owned(),
            "[waiting_list]".to_owned(),
            format!("raffle_opens = '{}s'", self.opens_in.as_secs().saturating_add(60)),
            format!("answer_time = '{}ms'", self.hold.as_millis()),
        ];
        lines.extend(catalogue.shoes().map(|shoe| format!("[products.{}]", shoe.sku)));
        let file = settings.data.join("drop.toml");
        std::fs::write(&file, lines.join("\n") + "\n")?;
        let mut apply = Command::new(std::env::current_exe()?);
        apply.args(["sluice", "apply", "--yes", "--deadline", "60s", "--server", &settings.engine]);
        let output = apply.arg(file).kill_on_drop(true).output().await?;
        if output.status.success() {
            return Ok(());
        }
        let text = [output.stdout, output.stderr].concat();
        let text = String::from_utf8_lossy(&text);
        Err(format!("Sluice refused the raffle; change the flags: {text}").into())
    }
}

fn require(is_done: bool, what: &str, outcome: &impl Outcome) -> Result<(), ShopError> {
    if is_done {
        return Ok(());
    }
    let report = outcome.report();
    Err(format!("Sluice refused {what}; change the flags: {}", report.explanation()).into())
}
