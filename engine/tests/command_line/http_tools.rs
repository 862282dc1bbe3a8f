//! Runs a program that is not written in Rust against the HTTP port: schemathesis, which `.ci/run`
//! installs.

use std::path::Path;
use std::process::Command;

use sluice_access::token::AccessToken;
use sluice_testkit::TestServer;
use sluice_testkit::http_client::{HttpClient, forbid_additions};
use sluice_testkit::site::SiteFolder;

const PACKAGE: &str = env!("CARGO_MANIFEST_DIR");

/// Starts a server with one operator and the product 1. Returns the token too.
fn start(directory: &Path) -> (TestServer, HttpClient, AccessToken) {
    let (token, file) = (AccessToken::generate(), directory.join("accounts.toml"));
    let account = format!("[test]\nroles = ['operate']\ntokens = ['{}']\n", token.hash());
    std::fs::write(&file, account).unwrap();
    let server = TestServer::start_with_config(|config| {
        config.with("access.accounts", file.display()).with("adapters.deadline", "30s")
    });
    let bearer = format!("Bearer {}", token.reveal());
    let http = HttpClient::new(server.http_address()).with("Authorization", &bearer);
    http.done(r#"PUT /v1/products/1 {"stock":"100"}"#);
    (server, http, token)
}

/// A command that is killed if it hangs.
fn limited(program: impl AsRef<Path>) -> Command {
    let mut command = Command::new("timeout");
    command.args(["--signal", "KILL", "600"]).arg(program.as_ref());
    command
}

/// Runs a command that must succeed, and returns its output.
fn output_of(command: &mut Command) -> String {
    let output = command.output().unwrap();
    let [out, err] = [&output.stdout, &output.stderr].map(|bytes| String::from_utf8_lossy(bytes));
    assert!(output.status.success(), "{}\n{out}\n{err}", output.status);
    out.into_owned()
}

mod thorough {
    use super::*;

    #[test]
    #[ignore = "needs schemathesis"]
    fn schemathesis_finds_nothing() {
        let target = Path::new(env!("CARGO_TARGET_TMPDIR")).parent().unwrap();
        let environment = target.join("libraries/schemathesis");
        assert!(
            environment.join("bin/schemathesis").exists(),
            "schemathesis is not installed: python3 -m venv {0} && {0}/bin/pip install --requirement \
             {PACKAGE}/tests/schemathesis/requirements.txt",
            environment.display()
        );
        let directory = tempfile::tempdir().unwrap();
        let (server, http, token) = start(directory.path());
        let mut folder = SiteFolder::new(tempfile::tempdir().unwrap());
        folder.direct_to(&server.url(), &server.ops_address().to_string());
        folder.variables.push(("SLUICE_TOKEN", token.reveal().to_string()));
        folder.open_drop("drop", "products.3.stock = 100");
        folder.open_drop("queue", "products.2.stock = 100\n[waiting_room]");
        http.done(&format!(r#"PUT /v1/sales/drop/keys/1 {{"secret":"{}"}}"#, "a".repeat(64)));
        http.done("PUT /v1/groups/orders");
        // The published document would accept any field and any status.
        let openapi = forbid_additions(http.send_unchecked("GET /openapi.json").json);
        std::fs::write(directory.path().join("openapi.json"), openapi.to_string()).unwrap();
        let report = output_of(
            limited(environment.join("bin/schemathesis"))
                .current_dir(directory.path())
                .args(["--config-file", &format!("{PACKAGE}/tests/schemathesis/schemathesis.toml")])
                .args([
                    "run",
                    "openapi.json",
                    "--url",
                    &format!("http://{}", server.http_address()),
                ])
                .args(["--seed", "1"])
                .args(["--header", &format!("Authorization: Bearer {}", token.reveal())]),
        );
        println!("{report}");
    }
}
