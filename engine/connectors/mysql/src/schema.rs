//! Creates missing tables, and checks existing ones. A shop may add its own columns and indexes.
//!
//! Such statements commit the open transaction, so they all run before the first one.

use mysql_async::Row;

use crate::connection::MysqlConnection;
use crate::error::MysqlError;
use crate::values::Text;

/// The collations of MySQL and of MariaDB that compare bytes. `utf8mb4_bin` would ignore trailing
/// spaces.
const EXACT_COLLATIONS: [&str; 2] = ["utf8mb4_0900_bin", "utf8mb4_nopad_bin"];

pub(crate) const NO_SUCH_TABLE: u16 = 1146;

/// The errors for a table that is missing, is forbidden to this login, or has other columns.
pub(crate) const NOT_READABLE: [u16; 3] = [NO_SUCH_TABLE, 1142, 1054];

/// A set of the columns that the tables of an earlier release may lack.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct LaterColumns {
    pub(crate) keys: bool,
    pub(crate) order_rounds: bool,
    pub(crate) return_rounds: bool,
    pub(crate) order_payments: bool,
    pub(crate) return_payments: bool,
    /// The whole table of refunds.
    pub(crate) refunds: bool,
}

impl LaterColumns {
    const NONE: Self = Self {
        keys: false,
        order_rounds: false,
        return_rounds: false,
        order_payments: false,
        return_payments: false,
        refunds: false,
    };
    pub(crate) const KEYS: Self = Self { keys: true, ..Self::NONE };
    pub(crate) const ROUNDS: Self = Self { order_rounds: true, return_rounds: true, ..Self::NONE };
    pub(crate) const PAYMENTS: Self =
        Self { order_payments: true, return_payments: true, refunds: true, ..Self::NONE };
}

pub(crate) struct TableDefinition {
    /// One line for each column: its name, its type as MySQL shows it, and perhaps `NOT NULL`.
    pub(crate) columns: &'static str,
    pub(crate) primary_key: &'static str,
    pub(crate) indexes: &'static [&'static str],
}

impl TableDefinition {
    /// `table` is quoted. A difference that could lose or change an order is an error.
    pub(crate) async fn create_or_check(
        &self,
        db: &mut MysqlConnection,
        table: &str,
    ) -> Result<(), MysqlError> {
        self.create_with_or_check(db, table, &[]).await
    }

    /// A new table also gets the columns `more`, which an existing one may lack.
    pub(crate) async fn create_with_or_check(
        &self,
        db: &mut MysqlConnection,
        table: &str,
        more: &[(&'static str, &'static str)],
    ) -> Result<(), MysqlError> {
        let existing = create_if_missing(db, table, &self.create_sql(table, more)).await?;
        let misfit =
            |why: String| Err(MysqlError::Invalid(format!("table {table} does not fit: {why}")));
        for (name, definition) in self.columns() {
            let expected = definition.trim_end_matches(" NOT NULL");
            let column = existing.iter().find(|column| column.name.eq_ignore_ascii_case(name));
            let found = column.map_or("missing", |column| &column.kind);
            if found != expected {
                return misfit(format!(
                    "column {name} is {found}, expected {expected}. Change the column, or choose \
                     another table or database"
                ));
            }
            let collation = column.map_or("", |column| &column.collation);
            if expected.starts_with("varchar") && !EXACT_COLLATIONS.contains(&collation) {
                let [mysql, mariadb] = EXACT_COLLATIONS;
                return misfit(format!(
                    "column {name} has the collation {collation}, which takes different texts for \
                     the same. Use {mysql} in MySQL 8.0.17 or later, or {mariadb} in MariaDB"
                ));
            }
        }
        let is_in_key =
            |name: &str| self.primary_key.split(", ").any(|key| key.trim_matches('`') == name);
        if existing.iter().any(|column| column.is_in_key != is_in_key(&column.name.to_lowercase()))
        {
            return misfit(format!("its primary key must be ({})", self.primary_key));
        }
        db.check_engine(table.trim_matches('`')).await
    }

    pub(crate) fn column_names(&self) -> String {
        self.columns().map(|(name, _)| name).collect::<Vec<_>>().join(", ")
    }

    fn columns(&self) -> impl Iterator<Item = (&'static str, &'static str)> {
        self.columns.lines().filter_map(|line| line.trim().split_once(' '))
    }

    fn create_sql(&self, table: &str, more: &[(&'static str, &'static str)]) -> String {
        let columns = self.columns().chain(more.iter().copied());
        let columns: String = columns.map(|(name, kind)| format!("`{name}` {kind}, ")).collect();
        let indexes: String = self.indexes.iter().map(|name| format!(", KEY ({name})")).collect();
        let key = self.primary_key;
        let collation = exact_collation();
        format!(
            "CREATE TABLE IF NOT EXISTS {table} ({columns}PRIMARY KEY ({key}){indexes}) \
             ENGINE = InnoDB {collation}"
        )
    }
}

impl MysqlConnection {
    /// Checks that this table of the current database exists, and can roll back.
    ///
    /// # Errors
    /// [`MysqlError::Invalid`] for an engine such as MyISAM, and the errors of the query.
    pub async fn check_engine(&mut self, table: &str) -> Result<(), MysqlError> {
        let select = format!(
            "SELECT 1 FROM information_schema.tables AS t JOIN information_schema.engines AS e \
             ON e.engine = t.engine WHERE t.table_schema = database() AND t.table_name = {} \
             AND e.transactions = 'YES'",
            Text(table)
        );
        if self.rows::<Row>(&select).await?.is_empty() {
            Err(MysqlError::Invalid(format!(
                "`{table}` is no table with transactions, so an event could take effect twice. \
                 Run: ALTER TABLE `{table}` ENGINE = InnoDB"
            )))
        } else {
            Ok(())
        }
    }
}

/// Each server executes only the comment with its own collation.
pub(crate) fn exact_collation() -> String {
    let [mysql, mariadb] = EXACT_COLLATIONS;
    format!("CHARACTER SET utf8mb4 /*!80017 COLLATE {mysql} */ /*M! COLLATE {mariadb} */")
}

pub(crate) struct ExistingColumn {
    pub(crate) name: String,
    kind: String,
    collation: String,
    is_in_key: bool,
}

/// Returns the columns of a table or a view. `create` runs only if it is missing, because even
/// `IF NOT EXISTS` needs the privilege to create it.
pub(crate) async fn create_if_missing(
    db: &mut MysqlConnection,
    table: &str,
    create: &str,
) -> Result<Vec<ExistingColumn>, MysqlError> {
    let show = format!("SHOW FULL COLUMNS FROM {table}");
    let rows = match db.rows::<Row>(&show).await {
        Err(error) if error.code() == Some(NO_SUCH_TABLE) => {
            db.execute(create).await.map_err(|error| {
                if error.is_transient() {
                    error
                } else {
                    MysqlError::Invalid(format!(
                        "cannot create {table}: {error}. Start the sink once with a login that may \
                     create tables and views, or run: {create}"
                    ))
                }
            })?;
            db.rows(&show).await?
        }
        result => result?,
    };
    Ok(rows.iter().map(read_column).collect())
}

fn read_column(row: &Row) -> ExistingColumn {
    let field =
        |name: &str| row.get_opt::<String, _>(name).and_then(Result::ok).unwrap_or_default();
    let mut kind = field("Type");
    // MariaDB adds a display width to each integer type.
    if let (Some(start), Some(end)) = (kind.find("int("), kind.rfind(')')) {
        kind.replace_range(start..=end, "int");
    }
    let is_in_key = field("Key") == "PRI";
    ExistingColumn { name: field("Field"), kind, collation: field("Collation"), is_in_key }
}
