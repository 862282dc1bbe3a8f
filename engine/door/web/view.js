// @ts-check
// What the waiting page shows. Texts reach the page only as text, never as HTML.

/**
 * @typedef {{name: string, title?: string, stock: string}} Offer
 * @typedef {object} View
 * @property {string} name The key of its title and its text.
 * @property {string} [title] Another title.
 * @property {string} [text] The key of another text.
 * @property {boolean} [waits] Whether the page goes on by itself.
 * @property {[string, string][]} [figures] The key of a label, and a value.
 * @property {number} [progress] From 0 to 1.
 * @property {string} [hint] What else the visitor should know.
 * @property {string} [advice] The small print.
 * @property {Offer[]} [products]
 * @property {boolean} [asksForProduct] Whether not even "Any" counts as chosen.
 * @property {{chosen: number, most: number}} [units]
 * @property {[string, () => void]} [action] The key of a button, and what it does.
 * @property {[string, () => void]} [other]
 */

/** A screen reader hears the figures at most this often, in milliseconds. */
const SUMMARY_INTERVAL_MS = 60_000;

/** A longer figure does not fit a phone in large type. */
const LARGE_FIGURE_LENGTH_MAX = 12;

/** The page offers no larger quantity. */
const UNITS_MAX = 10;

/** A cached page can be older than its script, and lack a part.
 * @param {string} name @returns {HTMLElement} */
export const part = (name) => document.getElementById(`sluice-${name}`) ?? document.createElement("div");

/** @type {Record<string, Record<string, string>>} */
const languages = JSON.parse(part("texts").textContent ?? "");
const wanted = navigator.languages.flatMap((tag) => [tag, tag.split("-")[0]]);
const language = wanted.find((tag) => languages[tag.toLowerCase()]) ?? "en";
const texts = languages[language.toLowerCase()];
const siteTitle = document.title;
part("room").lang = language;
if (document.body.classList.contains("sluice-page")) document.documentElement.lang = language;

/** @param {string | undefined} key @param {string} [value] @returns {string} */
export const say = (key, value = "") => (texts[key ?? ""] ?? "").replace("{}", () => value);

/** @param {string} name @param {string} [title] @returns {string} */
export const productName = (name, title) => say(`product.${name}`) || title || name;

/** The visitor's region decides the order of a date, and whether a day has 24 hours. Some browsers
 * have a tag such as `en-US@posix`, which `Intl` refuses. */
const region = wanted.find((tag) => tag.startsWith(language) && /^[a-z]{2,3}-[a-z]{2}$/i.test(tag));
const calendar = new Intl.DateTimeFormat(region ?? language, {
  weekday: "short", month: "short", day: "numeric", hour: "numeric", minute: "2-digit",
});

/** @param {number} ms @returns {string} In the time zone of the device. */
export const dateAndTime = (ms) => calendar.format(ms);

/** Never promises more than there is. @param {number} ms @returns {string} */
export const allowedTime = (ms) =>
  ms < 60_000 ? say("seconds", String(Math.floor(ms / 1000))) : duration(ms - (ms % 60_000));

/** @param {number} count @returns {string} */
export function people(count) {
  const rounded = count.toLocaleString(language, { maximumSignificantDigits: count < 100 ? 2 : 3 });
  return count === 0 ? say("nobody") : say("about", rounded);
}

/** @param {number} ms @returns {string} */
export const duration = (ms) =>
  ms < 60_000 ? say("under_a_minute") : say("minutes", Math.round(ms / 60_000).toLocaleString(language));

/** @param {number} ms @returns {string} */
export function countdown(ms) {
  const left = Math.ceil(ms / 1000);
  const hours = Math.floor(left / 3600);
  const minutes = Math.floor(left / 60) % 60;
  const two = (/** @type {number} */ value) => String(value).padStart(2, "0");
  return `${hours ? `${hours}:${two(minutes)}` : minutes}:${two(left % 60)}`;
}

/** Changes only a text that differs, so that a live region does not repeat itself.
 * @param {Node | null} node @param {string} text */
export function setText(node, text) {
  if (node && node.textContent !== text) node.textContent = text;
}

/** @returns {string} The product for which the visitor waits. It is empty for any. */
export function chosenProduct() {
  try {
    return decodeURIComponent(/(?:^|; )sluice_item=([^;]*)/.exec(document.cookie)?.[1] ?? "");
  } catch {
    return "";
  }
}

export const hasChosenProduct = () => /(?:^|; )sluice_item=/.test(document.cookie);

let summarisedAt = -Infinity;

/** @param {[string, string][]} figures */
function renderFigures(figures) {
  const list = part("figures");
  while (list.children.length > figures.length) list.lastChild?.remove();
  figures.forEach(([label, value], index) => {
    const tile = list.children[index] ?? list.appendChild(document.createElement("div"));
    if (!tile.firstChild) tile.append(document.createElement("dt"), document.createElement("dd"));
    setText(tile.firstChild, say(label));
    setText(tile.lastChild, value);
    tile.lastElementChild?.classList.toggle("sluice-long", value.length > LARGE_FIGURE_LENGTH_MAX);
  });
  if (figures.length && performance.now() < summarisedAt + SUMMARY_INTERVAL_MS) return;
  summarisedAt = figures.length ? performance.now() : -Infinity;
  setText(part("summary"), figures.map(([label, value]) => `${say(label)}: ${value}`).join(", "));
}

/** @param {HTMLElement} group @param {string} question
 * @param {{value: string, label: string, note: string}[]} options @param {string | null} chosen */
function renderChoice(group, question, options, chosen) {
  group.hidden = options.length === 0;
  setText(group.firstChild, question);
  while (group.children.length > options.length + 1) group.lastChild?.remove();
  options.forEach(({ value, label, note }, index) => {
    const tile = group.children[index + 1] ?? group.appendChild(document.createElement("label"));
    if (!tile.firstChild) tile.append(...["input", "span", "small"].map((tag) => document.createElement(tag)));
    const name = group === part("products") ? "item" : "units";
    Object.assign(tile.children[0], { type: "radio", name, value, checked: value === chosen });
    setText(tile.children[1], label);
    setText(tile.children[2], note);
  });
}

/** @param {View} view */
function renderProducts({ products = [], asksForProduct }) {
  const offers = products.length > 1 ? [{ name: "", title: "", stock: "" }, ...products] : [];
  const options = offers.map(({ name, title, stock }) =>
    ({ value: name, label: name ? productName(name, title) : say("any"), note: say(`stock.${stock}`) }));
  const chosen = products.find(({ name }) => name === chosenProduct())?.name ?? "";
  renderChoice(part("products"), say("choose"), options, asksForProduct ? null : chosen);
}

/** @param {View} view */
function renderUnits({ units }) {
  const length = units && say("how_many") ? Math.min(units.most, UNITS_MAX) : 0;
  const options = Array.from({ length }, (_, index) => ({ value: `${index + 1}`, label: `${index + 1}`, note: "" }));
  renderChoice(part("units"), say("how_many"), options, `${units?.chosen}`);
}

/** @param {View} view */
export function render(view) {
  const room = part("room");
  const title = view.title ?? say(`${view.name}.title`);
  const isNews = part("title").textContent !== title;
  room.dataset.state = view.name;
  room.dataset.waits = String(Boolean(view.waits));
  setText(part("title"), title);
  setText(part("text"), say(view.text ?? `${view.name}.text`));
  setText(part("hint"), view.hint ?? "");
  setText(part("note"), view.advice ?? "");
  renderFigures(view.figures ?? []);
  renderProducts(view);
  renderUnits(view);
  Object.assign(part("progress"), { hidden: view.progress === undefined, value: view.progress ?? 0 });
  for (const name of /** @type {const} */ (["action", "other"])) {
    Object.assign(part(name), { hidden: !view[name], onclick: view[name]?.[1] });
    setText(part(name), say(view[name]?.[0]));
  }
  if (!isNews) return;
  document.title = [title, siteTitle].filter(Boolean).join(" · ");
  // A screen reader reads the new heading. A visitor who is choosing keeps the focus.
  if (!document.activeElement?.closest("fieldset")) part("title").focus({ preventScroll: true });
}
