//! How a sink shows that it runs, and how a catch-up finds it.
//!
//! One member of each group holds a named lock, which each login can see. A sink of release
//! 856d6e24 has none. It shows when it waits for the table of cursors. To see that, a login needs
//! the privilege `LOCK TABLES`, and either the name of the sink's login or the privilege `PROCESS`.

use std::time::{Duration, Instant};

use mysql_async::Row;
use mysql_async::prelude::FromValue;

use crate::connection::MysqlConnection;
use crate::error::MysqlError;
use crate::values::Text;

/// About as long as a live sink is delayed.
const POLL_INTERVAL: Duration = Duration::from_millis(50);

const LOCK_WAIT_TIMEOUT: u16 = 1205;

/// The login lacks a privilege on the database, or on the table.
const ACCESS_DENIED: [u16; 2] = [1044, 1142];

impl MysqlConnection {
    /// Takes the lock of the group, unless a member has it. A server may lack such locks.
    pub(crate) async fn show_sink(&mut self, group: &str) -> Result<(), MysqlError> {
        let name = lock_name(group);
        match self.execute(&format!("DO if(is_free_lock({name}), get_lock({name}, 0), 0)")).await {
            Err(error) if error.is_transient() => Err(error),
            _ => Ok(()),
        }
    }

    /// Describes the session of a sink of this group, if one shows within `watch`.
    pub(crate) async fn find_sink(
        &mut self,
        group: &str,
        watch: Duration,
    ) -> Result<Option<String>, MysqlError> {
        let select = format!("SELECT is_used_lock({}), database()", lock_name(group));
        let Some((holder, database)) = self.rows::<(Option<u64>, String)>(&select).await?.pop()
        else {
            return Ok(None);
        };
        if let Some(id) = holder {
            return Ok(Some(format!("connection {id}")));
        }
        if self.other_sessions(&database).await?.is_empty() {
            return Ok(None);
        }
        self.execute("SET lock_wait_timeout = 2").await?;
        match self.execute("LOCK TABLES sluice_cursors WRITE").await {
            Ok(_) => {}
            Err(error) if error.code() == Some(LOCK_WAIT_TIMEOUT) => {
                return Ok(Some("an open transaction on sluice_cursors".to_owned()));
            }
            Err(error) if error.code().is_some_and(|code| ACCESS_DENIED.contains(&code)) => {
                return Ok(None);
            }
            Err(error) => return Err(error),
        }
        let found = self.await_reader(&database, group, watch).await?;
        self.execute("UNLOCK TABLES").await?;
        Ok(found)
    }

    async fn await_reader(
        &mut self,
        database: &str,
        group: &str,
        watch: Duration,
    ) -> Result<Option<String>, MysqlError> {
        let reads_cursors =
            format!("sluice_cursors FORCE INDEX (PRIMARY) WHERE group_name = {}", Text(group));
        let started_at = Instant::now();
        while started_at.elapsed() < watch {
            tokio::time::sleep(POLL_INTERVAL).await;
            for session in self.other_sessions(database).await? {
                if field::<String>(&session, "Info").contains(&reads_cursors) {
                    let id: u64 = field(&session, "Id");
                    let host: String = field(&session, "Host");
                    return Ok(Some(format!("connection {id} from {host}")));
                }
            }
        }
        Ok(None)
    }

    async fn other_sessions(&mut self, database: &str) -> Result<Vec<Row>, MysqlError> {
        let mut sessions = self.rows::<Row>("SHOW FULL PROCESSLIST").await?;
        sessions.retain(|session| {
            field::<String>(session, "db") == database
                && field::<String>(session, "Info") != "SHOW FULL PROCESSLIST"
        });
        Ok(sessions)
    }
}

/// An expression for the name. All databases of a server share the names, of up to 64 characters.
fn lock_name(group: &str) -> String {
    let key = format!("concat(hex(database()), ' ', hex({}))", Text(group));
    format!("concat('sluice sink ', left(sha2({key}, 256), 48))")
}

fn field<T: FromValue + Default>(row: &Row, name: &str) -> T {
    row.get_opt(name).and_then(Result::ok).unwrap_or_default()
}
