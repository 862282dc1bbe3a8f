//! Takes up a changed file of rules. Until the whole file can be used, the last good rules stay.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use tokio::task::spawn_blocking;
use tokio::time::sleep;

use crate::cluster::prepare_room;
use crate::door::Door;
use crate::rules::{DoorRules, read_rules_text};

/// How often the door compares the text. The time and the size of a file can hide a change.
const RELOAD_INTERVAL: Duration = Duration::from_millis(500);

pub(crate) async fn follow_rules(door: Arc<Door>) {
    let Some(path) = &door.settings.rules_file else { return };
    let mut last_obstacle = None;
    loop {
        sleep(RELOAD_INTERVAL).await;
        let obstacle = reload(&door, path).await.err();
        if let Some(why) = obstacle.as_ref().filter(|_| obstacle != last_obstacle) {
            tracing::warn!("keeping the last good rules: {}: {why}", path.display());
        }
        door.health.lock().has_stale_rules = obstacle.is_some();
        last_obstacle = obstacle;
    }
}

async fn reload(door: &Door, path: &Path) -> Result<(), String> {
    // A slow file system must not stop this thread, which accepts the connections.
    let file = path.to_owned();
    let text =
        spawn_blocking(move || read_rules_text(&file)).await.map_err(|it| it.to_string())??;
    let old = door.rules.load_full();
    if text == old.text {
        return Ok(());
    }
    let new = DoorRules::parse(text, &door.settings, &old.rooms)?;
    for room in new.rooms.iter().filter(|room| old.room(&room.sale).is_none()) {
        prepare_room(door, room).await?;
    }
    let names: Vec<&str> = new.rooms.iter().map(|room| &*room.sale).collect();
    if names.is_empty() {
        tracing::info!("loaded new rules, without rooms");
    } else {
        tracing::info!("loaded new rules, with the rooms {}", names.join(", "));
    }
    new.apply_options();
    door.rules.store(Arc::new(new));
    Ok(())
}
