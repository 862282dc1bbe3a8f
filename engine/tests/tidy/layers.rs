//! Checks which package may use which.

use super::{files, tidy};

/// The packages in the order of dependency, and those that each package may use. A package may use
/// only packages above it in this list. Each may use `sluice-input`.
const MAY_USE: &[(&str, &[&str])] = &[
    ("sluice-protocol", &[]),
    ("sluice-ledger", &["sluice-protocol"]),
    ("sluice-core", &["sluice-protocol", "sluice-ledger"]),
    ("sluice-os", &[]),
    ("sluice-storage", &["sluice-os", "sluice-protocol", "sluice-core"]),
    ("sluice-text-file", &[]),
    ("sluice-client", &["sluice-protocol", "sluice-text-file"]),
    ("sluice-input", &["sluice-protocol", "sluice-text-file"]),
    ("sluice-stock-file", &["sluice-protocol"]),
    ("sluice-json", &["sluice-protocol", "sluice-client"]),
    ("sluice-connector-base", &["sluice-protocol", "sluice-client"]),
    ("sluice-sink", &["sluice-protocol", "sluice-client", "sluice-connector-base"]),
    (
        "sluice-postgres",
        &["sluice-protocol", "sluice-client", "sluice-connector-base", "sluice-sink"],
    ),
    ("sluice-mysql", &["sluice-protocol", "sluice-client", "sluice-connector-base", "sluice-sink"]),
    ("tryhard", &[]),
    ("sluice-relay", &["sluice-protocol", "sluice-client", "sluice-json", "sluice-connector-base"]),
    ("sluice-access", &["sluice-protocol"]),
    ("sluice-door", &["sluice-protocol", "sluice-client", "sluice-access"]),
    ("sluice-drop", &["sluice-protocol", "sluice-client", "sluice-json", "sluice-stock-file"]),
    ("sluice-rehearsal", &["sluice-protocol", "sluice-core", "sluice-client", "sluice-drop"]),
    ("sluice-support", &["sluice-protocol", "sluice-client"]),
    (
        "sluice-adapter",
        &[
            "sluice-os",
            "sluice-protocol",
            "sluice-client",
            "sluice-json",
            "sluice-access",
            "sluice-drop",
            "sluice-support",
        ],
    ),
    (
        "sluice-server",
        &[
            "sluice-os",
            "sluice-protocol",
            "sluice-core",
            "sluice-storage",
            "sluice-client",
            "sluice-json",
            "sluice-access",
            "sluice-support",
            "sluice-adapter",
        ],
    ),
    (
        "sluice-console",
        &[
            "sluice-os",
            "sluice-protocol",
            "sluice-core",
            "sluice-storage",
            "sluice-client",
            "sluice-stock-file",
            "sluice-access",
            "sluice-drop",
            "sluice-rehearsal",
            "sluice-support",
            "sluice-server",
        ],
    ),
    ("sluice-launcher", &["sluice-os", "sluice-server"]),
    ("sluice-audit", &["sluice-client"]),
    ("sluice-model", &["sluice-protocol", "sluice-ledger"]),
    ("sluice-checker", &["sluice-protocol", "sluice-core", "sluice-model"]),
    (
        "sluice-sim",
        &["sluice-protocol", "sluice-core", "sluice-storage", "sluice-model", "sluice-checker"],
    ),
    (
        "sluice-testkit",
        &[
            "sluice-os",
            "sluice-protocol",
            "sluice-core",
            "sluice-storage",
            "sluice-client",
            "sluice-json",
            "sluice-access",
            "sluice-door",
            "sluice-drop",
            "sluice-server",
            "sluice-launcher",
            "sluice-audit",
        ],
    ),
    (
        "sluice-engine",
        &[
            "sluice-os",
            "sluice-protocol",
            "sluice-storage",
            "sluice-stock-file",
            "sluice-client",
            "sluice-json",
            "sluice-connector-base",
            "sluice-sink",
            "sluice-postgres",
            "sluice-mysql",
            "sluice-relay",
            "sluice-access",
            "sluice-door",
            "sluice-drop",
            "sluice-rehearsal",
            "sluice-support",
            "sluice-server",
            "sluice-console",
            "sluice-launcher",
            "sluice-audit",
        ],
    ),
    (
        "sluice-shop",
        &[
            "sluice-storage",
            "sluice-client",
            "sluice-postgres",
            "sluice-access",
            "sluice-door",
            "sluice-adapter",
            "sluice-launcher",
            "sluice-audit",
            "sluice-engine",
        ],
    ),
    (
        "sluice-bench",
        &[
            "sluice-os",
            "sluice-protocol",
            "sluice-core",
            "sluice-client",
            "sluice-postgres",
            "sluice-mysql",
            "sluice-relay",
            "sluice-door",
            "sluice-adapter",
            "sluice-launcher",
            "sluice-audit",
            "sluice-testkit",
        ],
    ),
    (
        "sluice-fuzz",
        &[
            "sluice-protocol",
            "sluice-ledger",
            "sluice-core",
            "sluice-storage",
            "sluice-access",
            "sluice-adapter",
        ],
    ),
];

#[test]
fn packages_depend_only_on_allowed_packages() {
    let mut complaints = Vec::new();
    for (at, (package, allowed)) in MAY_USE.iter().enumerate() {
        let is_above = |used: &&&str| MAY_USE[..at].iter().any(|(name, _)| name == *used);
        if let Some(used) = allowed.iter().find(|used| !is_above(used)) {
            complaints.push(format!("MAY_USE: {used} must be above {package}"));
        }
    }
    for (path, text) in
        files(&["toml"]).into_iter().filter(|(path, _)| path.ends_with("/Cargo.toml"))
    {
        let manifest: toml::Table = text.parse().expect("Cargo has already parsed the manifest");
        let package = manifest["package"]["name"].as_str().unwrap_or_default().to_owned();
        let Some((_, allowed)) = MAY_USE.iter().find(|(name, _)| *name == package) else {
            complaints
                .push(format!("{path}: add {package} and its allowed dependencies to MAY_USE"));
            continue;
        };
        let per_target =
            manifest.get("target").and_then(toml::Value::as_table).into_iter().flatten();
        let tables = per_target.filter_map(|(_, target)| target.get("dependencies"));
        for table in tables.chain(manifest.get("dependencies")).filter_map(toml::Value::as_table) {
            for used in table.keys().filter(|name| name.starts_with("sluice-")) {
                if !allowed.contains(&used.as_str()) && used != "sluice-input" {
                    complaints.push(format!("{path}: {package} must not use {used}"));
                }
            }
        }
    }
    tidy(&complaints);
}
