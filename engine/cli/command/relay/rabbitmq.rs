//! The flags of `sluice relay --rabbitmq`. They exist also without the feature `rabbitmq`.

use std::path::PathBuf;

use clap::{Args, ValueHint};
#[cfg(feature = "rabbitmq")]
use sluice_relay::rabbitmq::{RabbitmqDestination, RabbitmqTarget};
#[cfg(feature = "rabbitmq")]
use sluice_relay::{SettingError, TargetSyntaxError};

#[derive(Debug, Args)]
#[group(requires = "rabbitmq")]
pub(super) struct RabbitmqArgs {
    /// Publish to these RabbitMQ servers, such as amqps://user:password@a,b,c/vhost
    #[arg(long, value_name = "URL", env = "SLUICE_RABBITMQ", hide_env_values = true)]
    pub(super) rabbitmq: Option<String>,
    /// Publish to this exchange of RabbitMQ. A missing one is created as a topic exchange
    #[arg(long, value_name = "NAME", default_value = "sluice")]
    exchange: String,
    /// Bind this queue to all messages of the exchange. A missing one is created as a quorum queue
    #[arg(long, value_name = "NAME")]
    queue: Option<String>,
    /// Read the password for RabbitMQ from this file
    #[arg(long, value_name = "FILE", value_hint = ValueHint::FilePath)]
    rabbitmq_password_file: Option<PathBuf>,
    /// Trust only the certificate authorities in this file for RabbitMQ [default: those of the
    /// operating system]
    #[arg(long, value_name = "FILE", value_hint = ValueHint::FilePath)]
    rabbitmq_trust: Option<PathBuf>,
    /// Send the client certificate in this file to RabbitMQ
    #[arg(long, value_name = "FILE", value_hint = ValueHint::FilePath, requires = "rabbitmq_key")]
    rabbitmq_certificate: Option<PathBuf>,
    /// File with the private key of --rabbitmq-certificate
    #[arg(
        long,
        value_name = "FILE",
        value_hint = ValueHint::FilePath,
        requires = "rabbitmq_certificate"
    )]
    rabbitmq_key: Option<PathBuf>,
}

#[cfg(feature = "rabbitmq")]
impl RabbitmqArgs {
    pub(super) fn files(&self) -> [&Option<PathBuf>; 4] {
        [
            &self.rabbitmq_password_file,
            &self.rabbitmq_trust,
            &self.rabbitmq_certificate,
            &self.rabbitmq_key,
        ]
    }

    pub(super) fn target(&self, address: &str) -> Result<RabbitmqTarget, TargetSyntaxError> {
        let files = [&self.rabbitmq_trust, &self.rabbitmq_certificate, &self.rabbitmq_key];
        let target = RabbitmqTarget::parse(address)?.tls(super::webhook::tls_files(files))?;
        match &self.rabbitmq_password_file {
            Some(path) => target.password_file(path),
            None => Ok(target),
        }
    }

    pub(super) fn destination(
        &self,
        target: RabbitmqTarget,
        source: String,
    ) -> Result<RabbitmqDestination, SettingError> {
        let rabbitmq = RabbitmqDestination::new(target, source)?.exchange(&self.exchange)?;
        match &self.queue {
            Some(name) => rabbitmq.queue(name),
            None => Ok(rabbitmq),
        }
    }
}
