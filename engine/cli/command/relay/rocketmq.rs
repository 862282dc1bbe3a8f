//! The flags of `sluice relay --rocketmq`.

use std::path::PathBuf;

use clap::{Args, ValueHint};
use sluice_relay::rocketmq::{RocketmqDestination, RocketmqTarget};
use sluice_relay::{SettingError, TargetSyntaxError};

#[derive(Debug, Args)]
#[group(requires = "rocketmq")]
pub(super) struct RocketmqArgs {
    /// Publish to the RocketMQ with these name servers, such as a:9876,b:9876 or
    /// tls://user:password@a:9876
    #[arg(long, value_name = "HOST:PORT,…", env = "SLUICE_ROCKETMQ", hide_env_values = true)]
    pub(super) rocketmq: Option<String>,
    /// Use the RocketMQ brokers with this brokerName, if the topic is on several groups
    #[arg(long, value_name = "NAME")]
    rocketmq_broker: Option<String>,
    /// Name this instance of a hosted RocketMQ in each request (namespaceV2 in the Java client)
    #[arg(long, value_name = "NAME")]
    rocketmq_namespace: Option<String>,
    /// Read the password (the secret key) for RocketMQ from this file
    #[arg(long, value_name = "FILE", value_hint = ValueHint::FilePath)]
    rocketmq_password_file: Option<PathBuf>,
    /// Trust only the certificate authorities in this file for RocketMQ [default: those of the
    /// operating system]
    #[arg(long, value_name = "FILE", value_hint = ValueHint::FilePath)]
    rocketmq_trust: Option<PathBuf>,
    /// Send the client certificate in this file to RocketMQ
    #[arg(long, value_name = "FILE", value_hint = ValueHint::FilePath, requires = "rocketmq_key")]
    rocketmq_certificate: Option<PathBuf>,
    /// File with the private key of --rocketmq-certificate
    #[arg(
        long,
        value_name = "FILE",
        value_hint = ValueHint::FilePath,
        requires = "rocketmq_certificate"
    )]
    rocketmq_key: Option<PathBuf>,
}

impl RocketmqArgs {
    pub(super) fn files(&self) -> [&Option<PathBuf>; 4] {
        [
            &self.rocketmq_password_file,
            &self.rocketmq_trust,
            &self.rocketmq_certificate,
            &self.rocketmq_key,
        ]
    }

    pub(super) fn target(&self, address: &str) -> Result<RocketmqTarget, TargetSyntaxError> {
        let files = [&self.rocketmq_trust, &self.rocketmq_certificate, &self.rocketmq_key];
        let mut target = RocketmqTarget::parse(address)?.tls(super::webhook::tls_files(files))?;
        if let Some(name) = &self.rocketmq_namespace {
            target = target.namespace(name)?;
        }
        match &self.rocketmq_password_file {
            Some(path) => target.password_file(path),
            None => Ok(target),
        }
    }

    pub(super) fn destination(
        &self,
        target: RocketmqTarget,
        source: String,
        topic: &str,
    ) -> Result<RocketmqDestination, SettingError> {
        let rocketmq = RocketmqDestination::new(target, source)?.topic(topic)?;
        Ok(match &self.rocketmq_broker {
            Some(name) => rocketmq.broker_group(name),
            None => rocketmq,
        })
    }
}
