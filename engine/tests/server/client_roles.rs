//! Tests the tokens and roles on the client port, with raw frames and with the client crate.
//!
//! Deliberately not here: the log of changes, which needs a process (`cluster`).

use std::collections::BTreeMap;
use std::fmt::Debug;
use std::io::Read;

use sluice_access::accounts_file::{AccountEntry, AccountsFile};
use sluice_access::role::Role;
use sluice_access::token::AccessToken;
use sluice_client::{
    Client, ConsumeError, Consumer, Error, GroupName, GroupSettings, LineChange, Place, ReadFrom,
    Start, new_reservation_id,
};
use sluice_protocol::cart::attempt_id;
use sluice_protocol::consumer_request::{AckItem, FetchItem, MemberItem, NakItem};
use sluice_protocol::event::EventRecord;
use sluice_protocol::handshake::{Hello, ProtocolFault};
use sluice_protocol::operation::Operation;
use sluice_protocol::{FaultCode, FrameType, PROTOCOL_VERSION_MAX, Status};
use sluice_server::http_client::OpsCredentials;
use sluice_testkit::buying::{hold, new_cart};
use sluice_testkit::raw_client::{RawClient, TERMS, TIMEOUT, frame, hold_frame, hold_item};
use sluice_testkit::{TestServer, until};
use tokio::time::timeout;
use zerocopy::{FromZeros, IntoBytes};

use crate::hostile_clients::start_server;

/// The name, the role and the groups of each account.
const ACCOUNTS: [(&str, Role, &[&str]); 9] = [
    ("shop", Role::Buy, &[]),
    ("orders", Role::Consume, &["orders"]),
    ("mails", Role::Consume, &["mails"]),
    ("archive", Role::Consume, &["*"]),
    ("lobby", Role::Issue, &[]),
    ("monitor", Role::Observe, &[]),
    ("warehouse", Role::Returns, &[]),
    ("backup", Role::Backup, &[]),
    ("admin", Role::Operate, &[]),
];

/// A server with [`ACCOUNTS`], and their tokens.
struct ServerWithAccounts {
    server: TestServer,
    file: AccountsFile,
    tokens: BTreeMap<&'static str, AccessToken>,
    directory: tempfile::TempDir,
}

impl ServerWithAccounts {
    fn start() -> Self {
        let (mut file, mut tokens) = (AccountsFile::default(), BTreeMap::new());
        for (name, role, groups) in ACCOUNTS {
            let token = AccessToken::generate();
            let groups = groups.iter().map(|group| (*group).to_owned()).collect();
            let entry = AccountEntry {
                roles: vec![role],
                groups,
                tokens: vec![token.hash()],
                ..AccountEntry::default()
            };
            file.entries.insert(name.to_owned(), entry);
            tokens.insert(name, token);
        }
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("accounts.toml");
        std::fs::write(&path, file.to_text()).unwrap();
        let server = start_server("auto", &[("access.accounts", path.to_str().unwrap())]);
        Self { server, file, tokens, directory }
    }

    /// Changes one account in the file. The server notices this later.
    fn change(&mut self, name: &str, change: impl FnOnce(&mut AccountEntry)) {
        change(self.file.entries.get_mut(name).unwrap());
        let [new, path] = ["new", "accounts.toml"].map(|name| self.directory.path().join(name));
        std::fs::write(&new, self.file.to_text()).unwrap();
        std::fs::rename(new, path).unwrap();
    }

    async fn connect(&self, token: &str) -> Result<Client, Error> {
        let builder = Client::builder().token(token).deadline(TIMEOUT).connect_deadline(TIMEOUT);
        builder.connect(&self.server.url()).await
    }

    async fn client(&self, name: &str) -> Client {
        self.connect(self.tokens[name].reveal()).await.unwrap()
    }

    fn raw_client(&self, name: &str) -> RawClient {
        let (mut raw, mut body) = (RawClient::connect(self.server.address()), Vec::new());
        let credentials = self.tokens[name].reveal().as_bytes();
        Hello { version_min: 1, version_max: PROTOCOL_VERSION_MAX, name, credentials }
            .encode(&mut body);
        raw.send(&frame(FrameType::Hello, 0, 0, &body));
        assert_eq!(raw.receive().0.kind, FrameType::Welcome);
        raw
    }

    /// Creates a group, and returns its id.
    async fn create_group(&self, name: &str) -> u32 {
        self.client("admin").await.consume(name).create_group().await.unwrap().id
    }
}

/// Reads the table of requests in the documentation: the roles for the name of each request.
fn documented_roles() -> BTreeMap<&'static str, &'static str> {
    let lines = include_str!("../../../docs/internals/frames.md").lines();
    let rows = lines.filter(|line| line.starts_with("| 0x"));
    let cells = rows.map(|row| row.split(" | ").collect::<Vec<_>>());
    // A retired request has no roles.
    cells.filter_map(|cells| Some((cells[1], *cells.get(5)?))).collect()
}

/// A frame with one item. It names the group `orders` if it can, and all its other bytes are zero.
fn minimal_frame(kind: Operation, group_id: u32) -> Vec<u8> {
    use Operation as K;
    let name = GroupName::new("orders").unwrap().bytes().to_vec();
    let start = match kind {
        K::PutGroup | K::RemoveGroup | K::ListGroups | K::ListMembers | K::SeekGroup | K::Join => {
            name
        }
        K::CreatePool | K::TakeEvents | K::AckEvents | K::ChangePool | K::QueryPool => name,
        K::ListPending | K::BindGroup | K::QueryBinding | K::AcceptReplacements => name,
        K::Leave | K::Fetch | K::Ack | K::Nak => group_id.to_le_bytes().to_vec(),
        K::ListDeadLetters | K::Redrive | K::DropDeadLetter | K::QueryQueuePosition => {
            group_id.to_le_bytes().to_vec()
        }
        // With the id of no attempt, it is a retired request, which nobody may send.
        K::GiveUpAttempt => attempt_id(1).0.to_le_bytes().to_vec(),
        _ => Vec::new(),
    };
    let mut item = vec![0; FrameType::Request(kind).item_len().unwrap()];
    item[..start.len()].copy_from_slice(&start);
    frame(FrameType::Request(kind), 1, 7, &item)
}

#[track_caller]
fn assert_forbidden<T: Debug>(result: Result<T, Error>, request: Operation) {
    assert_eq!(result.unwrap_err(), Error::Forbidden { request });
}

/// Acknowledges events until the consumer returns an error.
async fn next_error(consumer: &mut Consumer) -> ConsumeError {
    loop {
        match timeout(TIMEOUT, consumer.next()).await.unwrap().unwrap() {
            Ok(message) => drop(message.delivery().map(|delivery| delivery.ack())),
            Err(error) => return error,
        }
    }
}

#[tokio::test]
async fn each_role_may_send_exactly_the_documented_requests() {
    let (server, documented) = (ServerWithAccounts::start(), documented_roles());
    assert_eq!(documented.len(), Operation::ALL.len());
    let group_id = server.create_group("orders").await;
    let mut differences = Vec::new();
    // The operator comes last, because it removes the group.
    for (name, role, _) in ACCOUNTS {
        let mut raw = server.raw_client(name);
        let role = if role == Role::Backup { Role::Observe } else { role };
        for &kind in Operation::ALL.iter().filter(|it| **it != Operation::Ping) {
            let roles = documented[format!("{kind:?}").as_str()];
            let is_allowed = match (name, kind) {
                _ if role == Role::Operate || roles == "any" => true,
                ("backup", Operation::RecordCatalogue) => true,
                ("mails", Operation::QueryStream | Operation::RecordCatalogue) => true,
                // These name another group, or need all groups.
                ("mails", _) | ("orders", Operation::QueryLine | Operation::ReadDrop) => false,
                _ => roles.contains(role.name()),
            };
            raw.send(&minimal_frame(kind, group_id));
            let (header, body) = raw.receive();
            assert_eq!(header.kind, FrameType::Reply(kind), "{name}");
            let is_forbidden = body.first() == Some(&(Status::Forbidden as u8));
            if is_forbidden == is_allowed {
                differences.push(format!("{name} sent {kind:?}: forbidden = {is_forbidden}"));
            }
        }
    }
    assert!(differences.is_empty(), "{differences:#?}");
}

#[tokio::test]
async fn an_account_reports_only_on_a_service_that_it_could_run() {
    use sluice_server::metrics::services::{ServiceKind, ServiceReport};
    let server = ServerWithAccounts::start();
    for (name, ..) in ACCOUNTS {
        let client = server.client(name).await;
        for (kind, allowed) in [
            (ServiceKind::Door, "lobby admin"),
            (ServiceKind::Sink, "orders archive admin"),
            (ServiceKind::Relay, "orders archive admin"),
            (ServiceKind::Backup, "backup admin"),
        ] {
            let sent =
                client.report_health(&ServiceReport::starting(kind, "orders").to_item()).await;
            assert_eq!(sent.is_ok(), allowed.contains(name), "{name}, {kind:?}: {sent:?}");
        }
    }
}

#[tokio::test]
async fn an_account_uses_only_its_own_pool_and_cannot_stop_the_sale() {
    use sluice_client::pool::PoolError;
    let (server, start) = (ServerWithAccounts::start(), Start::End);
    let is_allowed = |error: Option<PoolError>| match error {
        Some(PoolError::Client(Error::Forbidden { .. })) => false,
        other => other.is_none_or(|error| panic!("{error}")),
    };
    let strict = GroupSettings { admission_lag_max: 1, ..Default::default() };
    for (name, ..) in ACCOUNTS {
        let pool = server.client(name).await.pool("orders").unwrap();
        let changes = [
            pool.create(start, &Default::default()).await.err(),
            pool.read("w", 1, Default::default()).await.err(),
            pool.ack(&[1]).await.err(),
            pool.remove_worker("w").await.err(),
        ];
        let consumes = ["orders", "archive", "admin"].contains(&name);
        assert_eq!(changes.map(is_allowed), [consumes; 4], "{name}");
        let reads = [pool.info().await.err(), pool.pending(0..=9, 1, None, 0).await.err()];
        assert_eq!(
            reads.map(is_allowed),
            [consumes || ["monitor", "backup"].contains(&name); 2],
            "{name}"
        );
        assert_eq!(is_allowed(pool.create(start, &strict).await.err()), name == "admin");
    }
}

#[tokio::test]
async fn each_item_of_an_ack_or_a_nak_must_name_an_allowed_group() {
    let server = ServerWithAccounts::start();
    let (own, other) = (server.create_group("orders").await, server.create_group("mails").await);
    let mut raw = server.raw_client("orders");
    let mut statuses = |kind, groups: [u32; 2]| {
        let item = |group| match (kind, MemberItem::new(group, 1)) {
            (Operation::Ack, member) => AckItem::new(member, 1, 1, 0).as_bytes().to_vec(),
            (_, member) => {
                NakItem::new(member, 1, EventRecord::new_zeroed(), 0).as_bytes().to_vec()
            }
        };
        raw.send(&frame(FrameType::Request(kind), 2, 1, &groups.map(item).concat()));
        raw.receive_answers().1.iter().map(|answer| answer.status().unwrap()).collect::<Vec<_>>()
    };
    for kind in [Operation::Ack, Operation::Nak] {
        assert!(!statuses(kind, [own, own]).contains(&Status::Forbidden));
        assert_eq!(statuses(kind, [own, other]), [Status::Forbidden; 2]);
        assert_eq!(statuses(kind, [other + 1, other]), [Status::Forbidden; 2]);
        assert_eq!(statuses(kind, [own, other + 1]), [Status::Busy, Status::UnknownGroup]);
    }
}

#[tokio::test]
async fn the_client_reports_a_forbidden_call_of_any_shape_as_forbidden() {
    use Operation as K;
    let server = ServerWithAccounts::start();
    server.create_group("orders").await;
    let group = server.client("admin").await.group("orders").await.unwrap().unwrap();
    let (client, id) = (server.client("lobby").await, new_reservation_id());
    let error = client.hold_cart(&new_cart(1, 1, 1)).await.unwrap_err();
    assert!(matches!(error, Error::Forbidden { .. }), "{error}");
    assert!(error.to_string().contains("the role buy") && !error.is_retryable(), "{error}");
    assert_forbidden(client.confirm(id).await, K::Confirm);
    assert_forbidden(client.restock(1, 1).await, K::Restock);
    assert_forbidden(client.put_product(1, 1, TERMS).await, K::PutProduct);
    assert_forbidden(client.cancel_many(&[id], 0).await.remove(0), K::Cancel);
    assert_forbidden(client.remove_bans(&[1.into()]).await.remove(0), K::RemoveBan);
    assert_forbidden(client.reservation(id).await, K::QueryReservation);
    assert_forbidden(client.watch(id).next().await, K::QueryReservation);
    assert_forbidden(client.products().all().await, K::ListProducts);
    assert_forbidden(client.sales().await, K::ListSales);
    assert_forbidden(client.tiers(1).await, K::ListTiers);
    assert_forbidden(client.ban_of(1).await, K::ListBans);
    assert_forbidden(client.line("drop").await, K::QueryLine);
    assert_forbidden(client.put_line("drop", LineChange::default()).await, K::PutLine);
    assert_forbidden(client.claim_ticket("drop", 1, &Place::new_zeroed(), 1).await, K::ClaimTicket);
    let error = server.client("shop").await.join_line("drop", 1, 0).await.unwrap_err();
    assert!(error.to_string().contains("the role issue"), "{error}");
    assert_forbidden(client.groups().await, K::ListGroups);
    assert_forbidden(client.members("orders").await, K::ListMembers);
    assert_forbidden(client.partition_cursors(&group).await, K::QueryQueuePosition);
    // With two addresses, reads use their own connections.
    let url = format!("{},localhost:{}", server.server.url(), server.server.address().port());
    let builder = Client::builder().token(server.tokens["lobby"].reveal()).deadline(TIMEOUT);
    let reader = builder.connect_deadline(TIMEOUT).read_from(ReadFrom::Any).connect(&url).await;
    assert_forbidden(reader.unwrap().product(1).await, K::QueryProduct);
}

#[tokio::test]
async fn a_consumer_needs_only_the_role_consume_and_gets_only_its_groups() {
    let mut server = ServerWithAccounts::start();
    let (admin, shop) = (server.client("admin").await, server.client("shop").await);
    let client = server.client("orders").await;
    let _ = admin.put_product(1, 10, TERMS).await.unwrap();
    let forbidden = |request| ConsumeError::Call(Error::Forbidden { request });
    let other_group = client.consume("mails").open().await;
    assert_eq!(other_group.err(), Some(forbidden(Operation::ListGroups)));
    let stops_sale = GroupSettings { admission_lag_max: 1, ..GroupSettings::default() };
    let cancels = GroupSettings { dead_letter_cancel_reason: Some(1), ..GroupSettings::default() };
    for settings in [stops_sale, cancels] {
        let result = client.create_group("orders", Start::End, &settings).await;
        assert_forbidden(result, Operation::PutGroup);
    }
    let mut consumer = client.consume("orders").start(Start::End).open().await.unwrap();
    let held = hold(&shop, &new_cart(1, 7, 1)).await;
    let message = timeout(TIMEOUT, consumer.next()).await.unwrap().unwrap().unwrap();
    message.delivery().unwrap().ack().unwrap();
    consumer.flush().await.unwrap();
    let reservation = shop.reservation(held.id).await.unwrap().unwrap();
    let position = shop.queue_position("orders", &reservation).await.unwrap().unwrap();
    assert_eq!(position.cursor, reservation.sequence);
    assert_forbidden(shop.groups().await, Operation::ListGroups);
    assert_forbidden(client.groups().await, Operation::ListGroups);
    let mut tail = client.tail(Start::Beginning).await.unwrap();
    assert_forbidden(tail.next(TIMEOUT).await, Operation::Fetch);
    let mut tail = server.client("archive").await.tail(Start::Beginning).await.unwrap();
    tail.next(TIMEOUT).await.unwrap();
    assert_eq!(tail.last_sequence(), reservation.sequence);

    let _ = admin.remove_group("orders").await.unwrap();
    assert_eq!(
        next_error(&mut consumer).await,
        ConsumeError::UnknownGroup { name: "orders".into() }
    );

    let mut consumer = client.consume("orders").start(Start::End).open().await.unwrap();
    server.change("orders", |account| account.groups = vec!["bills".to_owned()]);
    assert_eq!(next_error(&mut consumer).await, forbidden(Operation::Fetch));
    assert!(timeout(TIMEOUT, consumer.next()).await.unwrap().is_none());
}

#[tokio::test]
async fn connect_ends_at_once_if_the_token_is_refused() {
    let (server, open) = (ServerWithAccounts::start(), start_server("auto", &[]));
    let unknown = AccessToken::generate();
    let two_addresses = format!("{},localhost:{}", open.url(), open.address().port());
    for (url, token, reason) in [
        (server.server.url(), "", "requires a token"),
        (server.server.url(), unknown.reveal(), "no account has this token"),
        (two_addresses, unknown.reveal(), "has no accounts"),
    ] {
        let connect = Client::builder().token(token).connect_deadline(TIMEOUT).connect(&url);
        let error = timeout(TIMEOUT / 2, connect).await.expect("no retries").unwrap_err();
        assert!(
            matches!(&error, Error::TokenRefused { why, .. } if why.contains(reason)),
            "{error}"
        );
        assert!(!error.is_retryable());
    }
}

#[tokio::test]
async fn a_token_is_rotated_and_revoked_without_a_restart() {
    let mut server = ServerWithAccounts::start();
    let admin = server.client("admin").await;
    let _ = admin.put_product(1, 10, TERMS).await.unwrap();
    let (mut old, new) = (server.raw_client("shop"), AccessToken::generate());
    server.change("shop", |account| account.tokens.push(new.hash()));
    until("the new token", async || server.connect(new.reveal()).await.is_ok()).await;
    let rotated = server.connect(new.reveal()).await.unwrap();
    assert_eq!(old.hold(hold_item(1, 1, 1, 1)), Status::Reserved);

    server.change("shop", |account| account.tokens = vec![new.hash()]);
    let old_token = server.tokens["shop"].reveal();
    until("the revocation", async || server.connect(old_token).await.is_err()).await;
    old.send(&hold_frame(2, &[hold_item(2, 1, 1, 1)]));
    let (header, body) = old.receive();
    assert_eq!(header.kind, FrameType::Fault);
    assert_eq!(ProtocolFault::decode(&body).unwrap().code, FaultCode::CredentialsRefused as u16);
    assert_eq!(old.stream.read(&mut [0]).unwrap(), 0);
    hold(&rotated, &new_cart(1, 2, 1)).await;
    assert_eq!(admin.product(1).await.unwrap().unwrap().held, 2, "the last frame takes nothing");
}

/// The two ways in which an account loses the permission to read all events.
const DEMOTIONS: [fn(&mut AccountEntry); 2] =
    [|account| account.tokens.clear(), |account| account.groups = vec!["mails".to_owned()]];

#[tokio::test]
async fn a_waiting_fetch_gets_no_events_after_its_account_has_lost_the_permission() {
    const PRODUCT: u64 = 0x1122_3344_5566_7788;
    for demote in DEMOTIONS {
        let mut server = ServerWithAccounts::start();
        let (admin, archive) = (server.client("admin").await, server.client("archive").await);
        let [mut kept, mut demoted] = ["admin", "archive"].map(|name| server.raw_client(name));
        let fetch = FetchItem::new(MemberItem::new(0, 0), 0).with_wait_ms(30_000);
        let fetch = frame(FrameType::Request(Operation::Fetch), 1, 1, fetch.as_bytes());
        demoted
            .send(&[fetch.clone(), frame(FrameType::Request(Operation::Ping), 0, 2, &[])].concat());
        assert_eq!(demoted.receive().0.correlation, 2, "the fetch waits");
        server.change("archive", demote);
        until("the change", async || archive.groups().await.is_err()).await;
        let _ = admin.put_product(PRODUCT, 10, TERMS).await.unwrap();
        kept.send(&fetch);
        let gets_event = |raw: &mut RawClient| {
            raw.receive().1.windows(8).any(|bytes| bytes == PRODUCT.to_le_bytes())
        };
        assert_eq!([gets_event(&mut kept), gets_event(&mut demoted)], [true, false]);
    }
}

#[test]
fn a_waiting_statement_ends_when_its_account_has_lost_the_permission() {
    for (demote, expected) in DEMOTIONS.into_iter().zip([401, 403]) {
        let mut server = ServerWithAccounts::start();
        let (sender, statuses) = std::sync::mpsc::channel();
        for sender in [sender.clone(), sender] {
            let token = server.tokens["archive"].reveal().to_owned();
            let (address, path) = (server.server.ops_address(), "/statement?at=1&wait_ms=600000");
            let credentials = OpsCredentials { token, tls: None };
            let get = move || credentials.get(&address.to_string(), path, TIMEOUT).unwrap().0;
            std::thread::spawn(move || sender.send(get()));
        }
        assert_eq!(statuses.recv(), Ok(503), "the other request waits, and has the only slot");
        server.change("archive", demote);
        assert_eq!(statuses.recv(), Ok(expected));
    }
}

#[tokio::test]
async fn a_backup_follows_the_events_and_changes_no_stock() {
    let server = ServerWithAccounts::start();
    let backup = server.client("backup").await;
    backup.record_catalogue().await.unwrap();
    assert!(backup.restore_status().await.unwrap().is_none());
    assert_forbidden(backup.put_product(1, 5, TERMS).await, Operation::PutProduct);
    let _created = server.client("admin").await.put_product(1, 5, TERMS).await.unwrap();
    let mut tail = backup.tail(Start::After(0)).await.unwrap();
    assert!(!tail.next(TIMEOUT).await.unwrap().events.is_empty());
}
