//! Test certificates, handshakes with them, and errors in the files for TLS.

use std::fs;
use std::io::ErrorKind;
use std::os::unix::fs::PermissionsExt;
use std::sync::Arc;

use rcgen::ExtendedKeyUsagePurpose::{ClientAuth, ServerAuth};
use rcgen::{BasicConstraints, CertificateParams, IsCa, Issuer, KeyPair, date_time_ymd};
use rustls::{ClientConnection, Connection, NamedGroup, ServerConfig, ServerConnection};
use sluice_access::test_certificates::TestCertificates;
use sluice_access::tls::{NodeTls, TlsFiles};
use sluice_client::certificates::{client_config, read_authorities};

/// Runs a handshake in memory. The client trusts the authority of `client`. Returns whether the
/// server has received a certificate.
pub(crate) fn handshake(
    client: &TestCertificates,
    server: Arc<ServerConfig>,
    host: &str,
) -> Result<bool, rustls::Error> {
    let config = NodeTls::load(&client.node_files()).unwrap().mutual.unwrap().client;
    let mut client = ClientConnection::new(config, host.to_owned().try_into().unwrap())?.into();
    let mut server = ServerConnection::new(server)?.into();
    for _ in 0..3 {
        transfer(&mut client, &mut server)?;
        transfer(&mut server, &mut client)?;
    }
    assert!(!client.is_handshaking() && !server.is_handshaking());
    Ok(server.peer_certificates().is_some())
}

fn transfer(from: &mut Connection, to: &mut Connection) -> Result<(), rustls::Error> {
    let mut bytes = Vec::new();
    while from.wants_write() {
        from.write_tls(&mut bytes).unwrap();
    }
    let mut rest = &bytes[..];
    while !rest.is_empty() {
        to.read_tls(&mut rest).unwrap();
        to.process_new_packets()?;
    }
    Ok(())
}

fn create(hosts: &[&str]) -> (TestCertificates, tempfile::TempDir) {
    let directory = tempfile::tempdir().unwrap();
    let hosts: Vec<String> = hosts.iter().map(ToString::to_string).collect();
    (TestCertificates::create(directory.path(), &hosts).unwrap(), directory)
}

#[test]
fn a_test_certificate_is_valid_for_loopback_and_the_given_hosts() {
    let (certificates, _directory) = create(&["db1.example", "10.0.0.1"]);
    let server = NodeTls::load(&certificates.node_files()).unwrap().server;
    let is_valid = |host| handshake(&certificates, Arc::clone(&server), host).is_ok();
    assert_eq!(
        ["localhost", "127.0.0.1", "::1", "db1.example", "10.0.0.1"].map(is_valid),
        [true; 5]
    );
    assert_eq!(["db2.example", "10.0.0.2"].map(is_valid), [false; 2]);
    assert_eq!(fs::metadata(&certificates.key).unwrap().permissions().mode() & 0o077, 0);
}

/// Like a browser, the client knows P-384, and its hello has only a key for X25519.
#[test]
fn a_handshake_needs_no_second_hello() {
    let (certificates, _directory) = create(&[]);
    let config = client_config(read_authorities(&certificates.ca).unwrap(), None).unwrap();
    assert!(config.crypto_provider().kx_groups.iter().any(|it| it.name() == NamedGroup::secp384r1));
    let client = ClientConnection::new(config.into(), "localhost".try_into().unwrap());
    let server = ServerConnection::new(NodeTls::load(&certificates.node_files()).unwrap().server);
    let (mut client, mut server) = (client.unwrap().into(), server.unwrap().into());
    transfer(&mut client, &mut server).unwrap();
    transfer(&mut server, &mut client).unwrap();
    assert!(!client.is_handshaking());
    assert_eq!(client.negotiated_key_exchange_group().unwrap().name(), NamedGroup::X25519);
}

#[test]
fn nodes_accept_only_certificates_of_their_authority() {
    let ((ours, _first), (theirs, _second)) = (create(&[]), create(&[]));
    let server = NodeTls::load(&ours.node_files()).unwrap().mutual.unwrap().server;
    assert_eq!(handshake(&ours, Arc::clone(&server), "localhost"), Ok(true));
    let stranger = TestCertificates { ca: ours.ca.clone(), ..theirs.clone() };
    for client in [theirs, stranger] {
        let result = handshake(&client, Arc::clone(&server), "localhost");
        assert!(matches!(result, Err(rustls::Error::InvalidCertificate(_))), "{result:?}");
    }
}

#[test]
fn existing_files_and_invalid_hosts_are_rejected() {
    let (certificates, directory) = create(&[]);
    let key = fs::read(&certificates.key).unwrap();
    let again = TestCertificates::create(directory.path(), &[]);
    assert_eq!(again.unwrap_err().kind(), ErrorKind::AlreadyExists);
    assert_eq!(fs::read(&certificates.key).unwrap(), key);
    for host in ["db1:7400", "a b", "", "[::1]"] {
        let created = TestCertificates::create(&directory.path().join("new"), &[host.to_owned()]);
        assert_eq!(created.unwrap_err().kind(), ErrorKind::InvalidInput, "{host}");
    }
}

#[test]
fn an_error_names_the_file_and_never_quotes_it() {
    let ((ours, directory), (theirs, _second)) = (create(&[]), create(&[]));
    let [missing, one_line] = ["missing", "one-line"].map(|name| directory.path().join(name));
    // This happens when a template writes the line breaks of a secret as text.
    fs::write(&one_line, fs::read_to_string(&ours.key).unwrap().trim().replace('\n', "\\n"))
        .unwrap();
    let files = || ours.node_files();
    let rows = [
        (TlsFiles { key: theirs.key.clone(), ..files() }, &theirs.key, "it is not a key for"),
        (TlsFiles { key: missing.clone(), ..files() }, &missing, "No such file"),
        (TlsFiles { key: ours.ca.clone(), ..files() }, &ours.ca, "no valid private key"),
        (TlsFiles { key: one_line.clone(), ..files() }, &one_line, "no valid private key"),
        (TlsFiles { certificate: one_line.clone(), ..files() }, &one_line, "no valid certificate"),
        (TlsFiles { ca: Some(theirs.key.clone()), ..files() }, &theirs.key, "no valid certificate"),
    ];
    for (files, path, expected) in rows {
        let error = NodeTls::load(&files).unwrap_err();
        assert!(error.path == *path && error.why.contains(expected), "{error}");
    }
}

#[test]
fn a_node_finds_the_problems_of_its_own_certificate() {
    let (files, _directory) = create(&[]);
    let (ca_key, key) = (KeyPair::generate().unwrap(), KeyPair::generate().unwrap());
    let mut ca = CertificateParams::default();
    ca.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    let ca_text = ca.self_signed(&ca_key).unwrap().pem();
    let issuer = Issuer::new(ca, ca_key);
    fs::write(&files.key, key.serialize_pem()).unwrap();
    let problems = |usages: &[_], last_year, host: &str| {
        let mut node = CertificateParams::new(["db1".to_owned()]).unwrap();
        (node.extended_key_usages, node.not_after) =
            (usages.to_vec(), date_time_ymd(last_year, 1, 1));
        fs::write(&files.certificate, node.signed_by(&key, &issuer).unwrap().pem()).unwrap();
        NodeTls::load(&files.node_files()).unwrap().check_own_certificate(&[host.to_owned()])
    };
    let both = [ServerAuth, ClientAuth];
    let foreign = problems(&both, 4000, "db1");
    fs::write(&files.ca, ca_text).unwrap();
    assert_eq!(problems(&both, 4000, "db1"), [""; 0]);
    for (problems, expected) in [
        (foreign, "no authority in tls.ca"),
        (problems(&both, 2001, "db1"), "has expired"),
        (problems(&[ServerAuth], 4000, "db1"), "usage clientAuth"),
        (problems(&[ClientAuth], 4000, "db1"), "usage serverAuth"),
        (problems(&both, 4000, "db2"), "host db2"),
    ] {
        assert!(problems.len() == 1 && problems[0].contains(expected), "{problems:?}");
    }
}
