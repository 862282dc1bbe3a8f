// Generates drops in which one thing happens at a random moment, and visits them in Chromium. No
// honest buyer may lose a turn, be overtaken, loop, buy twice or read something false.
//
// If the machine has stalled for a second, an overtaking or a line that has moved in a standstill
// is only reported. A seed does not fix the draw.
//
// SLUICE_VISIT_SEEDS lists the seeds, such as 3,11,19. Eight seeds in a row have each incident.

import { after, before, it } from "node:test";
import { DEADLINE_MS, launchBrowser } from "../../tests/browser/programs.mjs";
import { History } from "./visits/history.mjs";
import { INCIDENTS } from "./visits/incidents.mjs";

const incidents = Object.entries(INCIDENTS);
const seeds = process.env.SLUICE_VISIT_SEEDS?.split(",").map(Number) ?? Array(2 * incidents.length).keys();
let browser;

before(async () => (browser = await launchBrowser()));
after(() => browser?.close());

for (const seed of seeds) {
  const [name, incident] = incidents[seed % incidents.length];
  it(`costs nobody a turn: ${name}, seed ${seed}`, { timeout: 6 * DEADLINE_MS }, (test) =>
    new History(test, seed).run(browser, incident));
}
