//! Asks a captcha service whether a token is genuine. All three services take a form with `secret`,
//! `response` and `remoteip`, and answer with `success` in JSON.

use std::net::IpAddr;

use axum::body::Body;
use hyper::Request;
use hyper::header::CONTENT_TYPE;
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use serde_json::{Value, json};

use crate::error::DoorError;
use crate::http_client::{SiteClient, SiteUrl, fetch, site_client, tls_for};
use crate::settings::{CaptchaService, CaptchaSettings};

pub(crate) struct CaptchaChecker {
    settings: CaptchaSettings,
    client: SiteClient,
    verify_url: String,
    /// What the page needs to show the widget.
    pub(crate) widget: Value,
}

impl CaptchaChecker {
    pub(crate) fn new(settings: &CaptchaSettings) -> Result<Self, DoorError> {
        let (verify_site, verify_path) = match settings.service {
            CaptchaService::Turnstile => ("challenges.cloudflare.com", "/turnstile/v0/siteverify"),
            CaptchaService::Hcaptcha => ("api.hcaptcha.com", "/siteverify"),
            CaptchaService::Recaptcha => ("www.google.com", "/recaptcha/api/siteverify"),
        };
        let (script_site, script_path, object) = match settings.service {
            CaptchaService::Turnstile => (verify_site, "/turnstile/v0/api.js", "turnstile"),
            CaptchaService::Hcaptcha => ("js.hcaptcha.com", "/1/api.js", "hcaptcha"),
            CaptchaService::Recaptcha => (verify_site, "/recaptcha/api.js", "grecaptcha"),
        };
        let site = |host: &str| -> SiteUrl {
            let own = || format!("https://{host}").parse().expect("the host is valid");
            settings.site.clone().unwrap_or_else(own)
        };
        let script = format!("{}{script_path}", site(script_site));
        Ok(Self {
            client: site_client(tls_for(&site(verify_site), None)?),
            verify_url: format!("{}{verify_path}", site(verify_site)),
            widget: json!({ "script": script, "object": object, "site_key": settings.site_key }),
            settings: settings.clone(),
        })
    }

    /// An error is no fault of the visitor.
    pub(crate) async fn is_genuine(&self, token: &str, address: IpAddr) -> Result<bool, String> {
        let encode = |text: &str| utf8_percent_encode(text, NON_ALPHANUMERIC).to_string();
        let mut form = format!(
            "secret={}&response={}&remoteip={}",
            encode(&self.settings.secret),
            encode(token),
            encode(&address.to_string())
        );
        // The secret of hCaptcha belongs to an account, whose other sites may have easier captchas.
        if self.settings.service == CaptchaService::Hcaptcha {
            form += &format!("&sitekey={}", encode(&self.settings.site_key));
        }
        let request = Request::post(&self.verify_url)
            .header(CONTENT_TYPE, "application/x-www-form-urlencoded")
            .body(Body::from(form))
            .expect("the URL is valid");
        let response = fetch(&self.client, request).await?;
        let verdict: Value = serde_json::from_slice(response.body()).unwrap_or_default();
        let codes = verdict["error-codes"].to_string();
        if codes.contains("secret") || codes.contains("internal-error") {
            return Err(format!("it has answered {codes}"));
        }
        verdict["success"].as_bool().ok_or_else(|| format!("it has answered {}", response.status()))
    }
}
