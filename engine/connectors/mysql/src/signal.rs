//! Tells whether a shop's trigger has raised an error. `SIGNAL` can use any number and SQLSTATE,
//! also those of the server, so only the diagnostics of the session show it.

use crate::connection::MysqlConnection;
use crate::error::MysqlError;

/// The note with which MariaDB names the trigger or the function in which an error has happened.
const IN_STORED_PROGRAM: u16 = 4094;

/// The values of `CLASS_ORIGIN` for the errors of MySQL itself. `SIGNAL` leaves it empty.
const SERVER_ORIGINS: [&str; 2] = ["ISO 9075", "MySQL"];

impl MysqlConnection {
    /// Call it directly after the statement that has failed with this error.
    pub(crate) async fn is_signalled(&mut self, error: &MysqlError) -> Result<bool, MysqlError> {
        let conditions = self.rows::<(String, u16, Vec<u8>)>("SHOW WARNINGS").await?;
        let Some(index) = conditions.iter().position(|it| Some(it.1) == error.code()) else {
            return Ok(false);
        };
        if conditions.iter().any(|it| it.0 == "Note" && it.1 == IN_STORED_PROGRAM) {
            return Ok(!error.is_of_broken_trigger());
        }
        let number = index + 1;
        self.execute(&format!("GET DIAGNOSTICS CONDITION {number} @sluice_origin = CLASS_ORIGIN"))
            .await?;
        // MariaDB gives no error an origin.
        let select =
            "SELECT coalesce(@sluice_origin, '') FROM dual WHERE version() NOT LIKE '%Maria%'";
        let origins = self.rows::<String>(select).await?;
        Ok(origins.iter().any(|origin| !SERVER_ORIGINS.contains(&origin.as_str())))
    }
}
