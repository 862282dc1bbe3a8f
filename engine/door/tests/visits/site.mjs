// The site of a history: a node, a shop, two doors, and a load balancer.

import assert from "node:assert/strict";
import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { createServer, request as httpRequest } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { buffer } from "node:stream/consumers";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { startDoor, startNode, waitUntil } from "../../../tests/browser/programs.mjs";

export const SECRET = "a secret of at least thirty-two characters";
export const TICKET_MS = 12_000;

const REPOSITORY = fileURLToPath(new URL("../../../..", import.meta.url));
const PYTHON = { env: { ...process.env, PYTHONPATH: join(REPOSITORY, "client/python") } };
const PAYMENT = `import sys, sluice
url, account = sys.argv[1:]
shop = sluice.Shop(url)
cart = shop.show(f"{account}-purchase-1")
print(type(shop.settle(cart.reference, f"payment-of-{account}") if cart else cart).__name__)`;

const run = promisify(execFile);

export class Site {
  /** By their addresses. Each sees the requests of its browser. */
  buyers = new Map();
  doors = [];
  #requests = 0;
  #shop;

  /** The drop opens in a day. Its size 42 is gone. */
  async start(test, { stock, waveSeconds, offersProducts }) {
    const folder = mkdtempSync(join(tmpdir(), "sluice-visits-"));
    test.after(() => rmSync(folder, { recursive: true }));
    writeFileSync(join(folder, "secret"), SECRET);
    writeFileSync(join(folder, "drop.toml"), `drop = "air"
      opens = "${new Date(Date.now() + 86_400_000).toISOString().slice(0, 16)}Z"
      products.SNK-AIR-42 = { stock = 0, limit = 1 }
      products.SNK-AIR-43 = { stock = ${stock}, limit = 1 }
      waiting_room = { rate = "1/s", wave = "${waveSeconds}s", ticket_time = "${TICKET_MS}ms" }`);
    this.node = await startNode(test);
    await this.sluice(`apply ${join(folder, "drop.toml")}`);

    // No outgoing connection has this address, so none takes the port while the shop is down.
    const spare = createServer().listen(0, "127.0.0.2");
    await once(spare, "listening");
    this.shopUrl = new URL(`http://127.0.0.2:${spare.address().port}`);
    await once(spare.close(), "close");
    test.after(() => this.stopShop());
    await this.startShop();

    const flags = ["--drop", "air", "--server", this.node.url, "--upstream", this.shopUrl.origin];
    flags.push("--protect", "/checkout", "--work", "500", "--trusted-proxy", "127.0.0.1");
    flags.push("--login-secret-file", join(folder, "secret"));
    if (offersProducts) flags.push("--offer-products");
    this.addDoor = async () => {
      const door = await startDoor(test, flags);
      await waitUntil("the door is ready", () => isUp(`${door.url}/_sluice/health`));
      this.doors.push(door);
    };
    await Promise.all([this.addDoor(), this.addDoor()]);

    const balancer = createServer((request, response) => {
      this.#passOn(request, response).catch(() => response.destroy());
    });
    await once(balancer.listen(0, "127.0.0.1"), "listening");
    test.after(() => balancer.close().closeAllConnections());
    this.url = `http://127.0.0.1:${balancer.address().port}`;
  }

  async sluice(line) {
    const words = [...line.split(" "), "--json", "--server", this.node.url, "--deadline", "60s"];
    return JSON.parse((await run(process.env.SLUICE_BINARY, words)).stdout);
  }

  async startShop() {
    let source = readFileSync(new URL("shop.py", import.meta.url), "utf8");
    const addresses = {
      "http://127.0.0.1:7380": this.node.http,
      '"127.0.0.1", 8000': `"${this.shopUrl.hostname}", ${this.shopUrl.port}`,
    };
    for (const [usual, own] of Object.entries(addresses)) {
      assert.ok(source.includes(usual), `the shop has no ${usual}`);
      source = source.replace(usual, own);
    }
    this.#shop = spawn("python3", ["-B", "-c", source], { ...PYTHON, stdio: "ignore" });
    await waitUntil("the shop serves", () => isUp(this.shopUrl));
  }

  async stopShop() {
    if (this.#shop?.kill("SIGKILL")) await once(this.#shop, "exit");
  }

  /** Resolves to the name of the result, or to nothing if the node has not answered. */
  async pay(account) {
    const payment = run("python3", ["-B", "-c", PAYMENT, this.node.http, account], PYTHON);
    return payment.then(({ stdout }) => stdout.trim(), () => "");
  }

  /** The doors take turns, and a request that fails at one goes to the other. */
  async #passOn(request, response) {
    const buyer = this.buyers.get(request.headers["x-forwarded-for"]);
    const body = await buffer(request);
    await buyer?.unlocked;
    const send = (door) => {
      const options = { method: request.method, headers: request.headers, agent: false };
      return once(httpRequest(door.url + request.url, options).end(body), "response")
        .then(async ([head]) => ({ head, answer: await buffer(head) }));
    };
    const doors = this.#requests++ % 2 ? this.doors.toReversed() : [...this.doors];
    const sentAt = performance.now();
    const { head, answer } = await send(doors[0]).catch(() => send(doors[1]));
    buyer?.noteAnswer(request, head.statusCode, answer.toString(), performance.now() - sentAt);
    response.writeHead(head.statusCode, head.headers).end(answer);
  }
}

const isUp = (url) => fetch(url).then(({ ok }) => ok, () => false);
