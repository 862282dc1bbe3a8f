//! Converts the tables that the sink of release cfa2960 has written.
//!
//! | cfa2960 | now | stays readable as |
//! |---|---|---|
//! | `sluice_cursors.lane` | `partition` | a generated column |
//! | `sluice_cursors.sequence` | `done_through` | a generated column |
//! | `sluice_groups.base` | `sluice_cursors.began_after` | a column that no longer changes |
//! | `sluice_undone` | `sluice_skipped` | a view |
//!
//! One transaction makes all changes. A sink of cfa2960 cannot write the generated columns, so it
//! ends with an error before it can commit another event. The old tables do not name the cluster of
//! a group, so the first sink of each group records it. Deliberately not here: the tables of orders
//! and gaps, which have not changed.

use std::time::Duration;

use sluice_client::ConsumerBuilder;
use sluice_sink::SinkError;
use sluice_sink::failure::SinkFailure;
use tokio_postgres::types::Type;
use tokio_postgres::{Client, GenericClient, Transaction};

use crate::connection::begin;
use crate::sink_failure::failure;
use crate::tables::SinkTables;
use crate::values::{Uuid, bigint};

/// Converts the tables if cfa2960 has created them, and records the cluster of the consumer's
/// group. Other tables do not change. Call it before the tables are checked.
pub(crate) async fn convert(
    db: &mut Client,
    tables: &SinkTables,
    consumer: &ConsumerBuilder,
    idle_timeout: Duration,
) -> Result<(), SinkFailure> {
    if !has_column(db, tables, "base").await.map_err(failure)? {
        return Ok(());
    }
    let transaction = begin(db, idle_timeout).await?;
    if !has_column(&transaction, tables, "cluster").await.map_err(failure)? {
        let SinkTables { groups, cursors, .. } = tables;
        transaction
            .batch_execute(&format!("LOCK TABLE {groups}, {cursors}"))
            .await
            .map_err(failure)?;
        if !has_column(&transaction, tables, "cluster").await.map_err(failure)? {
            transaction.batch_execute(&convert_cursors_sql(tables)).await.map_err(failure)?;
            rename_undone(&transaction, tables).await.map_err(failure)?;
        }
    }
    record_cluster(&transaction, tables, consumer).await?;
    transaction.commit().await.map_err(failure)
}

/// Returns whether the table of groups exists and has this column.
async fn has_column(
    db: &impl GenericClient,
    tables: &SinkTables,
    column: &str,
) -> Result<bool, tokio_postgres::Error> {
    let select = "SELECT FROM pg_attribute WHERE attrelid = to_regclass($1) AND attname::text = $2";
    let table = tables.groups.to_string();
    Ok(db.query_typed_opt(select, &[(&table, Type::TEXT), (&column, Type::TEXT)]).await?.is_some())
}

/// Returns the SQL that converts the tables of groups and cursors.
///
/// cfa2960 writes rows for a group before it knows where the group starts. If it has got no
/// further, the rows are deleted, and the group is new to this database.
fn convert_cursors_sql(tables: &SinkTables) -> String {
    let SinkTables { groups, cursors, .. } = tables;
    format!(
        "ALTER TABLE {groups} ADD cluster uuid;
         ALTER TABLE {cursors} RENAME lane TO partition;
         ALTER TABLE {cursors} RENAME sequence TO done_through;
         ALTER TABLE {cursors} ADD began_after bigint NOT NULL DEFAULT 0,
           ADD lane smallint GENERATED ALWAYS AS (partition) STORED,
           ADD sequence bigint GENERATED ALWAYS AS (done_through) STORED;
         UPDATE {cursors} AS c SET began_after = g.base, done_through = greatest(c.done_through, g.base)
           FROM {groups} AS g WHERE g.group_name = c.group_name AND g.base IS NOT NULL;
         DELETE FROM {cursors} WHERE group_name NOT IN (
           SELECT group_name FROM {groups} WHERE base IS NOT NULL
           UNION SELECT group_name FROM {cursors} WHERE done_through > 0);
         DELETE FROM {groups} WHERE group_name NOT IN (SELECT group_name FROM {cursors});"
    )
}

/// Renames `sluice_undone`, and creates a view with this name for all roles that could read it. A
/// table whose name the shop has chosen keeps this name.
async fn rename_undone(
    transaction: &Transaction<'_>,
    tables: &SinkTables,
) -> Result<(), tokio_postgres::Error> {
    let skipped = tables.skipped.to_string();
    let Some(prefix) = skipped.strip_suffix("\"sluice_skipped\"") else { return Ok(()) };
    let select = "SELECT relnamespace::regnamespace::text, ARRAY(\
                  SELECT CASE grantee WHEN 0 THEN 'PUBLIC' ELSE grantee::regrole::text END \
                  FROM aclexplode(coalesce(relacl, acldefault('r', relowner))) \
                  WHERE privilege_type = 'SELECT') FROM pg_class WHERE oid = to_regclass($1)";
    let name = format!("{prefix}sluice_undone");
    let table = transaction.query_typed_opt(select, &[(&name, Type::TEXT)]).await?;
    let Some(table) = table else { return Ok(()) };
    let schema: String = table.try_get(0)?;
    let readers: Vec<String> = table.try_get(1)?;
    let mut statements = format!(
        "ALTER TABLE {schema}.sluice_undone RENAME TO sluice_skipped;
         CREATE VIEW {schema}.sluice_undone AS SELECT * FROM {schema}.sluice_skipped;"
    );
    for reader in readers {
        statements += &format!("GRANT SELECT ON {schema}.sluice_undone TO {reader};");
    }
    transaction.batch_execute(&statements).await
}

/// Records the cluster of the consumer's group, if the group has rows of cfa2960 and no cluster.
async fn record_cluster(
    transaction: &Transaction<'_>,
    tables: &SinkTables,
    consumer: &ConsumerBuilder,
) -> Result<(), SinkFailure> {
    let SinkTables { groups, cursors, .. } = tables;
    let sluice = consumer.client();
    let group = consumer.group_name();
    let select = format!(
        "SELECT (SELECT coalesce(max(done_through), 0) FROM {cursors} WHERE group_name = $1) \
         FROM {groups} WHERE group_name = $1 AND cluster IS NULL FOR UPDATE"
    );
    let row =
        transaction.query_typed_opt(&select, &[(&group, Type::TEXT)]).await.map_err(failure)?;
    let Some(row) = row else { return Ok(()) };
    let stored = row.try_get::<_, i64>(0).map_err(failure)? as u64;
    let bounds = sluice.stream_bounds().await?;
    if stored > bounds.last {
        // The sink may have the address of another cluster, so nothing is committed.
        let group = group.to_owned();
        let last = bounds.last;
        return Err(SinkFailure::Fatal(SinkError::DatabaseAhead { group, stored, last }));
    }
    // cfa2960 does not move the cursor of a partition without events. If retention has deleted the
    // events after such a cursor, the consistency check would report a gap that does not exist.
    let deleted = bigint(bounds.first.saturating_sub(1).min(stored));
    let cluster = sluice.cluster_id().expect("the client knows its cluster after the first answer");
    let update = format!(
        "WITH recorded AS (UPDATE {groups} SET cluster = $2 WHERE group_name = $1) \
         UPDATE {cursors} SET done_through = $3 WHERE group_name = $1 AND done_through < $3"
    );
    transaction
        .execute_typed(
            &update,
            &[(&group, Type::TEXT), (&Uuid(cluster.0), Type::UUID), (&deleted, Type::INT8)],
        )
        .await
        .map_err(failure)?;
    Ok(())
}
