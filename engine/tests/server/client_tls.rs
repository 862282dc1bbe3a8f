//! Tests TLS on the client port: large frames, slow readers, bad handshakes, and the reload of the
//! certificate.
//!
//! Deliberately not here: thousands of handshakes at once (`cluster`).

use std::io::{self, Read, Write};
use std::net::TcpStream;

use rustls::{ClientConnection, StreamOwned};
use sluice_access::test_certificates::TestCertificates;
use sluice_client::{Client, ClientTls, Error};
use sluice_protocol::handshake::ProtocolFault;
use sluice_protocol::header::{HEADER_LEN, Header};
use sluice_protocol::limits::ITEMS_MAX;
use sluice_protocol::operation::Operation;
use sluice_protocol::request::ProductIdItem;
use sluice_protocol::{FaultCode, FrameType, ProductId};
use sluice_testkit::buying::{hold_all, new_cart};
use sluice_testkit::harness::run;
use sluice_testkit::raw_client::{RawClient, TERMS, TIMEOUT, frame, hello};
use sluice_testkit::{TestServer, test_both_drivers, until};
use tokio::time::timeout;
use zerocopy::IntoBytes;

use crate::hostile_clients::start_server;

/// A server with TLS, and the settings of a client that trusts it.
struct ServerWithTls {
    server: TestServer,
    files: TestCertificates,
    tls: ClientTls,
    directory: tempfile::TempDir,
}

/// An encrypted connection that sends and receives single frames.
struct RawTlsClient(StreamOwned<ClientConnection, TcpStream>);

impl ServerWithTls {
    fn start(io: &str, settings: &[(&str, &str)]) -> Self {
        let directory = tempfile::tempdir().unwrap();
        let files = TestCertificates::create(directory.path(), &[]).unwrap();
        let paths = [
            ("tls.certificate", files.certificate.to_str().unwrap()),
            ("tls.key", files.key.to_str().unwrap()),
            ("limits.handshake_timeout", "1m"),
        ];
        let is_default = |(key, _): &(&str, &str)| settings.iter().all(|(other, _)| other != key);
        let all: Vec<_> = paths.into_iter().filter(is_default).chain(settings.to_vec()).collect();
        let tls = ClientTls::from_ca_file(&files.ca).unwrap();
        Self { server: start_server(io, &all), files, tls, directory }
    }

    async fn connect(&self, tls: &ClientTls) -> Result<Client, Error> {
        let builder = Client::builder().tls(tls.clone()).deadline(TIMEOUT);
        let url = self.server.url();
        timeout(TIMEOUT / 2, builder.connect_deadline(TIMEOUT).connect(&url)).await.unwrap()
    }

    /// Connects with a small receive buffer. The hello leaves together with the end of the TLS
    /// handshake, so the thread for handshakes reads it.
    fn raw_client(&self) -> RawTlsClient {
        let socket = socket2::Socket::new(socket2::Domain::IPV4, socket2::Type::STREAM, None);
        let socket = socket.unwrap();
        socket.set_recv_buffer_size(16 * 1024).unwrap();
        socket.set_read_timeout(Some(TIMEOUT)).unwrap();
        socket.set_write_timeout(Some(TIMEOUT)).unwrap();
        socket.connect(&self.server.address().into()).unwrap();
        let name = "localhost".try_into().unwrap();
        let mut connection = ClientConnection::new(self.tls.config(), name).unwrap();
        connection.writer().write_all(&hello()).unwrap();
        let mut raw = RawTlsClient(StreamOwned::new(connection, socket.into()));
        assert_eq!(raw.receive().0.kind, FrameType::Welcome);
        raw
    }

    /// Creates the certificates of another authority, and the settings of a client that trusts it.
    fn other_authority(&self) -> (TestCertificates, ClientTls) {
        let files = TestCertificates::create(&self.directory.path().join("other"), &[]).unwrap();
        let tls = ClientTls::from_ca_file(&files.ca).unwrap();
        (files, tls)
    }
}

impl RawTlsClient {
    fn send(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.0.write_all(bytes).and_then(|()| self.0.flush())
    }

    /// Receives one frame, and checks its checksum.
    fn receive(&mut self) -> (Header, Vec<u8>) {
        let mut frame = vec![0; HEADER_LEN];
        self.0.read_exact(&mut frame).unwrap();
        let header = Header::parse(&frame).unwrap().unwrap();
        frame.resize(header.frame_len(), 0);
        self.0.read_exact(&mut frame[HEADER_LEN..]).unwrap();
        header.check_body(&frame).unwrap();
        (header, frame.split_off(HEADER_LEN))
    }

    fn ping(&mut self) {
        self.send(&frame(FrameType::Request(Operation::Ping), 0, 1, &[])).unwrap();
        assert_eq!(self.receive().0.kind, FrameType::Reply(Operation::Ping));
    }

    /// rustls reports an error if the socket ends without `close_notify`.
    fn assert_closed_cleanly(mut self) {
        assert_eq!(self.0.read(&mut [0]).unwrap(), 0);
    }
}

/// A frame of 8 KiB whose reply has 128 KiB.
fn large_query(correlation: u64) -> Vec<u8> {
    let items = vec![ProductIdItem::new(ProductId(1)); ITEMS_MAX];
    frame(FrameType::Request(Operation::QueryProduct), ITEMS_MAX, correlation, items.as_bytes())
}

/// Reads until the server closes or resets the connection.
fn wait_until_closed(mut stream: TcpStream) {
    if let Err(error) = stream.read_to_end(&mut Vec::new()) {
        assert_eq!(error.kind(), io::ErrorKind::ConnectionReset);
    }
}

fn full_frames_pass_in_both_directions(io: &str) {
    let server = ServerWithTls::start(io, &[]);
    run(async {
        let client = server.connect(&server.tls).await.unwrap();
        let _ = client.put_product(1, 10_000, TERMS).await.unwrap();
        let carts: Vec<_> = (1..=10_000_u64).map(|user| new_cart(1, user, 1)).collect();
        hold_all(&client, &carts).await;
        assert_eq!(client.product(1).await.unwrap().unwrap().held, 10_000);
    });
}

fn a_slow_reader_gets_all_replies_after_its_close_notify(io: &str) {
    let server = ServerWithTls::start(
        io,
        &[("limits.frames_in_flight_max", "2"), ("limits.frame_timeout", "1m")],
    );
    let mut slow = server.raw_client();
    slow.send(&(1..=8).flat_map(large_query).collect::<Vec<_>>()).unwrap();
    slow.0.conn.send_close_notify();
    slow.0.flush().unwrap();
    // The replies are larger than the buffers of the sockets, and another client is still served.
    let (mut other, mut correlations) = (server.raw_client(), Vec::new());
    for _ in 1..=8 {
        other.ping();
        correlations.push(slow.receive().0.correlation);
    }
    correlations.sort_unstable();
    assert_eq!(correlations, [1, 2, 3, 4, 5, 6, 7, 8]);
    slow.assert_closed_cleanly();
}

fn a_client_that_never_reads_is_disconnected(io: &str) {
    let server = ServerWithTls::start(io, &[("limits.frame_timeout", "300ms")]);
    let (mut other, mut non_reading, query) =
        (server.raw_client(), server.raw_client(), large_query(1));
    let error = (0..1_000).find_map(|_| non_reading.send(&query).err());
    let kind = error.expect("the server reads without a limit").kind();
    assert!(matches!(kind, io::ErrorKind::ConnectionReset | io::ErrorKind::BrokenPipe), "{kind}");
    other.ping();
}

fn an_invalid_frame_or_record_ends_only_its_connection(io: &str) {
    let server = ServerWithTls::start(io, &[]);
    let [mut other, mut bad_frame, mut bad_record] = [(); 3].map(|()| server.raw_client());
    bad_frame.send(&hello()).unwrap();
    let code = ProtocolFault::decode(&bad_frame.receive().1).unwrap().code;
    assert_eq!(code, FaultCode::HelloRepeated as u16);
    bad_frame.assert_closed_cleanly();
    bad_record.0.sock.write_all(&[&[23, 3, 3, 0, 32][..], &[7; 32]].concat()).unwrap();
    let error = bad_record.0.read(&mut [0]).unwrap_err();
    assert!(error.to_string().contains("BadRecordMac"), "{error}");
    wait_until_closed(bad_record.0.sock);
    other.ping();
}

fn garbage_and_stalled_handshakes_disturb_no_other_client(io: &str) {
    let server = ServerWithTls::start(io, &[]);
    let start = |bytes: &[u8]| {
        let mut raw = RawClient::connect(server.server.address());
        raw.stream.set_read_timeout(Some(TIMEOUT / 2)).unwrap();
        raw.send(bytes);
        raw.stream
    };
    let starts: [&[u8]; 3] = [b"", b"\x16", b"\x16\x03\x01\x02\x00\x01"];
    let _stalled: Vec<_> = starts.repeat(50).into_iter().map(start).collect();
    // This is the start of a valid message of 60,000 bytes, in three records.
    let mut oversized = [&[22, 3, 1, 0x30, 0][..], &[0; 0x3000]].concat().repeat(3);
    oversized[5..9].copy_from_slice(&[1, 0, 0xea, 0x60]);
    for garbage in [&b"GET / HTTP/1.1\r\n\r\n"[..], &[0xff; 500], &oversized] {
        wait_until_closed(start(garbage));
        server.raw_client().ping();
    }
}

test_both_drivers!(
    full_frames_pass_in_both_directions,
    a_slow_reader_gets_all_replies_after_its_close_notify,
    a_client_that_never_reads_is_disconnected,
    an_invalid_frame_or_record_ends_only_its_connection,
    garbage_and_stalled_handshakes_disturb_no_other_client,
);

#[tokio::test]
async fn a_stalled_handshake_occupies_a_connection_until_its_timeout() {
    let settings = [("limits.connections_max", "4"), ("limits.handshake_timeout", "1s")];
    let server = ServerWithTls::start("auto", &settings);
    let stalled = [(); 4].map(|()| RawClient::connect(server.server.address()).stream);
    // The client retries while the server is full.
    server.connect(&server.tls).await.unwrap();
    stalled.into_iter().for_each(wait_until_closed);
}

#[tokio::test]
async fn connect_ends_at_once_if_the_settings_for_tls_do_not_match() {
    let (server, plain) = (ServerWithTls::start("auto", &[]), start_server("auto", &[]));
    for (url, tls, reason) in [
        (server.server.url(), None, "requires TLS"),
        (server.server.url(), Some(server.other_authority().1), "is not trusted"),
        (plain.url(), Some(server.tls.clone()), "does not use TLS"),
    ] {
        let builder = tls.into_iter().fold(Client::builder(), |builder, tls| builder.tls(tls));
        let connect = builder.connect_deadline(TIMEOUT).connect(&url);
        let error = timeout(TIMEOUT / 2, connect).await.expect("no retries").unwrap_err();
        assert!(matches!(&error, Error::Tls { why, .. } if why.contains(reason)), "{error}");
        assert!(!error.is_retryable());
    }
}

#[tokio::test]
async fn new_connections_get_a_changed_certificate_and_old_ones_continue() {
    let server = ServerWithTls::start("auto", &[]);
    let (mut old, (files, new_tls)) = (server.raw_client(), server.other_authority());
    std::fs::rename(files.certificate, &server.files.certificate).unwrap();
    std::fs::rename(files.key, &server.files.key).unwrap();
    until("the new certificate", async || server.connect(&new_tls).await.is_ok()).await;
    assert!(matches!(server.connect(&server.tls).await, Err(Error::Tls { .. })));
    old.ping();
}
