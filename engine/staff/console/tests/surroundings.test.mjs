// The console beside other programs: a proxy that signs people in, an election, an order system.

import assert from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { createServer, request } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { it } from "node:test";
import { startPostgres } from "../../../shop/tests/browser/postgres.mjs";
import { startShop } from "../../../shop/tests/browser/shop.mjs";
import { DEADLINE_MS, startNode, waitUntil } from "../../../tests/browser/programs.mjs";
import { button, confirm, field, hold, link, page, pay, runSteps, sees, sluice, visit } from "./staff.mjs";

const LIMIT = { timeout: 5 * DEADLINE_MS };

it("a proxy names the person, and a page that loses its right keeps no customer", LIMIT, async (test) => {
  const folder = mkdtempSync(join(tmpdir(), "sluice-proxy-"));
  test.after(() => rmSync(folder, { recursive: true, force: true }));
  const accounts = join(folder, "accounts.toml");
  const words = ["account", "add", "desk", "--role", "support", "--person", "sam@example.com", "--file", accounts];
  execFileSync(process.env.SLUICE_BINARY, words, { stdio: "ignore" });
  const node = await startNode(test, ["--accounts", accounts, "--console-proxy-addresses", "127.0.0.1"]);
  let person = "sam@example.com";
  const proxy = createServer((from, to) => {
    const headers = { ...from.headers, "x-forwarded-email": person };
    const passed = request(new URL(from.url, node.ops), { method: from.method, headers }, (answer) =>
      answer.pipe(to.writeHead(answer.statusCode, answer.headers)));
    from.pipe(passed.on("error", () => to.destroy()));
  });
  await once(proxy.listen(0, "127.0.0.1"), "listening");
  test.after(() => proxy.close().closeAllConnections());

  await runSteps(test, { ops: `http://127.0.0.1:${proxy.address().port}/console` }, {
    async "support needs no token"() {
      await sees("Signed in as sam@example.com");
      assert.deepEqual(await page.locator("nav a").allTextContents(), ["Products", "Customers", "Bans", "Books"]);
      await visit("customer", { name: "ann@example.com" });
      await confirm("Ban", "Ban the customer");
    },

    async "another person does not see the open page"() {
      person = "stranger@example.com";
      await page.getByRole("heading", { name: "Sign in" }).waitFor();
      assert.doesNotMatch(await page.content(), /ann@example/);
    },
  });
});

it("a save happens once although its leader dies", LIMIT, async (test) => {
  const shop = await startShop(["--opens-in", "1h"]);
  test.after(() => shop.stop());
  const stats = async () => (await fetch(`http://${shop.ops[0]}/stats`)).json();
  const leader = await waitUntil("there is a leader", async () => (await stats()).node.leader);
  const free = async () => JSON.parse(await shop.sluice("product", "show", "HERON-ONE-41", "--json", "--deadline", "60s")).free;
  const before = await free();

  await runSteps(test, { ops: `http://${shop.ops[leader % 3]}` }, {
    async "the leader stops during the call, and is killed"() {
      await visit("edit", { sale: "drop" });
      await field("Delivery of HERON-ONE-41").fill("7");
      await button("Review and save").click();
      await button("Save the drop").waitFor();
      process.kill(Number(readFileSync(join(shop.data, `node${leader}.pid`), "utf8")), "SIGSTOP");
      await button("Save the drop").click();
      await button("Working…").waitFor();
      shop.kill(`node${leader}`);
      await waitUntil("the save has an outcome", async () => {
        await link("Edit").or(button("Save the drop")).waitFor();
        if (await button("Save the drop").count()) await button("Save the drop").click();
        return link("Edit").count();
      });
      assert.equal(await free(), before + 7);
    },
  });
});

it("a customer who is forgotten in the console leaves the order table", LIMIT, async (test) => {
  const postgres = startPostgres();
  test.after(() => postgres.remove());
  const node = await startNode(test);
  const flags = ["postgres-sink", "--postgres", postgres.url, "--server", node.url];
  const sink = spawn(process.env.SLUICE_BINARY, flags, { stdio: "ignore" });
  test.after(() => sink.kill("SIGKILL"));
  const rows = () => postgres.query("select to_regclass('sluice_orders')").trim() && postgres.query("table sluice_orders");

  await runSteps(test, node, {
    async "the row stays, without her name and her note"() {
      sluice("product put TEE --stock 5");
      await hold("cart-1", "TEE", "ann@example.com", "Rose Lane 5");
      await pay("cart-1");
      await waitUntil("the table has the sale", () => /sold/.test(rows()) && /ann@example.com/.test(rows()));
      await visit("customer", { name: "ann@example.com" });
      await confirm("Forget", "Forget the customer");
      await sees("This customer is forgotten");
      await waitUntil("the table has erased her", () => !/ann@|Rose Lane/.test(rows()));
      assert.match(rows(), /cart-1#1/);
    },
  });
});
