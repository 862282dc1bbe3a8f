//! The flags of `sluice relay --kafka`. They exist also without the feature `kafka`.

use std::path::PathBuf;

use clap::{Args, ValueEnum, ValueHint};
#[cfg(feature = "kafka")]
use sluice_relay::kafka::{KafkaTarget, SaslMechanism};

#[cfg(feature = "kafka")]
use crate::command::output::{CommandError, Exit};

#[derive(Debug, Args)]
#[group(requires = "kafka")]
pub(super) struct KafkaArgs {
    /// Publish to these Kafka brokers, such as a:9092,b:9092 or tls://user:password@a:9093
    #[arg(long, value_name = "HOST:PORT,…", env = "SLUICE_KAFKA", hide_env_values = true)]
    pub(super) kafka: Option<String>,
    /// Log in to Kafka in this way [default: plain with TLS, else scram-sha-512]
    #[arg(long, value_name = "MECHANISM", value_enum, ignore_case = true)]
    kafka_sasl: Option<SaslArg>,
    /// Read the password for Kafka from this file
    #[arg(long, value_name = "FILE", value_hint = ValueHint::FilePath)]
    kafka_password_file: Option<PathBuf>,
    /// Use TLS to Kafka, and trust only the certificate authorities in this file [default: those of
    /// the operating system]
    #[arg(long, value_name = "FILE", value_hint = ValueHint::FilePath)]
    kafka_trust: Option<PathBuf>,
    /// Use TLS to Kafka, and send the client certificate in this file
    #[arg(long, value_name = "FILE", value_hint = ValueHint::FilePath, requires = "kafka_key")]
    kafka_certificate: Option<PathBuf>,
    /// File with the private key of --kafka-certificate
    #[arg(
        long,
        value_name = "FILE",
        value_hint = ValueHint::FilePath,
        requires = "kafka_certificate"
    )]
    kafka_key: Option<PathBuf>,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
enum SaslArg {
    Plain,
    #[value(name = "scram-sha-256")]
    ScramSha256,
    #[value(name = "scram-sha-512")]
    ScramSha512,
}

#[cfg(feature = "kafka")]
impl KafkaArgs {
    pub(super) fn files(&self) -> [&Option<PathBuf>; 4] {
        [&self.kafka_password_file, &self.kafka_trust, &self.kafka_certificate, &self.kafka_key]
    }

    pub(super) fn target(&self, address: &str) -> Result<KafkaTarget, CommandError> {
        let mut target = KafkaTarget::parse(address)
            .map_err(|error| CommandError::new(Exit::Usage, "usage", error.to_string()))?;
        if let Some(path) = &self.kafka_password_file {
            target = target.password_file(path);
        }
        if let Some(path) = &self.kafka_trust {
            target = target.trust(path);
        }
        if let (Some(certificate), Some(key)) = (&self.kafka_certificate, &self.kafka_key) {
            target = target.client_certificate(certificate, key);
        }
        Ok(match self.kafka_sasl {
            None => target,
            Some(SaslArg::Plain) => target.sasl(SaslMechanism::Plain),
            Some(SaslArg::ScramSha256) => target.sasl(SaslMechanism::ScramSha256),
            Some(SaslArg::ScramSha512) => target.sasl(SaslMechanism::ScramSha512),
        })
    }
}
