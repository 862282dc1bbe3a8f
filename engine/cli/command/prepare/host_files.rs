//! Derives the folder of each host, and that of the operator. A host gets only the secrets of the
//! services that it runs.

use std::io;
use std::path::{Path, PathBuf};

use super::authority::{AUTHORITIES, HostCertificate, check_pair};
use super::folder::ProductionFolder;
use super::hosts::{ProductionHosts, ServiceKind, address};
use super::ports::check_ports;
use super::secrets::{ADMIN, token_path};
use super::services::HostService;
use super::settings::{self, SharedSettings};
use crate::command::output::{CommandError, shell_word};

/// The operator's certificate for the public name of the shop, and its key.
const PUBLIC_PAIR: [&str; 2] = ["shared/door/tls.pem", "shared/door/tls.key"];

/// The `install` of format 1 knows no history, but it refuses a host whose name file differs.
const HOST_NOTE: &str = "\
# If `install` says that this file names another host, Sluice 0.1.1 may have prepared your folder.
# This host has a newer one. Get the newest copy of the folder, and update your program.
";

/// Where certbot answers the challenges that a door passes on.
const ACME_PORT: u16 = 402;

/// What the hosts shall run.
pub(super) struct ProductionPlan {
    pub(super) hosts: ProductionHosts,
    pub(super) settings: SharedSettings,
    pub(super) services: Vec<HostService>,
    /// Whether to sign the existing certificates again.
    pub(super) renews: bool,
}

impl ProductionPlan {
    pub(super) fn derive_folders(&self, folder: &mut ProductionFolder) -> Result<(), CommandError> {
        if has_public_certificate(folder) {
            let [certificate, key] = PUBLIC_PAIR;
            check_pair(folder, certificate, key, None)?;
        }
        for host in self.hosts.all() {
            check_ports(folder, host, &self.sources_of(host))?;
            self.derive_host(folder, host)?;
        }
        self.warn_about_removed_hosts(folder);
        folder.derive("deploy", include_str!("templates/deploy"))?;
        self.derive_operator(folder)
    }

    /// The names of the kinds of services on a host.
    pub(super) fn names_on(&self, host: &str) -> Vec<&'static str> {
        self.kinds_on(host).map(ServiceKind::name).collect()
    }

    fn kinds_on(&self, host: &str) -> impl Iterator<Item = ServiceKind> {
        ServiceKind::ALL.into_iter().filter(move |kind| {
            let exists = *kind == ServiceKind::Node || self.services_of(*kind).next().is_some();
            exists && self.hosts.of(*kind).iter().any(|name| name == host)
        })
    }

    fn services_of(&self, kind: ServiceKind) -> impl Iterator<Item = &HostService> {
        self.services.iter().filter(move |service| service.kind == kind)
    }

    /// The files that configure the services of a host.
    fn sources_of(&self, host: &str) -> Vec<String> {
        let sources = |kind| match kind {
            ServiceKind::Node => vec![settings::FILE.to_owned()],
            _ => self.services_of(kind).map(HostService::source).collect(),
        };
        self.kinds_on(host).flat_map(sources).collect()
    }

    /// No deployment reaches such a host again.
    fn warn_about_removed_hosts(&self, folder: &mut ProductionFolder) {
        let paths = folder.recorded_below("hosts/").into_iter();
        let earlier = paths.filter_map(|path| path.strip_suffix("/etc/sluice/host"));
        let removed: Vec<_> = earlier.filter(|host| !self.hosts.all().contains(host)).collect();
        if !removed.is_empty() {
            folder.warn(format!(
                "the services and their secrets stay on {}, which hosts.toml no longer has: stop \
                 them, and delete /etc/sluice there",
                removed.join(", ")
            ));
        }
    }

    fn derive_host(&self, folder: &mut ProductionFolder, host: &str) -> Result<(), CommandError> {
        let root = format!("hosts/{host}/");
        folder.derive(&format!("{root}etc/sluice/host"), format!("{host}\n{HOST_NOTE}"))?;
        copy(folder, AUTHORITIES, &format!("{root}etc/sluice/ca.pem"))?;
        for kind in self.kinds_on(host) {
            let (unit, text) = unit_of(kind);
            folder.derive(&format!("{root}etc/systemd/system/{unit}.service"), text)?;
            let target = format!("{root}etc/sluice/{}/", kind.name());
            if kind == ServiceKind::Node {
                let settings = self.settings.text_for(host, &self.hosts);
                folder.derive(&format!("{root}etc/sluice.toml"), settings)?;
                let path = format!("{root}etc/systemd/system/sluice.service.d/10-prepared.conf");
                folder.derive(&path, self.settings.unit_additions.as_str())?;
            }
            if kind == ServiceKind::Door {
                let hook = include_str!("templates/certbot-hook");
                folder.derive(&format!("{root}etc/sluice/certbot-hook"), hook)?;
            }
            if let Some(certificate) = self.certificate_of(folder, host, kind) {
                certificate.prepare(folder, self.renews)?;
                copy(folder, &certificate.path, &format!("{target}tls.pem"))?;
                copy(folder, &certificate.key_path, &format!("{target}tls.key"))?;
            }
            for service in self.services_of(kind) {
                self.derive_service(folder, service, &target)?;
            }
            copy_shared_files(folder, kind, &target)?;
        }
        let contents = folder.made_below(&root).join("\n") + "\n";
        folder.derive(&format!("{root}contents"), contents)?;
        folder.derive(&format!("{root}install"), include_str!("templates/install"))
    }

    fn certificate_of(
        &self,
        folder: &ProductionFolder,
        host: &str,
        kind: ServiceKind,
    ) -> Option<HostCertificate> {
        match kind {
            ServiceKind::Node => Some(HostCertificate::new(host, kind, &self.settings.host_names)),
            ServiceKind::Door if !has_public_certificate(folder) => {
                Some(HostCertificate::new(host, kind, &[]))
            }
            _ => None,
        }
    }

    fn derive_service(
        &self,
        folder: &mut ProductionFolder,
        service: &HostService,
        target: &str,
    ) -> Result<(), CommandError> {
        let kind = service.kind.name();
        let name = &service.name;
        let source = service.source();
        let acme = if service.kind == ServiceKind::Door { self.acme_line() } else { String::new() };
        let text = format!(
            "# `sluice prepare` has made this file from {source}.\n\
             SLUICE_SERVER={}\n\
             SLUICE_OPS={}\n\
             SLUICE_TRUST=/etc/sluice/ca.pem\n\
             SLUICE_TOKEN_FILE=/etc/sluice/{kind}/{name}.token\n\
             {acme}{}\n",
            self.addresses(self.settings.client_port),
            self.addresses(self.settings.ops_port),
            folder.text(&source)?.trim(),
        );
        folder.derive(&format!("{target}{name}.env"), text)?;
        copy(folder, &token_path(&service.account()), &format!("{target}{name}.token"))
    }

    fn acme_line(&self) -> String {
        let doors = self.hosts.of(ServiceKind::Door).iter();
        let urls: Vec<_> = doors.map(|it| format!("http://{}", address(it, ACME_PORT))).collect();
        format!("SLUICE_ACME_CLIENTS={}\n", urls.join(","))
    }

    fn derive_operator(&self, folder: &mut ProductionFolder) -> Result<(), CommandError> {
        let place = real_path(&folder.path("operator"));
        let place = place.map_err(|error| folder.error("operator", error))?;
        let text = format!(
            include_str!("templates/operator.txt"),
            server = shell_word(&self.addresses(self.settings.client_port)),
            cluster = shell_word(&self.addresses(self.settings.peer_port)),
            ops = shell_word(&self.addresses(self.settings.ops_port)),
            place = shell_word(&place.display().to_string()),
        );
        folder.derive("operator/env", text)?;
        copy(folder, AUTHORITIES, "operator/ca.pem")?;
        copy(folder, &token_path(ADMIN), "operator/admin.token")
    }

    fn addresses(&self, port: u16) -> String {
        self.hosts.addresses(port).join(",")
    }
}

fn has_public_certificate(folder: &ProductionFolder) -> bool {
    PUBLIC_PAIR.iter().any(|path| folder.has(path))
}

/// Copies what the operator has put beside the settings too, such as a logo.
fn copy_shared_files(
    folder: &mut ProductionFolder,
    kind: ServiceKind,
    target: &str,
) -> Result<(), CommandError> {
    let directory = format!("shared/{}", kind.name());
    for name in folder.list(&directory)?.iter().filter(|name| !name.ends_with(".env")) {
        let source = format!("{directory}/{name}");
        if !name.chars().all(|c| c.is_ascii_alphanumeric() || "._-".contains(c)) {
            return Err(folder.error(&source, "a name can have letters, digits, '.', '_' and '-'"));
        }
        if folder.made_below(target).contains(&name.as_str()) {
            let why = "hosts get a file of this name from the folder certificates or tokens";
            return Err(folder.error(&source, why));
        }
        copy(folder, &source, &format!("{target}{name}"))?;
    }
    Ok(())
}

fn copy(folder: &mut ProductionFolder, source: &str, target: &str) -> Result<(), CommandError> {
    folder.derive(target, folder.bytes(source)?)
}

/// Resolves links and `..` in the same way before and after the directory is created.
fn real_path(path: &Path) -> io::Result<PathBuf> {
    let path = std::path::absolute(path)?;
    match (path.parent(), path.file_name()) {
        (Some(parent), Some(name)) if !path.exists() => Ok(real_path(parent)?.join(name)),
        _ => path.canonicalize(),
    }
}

/// The name and the text. The files are links to those of the Debian package.
fn unit_of(kind: ServiceKind) -> (&'static str, &'static str) {
    match kind {
        ServiceKind::Node => ("sluice", include_str!("templates/sluice.service")),
        ServiceKind::Door => ("sluice-door", include_str!("templates/sluice-door.service")),
        ServiceKind::Connector => {
            ("sluice-connector@", include_str!("templates/sluice-connector@.service"))
        }
        ServiceKind::Backup => ("sluice-backup", include_str!("templates/sluice-backup.service")),
    }
}
