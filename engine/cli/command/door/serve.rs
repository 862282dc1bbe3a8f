//! `sluice door` without a subcommand: starts a door, and stops it after a signal.

use std::fs::File;
use std::io;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::{Args, value_parser};
use sd_notify::NotifyState;
use serde_json::json;
use sluice_access::tls::TlsFiles;
use sluice_client::{Client, RateLimit};
use sluice_door::{
    CaptchaService, CaptchaSettings, Colour, DoorHealth, DoorSettings, HostName, LimitSettings,
    LoginSettings, PageSettings, PathPattern, RunningDoor, ShopCondition, ShopHealthCheck, SiteUrl,
    TrustedProxy,
};
use sluice_input::parse_rate;
use sluice_server::metrics::services::{ServiceKind, ServiceReport, ServiceState, ServiceSymptom};

use crate::command::cluster::health_reports::{report_during, report_end};
use crate::command::cluster::serve::{log_to_stderr, notify_systemd};
use crate::command::connector::parse_listen;
use crate::command::credentials::CredentialArgs;
use crate::command::input::arguments::{parse_quantity, parse_sale};
use crate::command::input::file::{read_secret_text, usage_error};
use crate::command::input::signals::{stop_signal, survive_hangups};
use crate::command::input::time::parse_duration;
use crate::command::output::{CommandError, Exit, printer};
use crate::command::server_client::new_runtime;

/// A shorter secret could be guessed from one token. RFC 7518 asks for as much.
const LOGIN_SECRET_LEN_MIN: usize = 32;

#[derive(Debug, Args)]
pub(super) struct DoorServeArgs {
    /// Admit visitors through the waiting room of this drop
    #[arg(long = "drop", value_name = "DROP")]
    #[arg(required_unless_present = "rules", value_parser = parse_sale)]
    sale: Option<String>,
    /// Require a turn for this path and all below it. Repeat it for more
    #[arg(long, value_name = "PATH", required_unless_present = "rules")]
    protect: Vec<PathPattern>,
    /// Pass this path on without any check, such as a payment callback
    #[arg(long, value_name = "PATH")]
    bypass: Vec<PathPattern>,
    /// Let everybody use this part of a protected path, within the limits
    #[arg(long, value_name = "PATH")]
    open: Vec<PathPattern>,
    /// Serve several drops by the rules in this file. The door notices changes
    #[arg(long, value_name = "FILE", conflicts_with_all = ["sale", "protect", "bypass", "open"])]
    rules: Option<PathBuf>,
    /// Share the cookies among the hosts of this domain, such as shop.example
    #[arg(long, value_name = "DOMAIN", value_parser = HostName::parse_domain)]
    cookie_domain: Option<HostName>,
    /// Let pages of this origin read refusals, and return visitors to it. Repeat it for more
    #[arg(long, value_name = "ORIGIN", value_parser = SiteUrl::parse_origin)]
    storefront: Vec<SiteUrl>,
    /// Pass requests on to this shop. Leave it out behind a gateway that does so
    #[arg(long, value_name = "URL")]
    upstream: Option<SiteUrl>,
    /// Trust the certificate authorities in this file for the shop
    #[arg(long, value_name = "FILE", requires = "upstream")]
    upstream_trust: Option<PathBuf>,
    /// Pause the rooms while this address of the shop fails [default: / of --upstream]
    #[arg(long, value_name = "PATH|URL|off")]
    shop_health: Option<ShopHealthCheck>,
    /// Accept visitors on this address
    #[arg(long, value_name = "HOST:PORT", default_value = "127.0.0.1:7280", value_parser = parse_listen)]
    listen: SocketAddr,
    /// Believe the X-Forwarded headers of this address or network. Repeat it for more
    #[arg(long, value_name = "NETWORK", value_delimiter = ',')]
    trusted_proxy: Vec<TrustedProxy>,
    /// Serve HTTPS with this certificate chain. The door notices a new one
    #[arg(long, value_name = "FILE", requires = "tls_key")]
    tls_certificate: Option<PathBuf>,
    /// Read the private key of the certificate from this file
    #[arg(long, value_name = "FILE", requires = "tls_certificate")]
    tls_key: Option<PathBuf>,
    /// Redirect HTTP to HTTPS on this address, such as 0.0.0.0:80
    #[arg(long, value_name = "HOST:PORT", requires = "tls_certificate", value_parser = parse_listen)]
    http_listen: Option<SocketAddr>,
    /// Pass ACME challenges from that address on to these programs, such as certbot
    #[arg(long, value_name = "URL,…", env = "SLUICE_ACME_CLIENTS", hide_env_values = true)]
    #[arg(value_delimiter = ',')]
    acme_client: Vec<SiteUrl>,
    /// Let each ticket allow up to this many units [default: what the visitor chooses, within
    /// the limit of the drop]
    #[arg(long, value_name = "UNITS", value_parser = parse_quantity)]
    units: Option<u32>,
    /// Let a buyer stay this long after the last hold or seat could have ended
    #[arg(long, value_name = "TIME", default_value = "1h", value_parser = parse_duration)]
    stay: Duration,
    /// After SIGTERM, go on accepting for this time, until load balancers have noticed
    #[arg(long, value_name = "TIME", value_parser = parse_duration)]
    drain_delay: Option<Duration>,
    /// Then give the responses in progress this long to end
    #[arg(long, value_name = "TIME", default_value = "20s", value_parser = parse_duration)]
    stop_timeout: Duration,
    /// Serve /metrics for Prometheus on this address, such as 127.0.0.1:7281
    #[arg(long, value_name = "HOST:PORT", value_parser = parse_listen)]
    metrics_listen: Option<SocketAddr>,
    /// Answer requests on this many threads [default: one for each core]
    #[arg(long, value_name = "N", value_parser = value_parser!(u16).range(1..=1024))]
    threads: Option<u16>,
    /// Client ports of the servers, such as 10.0.0.1:7400,10.0.0.2:7400
    #[arg(long, value_name = "HOST:PORT,…", env = "SLUICE_SERVER", hide_env_values = true)]
    #[arg(default_value = "127.0.0.1:7400")]
    server: String,
    #[command(flatten)]
    credentials: CredentialArgs,
    /// Print JSON instead of text
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    limits: DoorLimitArgs,
    #[command(flatten)]
    proofs: DoorProofArgs,
    #[command(flatten)]
    page: DoorPageArgs,
}

#[derive(Debug, Args)]
#[command(next_help_heading = "Limits of all doors together")]
struct DoorLimitArgs {
    /// Limit the requests to the shop to about this rate, such as 200/s [default: none]
    #[arg(long, value_name = "RATE", value_parser = parse_rate)]
    shop_rate: Option<RateLimit>,
    /// Limit each visitor with a place or a turn [default: "10/s, burst 1000"]
    #[arg(long, value_name = "RATE", value_parser = parse_rate)]
    visitor_rate: Option<RateLimit>,
    /// Limit the other requests of each address [default: "50/s, burst 1000"]
    #[arg(long, value_name = "RATE", value_parser = parse_rate)]
    address_rate: Option<RateLimit>,
    /// Limit the joins of each address [default: "2/s, burst 500"]
    #[arg(long, value_name = "RATE", value_parser = parse_rate)]
    join_rate: Option<RateLimit>,
    /// Make a join cost this many hashes, and up to 64 times more [default: 50000]
    #[arg(long, value_name = "N", value_parser = value_parser!(u32).range(1..=10_000_000))]
    work: Option<u32>,
}

#[derive(Debug, Args)]
#[command(next_help_heading = "Logins and captchas")]
struct DoorProofArgs {
    /// Accept logins that the shop signs with the secret in this file
    #[arg(long, value_name = "FILE")]
    login_secret_file: Option<PathBuf>,
    /// Require a login, and send visitors to this page for it
    #[arg(long, value_name = "URL", requires = "login_secret_file", value_parser = parse_page)]
    login_page: Option<String>,
    /// Require the login only if the drop does, or an address has no lot left
    #[arg(long, requires = "login_page")]
    login_if_needed: bool,
    /// Accept logins with this `aud` in all rooms, beside those that name the drop
    #[arg(long, value_name = "NAME", requires = "login_secret_file")]
    login_audience: Option<String>,
    /// Require a captcha of turnstile, hcaptcha or recaptcha
    #[arg(long, value_name = "SERVICE", value_parser = parse_captcha)]
    #[arg(requires_all = ["captcha_site_key", "captcha_secret_file"])]
    captcha: Option<CaptchaService>,
    /// Require the captcha only if the drop does, or an address has no lot left
    #[arg(long, requires = "captcha")]
    captcha_if_needed: bool,
    /// Show the captcha of this site key
    #[arg(long, value_name = "KEY", requires = "captcha")]
    captcha_site_key: Option<String>,
    /// Read the secret key of the captcha from this file
    #[arg(long, value_name = "FILE", requires = "captcha")]
    captcha_secret_file: Option<PathBuf>,
    /// Use another site of the service, such as https://www.recaptcha.net
    #[arg(long, value_name = "URL", requires = "captcha")]
    captcha_url: Option<SiteUrl>,
}

#[derive(Debug, Args)]
#[command(next_help_heading = "The waiting page")]
struct DoorPageArgs {
    /// Show this name of the shop or the drop
    #[arg(long, value_name = "TEXT")]
    title: Option<String>,
    /// Show this image: SVG, PNG, JPEG, GIF or WebP
    #[arg(long, value_name = "FILE")]
    logo: Option<PathBuf>,
    /// Use this colour, such as '#0d5f50'
    #[arg(long, value_name = "HEX", alias = "color")]
    colour: Option<Colour>,
    /// Put the room into this HTML page, in place of {{room}}
    #[arg(long, value_name = "FILE")]
    template: Option<PathBuf>,
    /// Add or change the texts of a language, such as de.json. Repeat it for more
    #[arg(long, value_name = "FILE")]
    language_file: Vec<PathBuf>,
    /// Let visitors choose the product for which they wait, as they can anyway in a drop with 2
    /// to 40 products
    #[arg(long)]
    offer_products: bool,
}

impl DoorServeArgs {
    pub(super) fn run(&self) -> Exit {
        log_to_stderr("info");
        // As for `serve`, standard output has only the addresses.
        self.serve().unwrap_or_else(|error| printer::print_result(Err(error), false))
    }

    pub(super) fn check(&self) -> Result<(), CommandError> {
        // Nothing drives this runtime, so the client never connects.
        let runtime = new_runtime()?;
        let _context = runtime.enter();
        Ok(RunningDoor::check(self.settings()?, self.client()?)?)
    }

    fn serve(&self) -> Result<Exit, CommandError> {
        let settings = self.settings()?;
        let internal = |error: io::Error| {
            CommandError::new(Exit::Internal, "internal", format!("cannot start: {error}"))
        };
        // Each visitor needs a file. After a failure, the door reports when it lacks one.
        sluice_os::raise_open_files_limit(u64::MAX);
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
        let runtime = runtime.and_then(survive_hangups).map_err(internal)?;
        let result = runtime.block_on(async {
            let stop = stop_signal().map_err(internal)?;
            self.serve_until(stop, settings).await
        });
        // A lookup of a host name may still block a thread.
        runtime.shutdown_background();
        result
    }

    async fn serve_until(
        &self,
        stop: impl Future<Output = ()>,
        settings: DoorSettings,
    ) -> Result<Exit, CommandError> {
        let client = self.client()?;
        let mut report = ServiceReport::starting(ServiceKind::Door, "");
        report.id.port = self.listen.port();
        let door = match RunningDoor::start(settings, &client).await {
            Ok(door) => door,
            Err(error) => {
                report_end(&client, vec![report], ServiceState::Failed).await;
                return Err(error.into());
            }
        };
        report.id.port = door.address.port();
        self.announce(&door);
        let read_health = door.health_reader();
        let serving = async {
            stop.await;
            tracing::info!("stopping: finishing the requests in flight");
            notify_systemd(NotifyState::Stopping);
            door.stop(self.drain_delay.unwrap_or_default(), self.stop_timeout).await;
            Ok(Exit::Done)
        };
        report_during(&client, &|| vec![with_health(report.clone(), read_health())], serving).await
    }

    /// It connects in the background, so that the shop's other paths work without the cluster.
    fn client(&self) -> Result<Client, CommandError> {
        let mut builder = Client::builder().name("sluice-door").token(self.credentials.token()?);
        if let Some(tls) = self.credentials.tls()? {
            builder = builder.tls(tls);
        }
        let connector = builder.tcp_connector(&self.server)?;
        Ok(builder.start_over(connector, &self.server)?)
    }

    fn settings(&self) -> Result<DoorSettings, CommandError> {
        if self.upstream.is_none() && self.trusted_proxy.is_empty() {
            return Err(usage_error(
                "name the shop with --upstream, or the gateway that asks the door with \
                 --trusted-proxy",
            ));
        }
        let sale = self.sale.as_deref().unwrap_or_default();
        let defaults = DoorSettings::new(sale, self.listen);
        let tls = self.tls_certificate.clone().zip(self.tls_key.clone());
        Ok(DoorSettings {
            metrics_listen: self.metrics_listen,
            tls: tls.map(|(certificate, key)| TlsFiles { certificate, key, ca: None }),
            http_listen: self.http_listen,
            acme_clients: self.acme_client.clone(),
            threads: self.threads.map_or(defaults.threads, usize::from),
            upstream: self.upstream.clone(),
            upstream_trust: self.upstream_trust.clone(),
            shop_health: self.shop_health.clone().unwrap_or_default(),
            protect: self.protect.clone(),
            bypass: self.bypass.clone(),
            open: self.open.clone(),
            rules_file: self.rules.clone(),
            cookie_domain: self.cookie_domain.clone(),
            storefronts: self.storefront.clone(),
            trusted_proxies: self.trusted_proxy.clone(),
            units: self.units,
            offers_products: self.page.offer_products.then_some(true),
            stay: self.stay,
            limits: self.limits.settings(),
            login: self.proofs.login()?,
            login_audience: self.proofs.login_audience.clone(),
            captcha: self.proofs.captcha()?,
            logs_in_if_needed: self.proofs.login_if_needed,
            shows_captcha_if_needed: self.proofs.captcha_if_needed,
            page: self.page.settings(),
            ..defaults
        })
    }

    fn announce(&self, door: &RunningDoor) {
        let secure = if self.tls_certificate.is_some() { "s" } else { "" };
        let url = format!("http{secure}://{}", door.address);
        let metrics = door.metrics_address.map(|address| format!("http://{address}/metrics"));
        let http = door.http_address.map(|address| format!("http://{address}"));
        let text = if self.json {
            format!("{}\n", json!({ "url": url, "metrics": metrics, "http": http }))
        } else {
            format!("sluice {} is a door at {url}\n", env!("CARGO_PKG_VERSION"))
        };
        printer::print(&text, Exit::Done);
        notify_systemd(NotifyState::Ready);
    }
}

impl DoorLimitArgs {
    fn settings(&self) -> LimitSettings {
        let defaults = LimitSettings::default();
        LimitSettings {
            shop: self.shop_rate.unwrap_or(defaults.shop),
            visitor: self.visitor_rate.unwrap_or(defaults.visitor),
            address: self.address_rate.unwrap_or(defaults.address),
            joins: self.join_rate.unwrap_or(defaults.joins),
            work: self.work.unwrap_or(defaults.work),
        }
    }
}

impl DoorProofArgs {
    fn login(&self) -> Result<Option<LoginSettings>, CommandError> {
        let Some(path) = &self.login_secret_file else { return Ok(None) };
        let secret = read_secret(path)?;
        if secret.len() < LOGIN_SECRET_LEN_MIN {
            return Err(usage_error(format!(
                "the secret in {} needs at least {LOGIN_SECRET_LEN_MIN} characters: create one with \
                 `openssl rand -hex 32`",
                path.display()
            )));
        }
        Ok(Some(LoginSettings { secret, page: self.login_page.clone() }))
    }

    fn captcha(&self) -> Result<Option<CaptchaSettings>, CommandError> {
        let (Some(service), Some(site_key), Some(path)) =
            (self.captcha, self.captcha_site_key.clone(), &self.captcha_secret_file)
        else {
            return Ok(None);
        };
        let site = self.captcha_url.clone();
        Ok(Some(CaptchaSettings { service, site_key, secret: read_secret(path)?, site }))
    }
}

impl DoorPageArgs {
    fn settings(&self) -> PageSettings {
        PageSettings {
            title: self.title.clone().unwrap_or_default(),
            logo: self.logo.clone(),
            colour: self.colour,
            template: self.template.clone(),
            languages: self.language_file.clone(),
        }
    }
}

fn with_health(mut report: ServiceReport, health: DoorHealth) -> ServiceReport {
    report.set(ServiceSymptom::Starting, health.shop == ShopCondition::Awaited);
    report.set(ServiceSymptom::ShopFails, health.shop == ShopCondition::Fails);
    report.set(ServiceSymptom::ShopNotWatched, health.shop == ShopCondition::NotWatched);
    report.set(ServiceSymptom::RulesInvalid, health.has_stale_rules);
    report.set(ServiceSymptom::CertificateInvalid, health.has_stale_certificate);
    let origin = health.certificate_origin;
    let now_seconds = std::time::UNIX_EPOCH.elapsed().unwrap_or_default().as_secs();
    // An issuer can expire before the certificate.
    let is_fresh = now_seconds < origin.overdue_seconds
        && health.certificate_expiry_seconds > Some(origin.overdue_seconds);
    report.set(ServiceSymptom::CertificatePrivate, origin.is_private);
    report.set(ServiceSymptom::CertificateFresh, is_fresh);
    report.certificate_until_ms = health.certificate_expiry_seconds.map(|seconds| seconds * 1000);
    report
}

fn read_secret(path: &Path) -> Result<String, CommandError> {
    let secret = File::open(path).and_then(read_secret_text);
    secret.map_err(|error| usage_error(format!("cannot read {}: {error}", path.display())))
}

fn parse_page(text: &str) -> Result<String, &'static str> {
    let is_address = ["/", "http://", "https://"].iter().any(|start| text.starts_with(start));
    is_address.then(|| text.to_owned()).ok_or("expected a path such as /login, or a whole URL")
}

fn parse_captcha(text: &str) -> Result<CaptchaService, &'static str> {
    text.to_lowercase().parse().map_err(|_| "expected turnstile, hcaptcha or recaptcha")
}
