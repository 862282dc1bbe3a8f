//! The kinds of destinations. An address of another kind gets an error that says what to use.
//!
//! No message repeats any part of an address, because it may contain a password.

use crate::command::output::{CommandError, Exit};

/// A kind of destination.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ConnectorKind {
    Postgres,
    Mysql,
    Nats,
    Kafka,
    Rabbitmq,
    Rocketmq,
    Webhook,
}

use ConnectorKind::{Kafka, Mysql, Nats, Postgres, Rabbitmq, Rocketmq, Webhook};

/// The schemes by which programs name each kind, whether or not its parser accepts them.
const SCHEMES: [(ConnectorKind, &[&str]); 7] = [
    (Postgres, &["postgres", "postgresql", "pgsql"]),
    (Mysql, &["mysql", "mariadb", "mysql2"]),
    (Nats, &["nats"]),
    (Kafka, &["kafka", "plaintext", "sasl_plaintext", "sasl_ssl"]),
    (Rabbitmq, &["amqp", "amqps", "rabbitmq"]),
    (Rocketmq, &["rocketmq"]),
    (Webhook, &["http", "https"]),
];

/// The schemes of destinations that have no connector.
const OTHER_SCHEMES: [&str; 10] = [
    "pulsar",
    "mqtt",
    "sqs",
    "redis",
    "rediss",
    "mongodb",
    "sqlserver",
    "mssql",
    "oracle",
    "sqlite",
];

impl ConnectorKind {
    /// Refuses an address that is clearly meant for another destination or another program. The
    /// parser of this kind checks the rest.
    pub(crate) fn check_address(self, address: &str) -> Result<(), CommandError> {
        let address = address.trim().to_ascii_lowercase();
        let in_java = address.strip_prefix("jdbc:").or(address.strip_prefix("r2dbc:"));
        let Some((scheme, rest)) = in_java.unwrap_or(&address).split_once(':') else {
            return Ok(());
        };
        let is_pdo = ["host=", "dbname=", "unix_socket="].iter().any(|key| rest.starts_with(key));
        if !rest.starts_with("//") && in_java.is_none() && !is_pdo {
            // A host or a user can have the name of a scheme, as in `kafka:9092`.
            return Ok(());
        }
        let (scheme, driver) = scheme.split_once('+').unwrap_or((scheme, ""));
        let is_for_library = in_java.is_some() || is_pdo || !driver.is_empty();
        let found = SCHEMES.iter().find(|(_, schemes)| schemes.contains(&scheme));
        let why = match found.map(|(kind, _)| *kind) {
            // The management page of a broker has such an address too.
            Some(Webhook) if self != Webhook => {
                format!(
                    "an HTTP address: use {}. For a webhook, use {}",
                    self.usage(),
                    Webhook.usage()
                )
            }
            Some(kind) if kind != self => {
                format!("an address of {}: use {}", kind.words()[0], kind.usage())
            }
            Some(_) if is_for_library && self.is_database() => {
                format!(
                    "an address for a library such as JDBC, PDO or SQLAlchemy: use {}",
                    self.usage()
                )
            }
            None if OTHER_SCHEMES.contains(&scheme) => format!(
                "an address of {scheme}, which has no connector: pass the events to a program of \
                 your own with {}",
                Webhook.usage()
            ),
            _ => return Ok(()),
        };
        Err(CommandError::new(Exit::Usage, "usage", format!("--{} has {why}", self.words()[1])))
    }

    /// The error of a build without the feature of this kind.
    #[allow(dead_code, reason = "a build with all features has no use for it")]
    pub(crate) fn not_built(self) -> CommandError {
        let [name, feature, _] = self.words();
        let message = format!(
            "this build has no connector for {name}. Use a released package, which has all \
             connectors, or run `cargo install --locked --path engine --features {feature}` in the \
             source folder"
        );
        CommandError::new(Exit::Usage, "not_built", message)
    }

    /// Its name, its flag and an address. A feature has the name of its flag.
    fn words(self) -> [&'static str; 3] {
        match self {
            Postgres => ["PostgreSQL", "postgres", "postgres://USER:PASSWORD@HOST:5432/DATABASE"],
            Mysql => ["MySQL or MariaDB", "mysql", "mysql://USER:PASSWORD@HOST:3306/DATABASE"],
            Nats => ["NATS", "nats", "HOST:4222"],
            Kafka => ["Kafka", "kafka", "HOST:9092"],
            Rabbitmq => ["RabbitMQ", "rabbitmq", "amqp://USER:PASSWORD@HOST:5672"],
            Rocketmq => ["RocketMQ", "rocketmq", "HOST:9876"],
            Webhook => ["webhooks", "webhook", "https://HOST/PATH"],
        }
    }

    fn is_database(self) -> bool {
        matches!(self, Postgres | Mysql)
    }

    fn usage(self) -> String {
        let [_, flag, example] = self.words();
        if self.is_database() {
            format!("`sluice {flag}-sink --{flag} {example}`, or this flag of `sluice reconcile`")
        } else {
            format!("`sluice relay --{flag} {example}`")
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_host_or_a_password_that_resembles_a_scheme_is_left_to_the_parser() {
        for (kind, address) in [
            (Nats, "kafka:4222,redis:4222"),
            (Nats, "tls://mysql:amqp://@host"),
            (Kafka, "redis:secret@host:9092"),
            (Postgres, "host=mysql password=http://x"),
            (Mysql, "mariadb://host/shop"),
            (Webhook, "https://host/?next=amqp://other"),
        ] {
            assert_eq!(kind.check_address(address), Ok(()), "{address}");
        }
    }
}
