// The capacities of a drop in the editor: places that several products share, such as a hall.

import { bound } from "./editor-cards.js";
import { refuse } from "./editor-products.js";
import { button, card, field, fill, h, note, textInput } from "./view.js";

/**
 * @param {import("./form.js").Form} form
 * @param {import("./editor-products.js").ProductEditor} products
 */
export function capacityEditor(form, products) {
  const all = new Map(Object.entries(form.capacities ?? {}));
  const rows = h("div", { class: "stack" });
  const newName = textInput({ maxlength: 128, placeholder: "HALL" });
  const places = textInput({ inputmode: "numeric" });

  /** @param {[string, {stock?: string}]} capacity */
  function row([name, terms]) {
    const attributes = { value: terms.stock, inputmode: "numeric" };
    const input = bound(["capacities", name, "stock"], attributes, (text) => (terms.stock = text));
    const remove = () => {
      all.delete(name);
      products.changeAll((product) => delete product.contains?.[name]);
      draw();
    };
    return h(
      "div",
      { class: "inline" },
      field(`Places of ${name}`, input),
      button(`Remove ${name}`, remove, "plain"),
    );
  }

  function draw() {
    form.capacities = all.size > 0 ? Object.fromEntries(all) : undefined;
    fill(rows, [...all].map(row));
    products.offerCapacities([...all.keys()]);
  }

  /** Adds the capacity that is typed, if there is one. Returns false if it is incomplete. */
  function addTyped() {
    const name = newName.value.trim();
    const stock = places.value.trim();
    if (name === "" && stock === "") return true;
    if (name === "" || all.has(name)) return refuse(newName, "Enter a new name.");
    if (stock === "") return refuse(places, "Enter the number of places.");
    all.set(name, { stock });
    newName.value = places.value = "";
    draw();
    return true;
  }

  for (const input of [newName, places]) {
    input.addEventListener("input", () => input.setCustomValidity(""));
  }
  draw();
  const element = card(
    "Capacities",
    note(
      "Several products can share the places of a hall. Add it here, and tick it at each of these products. The places include those that are sold, and limit later drops too. For this drop alone, set a quota of all products together.",
    ),
    rows,
    h(
      "div",
      { class: "inline" },
      field("New capacity", newName),
      field("Places", places),
      button("Add the capacity", addTyped),
    ),
  );
  return { element, addTyped };
}
