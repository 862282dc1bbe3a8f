// What can happen during a visit. Each function ends when the site works as before.

import assert from "node:assert/strict";
import { createHmac } from "node:crypto";
import { SECRET, TICKET_MS } from "./site.mjs";

/** A ticket would not outlast it. */
const LONG_MS = TICKET_MS + 3000;

async function lockPhone(history, buyer) {
  buyer.wasAway = true;
  buyer.unlocked = history.sleep(20_000);
  await buyer.unlocked;
}

/** The buyer logs in in another tab. */
async function logIn(history, buyer) {
  const encode = (value) => Buffer.from(JSON.stringify(value)).toString("base64url");
  const claims = { sub: buyer.name, aud: "air", exp: Math.floor(Date.now() / 1000) + 86_400 };
  const signed = `${encode({ alg: "HS256" })}.${encode(claims)}`;
  const signature = createHmac("sha256", SECRET).update(signed).digest("base64url");
  await buyer.setCookie("sluice_login", `${signed}.${signature}`);
}

async function pause(history) {
  history.message = "Soon!";
  await history.site.sluice(`drop pause air --message ${history.message}`);
  await history.allRead("the message", ({ message }) => message === history.message);
  await standStill(history);
  await history.site.sluice("drop resume air");
  await history.allRead("no message", ({ message }) => message === "");
}

async function switchOffAndOn(history) {
  history.wasOff = true;
  await history.site.sluice("door off air --yes");
  await history.allRead("the shop", () => false);
  await history.sleep(history.random(2) ? LONG_MS : 0);
  await history.site.sluice("door on air");
}

async function restartDoors({ site }) {
  for (const door of [...site.doors]) {
    await door.kill();
    site.doors.shift();
    await site.addDoor();
  }
}

async function stopShop(history) {
  const { site } = history;
  await site.stopShop();
  const isKnown = async () => (await (await fetch(`${site.url}/_sluice/state`)).json()).shop_down;
  await history.waitUntil("the doors notice the outage", isKnown);
  await history.allRead("the outage", ({ state, title }) => isResting(state) || /does not answer/.test(title));
  await standStill(history);
  await site.startShop();
}

async function stopCluster(history) {
  process.kill(history.site.node.pid, "SIGSTOP");
  history.isClusterDown = true;
  // A visitor without a place cannot join, and reads that the line is busy.
  await history.allRead("the outage", ({ state }) => isResting(state) || ["paused", "checking"].includes(state));
  await history.sleep(LONG_MS);
  process.kill(history.site.node.pid, "SIGCONT");
  await history.site.sluice("room show air");
  history.isClusterDown = false;
}

const isResting = (state) => state === "countdown" || state === "sold_out";

/** Checks that nobody is admitted, and that no ticket runs out. */
async function standStill(history) {
  const count = async () => {
    const { issued, tickets, used } = await history.site.sluice("room show air");
    return { issued: Number(issued), kept: Number(tickets) + Number(used) };
  };
  // The counters can be a second old.
  await history.sleep(1500);
  const before = await count();
  assert.ok(before.issued >= before.kept);
  await history.sleep(LONG_MS);
  history.expectUnlessDelayed(await count(), before, "the line has moved");
}

export const INCIDENTS = {
  "a locked phone": lockPhone,
  "a login": logIn,
  "a restock": (history) => history.restock(1),
  "a pause": pause,
  "the room off and on": switchOffAndOn,
  "a restart of each door": restartDoors,
  "an outage of the shop": stopShop,
  "an outage of the cluster": stopCluster,
};
