//! One WordPress, and all ways that lead to it.

use std::collections::{BTreeMap, BTreeSet};

use sluice_testkit::door::DoorProcess;
use sluice_testkit::door::shop::header_in;
use sluice_testkit::wait_until;

use super::comparison::differences;
use super::requests::TwinRequest;
use super::server::WordPress;
use crate::curl::{Curl, CurlReply, reply_of};
use crate::gateway_process::{Gateway, GatewayKind};
use crate::guarded_shop::GuardedShop;

type CookieJar = BTreeMap<String, String>;

pub struct WaysToShop {
    direct: Curl,
    others: Vec<(String, Curl)>,
    _gateways: [Gateway; 4],
    pub door: DoorProcess,
    _further_doors: [DoorProcess; 2],
    site: GuardedShop,
    _shop: WordPress,
}

impl WaysToShop {
    pub fn start() -> Self {
        let shop = WordPress::start();
        let site = GuardedShop::selling(1);
        site.write("upload.bin", (0..600_000).flat_map(u32::to_le_bytes).collect::<Vec<_>>());
        // All ways together send more than one visitor may.
        let flags = |own| [own, "--visitor-rate=10000/s", "--address-rate=10000/s"];
        let upstream = format!("--upstream=http://{}", shop.address);
        let door = site.bare_door(&flags(upstream.as_str()));
        let (secure, secure_door) = Curl::with_secure_door(&site, &flags(&upstream));
        let asked = site.bare_door(&flags("--trusted-proxy=127.0.0.1"));
        let mut others = vec![
            ("the door".to_owned(), Curl::http1(door.address)),
            ("the door with HTTP/2".to_owned(), Curl::http2(door.address)),
            ("the door with TLS".to_owned(), secure),
        ];
        let gateways = GatewayKind::ALL.map(|kind| {
            let gateway = kind.shipped().start(&[asked.address], shop.address);
            others.push((format!("{kind:?}"), Curl::http1(gateway.address)));
            gateway
        });
        let direct = Curl::http1(shop.address);
        // The first request completes the change of the theme.
        direct.send("/", &[]);
        Self {
            direct,
            others,
            _gateways: gateways,
            door,
            _further_doors: [secure_door, asked],
            site,
            _shop: shop,
        }
    }

    pub fn switch_room_off(&self) {
        self.site.ok("door off drop --yes");
        for (name, curl) in &self.others {
            wait_until(name, || curl.send("/_sluice/state", &[]).text().contains(r#""off""#));
        }
    }

    /// Each way has its own visitor, who begins with these cookies.
    pub fn assert_agreement(&self, requests: &[TwinRequest], cookies: &CookieJar) {
        let mut direct_jar = cookies.clone();
        let mut jars = vec![cookies.clone(); self.others.len()];
        let mut report = Vec::new();
        for request @ (status, target, flags) in requests {
            let direct = self.send(&self.direct, request, &mut direct_jar).unwrap();
            if direct.status != *status {
                report.push(format!("WordPress: {target} {flags:?}: {}", direct.head));
            }
            for ((name, curl), jar) in self.others.iter().zip(&mut jars) {
                let found = match self.send(curl, request, jar) {
                    Ok(reply) => differences(name, target, &direct, &reply),
                    Err(error) => vec![error],
                };
                report.extend(found.iter().map(|it| format!("{name}: {target} {flags:?}: {it}")));
            }
        }
        assert!(report.is_empty(), "{} differences:\n{}", report.len(), report.join("\n"));
    }

    /// A gateway can change a path, so each way also gets those that WordPress does not accept.
    pub fn assert_protection(&self, targets: &BTreeSet<String>) {
        let served = |curl: &Curl| -> Vec<&str> {
            // After a GET, WordPress would redirect many spellings to the usual one.
            let shows_checkout = |target: &&str| {
                let reply = reply_of(curl.command(target).arg("-dsize=42"));
                reply.is_ok_and(|reply| reply.text().contains("THE CHECKOUT"))
            };
            targets.iter().map(String::as_str).filter(shows_checkout).collect()
        };
        let accepted = served(&self.direct);
        println!("WordPress accepts {} of {}: {accepted:?}", accepted.len(), targets.len());
        for known in ["/checkout-/", "/-checkout/", "/check~out/", "/index.php/checkout/"] {
            assert!(accepted.contains(&known), "{known}");
        }
        for (name, curl) in &self.others {
            assert_eq!(served(curl), [""; 0], "through {name}");
            assert_eq!(curl.send("/contact/", &[]).status, 200, "through {name}");
        }
    }

    fn send(
        &self,
        curl: &Curl,
        (_, target, flags): &TwinRequest,
        jar: &mut CookieJar,
    ) -> Result<CurlReply, String> {
        let cookies: Vec<_> = jar.iter().map(|(name, value)| format!("{name}={value}")).collect();
        let mut command = curl.command(target);
        command.args(*flags).arg(format!("-HCookie:{}", cookies.join("; ")));
        let reply = reply_of(command.current_dir(self.site.dir.path()))?;
        for cookie in reply.head.lines().filter_map(|line| header_in(line, "set-cookie")) {
            let (name, value) = cookie.split(';').next().unwrap().split_once('=').unwrap();
            jar.insert(name.to_owned(), value.to_owned());
        }
        Ok(reply)
    }
}
