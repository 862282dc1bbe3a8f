//! Deprecated aliases for the names that this crate had in the first release, commit cfa2960.
//!
//! Each module `in_…` contains the old names of one public module, which re-exports them. `HandOff`
//! and `News` are adapters, because a released example uses their old parameters and fields.
//! Deliberately not here: the other renamed fields and variants. Rust has no aliases for them, so
//! `docs/reference/older-upgrades.md` lists them.

use sluice_protocol::renamed;

use crate::SinkTables;
use crate::orders::OrdersTable;
use crate::reconcile::{Finding, TableRepair};

#[allow(deprecated, reason = "the old types use each other")]
pub(crate) mod in_root {
    use std::time::Duration;

    use sluice_client::{Client, ConsumeError, EventView, GroupSettings, Start};
    use sluice_protocol::renamed;
    use tokio_postgres::Config;
    use tokio_postgres::config::{Host, SslMode, TargetSessionAttrs};

    // A trait has no alias, and the compiler ignores `deprecated` on a re-export.
    #[doc(hidden)]
    pub use crate::EventHandler as Effect;
    use crate::parameters::PORT_DEFAULT;
    use crate::target::{PostgresHost, WantedSession};
    use crate::tls::{PostgresTls, PostgresTlsMode};
    use crate::{
        EventHandlerError, PostgresSink, PostgresSinkError, PostgresTarget, SchemaError,
        SinkCounts, SinkNotice, SinkTables, TRANSACTION_TIMEOUT_DEFAULT,
    };

    renamed! {
        type Counts = SinkCounts;
        type EffectError = EventHandlerError;
        type HandOffError = PostgresSinkError;
        type LedgerTables = SinkTables;
        type ShapeError = SchemaError;
    }
    renamed! { const PATIENCE_DEFAULT: Duration = TRANSACTION_TIMEOUT_DEFAULT; }

    /// A [`PostgresSink`] with the methods of the first release.
    #[doc(hidden)]
    #[deprecated = "use `PostgresSink`"]
    #[must_use = "a PostgreSQL sink does nothing until it runs"]
    pub struct HandOff<E>(PostgresSink<E>);

    impl<E: Effect> HandOff<E> {
        #[allow(clippy::needless_pass_by_value, reason = "the signature was released")]
        pub fn new(client: &Client, config: Config, group: impl Into<String>, effect: E) -> Self {
            Self(PostgresSink::new(client.consume(group), target_of(&config), effect))
        }

        pub fn start(mut self, start: Start) -> Self {
            self.0.settings.consumer = self.0.settings.consumer.start(start);
            self
        }

        pub fn terms(mut self, terms: GroupSettings) -> Self {
            self.0.settings.consumer = self.0.settings.consumer.settings(terms);
            self
        }

        pub fn ack_every(mut self, pause: Duration) -> Self {
            self.0.settings.consumer = self.0.settings.consumer.ack_interval(pause);
            self
        }

        pub fn tables(self, tables: SinkTables) -> Self {
            Self(self.0.tables(tables))
        }

        pub fn batch_max(self, events: usize) -> Self {
            Self(self.0.batch_max(events))
        }

        pub fn patience(self, time: Duration) -> Self {
            Self(self.0.transaction_timeout(time))
        }

        pub fn observe(self, mut observe: impl FnMut(&News) + Send + 'static) -> Self {
            Self(self.0.observe(move |notice| {
                News::from_notice(notice.clone()).iter().for_each(&mut observe);
            }))
        }

        pub fn accept_skipped(self) -> Self {
            Self(self.0.accept_skipped())
        }

        pub async fn run(
            self,
            stop: impl Future<Output = ()>,
        ) -> Result<SinkCounts, PostgresSinkError> {
            self.0.run(stop).await
        }
    }

    /// Converts the settings of tokio-postgres, in which the hosts cannot be tried one by one.
    fn target_of(old: &Config) -> PostgresTarget {
        let names = old.get_hosts();
        let addresses = old.get_hostaddrs();
        let ports = old.get_ports();
        let hosts = (0..names.len().max(addresses.len())).map(|index| {
            let name = names.get(index).cloned();
            PostgresHost {
                name: name.unwrap_or_else(|| Host::Tcp(addresses[index].to_string())),
                address: addresses.get(index).copied(),
                port: ports.get(index).or(ports.first()).copied().unwrap_or(PORT_DEFAULT),
            }
        });
        let mut config = Config::new();
        // Each of these lines copies a setting if it has a value.
        _ = old.get_user().map(|user| config.user(user));
        _ = old.get_password().map(|password| config.password(password));
        _ = old.get_dbname().map(|dbname| config.dbname(dbname));
        _ = old.get_options().map(|options| config.options(options));
        _ = old.get_application_name().map(|name| config.application_name(name));
        _ = old.get_connect_timeout().map(|time| config.connect_timeout(*time));
        _ = old.get_tcp_user_timeout().map(|time| config.tcp_user_timeout(*time));
        _ = old.get_keepalives_interval().map(|time| config.keepalives_interval(time));
        _ = old.get_keepalives_retries().map(|count| config.keepalives_retries(count));
        config.keepalives(old.get_keepalives()).keepalives_idle(old.get_keepalives_idle());
        config.channel_binding(old.get_channel_binding());
        config.ssl_negotiation(old.get_ssl_negotiation());
        config.load_balance_hosts(old.get_load_balance_hosts());
        // The first release does not use TLS for `prefer`.
        let mode = match old.get_ssl_mode() {
            SslMode::Require => PostgresTlsMode::Require,
            _ => PostgresTlsMode::Disable,
        };
        let wanted = match old.get_target_session_attrs() {
            TargetSessionAttrs::ReadWrite => WantedSession::ReadWrite,
            _ => WantedSession::Any,
        };
        let tls = PostgresTls { mode, authorities: None, client: None };
        PostgresTarget { hosts: hosts.collect(), config, tls, wanted, passfile: None }
    }

    /// A [`SinkNotice`] with the variants and fields of the first release.
    #[doc(hidden)]
    #[deprecated = "use `SinkNotice`"]
    #[derive(Clone, Debug)]
    #[non_exhaustive]
    pub enum News {
        Connected,
        Committed { done: usize, repeated: usize },
        Lost { why: String },
        Troubled(ConsumeError),
        Failed { event: EventView, cause: u32, why: String },
        Parked { event: EventView, attempts: u64 },
        Gap { from: u64, to: u64 },
    }

    impl News {
        fn from_notice(notice: SinkNotice) -> Option<Self> {
            Some(match notice {
                SinkNotice::Connected => Self::Connected,
                SinkNotice::Committed { applied, repeated } => {
                    Self::Committed { done: applied, repeated }
                }
                SinkNotice::ConnectionLost { reason } => Self::Lost { why: reason },
                SinkNotice::ConsumerError(error) => Self::Troubled(error),
                SinkNotice::EventRefused { event, cause, reason } => {
                    Self::Failed { event, cause, why: reason }
                }
                SinkNotice::Parked { event, attempts } => Self::Parked { event, attempts },
                SinkNotice::Skipped { from, to } | SinkNotice::Gap { from, to } => {
                    Self::Gap { from, to }
                }
                _ => return None,
            })
        }
    }

    #[doc(hidden)]
    #[deprecated = "use `snapshot`"]
    pub mod books {
        use sluice_protocol::renamed;
        use tokio_postgres::Client;

        use crate::snapshot::{self, DatabaseReadError, DatabaseSnapshot};
        use crate::{SinkTables, TableName};

        renamed! {
            type Missing = snapshot::MissingEvents;
            type Orders = snapshot::OrderStream;
            type ReadError = DatabaseReadError;
            type Snapshot<'a> = DatabaseSnapshot<'a>;
            type Undone = snapshot::SkippedEvent;
        }

        #[deprecated = "use `snapshot::read_snapshot`"]
        pub async fn snapshot<'a>(
            client: &'a mut Client,
            tables: &SinkTables,
            orders: &TableName,
            group: &str,
        ) -> Result<DatabaseSnapshot<'a>, DatabaseReadError> {
            snapshot::read_snapshot(client, tables, orders, group).await
        }
    }
}

pub(crate) mod in_orders {
    use sluice_protocol::renamed;

    use crate::orders::OrdersTable;

    renamed! { type Orders = OrdersTable; }
}

pub(crate) mod in_reconcile {
    use sluice_protocol::renamed;

    use crate::reconcile;

    renamed! {
        type ProductReport = reconcile::ProductComparison;
        type Reconcile = reconcile::Reconciliation;
        type Repair = reconcile::TableRepair;
        type Repaired = reconcile::RepairCounts;
        type Report = reconcile::ReconcileReport;
        type ServerBooks = reconcile::StockStatement;
    }
}

impl SinkTables {
    renamed! { fn sql(self: &Self) -> String = Self::create_sql; }
}

impl OrdersTable {
    renamed! { fn sql(self: &Self) -> String = Self::create_sql; }
}

impl TableRepair {
    renamed! { fn take(self: &mut Self, finding: &Finding) = Self::add; }
}
