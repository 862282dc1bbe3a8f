// Buys one pair of SNK-AIR-42 for Ada with ioredis. See docs/start/from-redis.md.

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

function mayRetry(error) {
  return !(error instanceof ReplyError) || /^(UNAVAILABLE|OUTCOME_UNKNOWN) /.test(error.message);
}

// Sends a command until it has an outcome, and returns the fields of the reply with its `status`.
// A repeated hold or settle has no further effect.
async function call(...command) {
  for (let attempt = 1; ; attempt++) {
    try {
      const [status, ...words] = await client.call(...command);
      const fields = { status };
      for (let at = 0; at < words.length; at += 2) fields[words[at]] = words[at + 1];
      return fields;
    } catch (error) {
      if (attempt === ATTEMPTS || !mayRetry(error)) throw error;
    }
    await sleep(100 * attempt);
  }
}

async function buy(product, user) {
  const cart = randomUUID();
  const hold = await call("SLUICE.CART", cart, "HOLD", user, "ITEM", product, 1, "TAG", 0);
  switch (hold.status) {
    case "reserved":
      break;
    case "insufficient":
    case "sold_out":
      throw new Error("no unit is free");
    default:
      throw new Error(`refused: ${hold.status}`);
  }

  // Ada pays here, with the reference as the idempotency key. Your provider names the payment.
  const payment = `pay-${cart}`;
  const { status } = await call("SLUICE.PAYMENT", hold.reference, "SETTLE", payment);
  if (status === "refund") throw new Error(`refund the payment ${payment}`);
  if (status !== "sold") throw new Error(`staff must decide about ${payment}: ${status}`);
  console.log(`bought the cart ${cart}`);
}

buy("SNK-AIR-42", "ada")
  .catch((error) => {
    console.error(error.message);
    process.exitCode = 1;
  })
  .finally(() => client.disconnect());
