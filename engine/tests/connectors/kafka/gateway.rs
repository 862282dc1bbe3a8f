//! The front of one Kafka broker. It adds TLS and SASL, and holds back requests or responses.
//!
//! It is the other end of the client's handshake and login, so it is a server of its own, and not a
//! hook of the test kit's proxy.

use std::io::{self, Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use base64::prelude::{BASE64_STANDARD as BASE64, Engine};
use ring::{digest, hmac, pbkdf2};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::server::WebPkiClientVerifier;
use rustls::{ServerConfig, ServerConnection, StreamOwned};
use sluice_access::test_certificates::TestCertificates;
use sluice_access::tls::provider;
use sluice_client::certificates::read_authorities;
use sluice_testkit::{Acceptor, PASSWORD, fixed_address};

use super::wire::{KafkaExchange, read_frame, write_frame};

pub(super) const USER: &str = "shop";

#[derive(Default)]
pub(super) struct GatewayRules {
    /// `127.0.0.1:PORT`, exactly as the broker advertises itself.
    pub(super) broker: String,
    pub(super) tls: Option<Arc<ServerConfig>>,
    pub(super) mechanism: Option<&'static str>,
    pub(super) is_paused: bool,
    /// Holds back the next request with this key, or with `true` its response.
    pub(super) trap: Option<(i16, bool)>,
    /// The trap sets it. Clearing it lets the frame pass.
    pub(super) is_holding: bool,
}

pub(super) struct KafkaGateway {
    pub(super) address: SocketAddr,
    rules: Arc<Mutex<GatewayRules>>,
    listener: Option<Acceptor>,
}

impl KafkaGateway {
    pub(super) fn start(broker: String) -> Self {
        let rules = Arc::new(Mutex::new(GatewayRules { broker, ..GatewayRules::default() }));
        let mut gateway = Self { address: fixed_address(), rules, listener: None };
        gateway.open();
        gateway
    }

    pub(super) fn rules(&self) -> MutexGuard<'_, GatewayRules> {
        self.rules.lock().unwrap()
    }

    pub(super) fn open(&mut self) {
        let (rules, port) = (self.rules.clone(), self.address.port());
        let serve = move |mut stream: &TcpStream| {
            let Some(tls) = rules.lock().unwrap().tls.clone() else {
                return forward(&mut stream, &rules, port);
            };
            let mut secured = StreamOwned::new(ServerConnection::new(tls).unwrap(), stream);
            let _ = forward(&mut secured, &rules, port);
            // Closing with unread bytes would reset the connection and lose the TLS alert.
            stream.shutdown(std::net::Shutdown::Write)?;
            io::copy(&mut stream, &mut io::sink()).map(drop)
        };
        self.listener = Some(Acceptor::start(self.address, serve));
    }

    pub(super) fn close(&mut self) {
        self.listener = None;
    }

    pub(super) fn require_tls(&self, files: &TestCertificates, is_mutual: bool) {
        let verifier = if is_mutual {
            let authorities = read_authorities(&files.ca).unwrap();
            WebPkiClientVerifier::builder_with_provider(authorities.into(), provider())
                .build()
                .unwrap()
        } else {
            WebPkiClientVerifier::no_client_auth()
        };
        let chain = vec![CertificateDer::from_pem_file(&files.certificate).unwrap()];
        let key = PrivateKeyDer::from_pem_file(&files.key).unwrap();
        let builder = ServerConfig::builder_with_provider(provider());
        let builder = builder
            .with_safe_default_protocol_versions()
            .unwrap()
            .with_client_cert_verifier(verifier);
        self.rules().tls = Some(builder.with_single_cert(chain, key).unwrap().into());
    }
}

fn forward(
    client: &mut (impl Read + Write),
    rules: &Mutex<GatewayRules>,
    port: u16,
) -> io::Result<()> {
    let mut broker = TcpStream::connect(&rules.lock().unwrap().broker)?;
    broker.set_nodelay(true)?;
    let advertise = |port: u16| [&b"127.0.0.1\0\0"[..], &port.to_be_bytes()].concat();
    let (theirs, ours) = (advertise(broker.peer_addr()?.port()), advertise(port));
    let mut missing_login = rules.lock().unwrap().mechanism;
    loop {
        let request = read_frame(client)?;
        let mut call = KafkaExchange::new(&request);
        match (call.key, missing_login) {
            // Only ApiVersions and SaslHandshake may come before the login.
            (18, _) | (_, None) => {}
            (17, Some(mechanism)) => {
                let error = if call.text() == mechanism { 0 } else { 33 };
                write_frame(client, &call.put("24", &[error, 1]).put_text(mechanism).output)?;
                log_in(client, mechanism)?;
                missing_login = None;
                continue;
            }
            _ => return Ok(()),
        }
        hold_back(rules, (call.key, false));
        write_frame(&mut broker, &request)?;
        let mut response = read_frame(&mut broker)?;
        // Metadata, FindCoordinator and newer errors of Produce name the broker.
        if matches!(call.key, 0 | 3 | 10)
            && let Some(at) = response.windows(theirs.len()).position(|bytes| bytes == theirs)
        {
            response[at..at + ours.len()].copy_from_slice(&ours);
        }
        hold_back(rules, (call.key, true));
        write_frame(client, &response)?;
    }
}

fn hold_back(rules: &Mutex<GatewayRules>, step: (i16, bool)) {
    let mut now = rules.lock().unwrap();
    let is_trapped = now.trap.take_if(|trap| *trap == step).is_some();
    now.is_holding |= is_trapped;
    while now.is_paused || is_trapped && now.is_holding {
        drop(now);
        std::thread::sleep(Duration::from_millis(5));
        now = rules.lock().unwrap();
    }
}

/// The server's side of RFC 4616 and RFC 5802.
fn log_in(client: &mut (impl Read + Write), mechanism: &str) -> io::Result<()> {
    let mut step = |answer: &mut dyn FnMut(&str) -> Option<String>| {
        let request = read_frame(client)?;
        let mut call = KafkaExchange::new(&request);
        let answer = answer(str::from_utf8(call.bytes()).unwrap());
        match &answer {
            Some(text) => call.put("22", &[0, -1]).put_bytes(text.as_bytes()),
            None => call.put("2", &[58]).put_text("Invalid username or password").put_bytes(&[]),
        }
        if request[3] > 0 {
            // From version 1 on, the lifetime of the session follows.
            call.put("8", &[0]);
        }
        write_frame(client, &call.output)?;
        answer.map(drop).ok_or(io::Error::from(io::ErrorKind::PermissionDenied))
    };
    let (signing, deriving) = match mechanism {
        "SCRAM-SHA-256" => (hmac::HMAC_SHA256, pbkdf2::PBKDF2_HMAC_SHA256),
        "SCRAM-SHA-512" => (hmac::HMAC_SHA512, pbkdf2::PBKDF2_HMAC_SHA512),
        _ => return step(&mut |text| (text == format!("\0{USER}\0{PASSWORD}")).then(String::new)),
    };
    let mut transcript = String::new();
    step(&mut |first| {
        let nonce = first.strip_prefix(&format!("n,,n={USER},r="))?;
        let challenge = format!("r={nonce}gateway,s={},i=4096", BASE64.encode("salt"));
        transcript = format!("{},{challenge},", &first[3..]);
        Some(challenge)
    })?;
    let mut salted = vec![0; signing.digest_algorithm().output_len()];
    pbkdf2::derive(deriving, 4096.try_into().unwrap(), b"salt", PASSWORD.as_bytes(), &mut salted);
    let sign = |key: &[u8], text: &str| {
        hmac::sign(&hmac::Key::new(signing, key), text.as_bytes()).as_ref().to_vec()
    };
    step(&mut |last| {
        let (rest, proof) = last.split_once(",p=")?;
        transcript += rest;
        let key = sign(&salted, "Client Key");
        let signature =
            sign(digest::digest(signing.digest_algorithm(), &key).as_ref(), &transcript);
        let expected: Vec<u8> = key.iter().zip(signature).map(|(a, b)| a ^ b).collect();
        let verifier = BASE64.encode(sign(&sign(&salted, "Server Key"), &transcript));
        (proof == BASE64.encode(expected)).then(|| format!("v={verifier}"))
    })
}
