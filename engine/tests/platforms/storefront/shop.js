// A storefront for one product of a Vendure shop, whose API is on another host behind a door.

const api = document.body.dataset.api;
const { doorFetch, isBackFromRoom } = await import(`${api}/_sluice/storefront.js`);

const notice = document.querySelector("[role=status]");
const addButton = document.querySelector("#add");
const form = document.querySelector("form");

/** @param {string} query @param {string | null} [room] The room in which this call needs a turn. */
async function ask(query, room) {
  const headers = new Headers({ "Content-Type": "application/json" });
  if (localStorage.token) headers.set("Authorization", `Bearer ${localStorage.token}`);
  const address = `${api}/shop-api${room ? `?drop=${encodeURIComponent(room)}` : ""}`;
  const response = await doorFetch(address, { method: "POST", headers, body: JSON.stringify({ query }) });
  const token = response.headers.get("vendure-auth-token");
  if (token) localStorage.token = token;
  const answer = await response.json();
  const failure = answer.message ?? answer.errors?.[0].message;
  if (failure) throw new Error(failure);
  return answer.data;
}

/** @param {string} mutation @param {string | null} [room] */
async function changeOrder(mutation, room) {
  const result = `... on Order { code totalQuantity sluiceTurnEndsAt }
    ... on ErrorResult { message ... on OrderStateTransitionError { transitionError } }`;
  const { order } = await ask(`mutation { order: ${mutation} { ${result} } }`, room);
  if (order.message) throw new Error(order.transitionError ?? order.message);
  return order;
}

/** @returns {Promise<string>} */
async function addToCart() {
  const { product } = await ask('{ product(slug: "snk-air-42") { variants { id sluiceRoom } } }');
  const [{ id, sluiceRoom }] = product.variants;
  const order = await changeOrder(`addItemToOrder(productVariantId: ${id}, quantity: 1)`, sluiceRoom);
  form.hidden = false;
  const end = order.sluiceTurnEndsAt && new Date(order.sluiceTurnEndsAt).toLocaleTimeString();
  return `In your cart: ${order.totalQuantity}.${end ? ` You can add more until ${end}.` : ""}`;
}

/** @param {string} email @returns {Promise<string>} */
async function pay(email) {
  const customer = `emailAddress: ${JSON.stringify(email)}, firstName: "", lastName: ""`;
  await changeOrder(`setCustomerForOrder(input: {${customer}})`);
  await changeOrder('setOrderShippingAddress(input: {streetLine1: "1 St", countryCode: "DE"})');
  await changeOrder("setOrderShippingMethod(shippingMethodId: [1])");
  await changeOrder('transitionOrderToState(state: "ArrangingPayment")');
  const order = await changeOrder('addPaymentToOrder(input: {method: "card", metadata: {}})');
  form.hidden = true;
  return `Your order ${order.code} is paid.`;
}

/** @param {Promise<string>} step */
async function show(step) {
  notice.textContent = await step.catch((error) => error.message);
}

addButton.onclick = () => show(addToCart());
form.onsubmit = (event) => {
  event.preventDefault();
  show(pay(form.email.value));
};
addButton.hidden = false;
if (isBackFromRoom()) notice.textContent = "Welcome back. Please add your pair now.";
