// The list of the bans that are in force.

import { call } from "./api.js";
import { ask } from "./dialog.js";
import { moment } from "./format.js";
import { ban, unban } from "./help.js";
import { pager } from "./pager.js";
import { customerAddress, find } from "./search.js";
import { banner, button, choice, field, fill, h, heading, link, note, textInput, toast } from "./view.js";

/** @param {HTMLElement} root @param {import("./api.js").Visit} visit */
export async function bansPage(root, { session }) {
  /** The clock of this computer may be wrong, so the end of a ban follows that of Sluice. */
  let clockErrorMs = 0;

  /** @param {import("./help.js").Help} help @param {() => Promise<boolean>} isSure */
  function confirm({ change, done, ...question }, isSure = async () => true) {
    async function act() {
      if (!(await isSure())) return false;
      await call("help", change());
      await list.reload();
      toast(done);
    }
    ask({ ...question, act });
  }

  function banByName() {
    const story = { now_ms: Date.now() - clockErrorMs };
    const help = ban({ session, customer: "a customer", story });
    const customer = textInput({ required: true });
    const question = h("div", { role: "alert" });
    customer.addEventListener("input", () => fill(question));

    /** A ban of another spelling would let the customer go on buying. */
    async function isSure() {
      if (question.hasChildNodes()) return true;
      const { customers, forgotten } = await find(customer.value);
      if (customers.names.includes(customer.value)) return true;
      const known = customers.names.find((it) => it.toLowerCase() === customer.value.trim().toLowerCase());
      customer.value = forgotten ?? known ?? customer.value;
      if (forgotten !== null) return true;
      const anyway = choice("Ban exactly this name", h("input", { type: "checkbox", required: true }));
      fill(question, known
        ? banner("warn", `Do you mean ${known}?`, h("p", {}, "Sluice knows the customer with this spelling. Confirm again to ban this name."))
        : banner("warn", "Sluice knows nobody with this name", h("p", {}, "Each capital and each blank counts. Copy the name from your shop."), anyway));
      return false;
    }

    const content = [field("Customer", customer), question, h("div", { class: "stack" }, help.content)];
    confirm({ ...help, content, change: () => ({ ...help.change(), customer: customer.value }) }, isSure);
  }

  /** @param {import("./replies.js").BannedCustomer} banned */
  function item({ customer, reason, since_ms, until_ms }) {
    const known = session.ban_reasons.find(({ code }) => code === reason)?.words;
    const why = known ? ` for ${known}` : reason > 0 && ` for the reason ${reason}`;
    const end = until_ms === null ? "staff lift it" : moment(until_ms);
    const lift = button("Lift the ban", () => confirm(unban({ customer })));
    return h(
      "li",
      {},
      h("div", { class: "line spread" }, link(customerAddress(customer), customer), lift),
      note("Banned", why, ` on ${moment(since_ms)}, until ${end}.`),
    );
  }

  /** @param {string | undefined} from */
  async function load(from) {
    const { bans, next, now_ms } = await call("bans", { from });
    clockErrorMs = Date.now() - now_ms;
    const none = h("p", {}, from ? "There are no more bans." : "Nobody is banned.");
    return { content: bans.length > 0 ? h("ul", { class: "list" }, bans.map(item)) : none, next };
  }

  const list = pager("bans", load);
  await list.reload();
  const below = note("To find the ban of one person, search for the name under Customers.");
  const top = heading({ title: "Bans", below }, button("Ban a customer", banByName));
  fill(root, top, h("div", { class: "card" }, list.element));
}
