// Buys one unit of product 42 for user 7 with ioredis. See docs/start/from-redis.md.

const { randomUUID } = require("node:crypto");
const { setTimeout: sleep } = require("node:timers/promises");
const { Redis, ReplyError } = require("ioredis");

const ATTEMPTS = 5;

// ioredis connects again by itself, and repeats the commands that have no reply. This is safe.
const client = new Redis(process.env.SLUICE_REDIS_URL ?? "redis://127.0.0.1:7379", {
  password: process.env.SLUICE_TOKEN,
  commandTimeout: 5000,
});
client.on("error", (error) => console.error(`connection: ${error.message}`));

// Returns a UUIDv7: the time in milliseconds, and then random bits.
function newId() {
  const time = Date.now().toString(16).padStart(12, "0");
  return time + "7" + randomUUID().replaceAll("-", "").slice(13);
}

function mayRetry(error) {
  return !(error instanceof ReplyError) || /^(UNAVAILABLE|OUTCOME_UNKNOWN) /.test(error.message);
}

// Sends a command until it has an outcome, and returns the status. Each attempt has the same id, so
// the command takes effect only once.
async function call(...command) {
  for (let attempt = 1; ; attempt++) {
    try {
      const [status] = await client.call(...command);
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
buy("42", "7")
  .catch((error) => {
    console.error(error.message);
    process.exitCode = 1;
  })
  .finally(() => client.disconnect());
