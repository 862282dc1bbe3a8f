// A buyer in a browser of their own: the steps that the tests of the buyer's page share.

import assert from "node:assert/strict";
import { button, choose, reads, sees } from "../../../tests/browser/visitor.mjs";

export async function joinLine(page, name, size = "41") {
  await choose(page, size);
  await page.getByLabel("Your name").fill(name);
  await button(page, "Join the line").click();
}

/** Waits until the door has returned the buyer to the shop. Both pages have the same heading. */
export const getsTurn = (page) => button(page, /^Order for/).waitFor();

/** Answers the question of an action that cannot be undone. */
export async function confirm(page, name) {
  await button(page, name).click();
  await sees(page, /\?$/);
  await button(page, name).click();
}

export async function order(page) {
  await button(page, /^Order for/).click();
  await sees(page, /^Yours until/);
}

/** Chooses a behaviour on the provider's page, and pays. */
export async function charge(page, behaviour) {
  await choose(page, behaviour);
  await button(page, "Pay").click();
}

export async function pay(page, behaviour = "Succeed") {
  await button(page, "Pay now").click();
  await charge(page, behaviour);
}

/** Waits for the order row, its one message and its points. */
export async function seesOrder(page, points = 499) {
  await reads(page, "Your order is confirmed.");
  await page.locator("#note:not(:empty)").waitFor();
  await page.locator(`dt:text-is("Bonus points") + dd:text-is("${points}")`).waitFor();
  assert.equal((await page.locator("#note").textContent()).split("\n").length, 1);
}
