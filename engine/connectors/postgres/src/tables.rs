//! The sink's own tables: the cursors of each group, the skipped events, and the gaps.
//!
//! They are in the same database as the tables of the event handler, and both change in the same
//! transactions. This is what makes each event take effect *exactly once*. Deliberately not here:
//! when the tables change ([`crate::database`]).

use sluice_sink::cursors::{CursorRow, PartitionProgress};
use tokio_postgres::GenericClient;
use tokio_postgres::types::Type;

use crate::schema::{SchemaError, TableName, TableSchema};

/// The groups whose events this database stores, each with its cluster. The same sequence means
/// different events in different clusters.
pub(crate) const GROUPS: TableSchema = TableSchema {
    columns: &[
        ("group_name", "text"),
        ("cluster", "uuid"),
        ("noted_at", "timestamp with time zone"),
    ],
    definition: "(
  group_name text PRIMARY KEY,
  cluster uuid NOT NULL,
  noted_at timestamptz NOT NULL DEFAULT now()
)",
};

/// The progress of each partition. The events after `began_after`, up to and including
/// `done_through`, have taken effect, except those in the tables of skipped events and gaps.
/// `began_after` is the sequence after which the sink started. It never changes.
pub(crate) const CURSORS: TableSchema = TableSchema {
    columns: &[
        ("group_name", "text"),
        ("partition", "smallint"),
        ("began_after", "bigint"),
        ("done_through", "bigint"),
    ],
    // Each commit updates rows of the same page. The free space of this page holds the new row
    // versions, so PostgreSQL does not have to update the index.
    definition: "(
  group_name text NOT NULL,
  partition smallint NOT NULL CHECK (partition BETWEEN 0 AND 63),
  began_after bigint NOT NULL CHECK (began_after >= 0),
  done_through bigint NOT NULL CHECK (done_through >= began_after),
  PRIMARY KEY (group_name, partition)
) WITH (fillfactor = 20)",
};

/// Skipped events: the cursor of their partition is beyond them, but they have not taken effect.
pub(crate) const SKIPPED: TableSchema = TableSchema {
    columns: &[
        ("group_name", "text"),
        ("sequence", "bigint"),
        ("reservation", "uuid"),
        ("cause", "text"),
        ("noted_at", "timestamp with time zone"),
    ],
    definition: "(
  group_name text NOT NULL,
  sequence bigint NOT NULL,
  reservation uuid NOT NULL,
  cause text NOT NULL,
  noted_at timestamptz NOT NULL DEFAULT now(),
  PRIMARY KEY (group_name, sequence)
)",
};

/// Events that the server deleted before the sink received them.
pub(crate) const GAPS: TableSchema = TableSchema {
    columns: &[
        ("group_name", "text"),
        ("from_sequence", "bigint"),
        ("to_sequence", "bigint"),
        ("noted_at", "timestamp with time zone"),
    ],
    definition: "(
  group_name text NOT NULL,
  from_sequence bigint NOT NULL,
  to_sequence bigint NOT NULL,
  noted_at timestamptz NOT NULL DEFAULT now(),
  PRIMARY KEY (group_name, from_sequence, to_sequence)
)",
};

/// The names of the sink's own tables.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SinkTables {
    /// The groups whose events are stored in this database. Default: `sluice_groups`.
    pub groups: TableName,
    /// The cursors of their partitions. Default: `sluice_cursors`.
    pub cursors: TableName,
    /// The skipped events that have not taken effect. Default: `sluice_skipped`.
    pub skipped: TableName,
    /// The events that the sink never received. Default: `sluice_gaps`.
    pub gaps: TableName,
}

impl Default for SinkTables {
    fn default() -> Self {
        Self::from_names(TableName::new)
    }
}

impl SinkTables {
    /// Returns the default names in this schema. The schema must exist.
    pub fn in_schema(schema: &str) -> Self {
        Self::from_names(|table| TableName::new(table).in_schema(schema))
    }

    fn from_names(name: impl Fn(&'static str) -> TableName) -> Self {
        Self {
            groups: name("sluice_groups"),
            cursors: name("sluice_cursors"),
            skipped: name("sluice_skipped"),
            gaps: name("sluice_gaps"),
        }
    }

    fn definitions(&self) -> [(&TableName, TableSchema); 4] {
        [
            (&self.groups, GROUPS),
            (&self.cursors, CURSORS),
            (&self.skipped, SKIPPED),
            (&self.gaps, GAPS),
        ]
    }

    /// Returns the SQL that creates the tables, for databases in which the sink does not have the
    /// privilege to create them.
    pub fn create_sql(&self) -> String {
        self.definitions().map(|(table, definition)| definition.create_sql(table)).join("\n")
    }

    /// Creates the tables that do not exist, and checks the others.
    ///
    /// # Errors
    /// [`SchemaError`] if a table has the wrong columns or cannot be created.
    pub(crate) async fn create_missing(&self, db: &impl GenericClient) -> Result<(), SchemaError> {
        for (table, definition) in self.definitions() {
            definition.create_or_check(db, table).await?;
        }
        Ok(())
    }

    /// Returns the progress of a group as `Some(Some(_))`. The result is `Some(None)` if the
    /// database has no rows of this group, and `None` if some of its 64 rows were deleted.
    pub(crate) async fn partition_progress(
        &self,
        db: &impl GenericClient,
        group: &str,
    ) -> Result<Option<Option<PartitionProgress>>, tokio_postgres::Error> {
        let rows = self.cursor_rows(db, group, "BETWEEN 0 AND 63").await?;
        Ok(if rows.is_empty() { Some(None) } else { PartitionProgress::from_rows(&rows).map(Some) })
    }

    /// `partitions` is the end of the query, and starts with a condition on the partition.
    pub(crate) async fn cursor_rows(
        &self,
        db: &impl GenericClient,
        group: &str,
        partitions: &str,
    ) -> Result<Vec<CursorRow>, tokio_postgres::Error> {
        let select = format!(
            "SELECT partition, began_after, done_through FROM {} \
             WHERE group_name = $1 AND partition {partitions}",
            self.cursors
        );
        let mut rows = Vec::new();
        for row in db.query_typed(&select, &[(&group, Type::TEXT)]).await? {
            let partition: i16 = row.try_get(0)?;
            let began_after: i64 = row.try_get(1)?;
            let done_through: i64 = row.try_get(2)?;
            // The CHECK constraints of the table exclude negative numbers.
            rows.push((partition as usize, began_after as u64, done_through as u64));
        }
        Ok(rows)
    }
}
