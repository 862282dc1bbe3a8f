// Numbers, times and messages in words.

import { zone } from "./api.js";

/** @type {Intl.DateTimeFormatOptions} */
const WHOLE_TIME = {
  weekday: "short",
  day: "numeric",
  month: "short",
  year: "numeric",
  hour: "2-digit",
  minute: "2-digit",
  timeZoneName: "short",
};

/** @param {number} value */
export const count = (value) => Math.round(value).toLocaleString("en-US");

/** @param {number} value @param {string} noun */
export const plural = (value, noun) => `${count(value)} ${noun}${value === 1 ? "" : "s"}`;

/** Such as "4 min 12 s" or "3 days 2 h". @param {number} ms */
export function duration(ms) {
  const seconds = Math.max(1, Math.round(ms / 1000));
  const [days, hours, minutes] = [seconds / 86_400, (seconds / 3600) % 24, (seconds / 60) % 60];
  const parts = [
    days >= 1 && plural(Math.floor(days), "day"),
    hours >= 1 && `${Math.floor(hours)} h`,
    minutes >= 1 && days < 1 && `${Math.floor(minutes)} min`,
    seconds % 60 >= 1 && seconds < 3600 && `${seconds % 60} s`,
  ];
  return parts.filter(Boolean).join(" ");
}

/** @param {number} ms @param {Intl.DateTimeFormatOptions} style */
export function moment(ms, style = WHOLE_TIME) {
  const date = new Date(ms);
  if (Number.isNaN(date.getTime())) return "the far future";
  return date.toLocaleString("en-GB", { ...style, timeZone: zone() });
}

/** The message of an error as a sentence. @param {unknown} error */
export function sentence(error) {
  const text = error instanceof Error ? error.message : String(error);
  return text.charAt(0).toUpperCase() + text.slice(1) + (/[.?]$/.test(text) ? "" : ".");
}

/** Such as "Sold out" for `sold_out`. @param {string} name */
export const words = (name) => name.charAt(0).toUpperCase() + name.slice(1).replaceAll("_", " ");

/** Such as "a, b, c and 197 more". @param {string[]} names */
export function some(names, limit = 5) {
  const more = names.length - limit;
  return names.slice(0, limit).join(", ") + (more > 0 ? ` and ${count(more)} more` : "");
}

/** @returns {[string, string][]} The choices of a time zone. */
export function zoneChoices(chosen = zone()) {
  const names = new Set([chosen, "UTC", ...Intl.supportedValuesOf("timeZone")]);
  const places = [...names].filter((name) => !name.startsWith("Etc/")).sort();
  return places.map((name) => [name, name.replaceAll("_", " ")]);
}
