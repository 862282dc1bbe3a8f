// Runs the commands of engine/tests/clients with the installed package.
const { createInterface } = require("node:readline");
const { setTimeout: sleep } = require("node:timers/promises");
const sluice = require("sluice-client");

const ARGUMENTS = {
  reserve: ["product", "user", "quantity"],
  basket: ["user", "items"],
  extend: ["id", "deadlineMs"],
  change: ["id", "user", "items", "version"],
  confirm: ["id"],
  cancel: ["id"],
  resolve: ["id"],
  return_units: ["order"],
  ticket: ["sale", "user"],
  join: ["sale", "user"],
  claim: ["sale", "user", "place"],
  leave: ["sale", "user", "place"],
};
const clients = new Map();
const stops = new Map();

const camel = (name) => name.replace(/_(.)/g, (_, letter) => letter.toUpperCase());
const snake = (name) => name.replace(/(?<=.)[A-Z]/g, "_$&").toLowerCase();
const rename = (fields, spell) =>
  Object.fromEntries(Object.entries(fields).map(([name, value]) => [spell(name), value]));
const print = (n, fields) =>
  console.log(JSON.stringify({ n, ...rename(JSON.parse(JSON.stringify(fields)), snake) }));

function consume(n, client, { group, failId, failTimes = 0, handlerMs, gapMs }) {
  stops.set(client, new AbortController());
  const handler = async (event) => {
    if (handlerMs) await sleep(handlerMs);
    if (event.id === failId && failTimes-- > 0) throw new Error("the scenario fails this event");
    print(n, { event });
  };
  const onGap = async (first, last) => {
    await sleep(gapMs);
    if (failId === "gap") throw new Error("the scenario fails this gap");
    print(n, { event: { id: "gap", sequence: 0, first: `${first}`, last: `${last}` } });
  };
  const options = { signal: stops.get(client).signal, onError() {} };
  return client.consume(group, handler, gapMs === undefined ? options : { ...options, onGap });
}

function run({ n, client: name, call, ...fields }) {
  const client = clients.get(name);
  if (call === "open") return void clients.set(name, new sluice.Client(fields.nodes, fields));
  if (call === "close") return client.close();
  if (call === "new_id") return { id: client.newId() };
  if (call === "consume") return consume(n, client, fields);
  if (call === "stop") return stops.get(client).abort();
  const positional = ARGUMENTS[call].map((argument) => fields[argument]);
  for (const argument of ARGUMENTS[call]) delete fields[argument];
  return client[camel(call)](...positional, fields);
}

createInterface({ input: process.stdin })
  .on("close", () => process.exit())
  .on("line", async (line) => {
    const command = rename(JSON.parse(line, (_, value) => value ?? undefined), camel);
    try {
      print(command.n, (await run(command)) ?? {});
    } catch (thrown) {
      const { name, id, answer, message } = thrown;
      const error = thrown instanceof sluice.SluiceError ? snake(name.replace("Error", "")) : "other";
      print(command.n, { error, id, status: answer?.status, message });
    }
  });
