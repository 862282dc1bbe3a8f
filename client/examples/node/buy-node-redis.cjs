// Buys one unit of product 42 for user 7 with node-redis. See docs/start/from-redis.md.

const { randomUUID } = require("node:crypto");
const { setTimeout: sleep } = require("node:timers/promises");
const { createClient, ErrorReply } = require("redis");

const ATTEMPTS = 5;

// node-redis connects again by itself, but it does not repeat a command that has no reply.
const client = createClient({
  url: process.env.SLUICE_REDIS_URL ?? "redis://127.0.0.1:7379",
  password: process.env.SLUICE_TOKEN,
  // `socketTimeout` also closes an idle connection. The pings prevent this.
  pingInterval: 2000,
  socket: {
    socketTimeout: 5000,
    reconnectStrategy: (retries, error) => (retries < ATTEMPTS ? 100 * retries : error),
  },
});
client.on("error", (error) => console.error(`connection: ${error.message}`));

// Returns a UUIDv7: the time in milliseconds, and then random bits.
function newId() {
  const time = Date.now().toString(16).padStart(12, "0");
  return time + "7" + randomUUID().replaceAll("-", "").slice(13);
}

function mayRetry(error) {
  return !(error instanceof ErrorReply) || /^(UNAVAILABLE|OUTCOME_UNKNOWN) /.test(error.message);
}

// Sends a command until it has an outcome, and returns the status. Each attempt has the same id, so
// the command takes effect only once.
async function call(...command) {
  for (let attempt = 1; ; attempt++) {
    try {
      const [status] = await client.sendCommand(command.map(String));
      return status;
    } catch (error) {
      if (attempt === ATTEMPTS || !mayRetry(error)) throw error;
    }
    await sleep(100 * attempt);
  }
}

async function buy(product, user) {
  const id = newId();
  const status = await call("SLUICE.RESERVE", product, id, user, 1);
  switch (status) {
    case "reserved":
      break;
    case "insufficient":
    case "sold_out":
      throw new Error("no unit is free");
    default:
      throw new Error(`refused: ${status}`);
  }

  // The user pays here. If the payment fails, send SLUICE.CANCEL instead.
  const paid = await call("SLUICE.CONFIRM", product, id);
  if (paid !== "confirmed") throw new Error(`refund the payment: ${paid}`);
  console.log(`bought with the id ${id}`);
}

// Ids have 64 bits. Keep them in strings, because a number has only 53.
client
  .connect()
  .then(() => buy("42", "7"))
  .catch((error) => {
    console.error(error.message);
    process.exitCode = 1;
  })
  .finally(() => client.isOpen && client.destroy());
