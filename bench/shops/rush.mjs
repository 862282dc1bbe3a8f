// rush.mjs URLS CA_FILE TOKEN_FILE PORT: a shop behind the door. An order holds a unit with the visitor's
// ticket, and settles it at once. It prints its port when it listens.
import { readFileSync } from "node:fs";
import { createServer } from "node:http";
import { Shop } from "sluice-client";

const [urls, caFile, tokenFile, port] = process.argv.slice(2);
const shop = new Shop(urls, { caFile, token: readFileSync(tokenFile, "utf8") });

/** @param {import("node:http").IncomingMessage} request @returns {Promise<number>} The status. */
async function order({ headers }) {
  const account = String(headers.account);
  const ticket = headers["sluice-tickets"]?.toString();
  const hold = await shop.hold(`cart-${account}`, account, [{ product: "SHOE", quantity: 1 }], { ticket });
  if (hold.kind !== "held") return 409;
  const payment = await shop.settle(hold.reference, `pi_${account}`);
  return payment.kind === "sold" ? 201 : 500;
}

const server = createServer(async (request, response) => {
  request.resume();
  const status = request.method === "POST" ? await order(request) : 200;
  response.writeHead(status, { "content-length": 0 }).end();
});
server.keepAliveTimeout = 600_000;
server.listen(Number(port), "127.0.0.1", () => console.log(port));
