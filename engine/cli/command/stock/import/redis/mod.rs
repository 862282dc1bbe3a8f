//! `sluice product import-redis`: takes over a sale that runs in Redis.
//!
//! The products have no units until Sluice has all buyers, and Redis has confirmed that no key has
//! changed. Then each gets one restock with a fixed id, which the ledger keeps as long as the
//! product. So the command needs no state of its own, and a repeat adds nothing.
//!
//! - `connection`: the address of Redis, and its protocol
//! - `layout`: the keys in which a shop has its sale
//! - `watch`: finds these keys, and notices each change of them
//! - `source`: reads them
//! - `plan`: compares them with the ledger, before anything changes
//! - `steps`: changes the ledger
//! - `summary`: what the command prints

mod connection;
mod layout;
mod plan;
mod source;
mod steps;
mod summary;
mod watch;

use std::time::Duration;

use clap::Args;
use serde_json::json;
use sluice_client::Client;
use sluice_drop::DoubtWay;

use self::connection::RedisServerArgs;
use self::layout::RedisLayoutArgs;
use self::watch::{FoundProducts, KeyWatch};
use super::flags::{ImportTargetArgs, parse_import_id};
use crate::command::input::doubts::{DoubtArgs, with_doubts};
use crate::command::input::time::parse_duration;
use crate::command::output::{CommandError, CommandOutput, Exit};
use crate::command::server_client::ServerArgs;

/// The end of `sluice product import-redis --help`.
const EXAMPLES: &str = "\
In a pattern, {product} stands for the SKU or the number, and all else is exact.
The command only reads Redis. Try it with --dry-run, and then pause your script.
If a key changes meanwhile, it exits with 1 and adds no stock. After an
interruption, repeat it: it never adds the stock twice. To sell the products
in a drop, first apply its file with a stock of 0. Its limits count the buyers.

Examples:
  sluice product import-redis redis://cache \\
    --stock-key 'stock:{product}' --buyers-key 'buyers:{product}' --dry-run
  sluice product import-redis redis://cache/2 --no-buyers \\
    --stock-key stock --stock-field '{product}'";

/// Arguments of `sluice product import-redis`.
#[derive(Debug, Args)]
#[command(after_help = EXAMPLES)]
pub struct RedisImportArgs {
    /// Print what would change, but change nothing. The script may still run
    #[arg(long)]
    dry_run: bool,
    #[command(flatten)]
    layout: RedisLayoutArgs,
    #[command(flatten)]
    target: ImportTargetArgs,
    /// Watch the keys for at least this time, to notice a script that still runs
    #[arg(long, value_name = "TIME", default_value = "1s", value_parser = parse_duration)]
    watch_for: Duration,
    /// Give a second import of the same products a new id, after a move back to Redis
    #[arg(long, value_parser = parse_import_id)]
    id: Option<String>,
    #[command(flatten)]
    doubts: DoubtArgs,
    #[command(flatten)]
    redis: RedisServerArgs,
    #[command(flatten)]
    remote: ServerArgs,
}

impl RedisImportArgs {
    pub(crate) fn run(&self) -> Exit {
        self.remote.run_with(self.layout.check(), async |client, ()| self.import(&client).await)
    }

    async fn import(&self, client: &Client) -> Result<CommandOutput, CommandError> {
        let layout = &self.layout;
        // This read needs the role `operate`, so even a dry run shows a wrong account.
        client.check_old_nodes().await?;
        let target = self.target.resolve(client.stream_bounds().await?.at.time_ms)?;
        let server = self.redis.server(self.remote.deadline())?;
        let mut redis = server.connect().await?;
        let found = FoundProducts::search(&mut redis, layout).await?;
        let watch = KeyWatch::start(&server, &found.keys(layout)).await?;
        let mut sale = source::read(&mut redis, layout, &found).await?;
        for buyers in &mut sale.buyers {
            buyers.use_stored_users(client).await?;
        }
        let plan = plan::check(client, sale, layout, target, self.id.as_deref()).await?;
        let mut is_unchanged = async |watch: KeyWatch<'_>| -> Result<bool, CommandError> {
            watch.await_age(self.watch_for).await;
            let later = FoundProducts::search(&mut redis, layout).await?;
            Ok(watch.finish().await? && later == found)
        };
        let doubts = summary::review(&plan).doubts(self.doubts.answers());
        if self.dry_run {
            let has_changed = !is_unchanged(watch).await?;
            let note = "The keys in Redis are changing. Pause your script before the import, or it \
                exits with 1.";
            let output = summary::output("dry_run", &plan)
                .json_only(json!({ "redis_changed": has_changed }));
            let output = with_doubts(output, &doubts, DoubtWay::Command);
            return Ok(output.note_if(has_changed, note).note("Nothing was changed."));
        }
        self.doubts.question.settle(&doubts, DoubtWay::Command)?;
        let prepare = async {
            let loaded = steps::load_buyers(client, &plan).await?;
            if !is_unchanged(watch).await? {
                let message = "the keys in Redis have changed or expired during the import: \
                    pause all programs that write them, and repeat the command";
                return Err(CommandError::new(Exit::Refused, "redis_changed", message));
            }
            loaded.remove_earlier_buyers(client).await?;
            Ok(loaded)
        };
        let loaded =
            prepare.await.map_err(|error| error.with_advice("This attempt has added no stock"))?;
        loaded.add_stock(client, &plan).await.map_err(|error| {
            error.after_progress("some products may have their stock, so keep the script paused")
        })?;
        Ok(summary::output("done", &plan))
    }
}
