//! The files of the pages. They are part of the binary, and contain no data, so they need no token.

const SCRIPT: &str = "text/javascript; charset=utf-8";

/// The HTML that loads all other files.
pub const CONSOLE_PAGE: &str = include_str!("../web/index.html");

/// The path below `/console`, the media type, and the content of each file.
pub const CONSOLE_FILES: &[(&str, &str, &str)] = &[
    ("/", "text/html; charset=utf-8", CONSOLE_PAGE),
    ("/style.css", "text/css; charset=utf-8", include_str!("../web/style.css")),
    ("/icon.svg", "image/svg+xml", include_str!("../web/icon.svg")),
    ("/api.js", SCRIPT, include_str!("../web/api.js")),
    ("/bans.js", SCRIPT, include_str!("../web/bans.js")),
    ("/chart.js", SCRIPT, include_str!("../web/chart.js")),
    ("/customer.js", SCRIPT, include_str!("../web/customer.js")),
    ("/dialog.js", SCRIPT, include_str!("../web/dialog.js")),
    ("/drop-actions.js", SCRIPT, include_str!("../web/drop-actions.js")),
    ("/drop-customers.js", SCRIPT, include_str!("../web/drop-customers.js")),
    ("/drop-downloads.js", SCRIPT, include_str!("../web/drop-downloads.js")),
    ("/drop-history.js", SCRIPT, include_str!("../web/drop-history.js")),
    ("/drop-list.js", SCRIPT, include_str!("../web/drop-list.js")),
    ("/drop-page.js", SCRIPT, include_str!("../web/drop-page.js")),
    ("/drop-rehearsal.js", SCRIPT, include_str!("../web/drop-rehearsal.js")),
    ("/drop-rounds.js", SCRIPT, include_str!("../web/drop-rounds.js")),
    ("/drop-tabs.js", SCRIPT, include_str!("../web/drop-tabs.js")),
    ("/editor-capacities.js", SCRIPT, include_str!("../web/editor-capacities.js")),
    ("/editor-cards.js", SCRIPT, include_str!("../web/editor-cards.js")),
    ("/editor-products.js", SCRIPT, include_str!("../web/editor-products.js")),
    ("/editor-tiers.js", SCRIPT, include_str!("../web/editor-tiers.js")),
    ("/editor.js", SCRIPT, include_str!("../web/editor.js")),
    ("/form.js", SCRIPT, include_str!("../web/form.js")),
    ("/format.js", SCRIPT, include_str!("../web/format.js")),
    ("/help.js", SCRIPT, include_str!("../web/help.js")),
    ("/live.js", SCRIPT, include_str!("../web/live.js")),
    ("/main.js", SCRIPT, include_str!("../web/main.js")),
    ("/orders.js", SCRIPT, include_str!("../web/orders.js")),
    ("/pager.js", SCRIPT, include_str!("../web/pager.js")),
    ("/plan.js", SCRIPT, include_str!("../web/plan.js")),
    ("/product-actions.js", SCRIPT, include_str!("../web/product-actions.js")),
    ("/product-list.js", SCRIPT, include_str!("../web/product-list.js")),
    ("/product.js", SCRIPT, include_str!("../web/product.js")),
    ("/rates.js", SCRIPT, include_str!("../web/rates.js")),
    ("/search.js", SCRIPT, include_str!("../web/search.js")),
    ("/server-health.js", SCRIPT, include_str!("../web/server-health.js")),
    ("/server-samples.js", SCRIPT, include_str!("../web/server-samples.js")),
    ("/server-traffic.js", SCRIPT, include_str!("../web/server-traffic.js")),
    ("/servers.js", SCRIPT, include_str!("../web/servers.js")),
    ("/titles.js", SCRIPT, include_str!("../web/titles.js")),
    ("/upload-choices.js", SCRIPT, include_str!("../web/upload-choices.js")),
    ("/upload.js", SCRIPT, include_str!("../web/upload.js")),
    ("/view.js", SCRIPT, include_str!("../web/view.js")),
];
