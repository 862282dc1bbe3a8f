// The shop of `@vendure/create`, without its mail, assets, search and dashboard.
//
//   shop.cjs populate | migrate | serve PORT | work | repair

const cluster = require("node:cluster");
const { readFileSync } = require("node:fs");
const readline = require("node:readline");
const vendure = require("@vendure/core");
const { populateInitialData } = require("@vendure/core/cli");
const { SluicePlugin } = require("sluice-vendure");
const { crashing, stripePlugin } = require("./payments.cjs");
const { addOwnRules } = require("./rules.cjs");
const services = require("./services.cjs");

const [command, port = 0] = process.argv.slice(2);
const repairSchedule = command === "work" ? "* * * * * *" : "0 0 29 2 *";
const { SHOP_CHANNEL, SHOP_DATABASE, SHOP_DATABASE_PORT, SHOP_FILES, SHOP_SQLITE, SLUICE_NODES } = process.env;
const { SHOP_IDS, SHOP_POOL = 10, SHOP_RULES, SHOP_SLUICE_TIMEOUT_MS, SHOP_WORKERS = 2 } = process.env;
const timeoutMs = Number(SHOP_SLUICE_TIMEOUT_MS) || undefined;
const timeouts = { timeoutMs, attemptTimeoutMs: timeoutMs };
const deals = !SHOP_CHANNEL;

const config = {
  apiOptions: { hostname: "127.0.0.1", port: Number(port) },
  authOptions: {
    tokenMethod: "bearer",
    requireVerification: false,
    // By default, each worker would keep its own copy of a session.
    sessionCacheStrategy: new vendure.NoopSessionCacheStrategy(),
    superadminCredentials: { identifier: "staff", password: "secret" },
  },
  dbConnectionOptions: {
    type: "postgres",
    host: "127.0.0.1",
    port: Number(SHOP_DATABASE_PORT),
    database: SHOP_DATABASE,
    username: "postgres",
    synchronize: ["populate", "migrate"].includes(command),
    poolSize: Number(SHOP_POOL),
  },
  catalogOptions: { stockDisplayStrategy: { getStockLevel: (_ctx, _variant, units) => String(units) } },
  paymentOptions: { paymentMethodHandlers: [vendure.dummyPaymentHandler], process: [vendure.defaultPaymentProcess, crashing] },
  // Nobody reads the output of a server, so it would block once its pipe is full.
  logger: Object.assign(new vendure.NoopLogger(), { error: (message) => console.error(message) }),
  plugins: [
    vendure.DefaultSchedulerPlugin.init(),
    stripePlugin(),
    ...(SLUICE_NODES ? [SluicePlugin.init({ nodes: SLUICE_NODES, deals, repairSchedule, ...timeouts })] : []),
  ],
};

if (SHOP_IDS === "uuid") config.entityOptions = { entityIdStrategy: new vendure.UuidIdStrategy() };
if (SHOP_RULES) addOwnRules(config, SHOP_RULES);
if (deals) {
  const [, prices] = /```ts\n(config\.orderOptions.*?)```/s.exec(readFileSync(`${__dirname}/vendure.md`, "utf8"));
  new Function("config", prices)(config);
}
if (SHOP_SQLITE) {
  const isNew = command === "populate";
  config.dbConnectionOptions = { type: "sqljs", location: `${SHOP_FILES}/vendure.sqlite`, synchronize: isNew };
}

// Alone, Vendure sells the least too much if it allocates before the payment.
if (!SLUICE_NODES) {
  const shouldAllocateStock = (_ctx, _from, to) => to === "ArrangingPayment";
  config.orderOptions = { stockAllocationStrategy: { shouldAllocateStock } };
}

function contextOf(app, channelOrToken) {
  return app.get(vendure.RequestContextService).create({ apiType: "admin", channelOrToken });
}

async function populate() {
  const app = await vendure.bootstrap(config);
  const settles = [{ name: "automaticSettle", value: "true" }];
  const secrets = [{ name: "apiKey", value: "sk_test" }, { name: "webhookSecret", value: "whsec_test" }];
  await populateInitialData(app, {
    defaultLanguage: "en",
    defaultZone: "Europe",
    countries: [{ name: "Germany", code: "DE", zone: "Europe" }],
    taxRates: [{ name: "Standard", percentage: 19 }],
    shippingMethods: [{ name: "Post", price: 500 }],
    paymentMethods: [
      { name: "Card", handler: { code: "dummy-payment-handler", arguments: settles } },
      { name: "Stripe", handler: { code: "stripe", arguments: secrets } },
    ],
    collections: [],
  });
  if (SHOP_CHANNEL) await services.addChannel(app, await contextOf(app), SHOP_CHANNEL);
  const ctx = await contextOf(app, SHOP_CHANNEL);
  await services.create(app, ctx, "SNK-42", 20, false, "Sneaker");
  await services.create(app, ctx, "SOCKS", 1000, false, "Socks");
  const ada = { emailAddress: "ada@example.org", firstName: "Ada", lastName: "L" };
  await app.get(vendure.CustomerService).create(ctx, ada, "secret");
  if (SHOP_SQLITE) await app.get(vendure.TransactionalConnection).rawConnection.sqljsManager.saveDatabase();
  await app.close();
  process.exit();
}

async function serve() {
  if (cluster.isPrimary) {
    // A primary that hands connections out loses those that it has given to a dying worker.
    cluster.schedulingPolicy = cluster.SCHED_NONE;
    for (let nth = 0; nth < Number(SHOP_WORKERS); nth++) cluster.fork();
    cluster.on("exit", () => cluster.fork());
    return;
  }
  await vendure.bootstrap(config);
}

/** Vendure's worker, which runs the scheduled tasks. */
const work = () => vendure.bootstrapWorker(config);

/** Makes the changes of the tables that a generated migration would make. */
async function migrate() {
  await (await vendure.bootstrap(config)).close();
  process.exit();
}

/** Each line of input calls a function of services.cjs. An empty one repairs, in the default channel. */
async function repair() {
  const { app } = await work();
  for await (const line of readline.createInterface(process.stdin)) {
    const [name, ...values] = line ? JSON.parse(line) : ["repair"];
    const result = await services[name](app, await contextOf(app, line ? SHOP_CHANNEL : undefined), ...values);
    console.log(JSON.stringify(result ?? null));
  }
}

({ populate, migrate, serve, work, repair })[command]().catch((error) => {
  console.error(error);
  process.exit(1);
});
