// The words for what limits the units of a product, and for what helps.

import { banner, h } from "./view.js";

/** @type {Record<string, [noun: string, cause: string, advice: string]>} */
const BINDINGS = {
  stock: ["stock", "The stock is the limit", "Only a delivery adds units."],
  quota: ["quota", "The quota is the limit", "To sell more, edit the drop and raise the quota."],
  shared_quota: [
    "shared quota",
    "The shared quota is the limit",
    "To sell more, edit the drop and raise the quota of all products together.",
  ],
  presale: [
    "presale",
    "The presale is the limit",
    "The rest waits for the public start. To give members more, edit the drop and raise the presale.",
  ],
  capacity: ["capacity", "A capacity is the limit", "To sell more, edit the drop and add places."],
  kept: [
    "another drop",
    "A drop keeps free units for its quota",
    "To sell more beside that drop, add a delivery or lower its quota.",
  ],
  set_aside: [
    "units set aside",
    "Free units are set aside",
    "They are for a tier, or for customers who were called from the waiting room.",
  ],
};

/** @param {string[]} binds */
export const bindingNames = (binds) => binds.map((it) => BINDINGS[it]?.[0] ?? it).join(" and ");

/** @param {string[]} binds */
export const bindingBanners = (binds, remark = "") =>
  binds.map((it) => {
    const [, cause, advice] = BINDINGS[it] ?? [it, it, ""];
    return banner("info", cause, h("p", {}, `${remark} ${advice}`));
  });
