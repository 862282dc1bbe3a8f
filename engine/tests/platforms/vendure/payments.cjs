// Vendure's Stripe plug-in, and a worker that dies while it stores a payment.

const fs = require("node:fs");
const { Payment, TransactionalConnection } = require("@vendure/core");
const { StripePlugin } = require("@vendure-community/stripe-plugin");
const Stripe = require("stripe");

/** Each request for Stripe goes to the mock. */
function stripePlugin() {
  const askMock = (url, request) => {
    const { pathname, search } = new URL(url);
    return fetch(new URL(pathname + search, process.env.SHOP_PAYMENTS), request);
  };
  return StripePlugin.init({ captureMethod: process.env.SHOP_CAPTURE, httpClient: Stripe.createFetchHttpClient(askMock) });
}

let connection;

const crashing = {
  init(injector) {
    connection = injector.get(TransactionalConnection);
  },
  onTransitionEnd(_from, _to, { ctx }) {
    const file = `${process.env.SHOP_FILES}/vendure-crash`;
    const when = fs.existsSync(file) && fs.readFileSync(file, "utf8");
    const die = () => process.kill(process.pid, "SIGKILL");
    if (when === "before_commit") die();
    if (when === "after_commit") connection.getRepository(ctx, Payment).manager.queryRunner.release = die;
  },
};

module.exports = { crashing, stripePlugin };
