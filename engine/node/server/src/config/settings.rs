//! Declares every setting once: its field and type, flag, default, range and help text.
//!
//! The doc comment of a field is also the help text of its flag. Deliberately not here: parsing.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::Duration;

use sluice_protocol::limits::{
    BUDGET_MS_MAX, FRAMES_IN_FLIGHT_MAX, RECORDS_MAX, REPLY_BODY_MAX, RETENTION_MS_MAX,
};
use sluice_storage::wal::Backend;

use super::text_rules::{BAN_REASONS, HEADER, NETWORKS};
use super::value::{AdapterAddress, FromValue, IoChoice, MemoryChoice, SettingKind};
use super::{ChosenKeys, ResolvedConfig};

/// The declaration of a setting.
#[derive(Debug)]
pub(super) struct SettingDeclaration {
    /// `section.name`, as in the configuration file.
    pub(super) key: &'static str,
    /// The section as written in the file. It is also the heading of the flag in the help.
    pub(super) section: &'static str,
    /// The name of the flag, without dashes.
    pub(super) flag: &'static str,
    /// The default, as written in the file.
    pub(super) default: &'static str,
    /// The type and the range of its values.
    pub(super) kind: SettingKind,
    /// The help text.
    pub(super) help: &'static str,
}

macro_rules! sections {
    ($($(#[$doc:meta])* $section:ident: $name:ident {
        $($(#[doc = $help:literal])+ $field:ident: $type:ty = $flag:literal, $default:literal, $kind:expr;)*
    })*) => {
        $(
            $(#[$doc])*
            #[derive(Clone, Debug, PartialEq)]
            pub struct $name { $($(#[doc = $help])+ pub $field: $type,)* }
        )*

        /// The configuration of one node. Only [`Config::load`] creates it, so it is always valid.
        #[derive(Clone, Debug, PartialEq)]
        #[non_exhaustive]
        pub struct Config {
            $($(#[$doc])* pub $section: $name,)*
            pub(crate) chosen: ChosenKeys,
        }

        pub(super) static SETTINGS: &[SettingDeclaration] = &[$($(
            SettingDeclaration {
                key: concat!(stringify!($section), ".", stringify!($field)),
                section: concat!("[", stringify!($section), "]"),
                flag: $flag,
                default: $default,
                kind: $kind,
                help: concat!($($help),+),
            },
        )*)*];

        impl Config {
            pub(super) fn build(resolved: &ResolvedConfig) -> Self {
                Self { $($section: $name {
                    $($field: field_value(resolved, concat!(stringify!($section), ".", stringify!($field))),)*
                },)* chosen: ChosenKeys::of(resolved) }
            }
        }
    };
}

/// Returns the value of the setting `key` as the type of its field.
fn field_value<T: FromValue>(resolved: &ResolvedConfig, key: &str) -> T {
    let setting = resolved.find(key).expect("every declared setting has a value");
    T::from_value(&setting.value).expect("the value has the declared type and is in its range")
}

const MIB: u64 = 1 << 20;
/// The smallest allowed value of `log.snapshot_every_bytes`. With less, a node would mainly write
/// snapshots. It is smaller for tests with fail points, because they need frequent snapshots.
const SNAPSHOT_EVERY_MIN: u64 = if cfg!(feature = "failpoints") { 4096 } else { MIB };
/// The smallest allowed value of `stream.retention_bytes`. It is smaller for tests with fail
/// points, because they need event files that are full after a short time.
const STREAM_RETAIN_MIN: u64 = if cfg!(feature = "failpoints") { 64 << 10 } else { 64 * MIB };
const GIB: u64 = 1 << 30;
const TIB: u64 = 1 << 40;
const SECOND: u64 = 1000;
const MINUTE: u64 = 60 * SECOND;
const HOUR: u64 = 60 * MINUTE;
const DAY: u64 = 24 * HOUR;

sections! {
    /// The limits of the whole cluster, which stores them in its data. A node that starts with a
    /// higher value raises them, as `sluice limits` does. They cannot be lowered.
    cluster: ClusterConfig {
        /// Maximum number of remembered items of orders, restocks and write-offs. Beyond it,
        /// requests with new ids are answered with `Full`.
        records_max: u32 = "records-max", "16000000", SettingKind::count(1_000, RECORDS_MAX as u64);
        /// How long the outcome of an id is remembered after it has ended.
        outcome_retention: Duration = "outcome-retention", "24h", SettingKind::duration(SECOND, RETENTION_MS_MAX);
    }

    /// Settings of this node: addresses, data directory and threads.
    node: NodeConfig {
        /// Address for client connections.
        listen: SocketAddr = "listen", "127.0.0.1:7400", SettingKind::Address;
        /// Address that clients use to reach this node, if it differs from the listen address.
        /// Other nodes send it to clients while this node is the leader.
        advertise: String = "advertise", "auto", SettingKind::Advertised;
        /// Data directory. It is created if it does not exist.
        data: PathBuf = "data", "./sluice-data", SettingKind::Path;
        /// Threads that serve client connections. `auto` is half of the processors, but at least
        /// one.
        net_threads: usize = "net-threads", "auto", SettingKind::Threads;
        /// Driver for the sockets of clients: `io_uring`, `epoll` or `poll`. `auto` is the first
        /// that the system allows.
        io: IoChoice = "io", "auto", SettingKind::Io;
        /// Keep an index for the lookups by user and by product, which needs 4 bytes for each
        /// item of an order. Without it, a lookup reads all records in short steps.
        lookup_index: bool = "lookup-index", "true", SettingKind::Bool;
        /// Listen on addresses other than loopback, although there is no TLS. The network can then
        /// read and change tokens and requests.
        insecure_plaintext: bool = "insecure-plaintext", "false", SettingKind::Bool;
        /// Listen on addresses other than loopback, although there are no accounts. Every client
        /// may then do everything.
        insecure_no_accounts: bool = "insecure-no-accounts", "false", SettingKind::Bool;
        /// Log messages to write to standard error: a level, or a filter such as
        /// `info,sluice_storage::wal=debug`.
        log_filter: String = "log-filter", "info", SettingKind::Filter;
    }

    /// The Redis port and the HTTP port.
    adapters: AdaptersConfig {
        /// Address of the Redis port, or `off`. `auto` is port 7379 on loopback, or a free port if
        /// the client port is not 7400.
        redis_listen: AdapterAddress = "redis-listen", "auto", SettingKind::AdapterAddress;
        /// Address of the Redis port that Sentinel gives to clients. `auto` is the listen address,
        /// with the host of `node.advertise` if the ports share it.
        redis_advertise: String = "redis-advertise", "auto", SettingKind::Advertised;
        /// Forms of the keys in `GET` and `MGET`. Any other key is itself the product.
        redis_stock_keys: Vec<String> = "redis-stock-keys", "stock:{product}", SettingKind::KeyPatterns;
        /// Names of the master for libraries that use Sentinel, or `off`.
        sentinel_names: Vec<String> = "sentinel-names", "mymaster", SettingKind::HostNames;
        /// Close all Redis connections after 2 s without a leader, and not only those that have
        /// used Sentinel. Old versions of redis-py and ioredis need this to move to another node.
        sentinel_closes_all: bool = "sentinel-closes-all", "false", SettingKind::Bool;
        /// Key of the event stream on the Redis port. With `*`, each key names it.
        stream_key: String = "redis-stream-key", "*", SettingKind::RedisKey;
        /// Address of the HTTP port, or `off`. `auto` is port 7380 on loopback, or a free port if
        /// the client port is not 7400.
        http_listen: AdapterAddress = "http-listen", "auto", SettingKind::AdapterAddress;
        /// Threads that accept connections of both ports, and forward their requests. `auto` is
        /// half of the processors, but at least one.
        threads: usize = "adapter-threads", "auto", SettingKind::Threads;
        /// Maximum time that a request waits for a leader and for its answer.
        deadline: Duration = "adapter-deadline", "2s", SettingKind::duration(10, BUDGET_MS_MAX as u64);
        /// How long a stopping node fails `/servez` before it closes both ports. It waits only if
        /// it has passed this probe in the last minute.
        drain_delay: Duration = "drain-delay", "3s", SettingKind::duration(0, 10 * MINUTE);
    }

    /// Who may use the ports.
    access: AccessConfig {
        /// File with the accounts and their roles. It is reloaded when it changes. With `off`,
        /// every client may do everything.
        accounts: Option<PathBuf> = "accounts", "off", SettingKind::FileOrOff;
        /// Names under which clients reach the HTTP port and the ops port. IP addresses,
        /// `localhost` and the advertised host are always allowed.
        host_names: Vec<String> = "host-names", "off", SettingKind::HostNames;
    }

    /// Encryption of all ports. The files have the format PEM, and are reloaded when they change.
    tls: TlsConfig {
        /// Certificate of this node, followed by the intermediate certificates.
        certificate: Option<PathBuf> = "tls-certificate", "off", SettingKind::FileOrOff;
        /// Private key of the certificate.
        key: Option<PathBuf> = "tls-key", "off", SettingKind::FileOrOff;
        /// Certificate authorities that have signed the certificates of the nodes.
        ca: Option<PathBuf> = "tls-ca", "off", SettingKind::FileOrOff;
        /// Warn this long before the certificate or its authority expires.
        expiry_warning: Duration = "tls-expiry-warning", "21d", SettingKind::duration(0, 365 * DAY);
    }

    /// Connections between the nodes of a cluster, and from operators.
    peers: PeersConfig {
        /// Address for other nodes and for `sluice node`. `off` for a single node.
        listen: Option<SocketAddr> = "peer-listen", "off", SettingKind::AddressOrOff;
        /// Address that other nodes use to reach this one, if it differs from the listen address.
        advertise: String = "peer-advertise", "auto", SettingKind::Advertised;
        /// Peer addresses of all voters, including this node. Nodes with empty data directories
        /// form this cluster, or join it.
        list: Vec<String> = "peer-list", "off", SettingKind::PeerList;
        /// File with the cluster secret. It is reloaded when it changes. With `off`, the secret is
        /// in the data directory.
        secret_file: Option<PathBuf> = "peer-secret-file", "off", SettingKind::FileOrOff;
        /// How long the first start of a new cluster waits for a call from an earlier cluster, of
        /// which this node was a member before its disk was wiped.
        founding_wait: Duration = "peer-founding-wait", "2s", SettingKind::duration(0, 10 * MINUTE);
        /// Let the listed nodes form a new cluster only while this file exists. With `off`, they
        /// always may.
        founding_permit: Option<PathBuf> = "peer-founding-permit", "off", SettingKind::FileOrOff;
        /// Form no new cluster while this file exists, because it says that there has been one.
        founded_mark: Option<PathBuf> = "peer-founded-mark", "off", SettingKind::FileOrOff;
        /// Maximum bytes per second for sending snapshots to lagging nodes, for all nodes together.
        snapshot_rate: u64 = "peer-snapshot-rate", "64MiB", SettingKind::size(MIB, TIB);
        /// Maximum bytes of messages queued for one node. Beyond it, messages are dropped, and Raft
        /// sends them again later.
        queue_bytes_max: usize = "peer-queue-bytes-max", "32MiB", SettingKind::size(MIB, GIB);
    }

    /// Limits on the resources that clients can use.
    limits: LimitsConfig {
        /// Maximum number of open connections of the client port, the Redis port and the HTTP port
        /// together. Further connections are rejected, except those of operators.
        connections_max: usize = "connections-max", "16000", SettingKind::count(1, 1_000_000);
        /// Memory that a member of the cluster may use, or `off`. New holds get `Full` when a
        /// new ledger needs a fifth of it. `auto` is the limit of the cgroup, if there is one.
        memory_max: MemoryChoice = "memory-max", "auto", SettingKind::Memory;
        /// Maximum unanswered frames of one connection. Beyond it, the server stops reading from
        /// the connection.
        frames_in_flight_max: u32 = "frames-in-flight-max", "64", SettingKind::count(1, FRAMES_IN_FLIGHT_MAX as u64);
        /// Maximum unanswered requests of one connection. Beyond it, the server stops reading from
        /// the connection.
        connection_items_max: usize = "connection-items-max", "16384", SettingKind::count(1024, 10_000_000);
        /// Maximum buffer memory of all connections: incomplete frames, pending replies and unread
        /// replies. As it fills, the server stops reading from the connections that use most of it,
        /// and closes slow connections.
        buffer_bytes_max: usize = "buffer-bytes-max", "256MiB", SettingKind::size(4 * MIB, TIB);
        /// Maximum bytes of unread replies of one connection. Beyond it, the server stops reading
        /// from the connection.
        reply_bytes_max: usize = "reply-bytes-max", "1MiB", SettingKind::size(2 * REPLY_BODY_MAX as u64, GIB);
        /// Maximum time until a new connection has completed its handshake.
        handshake_timeout: Duration = "handshake-timeout", "5s", SettingKind::duration(100, MINUTE);
        /// Maximum time to receive a frame after its first byte, or to send a reply to a client
        /// that does not read.
        frame_timeout: Duration = "frame-timeout", "10s", SettingKind::duration(100, 10 * MINUTE);
        /// Close a connection that has no request in flight and sends nothing for this long.
        idle_timeout: Duration = "idle-timeout", "10m", SettingKind::duration(SECOND, DAY);
        /// Time budget of requests that do not set one.
        request_budget_default: Duration = "request-budget-default", "1s", SettingKind::duration(1, BUDGET_MS_MAX as u64);
        /// Maximum time budget of a request. If a client asks for more, it gets this budget.
        request_budget_max: Duration = "request-budget-max", "10s", SettingKind::duration(1, BUDGET_MS_MAX as u64);
        /// Maximum deferred requests of one net thread. Further requests wait, and the server stops
        /// reading from the connections that send most.
        deferred_requests_max: usize = "deferred-requests-max", "100000", SettingKind::count(1, 10_000_000);
        /// Maximum frames that the replica processes for one net thread at a time. Further frames
        /// wait, and the server stops reading from the connections that send most.
        replica_frames_max: usize = "replica-frames-max", "4096", SettingKind::count(16, 1 << 20);
        /// Maximum requests that the replica processes for one net thread at a time. Further
        /// requests wait, and the server stops reading from the connections that send most.
        replica_items_max: usize = "replica-items-max", "65536", SettingKind::count(1024, 10_000_000);
        /// Expected number of records. Tables start with this capacity, and grow in
        /// small steps beyond it.
        records_expected: usize = "records-expected", "1000000", SettingKind::count(1_000, 200_000_000);
        /// Capacity of the queue of log steps for the log thread.
        log_queue_max: usize = "log-queue-max", "64", SettingKind::count(2, 4096);
    }

    /// The write-ahead log and its snapshots.
    log: LogConfig {
        /// Log store of a new data directory. An existing directory keeps its store.
        backend: Backend = "log-backend", "segments", SettingKind::Backend;
        /// Write a snapshot whenever the log has grown by this much since the last one.
        snapshot_every_bytes: u64 = "snapshot-every-bytes", "256MiB", SettingKind::size(SNAPSHOT_EVERY_MIN, TIB);
        /// Under a light load, let the net threads of a single node write the log. This is faster,
        /// but if the disk hangs during such a write, the thread answers none of its clients.
        write_on_net_thread: bool = "write-on-net-thread", "true", SettingKind::Bool;
        /// Maximum time to open the log. If it takes longer, the log is treated as damaged.
        open_timeout: Duration = "log-open-timeout", "2m", SettingKind::duration(SECOND, HOUR);
        /// Minimum free disk space for holds and product changes. The space below it is kept
        /// for payments and cancels.
        disk_free_min: u64 = "disk-free-min", "256MiB", SettingKind::size(0, TIB);
        /// Minimum free disk space for payments, cancels and acknowledgements. The space below it
        /// is kept for operators who remove, move or limit consumer groups. A value above half of
        /// `disk-free-min` is reduced to this half.
        disk_free_confirm_min: u64 = "disk-free-confirm-min", "64MiB", SettingKind::size(0, TIB);
        /// Minimum free disk space for any write. Below it, only reads are answered. A value above
        /// half of `disk-free-confirm-min` is reduced to this half.
        disk_free_remedy_min: u64 = "disk-free-remedy-min", "16MiB", SettingKind::size(0, TIB);
    }

    /// What the leader does after an outage, which is a time of more than 10 s without a commit.
    time: TimeConfig {
        /// How long no hold expires after an outage, so that shops can settle their payments.
        outage_grace: Duration = "outage-grace", "1m", SettingKind::duration(0, DAY);
        /// Maximum wait for NTP if the system clock differs from ledger time by more than a minute,
        /// and no other voters confirm it.
        sync_wait: Duration = "clock-sync-wait", "30s", SettingKind::duration(0, DAY);
        /// Maximum jump of ledger time after an outage. The leader does not sell while a larger one
        /// is necessary.
        jump_max: Duration = "time-jump-max", "7d", SettingKind::duration(MINUTE, 36_500 * DAY);
    }

    /// The files of the event stream.
    stream: StreamConfig {
        /// How long events are retained, by ledger time. Events that a consumer group still needs
        /// are kept longer.
        retention: Duration = "stream-retention", "24h", SettingKind::duration(MINUTE, 365 * DAY);
        /// How long after a draw its early list and all later events are retained, so that `sluice
        /// room export` works. It gives way to `stream.retention_bytes` and to a filling disk. 0s
        /// switches it off.
        draw_retention: Duration = "stream-draw-retention", "30d", SettingKind::duration(0, 365 * DAY);
        /// Maximum bytes of retained events. Beyond it, the oldest events are deleted earlier,
        /// unless a consumer group still needs them.
        retention_bytes: u64 = "stream-retention-bytes", "16GiB", SettingKind::size(STREAM_RETAIN_MIN, 1024 * TIB);
        /// Report a consumer group as lagging when its oldest unacknowledged event is older than
        /// this.
        lag_alarm_age: Duration = "stream-lag-alarm-age", "10s", SettingKind::duration(SECOND, DAY);
        /// Has no effect, because each group keeps its unread events. It is accepted so that a
        /// prepared folder that names it opens.
        abandoned_after: Duration = "stream-abandoned-after", "0s", SettingKind::duration(0, 365 * DAY);
    }

    /// The files of `sluice backup`.
    backup: BackupConfig {
        /// File with a random key that encrypts the keys of tickets and waiting rooms in a backup.
        /// Without it, a backup leaves them out.
        key_file: Option<PathBuf> = "backup-key-file", "off", SettingKind::FileOrOff;
    }

    /// The HTTP port for operators.
    ops: OpsConfig {
        /// Address of the ops port with the console, the probes, `/metrics` and `/stats`.
        listen: SocketAddr = "ops-listen", "127.0.0.1:7480", SettingKind::Address;
        /// Maximum open connections of the ops port. Further connections wait.
        connections_max: usize = "ops-connections-max", "64", SettingKind::count(1, 10_000);
        /// Maximum time for one request to the ops port, from its first byte to the last byte of
        /// the response.
        request_timeout: Duration = "ops-request-timeout", "5s", SettingKind::duration(100, MINUTE);
    }

    /// The pages for merchandisers and support, on the ops port.
    console: ConsoleConfig {
        /// Memory for the search by the beginning of a name, and for the charts over time. At most
        /// a sixteenth of the memory limit is used. 0B switches both off.
        index_memory: usize = "console-index-memory", "256MiB", SettingKind::size(0, 32 * GIB);
        /// About how many refusals a node keeps for support, and as many steps of buyers in
        /// waiting rooms, with 32 bytes each. 0 = none.
        refusals_kept: usize = "console-refusals-kept", "1000000", SettingKind::count(0, 100_000_000);
        /// Words for the reason codes of your bans.
        ban_reasons: String = "ban-reasons", "off", SettingKind::Checked(&BAN_REASONS);
        /// Addresses or networks of the authenticating proxy. The ops port believes the name of a
        /// person only from these.
        proxy_addresses: String = "console-proxy-addresses", "off", SettingKind::Checked(&NETWORKS);
        /// Header in which the proxy names the person.
        proxy_user_header: String = "console-proxy-user-header", "X-Forwarded-Email", SettingKind::Checked(&HEADER);
        /// Header in which the proxy lists the teams of the person. Name it only if the proxy
        /// always replaces it.
        proxy_teams_header: String = "console-proxy-teams-header", "off", SettingKind::Checked(&HEADER);
    }
}
