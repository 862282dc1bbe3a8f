//! The sink's own tables: the cursors of each group, the skipped events, and the gaps.
//!
//! They are in the same database as the tables of the event handler, and both change in the same
//! transactions. This is what makes each event take effect *exactly once*. Deliberately not here:
//! when the tables change ([`crate::transaction`]).

use sluice_protocol::ClusterId;
use sluice_protocol::event::PARTITIONS;
use tokio_postgres::GenericClient;
use tokio_postgres::types::Type;

use crate::schema::{SchemaError, TableName, TableSchema};
use crate::values::{Uuid, bigint};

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

/// A sequence for each partition.
pub(crate) type Cursors = [u64; PARTITIONS as usize];

/// Returns the greater of the two cursors of each partition.
pub(crate) fn greatest(first: &Cursors, second: &Cursors) -> Cursors {
    std::array::from_fn(|partition| first[partition].max(second[partition]))
}

/// The progress of all partitions of a group: its rows of [`CURSORS`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct PartitionProgress {
    pub(crate) began_after: [u64; PARTITIONS as usize],
    pub(crate) done_through: [u64; PARTITIONS as usize],
}

impl PartitionProgress {
    /// Returns the smallest `began_after`. In some partitions the sink may have started after a
    /// later sequence.
    pub(crate) fn began_after(&self) -> u64 {
        self.began_after.iter().copied().min().unwrap_or(0)
    }

    /// Returns the sequence up to which all partitions are processed.
    pub(crate) fn min_done_through(&self) -> u64 {
        self.done_through.iter().copied().min().unwrap_or(0)
    }

    /// Returns the largest processed sequence of any partition.
    pub(crate) fn max_done_through(&self) -> u64 {
        self.done_through.iter().copied().max().unwrap_or(0)
    }
}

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
        let select = format!(
            "SELECT partition, began_after, done_through FROM {} WHERE group_name = $1 AND partition BETWEEN 0 AND 63",
            self.cursors
        );
        let rows = db.query_typed(&select, &[(&group, Type::TEXT)]).await?;
        if rows.is_empty() {
            return Ok(Some(None));
        }
        let mut progress = PartitionProgress {
            began_after: [0; PARTITIONS as usize],
            done_through: [0; PARTITIONS as usize],
        };
        for row in &rows {
            let (partition, began_after, done_through): (i16, i64, i64) =
                (row.try_get(0)?, row.try_get(1)?, row.try_get(2)?);
            // The CHECK constraints of the table exclude negative numbers.
            progress.began_after[partition as usize] = began_after as u64;
            progress.done_through[partition as usize] = done_through as u64;
        }
        Ok((rows.len() == PARTITIONS as usize).then_some(Some(progress)))
    }

    /// Returns the cluster whose events of a group are stored, or `None` if this database has no
    /// record of the group.
    pub(crate) async fn cluster(
        &self,
        db: &impl GenericClient,
        group: &str,
    ) -> Result<Option<ClusterId>, tokio_postgres::Error> {
        let select = format!("SELECT cluster FROM {} WHERE group_name = $1", self.groups);
        let row = db.query_typed_opt(&select, &[(&group, Type::TEXT)]).await?;
        row.map(|row| row.try_get::<_, Uuid>(0).map(|id| ClusterId(id.0))).transpose()
    }

    /// Records that this database stores the events of a group, starting after these sequences,
    /// one for each partition. Existing cursors do not change.
    pub(crate) async fn record_group(
        &self,
        db: &impl GenericClient,
        group: &str,
        cluster: ClusterId,
        after: &[u64; PARTITIONS as usize],
    ) -> Result<(), tokio_postgres::Error> {
        let SinkTables { groups, cursors, .. } = self;
        let insert = format!(
            "WITH entered AS (INSERT INTO {groups} (group_name, cluster) VALUES ($1, $2) \
             ON CONFLICT (group_name) DO UPDATE SET cluster = excluded.cluster, noted_at = now()) \
             INSERT INTO {cursors} (group_name, partition, began_after, done_through) \
             SELECT $1, partition - 1, after, after FROM unnest($3::bigint[]) WITH ORDINALITY AS l(after, partition) \
             ORDER BY partition ON CONFLICT DO NOTHING"
        );
        let after = after.map(bigint);
        db.execute_typed(
            &insert,
            &[
                (&group, Type::TEXT),
                (&Uuid(cluster.0), Type::UUID),
                (&after.as_slice(), Type::INT8_ARRAY),
            ],
        )
        .await?;
        Ok(())
    }

    /// Moves the cursors forward to `through`. The caller has checked that the events between
    /// `after` and `through` need no processing, or has recorded them as gaps. A cursor that is
    /// already beyond its new value does not change.
    ///
    /// Returns `false` if a cursor was lower than `after`. The caller must then roll back.
    pub(crate) async fn advance_cursors(
        &self,
        db: &impl GenericClient,
        group: &str,
        after: &Cursors,
        through: &Cursors,
    ) -> Result<bool, tokio_postgres::Error> {
        let cursors = &self.cursors;
        // Locks the rows in the same order as the transactions that process events. So these
        // transactions cannot deadlock.
        let update = format!(
            "WITH lagging AS MATERIALIZED (SELECT c.partition, n.upto, c.done_through >= n.after AS is_whole \
             FROM {cursors} AS c JOIN unnest($2::bigint[], $3::bigint[]) WITH ORDINALITY AS n(after, upto, nth) \
             ON c.partition = n.nth - 1 \
             WHERE c.group_name = $1 AND c.done_through < n.upto ORDER BY c.partition FOR UPDATE OF c) \
             UPDATE {cursors} AS c SET done_through = lagging.upto FROM lagging \
             WHERE c.group_name = $1 AND c.partition = lagging.partition AND c.done_through < lagging.upto \
             RETURNING lagging.is_whole"
        );
        let (after, through) = (after.map(bigint).to_vec(), through.map(bigint).to_vec());
        let rows = db
            .query_typed(
                &update,
                &[(&group, Type::TEXT), (&after, Type::INT8_ARRAY), (&through, Type::INT8_ARRAY)],
            )
            .await?;
        Ok(rows.iter().all(|row| row.get::<_, bool>(0)))
    }

    /// Records a dead letter of another consumer as a skipped event.
    pub(crate) async fn record_dead_letter(
        &self,
        db: &impl GenericClient,
        group: &str,
        sequence: i64,
        reservation: Uuid,
    ) -> Result<(), tokio_postgres::Error> {
        let insert = format!(
            "INSERT INTO {} (group_name, sequence, reservation, cause) \
             VALUES ($1, $2, $3, 'a dead letter of another consumer') ON CONFLICT DO NOTHING",
            self.skipped
        );
        db.execute_typed(
            &insert,
            &[(&group, Type::TEXT), (&sequence, Type::INT8), (&reservation, Type::UUID)],
        )
        .await?;
        Ok(())
    }

    /// Records events that the sink never received.
    pub(crate) async fn record_gap(
        &self,
        db: &impl GenericClient,
        group: &str,
        from: u64,
        to: u64,
    ) -> Result<(), tokio_postgres::Error> {
        let columns = "(group_name, from_sequence, to_sequence)";
        let insert = format!(
            "INSERT INTO {} {columns} VALUES ($1, $2, $3) ON CONFLICT DO NOTHING",
            self.gaps
        );
        db.execute_typed(
            &insert,
            &[(&group, Type::TEXT), (&bigint(from), Type::INT8), (&bigint(to), Type::INT8)],
        )
        .await?;
        Ok(())
    }

    /// Returns whether this event is part of a recorded gap.
    pub(crate) async fn has_gap(
        &self,
        db: &impl GenericClient,
        group: &str,
        sequence: u64,
    ) -> Result<bool, tokio_postgres::Error> {
        let select = format!(
            "SELECT FROM {} WHERE group_name = $1 AND $2 BETWEEN from_sequence AND to_sequence LIMIT 1",
            self.gaps
        );
        let sequence = bigint(sequence);
        let row =
            db.query_typed_opt(&select, &[(&group, Type::TEXT), (&sequence, Type::INT8)]).await?;
        Ok(row.is_some())
    }
}
