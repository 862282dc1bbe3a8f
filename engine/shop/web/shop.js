// The buyer's page. It shows a function of two answers of the gateway: the public state of the
// sale, and the state of this buyer. It stores nothing, so a reload recovers each step.
// Each request is safe to repeat, so the page repeats it until the gateway answers. The door has the
// waiting page: a buyer goes there by opening /checkout.

const $ = (id) => document.getElementById(id);

let sale; // The last answer of /api/sale.
let buyer; // The last buyer state.
let answeredAt = 0; // The server's time when `buyer` arrived.
let clockOffset; // The server's time minus performance.now().
let running = null; // The name of the action that runs.
let asked = null; // The action that waits for the buyer's yes: {name, state, label}.
let hasPlace = false; // Whether the door has said that the buyer waits.
let draft = {}; // What the buyer has chosen and the gateway does not have yet: {size, socks}.

const now = () => performance.now() + clockOffset;
const sleep = (ms) => new Promise((resolve) => setTimeout(resolve, ms));

// ---- Requests ----

const troubles = new Map(); // Why each unanswered request has failed, by its path.
const OFFLINE = "The connection is lost. This page tries again by itself.";
const BUSY = "The shop is busy. This page tries again by itself.";
const limited = (sender) => `${sender} sends too many requests. This page waits and tries again.`;

/** Repeats a request until it gets an answer. Throws if the gateway rejects the request. */
async function request(path, body) {
  const headers = { "content-type": "application/json" };
  const options = body && { method: "POST", headers, body: JSON.stringify(body) };
  for (let failures = 0; ; failures++) {
    let pause = Math.min(250 * 2 ** failures, 3000);
    let trouble = OFFLINE;
    let answer;
    const sentAt = performance.now();
    const signal = AbortSignal.timeout(Math.min(5000 * (failures + 1), 30_000));
    const response = await fetch(path, { ...options, signal }).catch(() => null);
    if (response?.status === 429) {
      const refusal = await response.json().catch(() => null);
      trouble = limited(refusal?.error === "account_limited" ? "Your account" : "Your network");
      pause = 1000 * (Number(response.headers.get("retry-after")) || 1);
    } else if (response?.status >= 500) trouble = BUSY;
    else answer = await response?.json().catch(() => null);

    if (answer) troubles.delete(path);
    else troubles.set(path, trouble);
    setText($("connection"), [...troubles.values()][0]);
    if (answer && response.ok) return { answer, roundTrip: performance.now() - sentAt };
    if (answer) throw Object.assign(new Error(answer.message), { code: answer.error });
    await sleep(pause * (1 + Math.random() / 4));
  }
}

let clockTimer;

/** Reads the server's clock. The error is up to half the round trip, so a slow one is repeated. */
async function setClock() {
  const { answer, roundTrip } = await request("/api/time");
  clockOffset = answer.now_ms + roundTrip / 2 - performance.now();
  clearTimeout(clockTimer);
  clockTimer = setTimeout(setClock, roundTrip > 1000 ? 5000 : 300_000);
}

let queue = Promise.resolve();

/** Gets a buyer state. These requests run in order, so an old state never replaces a new one. */
function ask(path, body) {
  const done = queue.then(async () => {
    buyer = (await request(path, body)).answer;
    answeredAt = now();
    if (buyer.unavailable) setText($("error"), unavailable(buyer));
    listen();
    render();
  });
  queue = done.catch(() => {});
  return done;
}

// ---- Polling ----

const endOfLine = () => ({ no_stock: "sold_out", closed: "closed" })[sale.phase];

/** How long the buyer state stays valid, in milliseconds. */
function lifetime() {
  if (buyer.until_ms < now()) return 500;
  // No event of this buyer announces the draw, or a shorter list.
  if (buyer.state === "waiting") return 2000;
  if (events?.readyState === EventSource.OPEN) return Infinity;
  return buyer.state === "anonymous" || buyer.state === "new" ? Infinity : 2000;
}

let events = null; // The stream on which the gateway pushes each change of the order.

function listen() {
  if (!(buyer.order || buyer.state === "admitted")) return;
  if (events && events.readyState !== EventSource.CLOSED) return;
  events = new EventSource("/api/events");
  events.onmessage = ({ data }) => {
    queue = queue.then(() => {
      buyer = JSON.parse(data);
      render();
    });
  };
}

async function pollSale() {
  for (;;) {
    await sleep(1000);
    await request("/api/sale").then(({ answer }) => (sale = answer), showError);
    tick();
  }
}

let refreshing = false;

async function refresh() {
  if (refreshing || running) return;
  refreshing = true;
  await ask("/api/me").catch(showError);
  answeredAt = now();
  refreshing = false;
}

function tick() {
  render();
  if (now() - answeredAt >= Math.max(lifetime(), 250)) refresh();
}

// ---- Actions ----

async function join() {
  const { size } = choice();
  if (buyer.state === "anonymous") {
    await ask("/api/login", { name: $("name").value.trim() });
    if (buyer.state === "waiting") draft = {};
    if (buyer.state !== "new") return;
  }
  if (sale.raffle) return send("/api/enter", { size });
  // A buyer who has ordered needs a new place. After an unused turn, the line may have kept the old one.
  if (!["new", "passed"].includes(buyer.state)) await request("/_sluice/leave", {});
  await request("/api/size", { size });
  location.assign(buyer.state === "passed" ? "/_sluice/wait?to=/checkout" : "/checkout");
}

/** With `undecided`, the question starts no turn. */
async function findPlace() {
  if (sale.raffle || buyer.state !== "new") return;
  hasPlace = (await request("/_sluice/me?undecided", {})).answer.state === "waiting";
  render();
}

async function leave() {
  await request("/_sluice/leave", {});
  location.assign("/");
}

/** The cart that the gateway knows: the held items, or else the size that the buyer waits for. */
function stored() {
  const awaited = sale.sizes.find(({ sku }) => sku === buyer.sku);
  if (awaited) return { size: awaited.size, socks: 0 };
  if (buyer.state !== "held") return { size: buyer.size, socks: 0 };
  const [shoe, socks] = buyer.items;
  return { size: shoe.size, socks: socks?.quantity ?? 0 };
}

const choice = () => ({ ...stored(), ...draft });
const isEdited = () => JSON.stringify(choice()) !== JSON.stringify(stored());

async function send(path, body) {
  await ask(path, body);
  if (buyer.state !== "admitted") draft = {};
}

async function pay() {
  const seen = buyer.version;
  await ask("/api/pay", { order: buyer.order });
  const { state, order, version, total_cents: cents, until_ms: until } = buyer;
  // If another tab has changed the cart, the buyer must see it first.
  if (state !== "held" || version !== seen) return;
  location.assign(`/pay?${new URLSearchParams({ order, version, cents, until })}`);
}

const ACTIONS = {
  join, leave, pay,
  order: () => send("/api/order", choice()),
  change: () => send("/api/change", { order: buyer.order, version: buyer.version, ...choice() }),
  undo: async () => (draft = {}),
  return: () => ask("/api/return", { order: buyer.order }),
  cancel: () => ask("/api/cancel", { order: buyer.order }),
  withdraw: () => send("/api/withdraw", {}),
  check: () => ask("/api/me"),
  keep: async () => {},
};

/** What cannot be undone asks first: the title, the text, and the button that keeps things. */
const QUESTIONS = {
  return: ["Return the order?", "We refund it, and its pair goes to another buyer.", "Keep the order"],
  cancel: ["Give your cart back?", "Its pair goes to the next buyer.", "Keep my cart"],
  leave: ["Give up your turn?", "You would have to join the end of the line.", "Keep my turn"],
  withdraw: ["Withdraw your entry?", "You lose your place.", "Keep my entry"],
};

/** Runs one action at a time. The gateway, not this check, prevents a second order. */
async function run(name) {
  if (running || !name) return;
  const mustAsk = name in QUESTIONS && asked?.name !== name;
  asked = mustAsk ? { name, state: buyer.state, label: shown.other[1] } : null;
  if (mustAsk) return render();
  running = name;
  setText($("error"), "");
  render();
  await ACTIONS[name]().catch(showError);
  running = null;
  render();
}

function showError(error) {
  if (error.code === "not_logged_in") buyer = { state: "anonymous" };
  setText($("error"), error.message);
}

// ---- Words ----

const number = (value) => value.toLocaleString("en");
const euros = (cents) => `€${(cents / 100).toFixed(2).replace(".00", "")}`;
const price = () => euros(sale.price_cents + choice().socks * (sale.socks?.price_cents ?? 0));
const pairs = (count) => ["None", "1 pair"][count] ?? `${count} pairs`;
const timeOfDay = (ms) => new Date(ms).toLocaleTimeString("en-GB", { timeStyle: "short" });

function contents(items) {
  const words = ({ size, quantity, returned }) =>
    (size ? `size ${size}` : `${pairs(quantity)} of socks`) +
    (returned ? ` (${returned} returned)` : "");
  return items.map(words).join(" and ");
}

function unavailable({ state, unavailable: skus }) {
  const sentences = skus.map((sku) => {
    const size = sale.sizes.find((shoe) => shoe.sku === sku)?.size;
    if (size) return `Size ${size} is not available.`;
    return `We ${sale.socks.stock === "closed" ? "no longer sell" : "do not have enough"} socks.`;
  });
  const advice = { held: "You keep your cart.", admitted: "It is still your turn." }[state];
  return [...sentences, advice].join(" ");
}

function countdown(end) {
  const left = Math.max(0, Math.ceil((end - now()) / 1000));
  const [hours, minutes] = [Math.floor(left / 3600), Math.floor(left / 60) % 60];
  const two = (value) => String(value).padStart(2, "0");
  return `${hours ? `${hours}:${two(minutes)}` : minutes}:${two(left % 60)}`;
}

const opening = () => !sale.is_paused && sale.opens_ms > now() && { "The sale opens in": countdown(sale.opens_ms) };

const STOCK = {
  plenty: "In stock", few: "Few left", held: "All reserved", gone: "Sold out",
  closed: "Closed", not_open: "Not open yet",
};
const NO_HURRY = "There is no hurry. The order of the line is drawn at random when the sale opens.";
const PHASES = {
  paused: "The line is paused. All buyers keep their places.",
  all_taken: "All remaining pairs are reserved. Some may come back.",
  not_open: "The remaining pairs are not on sale yet.",
};
const pauseNote = () => ["The sale is paused.", sale.pause_message].filter(Boolean).join(" ");
const phaseNote = () => sale.is_paused ? pauseNote() : PHASES[sale.stock === "not_open" ? "not_open" : sale.phase];
const REFUSALS = {
  sold_out: ["Sold out", "All pairs are sold. The line continues only if we get more."],
  closed: ["The sale has closed", "We take no more orders."],
  banned: ["This account is blocked", "The shop has excluded this account from the sale."],
  limit_reached: ["You have reached the limit", "Each customer can buy one pair, in one size."],
  all_held: ["All pairs are reserved", "Some may come back if their buyers do not pay.", true],
  not_open: ["The sale is not open yet", "We cannot take your order before it opens.", true],
  paused: ["The sale is paused", "We have not taken your order yet.", true],
  order_system_busy: ["Our order system is busy", "We have not taken your order yet.", true],
};
const PAYMENTS = {
  pending: "Your payment is on its way. If we cannot give you your cart, you pay nothing.",
  outdated: "Your earlier cart is no longer available, so we have not taken its payment.",
  failed: "Your payment failed. You have paid nothing.",
  refunded: "Your payment arrived too late, so we have not taken it.",
};
const joinAgain = () => sale.phase !== "closed" && { action: "join", label: "Join the line again", chooses: "size" };

// ---- Views: one for each buyer state. `figures` maps a label to a value. ----
// `chooses` shows the choice of a "size" or of a whole "cart". `other` is a second action.

function welcome() {
  const view = { step: 0, figures: opening(), action: "join", label: "Join the line" };
  view.chooses = "size";
  if (endOfLine()) {
    const [title, text] = REFUSALS[endOfLine()];
    return sale.phase === "closed" ? { title, text } : { ...view, title, text };
  }
  if (hasPlace) {
    const text = "The waiting page takes you here at your turn, so keep it open.";
    return { ...view, step: 1, title: "You are in the line", text, label: "Back to the line", note: phaseNote() };
  }
  const title = buyer.name ? `Hello, ${buyer.name}` : "Get your place in the line";
  const text = sale.phase === "gathering" ? NO_HURRY : "New buyers join at the end of the line.";
  return { ...view, title, text, note: phaseNote() };
}

function held({ items, total_cents, until_ms, payment }) {
  const figures = { "Time left": countdown(until_ms), "To pay": euros(total_cents) };
  if (payment === "pending") {
    const text = `After ${timeOfDay(until_ms)}, you get your cart only if its items are free.`;
    return { step: 3, title: "Waiting for the payment provider", text, figures };
  }
  const actions = isEdited()
    ? { action: "change", label: `Change the cart: ${price()}`, other: ["undo", "Keep my cart"] }
    : { action: "pay", label: "Pay now", other: ["cancel", "Give it back"] };
  return {
    step: 3, figures, note: PAYMENTS[payment], chooses: "cart", ...actions,
    title: `Yours until ${timeOfDay(until_ms)}`, text: `We hold ${contents(items)} for you.`,
  };
}

const VIEWS = {
  anonymous: welcome, new: welcome, held,
  admitted: ({ until_ms }) => sale.phase === "closed" ? welcome() : ({
    step: 2, title: "It is your turn", text: "Order now. You pay in the next step.",
    figures: { "Time to order": countdown(until_ms) }, note: sale.is_paused ? pauseNote() : "",
    action: "order", label: running ? "Ordering…" : `Order for ${price()}`,
    chooses: "cart", other: ["leave", "Give up my turn"],
  }),
  paid: ({ name, order, items, total_cents, recorded, messages, points }) => ({
    step: 4, title: `It is yours, ${name}`,
    text: recorded ? "Your order is confirmed." : "You have paid. We are recording your order.",
    figures: {
      Cart: contents(items), Paid: euros(total_cents),
      "Bonus points": points ? number(points) : "…", Order: order,
    },
    note: messages.join("\n"), other: ["return", "Return the order"],
  }),
  returned: ({ total_cents }) => ({
    title: "We have your return",
    text: `We refund ${euros(total_cents)}.${endOfLine() ? "" : " You can buy another pair."}`, ...joinAgain(),
  }),
  expired: ({ payment }) => ({
    title: payment === "refunded" ? "You have paid nothing" : "The time to pay has ended",
    text: "We no longer hold a pair for you.", note: PAYMENTS[payment], ...joinAgain(),
  }),
  cancelled: ({ payment }) => ({
    title: "Your order is cancelled",
    text: "The pair goes to the next buyer.", note: PAYMENTS[payment], ...joinAgain(),
  }),
  passed: () => sale.phase === "closed" ? welcome() : ({
    title: "The time to order has run out", text: "The line keeps your place for a while, so go back now.",
    ...joinAgain(), label: "Back to the line",
  }),
  refused: ({ reason }) => {
    const [title, text, temporary] = REFUSALS[reason];
    const note = reason === "paused" ? sale.pause_message : "";
    return { title, text, note, action: temporary && "check", label: "Try again" };
  },
};

// ---- The views that differ in a raffle ----

const isBeforeDraw = () => sale.opens_ms > now();
const drawing = () => isBeforeDraw() && { "The draw is in": countdown(sale.opens_ms) };
const ENTER_AGAIN = { label: "Join the waiting list" };

function invitation() {
  if (sale.phase === "closed") return welcome();
  const [label, text] = isBeforeDraw()
    ? ["Enter the raffle", "Each entry has the same chance. You pay only if you win."]
    : [ENTER_AGAIN.label, "The raffle is over. Each free pair goes to the next buyer on the list."];
  return { step: 0, title: label, text, figures: drawing(), action: "join", label, chooses: "size" };
}

function waiting({ ahead }) {
  const isListed = ahead !== null;
  return {
    step: 1, title: isListed ? "You are on the waiting list" : "You are in the raffle",
    text: "You can close this page. If your turn comes, we hold a pair and send you a mail.",
    figures: isListed ? { "Ahead of you": number(ahead) } : drawing(),
    note: isListed && isEdited() ? "With another size, you go to the end of the list." : "",
    action: isEdited() && "join", label: "Change the size", chooses: "size",
    other: ["withdraw", "Withdraw"],
  };
}

const RAFFLE_VIEWS = {
  ...VIEWS, anonymous: invitation, new: invitation, waiting,
  held: (state) => {
    // The offer is for the size that has waited, whatever the buyer was just choosing.
    draft = {};
    return { ...held(state), chooses: null };
  },
  expired: (state) => ({ ...VIEWS.expired(state), ...ENTER_AGAIN }),
  cancelled: (state) => ({ ...VIEWS.cancelled(state), ...ENTER_AGAIN }),
  returned: ({ total_cents }) => ({
    title: "We have your return", text: `We refund ${euros(total_cents)}.`,
  }),
};

// ---- Rendering ----

let shown = null; // The view on the screen.

/** Changes only a text that differs, so that a live region does not repeat itself. */
function setText(element, text) {
  if (element.textContent !== (text ?? "")) element.textContent = text ?? "";
}

function renderFigures(figures) {
  const list = $("figures");
  const entries = Object.entries(figures);
  while (list.children.length > entries.length) list.lastChild.remove();
  entries.forEach(([label, value], index) => {
    const tile = list.children[index] ?? list.appendChild(document.createElement("div"));
    if (!tile.firstChild) tile.append(document.createElement("dt"), document.createElement("dd"));
    setText(tile.firstChild, label);
    setText(tile.lastChild, value);
  });
}

/** Shows one radio button for each [value, label, remark]. A hidden group needs no choice. */
function renderChoice(group, name, isShown, options) {
  group.hidden = group.disabled = !isShown;
  options.forEach(([value, label, remark], index) => {
    const tile = group.children[index + 1] ?? group.appendChild(document.createElement("label"));
    if (!tile.firstChild) {
      const input = Object.assign(document.createElement("input"), { type: "radio", name });
      input.required = true;
      input.onchange = () => {
        draft[name] = value;
        render();
      };
      tile.append(input, label, document.createElement("small"));
    }
    tile.firstChild.checked = choice()[name] === value;
    setText(tile.lastChild, remark);
  });
}

function renderCart({ chooses }) {
  const remark = ({ stock }) => ({ ...STOCK, plenty: "", held: "Reserved" })[stock];
  renderChoice($("sizes"), "size", chooses, sale.sizes.map((it) => [it.size, it.size, remark(it)]));
  if (!sale.socks) return;
  const counts = Array.from({ length: sale.socks_max + 1 }, (_, count) => [count, pairs(count)]);
  renderChoice($("socks"), "socks", chooses === "cart", counts);
  const legend = [`Socks, ${euros(sale.socks.price_cents)} a pair`, remark(sale.socks)];
  setText($("socks").firstChild, legend.filter(Boolean).join(" · "));
}

function question({ name, label }) {
  const [title, text, keep] = QUESTIONS[name];
  return { title, text, action: name, label, other: ["keep", keep] };
}

function render() {
  if (asked?.state !== buyer.state) asked = null;
  const view = asked ? question(asked) : (sale.raffle ? RAFFLE_VIEWS : VIEWS)[buyer.state](buyer);
  $("mail").hidden = !sale.raffle || buyer.state === "anonymous";
  setText($("price"), euros(sale.price_cents));
  setText($("stock"), STOCK[sale.stock]);
  $("stock").className = sale.stock;
  $("card").dataset.state = buyer.state;
  $("steps").hidden = view.step == null;
  [...$("steps").children].forEach((item, index) => {
    item.classList.toggle("reached", index <= view.step);
    if (index === view.step) item.setAttribute("aria-current", "step");
    else item.removeAttribute("aria-current");
  });
  for (const part of ["title", "text", "note"]) setText($(part), view[part]);
  renderFigures(view.figures || {});
  renderCart(view);
  $("action").hidden = !view.action;
  $("login").hidden = $("name").disabled = buyer.state !== "anonymous" || !view.action;
  setText($("action"), view.label);
  $("other").hidden = !view.other;
  setText($("other"), view.other?.[1]);
  for (const id of ["action", "other"]) $(id).setAttribute("aria-disabled", Boolean(running));

  if (view.title !== shown?.title) {
    document.title = `${view.title} · ${sale.name}`;
    // A screen reader reads the new heading, and the next Tab reaches the form.
    if (shown || buyer.state === "admitted") $("title").focus();
  }
  shown = view;
}

// ---- Start ----

$("form").onsubmit = (event) => {
  event.preventDefault();
  run(shown.action);
};
$("other").onclick = () => run(shown.other?.[0]);
// The second click of a double click must not press the button of the next step.
$("card").addEventListener("click", (event) => {
  if (event.detail < 2 || !event.target.closest("a, button")) return;
  event.preventDefault();
  event.stopPropagation();
}, true);

async function start() {
  const [first, me] = await Promise.all([request("/api/sale"), request("/api/me"), setClock()]);
  [sale, buyer, answeredAt] = [first.answer, me.answer, now()];
  render();
  listen();
  findPlace().catch(showError);
  setInterval(tick, 200);
  // A browser slows the interval of a hidden page more than it slows this loop.
  pollSale();
  // performance.now() may stop while a device sleeps, and another tab may have acted.
  document.addEventListener("visibilitychange", () => {
    if (!document.hidden) Promise.all([setClock(), refresh()]).catch(showError);
  });
}

start().catch(showError);
