//! The steps of a buyer and of a merchant, through the command line.
//!
//! Lists of commands and scripts have two steps that are no commands of `sluice`:
//!
//! - `pay CART [FLAG]…` settles what the cart holds or has bought, with the payment `pay-CART`.
//! - `buy CART ITEM… [FLAG]…` holds the cart with these flags, and pays it.

use serde_json::Value;
use sluice_client::Client;

use super::SiteFolder;
use crate::buying;
use crate::command::{CommandResult, json_of, run_step};

/// The two steps as functions of a shell.
pub(super) const SHELL_STEPS: &str = r#"
pay() (
    cart=$1
    shift
    reference=$(sluice cart show --json -- "$cart" | sed 's/.*"reference":"\([^"]*\)".*/\1/')
    sluice payment settle "$reference" "pay-$cart" "$@"
)
buy() (
    held=$(sluice cart hold "$@") || { code=$?; printf '%s\n' "$held"; exit $code; }
    case " $* " in *" --json "*) pay "$1" --json ;; *) pay "$1" ;; esac
)
"#;

/// What a shop keeps of a hold.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TestHold {
    /// What a payment names.
    pub reference: String,
    /// The id of the order, such as `A#1`.
    pub order: String,
}

impl SiteFolder {
    /// Holds a cart. The line has the words after `sluice cart hold`.
    #[track_caller]
    pub fn hold(&self, line: &str) -> TestHold {
        let held = self.step(&format!("cart hold {line}"));
        let text = |name: &str| held[name].as_str().unwrap_or_else(|| panic!("{held}")).to_owned();
        TestHold { reference: text("reference"), order: text("order") }
    }

    /// Runs the step `pay`, which must sell. Returns the answer to the payment.
    #[track_caller]
    pub fn pay(&self, line: &str) -> Value {
        self.step(&format!("pay {line}"))
    }

    /// Runs the step `buy`, which must sell. Returns the answer to the payment.
    #[track_caller]
    pub fn buy(&self, line: &str) -> Value {
        self.step(&format!("buy {line}"))
    }

    /// Writes this text to `drop.toml`, and applies it. Its products may sell before it, and its
    /// offers need no consumer.
    #[track_caller]
    pub fn apply(&self, file: &str) -> Value {
        self.write("drop.toml", file);
        self.step("apply drop.toml --yes --accept on_sale,offers")
    }

    /// Applies a drop that has begun, and has these further lines in its file.
    #[track_caller]
    pub fn open_drop(&self, name: &str, lines: &str) -> Value {
        self.apply(&format!("drop = '{name}'\nopens = '2026-01-01T00:00Z'\n{lines}"))
    }

    /// Like [`buying::call`], with the node to which the commands go.
    pub fn call<T: Send>(&self, calls: impl AsyncFnOnce(&Client) -> T + Send) -> T {
        let server = self.variables.iter().rfind(|(name, _)| *name == "SLUICE_SERVER");
        buying::call(&server.expect("the site has a node").1, calls)
    }

    #[track_caller]
    fn step(&self, line: &str) -> Value {
        let (exit, output) = run_step(line, |line| {
            let CommandResult { code, json } = json_of(self.sluice(line).arg("--json"));
            (code, json)
        });
        assert_eq!(exit, 0, "{line}: {output}");
        output
    }
}
