// Reads the built site in a real Chromium.

import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, it } from "node:test";
import { pathToFileURL } from "node:url";
import { launchBrowser } from "../browser/programs.mjs";

const site = process.env.SLUICE_SITE;
const problems = [];
let browser;
let page;

const open = (path) => page.goto(pathToFileURL(join(site, path)).href);

before(async () => {
  browser = await launchBrowser();
  page = await browser.newPage({ viewport: { width: 1280, height: 900 } });
  page.on("pageerror", (error) => problems.push(`${page.url()}: ${error.message}`));
  page.on("request", (request) => /^(file|data):/.test(request.url()) || problems.push(request.url()));
});

after(() => browser.close());

it("draws each picture, without another site", async () => {
  const files = readdirSync(site, { recursive: true }).filter((it) => it.endsWith(".html") && !it.startsWith("api"));
  let drawn = 0;
  for (const file of files) {
    const count = readFileSync(join(site, file), "utf8").split('class="language-mermaid"').length - 1;
    if (count === 0) continue;
    await open(file);
    await page.locator(".picture > svg[aria-roledescription]").nth(count - 1).waitFor();
    assert.equal(await page.locator('[aria-roledescription="error"]').count(), 0, file);
    drawn += count;
  }
  assert.ok(drawn >= 2, `only ${drawn} pictures`);
  assert.deepEqual(problems, []);
});

it("finds a page by its words, and has the others in its navigation", async () => {
  await open("index.html");
  await page.getByRole("button", { name: /search/i }).click();
  await page.getByRole("searchbox").pressSequentially("vendure migration");
  await page.locator('#mdbook-searchresults a[href*="guides/vendure.html"]').first().click();
  await page.getByRole("navigation").locator('a[href$="start/tutorial.html"]').first().waitFor();
});

it("leads to the API of each package", async () => {
  for (const name of ["the module sluice", "the package sluice-client", "the package sluice.client"]) {
    await open("reference/packages.html");
    await page.getByRole("link", { name, exact: true }).click();
    assert.match(page.url(), /\/api\/(python|node|java)\//);
  }
  const java = "java/sluice.client/sluice/client";
  for (const file of ["python/sluice.html", "node/classes/index.Client.html", `${java}/Calls.html`]) {
    assert.match(readFileSync(join(site, "api", file), "utf8"), /Give sold units to another user/, file);
  }
});

it("lets a reader copy the commands of an example without their output", async () => {
  await open("guides/checkout.html");
  const example = page.locator("pre:has(.output:not(:empty))").first();
  await page.evaluate(() => (navigator.clipboard.writeText = async (text) => (window.copied = text)));
  await example.hover();
  await example.locator(".clip-button").click();
  const commands = await example.locator(".command").allTextContents();
  assert.match(commands[0], /^sluice /);
  assert.equal(await page.evaluate(() => window.copied), commands.join(""));
});
