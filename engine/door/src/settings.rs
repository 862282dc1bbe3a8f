//! The settings of a door. All doors of a sale should have the same.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::str::FromStr;
use std::time::Duration;

use sluice_access::tls::TlsFiles;
use sluice_client::RateLimit;

use crate::address::TrustedProxy;
use crate::host::HostName;
use crate::http_client::SiteUrl;
use crate::paths::PathPattern;
use crate::shop_health::ShopHealthCheck;

/// All settings of a door. They contain secrets, so this type has no `Debug`.
#[derive(Clone)]
pub struct DoorSettings {
    /// The sale whose line the door serves.
    pub sale: String,
    /// Where it accepts connections.
    pub listen: SocketAddr,
    /// Where it serves its metrics.
    pub metrics_listen: Option<SocketAddr>,
    /// With these, it serves HTTPS.
    pub tls: Option<TlsFiles>,
    /// Where it redirects to HTTPS, and answers the challenges of ACME.
    pub http_listen: Option<SocketAddr>,
    /// The programs that it asks for the answers to these challenges.
    pub acme_clients: Vec<SiteUrl>,
    /// The number of threads that answer requests.
    pub threads: usize,
    /// The shop. Without it, the door only answers a gateway.
    pub upstream: Option<SiteUrl>,
    /// The certificate authorities of the shop, instead of those of the operating system.
    pub upstream_trust: Option<PathBuf>,
    /// The address whose failure pauses the rooms.
    pub shop_health: ShopHealthCheck,
    /// The paths that need a badge.
    pub protect: Vec<PathPattern>,
    /// The paths that pass without any check.
    pub bypass: Vec<PathPattern>,
    /// The paths below a protected one that have limits, and need no badge.
    pub open: Vec<PathPattern>,
    /// A file with rules for several rooms. It replaces `sale` and the three lists of paths.
    pub rules_file: Option<PathBuf>,
    /// The domain whose hosts share the cookies.
    pub cookie_domain: Option<HostName>,
    /// The other origins whose pages call the shop, from [`SiteUrl::parse_origin`].
    pub storefronts: Vec<SiteUrl>,
    /// The peers whose `X-Forwarded-…` headers are true.
    pub trusted_proxies: Vec<TrustedProxy>,
    /// The units that a ticket should allow. `None` if they follow from the drop's limits.
    pub units: Option<u32>,
    /// Whether a visitor can choose a product to wait for. `None` if the drop decides.
    pub offers_products: Option<bool>,
    /// How long a badge lasts after the last hold that its owner can have.
    pub stay: Duration,
    /// The limits.
    pub limits: LimitSettings,
    /// The logins for which the shop vouches.
    pub login: Option<LoginSettings>,
    /// The `aud` of logins that are valid in all rooms.
    pub login_audience: Option<String>,
    /// The captcha that a join needs.
    pub captcha: Option<CaptchaSettings>,
    /// Whether visitors are sent to the login page only if a drop needs that.
    pub logs_in_if_needed: bool,
    /// Whether they get the captcha only if a drop needs that.
    pub shows_captcha_if_needed: bool,
    /// The look of the page.
    pub page: PageSettings,
}

impl DoorSettings {
    /// The defaults. They protect no path, and name no shop.
    pub fn new(sale: &str, listen: SocketAddr) -> Self {
        Self {
            sale: sale.to_owned(),
            listen,
            metrics_listen: None,
            tls: None,
            http_listen: None,
            acme_clients: Vec::new(),
            threads: std::thread::available_parallelism().map_or(1, usize::from),
            upstream: None,
            upstream_trust: None,
            shop_health: ShopHealthCheck::default(),
            protect: Vec::new(),
            bypass: Vec::new(),
            open: Vec::new(),
            rules_file: None,
            cookie_domain: None,
            storefronts: Vec::new(),
            trusted_proxies: Vec::new(),
            units: None,
            offers_products: None,
            stay: Duration::from_secs(3600),
            limits: LimitSettings::default(),
            login: None,
            login_audience: None,
            captcha: None,
            logs_in_if_needed: false,
            shows_captcha_if_needed: false,
            page: PageSettings::default(),
        }
    }

    pub(crate) fn login_page(&self) -> Option<&str> {
        self.login.as_ref()?.page.as_deref()
    }

    /// Whether each visitor must log in, whatever the drop says.
    pub(crate) fn demands_login(&self) -> bool {
        self.login_page().is_some() && !self.logs_in_if_needed
    }

    pub(crate) fn demands_captcha(&self) -> bool {
        self.captcha.is_some() && !self.shows_captcha_if_needed
    }
}

/// The limits of all doors together. [`RateLimit::NONE`] switches one off.
#[derive(Clone, Copy, Debug)]
pub struct LimitSettings {
    /// The requests that reach the shop. They are spaced evenly, so the burst is ignored.
    pub shop: RateLimit,
    /// The requests of one visitor who has a place or a badge.
    pub visitor: RateLimit,
    /// The other requests of one address.
    pub address: RateLimit,
    /// The joins of one address.
    pub joins: RateLimit,
    /// The average number of attempts that a puzzle needs while its network is calm.
    pub work: u32,
}

impl Default for LimitSettings {
    fn default() -> Self {
        let each_second = |requests, burst| RateLimit { burst, ..RateLimit::per_second(requests) };
        Self {
            shop: RateLimit::NONE,
            // A page of a shop can have hundreds of pictures.
            visitor: each_second(10, 1000),
            address: each_second(50, 1000),
            joins: each_second(2, 500),
            work: 50_000,
        }
    }
}

/// How the shop vouches for logins.
#[derive(Clone)]
pub struct LoginSettings {
    /// The secret with which the shop signs its tokens.
    pub secret: String,
    /// The shop's login page. With it, a visitor must log in before joining.
    pub page: Option<String>,
}

/// A service with the `siteverify` protocol.
#[derive(Clone, Copy, Debug, PartialEq, Eq, strum::EnumString, strum::IntoStaticStr)]
#[strum(serialize_all = "lowercase")]
pub enum CaptchaService {
    /// Cloudflare's Turnstile.
    Turnstile,
    /// hCaptcha.
    Hcaptcha,
    /// Google's reCAPTCHA, version 2.
    Recaptcha,
}

/// The account at a captcha service.
#[derive(Clone)]
pub struct CaptchaSettings {
    /// The service.
    pub service: CaptchaService,
    /// The public key of the site.
    pub site_key: String,
    /// The secret key.
    pub secret: String,
    /// A site that replaces that of the service, such as `https://www.recaptcha.net`.
    pub site: Option<SiteUrl>,
}

/// The look of the waiting page.
#[derive(Clone, Debug, Default)]
pub struct PageSettings {
    /// The name of the shop or of the sale.
    pub title: String,
    /// An image file.
    pub logo: Option<PathBuf>,
    /// The colour of buttons and figures.
    pub colour: Option<Colour>,
    /// An HTML file that replaces the frame of the page.
    pub template: Option<PathBuf>,
    /// JSON files with texts. Each is named after its language.
    pub languages: Vec<PathBuf>,
}

/// The red, green and blue parts of a colour.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Colour(pub [u8; 3]);

impl FromStr for Colour {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let digits = text.strip_prefix('#').unwrap_or(text).chars();
        let digits: Option<Vec<u8>> = digits.map(|it| Some(it.to_digit(16)? as u8)).collect();
        match digits.as_deref() {
            Some([red, green, blue]) => Ok(Self([red * 17, green * 17, blue * 17])),
            Some(six @ [_, _, _, _, _, _]) => {
                Ok(Self(std::array::from_fn(|part| six[2 * part] * 16 + six[2 * part + 1])))
            }
            _ => Err("expected a colour such as '#0d5f50'"),
        }
    }
}
