// The recommended rules of ESLint, for pages and for Node. .ci/scripts installs both packages.
const { configs } = require("@eslint/js");
const globals = require("globals");

module.exports = [
  configs.recommended,
  { languageOptions: { globals: { ...globals.browser, ...globals.node } } },
];
