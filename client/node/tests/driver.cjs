// Runs the commands of engine/tests/clients with the installed package.
const { createInterface } = require("node:readline");
const { setTimeout: sleep } = require("node:timers/promises");
const sluice = require("sluice-client");

const clients = new Map();
const stops = new Map();

const camel = (name) => name.replace(/_(.)/g, (_, letter) => letter.toUpperCase());
const snake = (name) => name.replace(/(?<=.)[A-Z]/g, "_$&").toLowerCase();
const rename = (value, spell) => {
  if (Array.isArray(value)) return value.map((it) => rename(it, spell));
  if (typeof value !== "object" || value === null) return value;
  return Object.fromEntries(Object.entries(value).map(([name, it]) => [spell(name), rename(it, spell)]));
};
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

async function run({ n, client: name, call, ...fields }) {
  const client = clients.get(name);
  if (call === "open") return void clients.set(name, new sluice.Client(fields.nodes, fields));
  if (call === "close") return client.close();
  if (call === "new_id") return { id: client.newId() };
  if (call === "consume") return consume(n, client, fields);
  if (call === "stop") return stops.get(client).abort();
  if (call === "together") {
    return { replies: await Promise.all(fields.calls.map((it) => reply({ client: name, ...it }))) };
  }
  if (call.startsWith("shop_")) {
    const result = await invoke(new sluice.Shop(client), call.slice("shop_".length), fields);
    return { status: result.kind, ...result };
  }
  const result = invoke(client, call, fields);
  return call.startsWith("list_") ? { entries: await result.toArray() } : result;
}

function invoke(target, call, fields) {
  const method = target[camel(call)];
  // The last parameter is `options`.
  const names = /\((.*?)\)/.exec(method)[1].split(", ").map((it) => it.split(" ")[0]).slice(0, -1);
  const positional = names.map((argument) => fields[argument]);
  for (const argument of names) delete fields[argument];
  return method.call(target, ...positional, fields);
}

async function reply(command) {
  try {
    return (await run(command)) ?? {};
  } catch (thrown) {
    const { name, id, answer, message } = thrown;
    const error = thrown instanceof sluice.SluiceError ? snake(name.replace("Error", "")) : "other";
    return { error, id, status: answer?.status, message };
  }
}

createInterface({ input: process.stdin })
  .on("close", () => process.exit())
  .on("line", async (line) => {
    const command = rename(JSON.parse(line, (_, value) => value ?? undefined), camel);
    print(command.n, await reply(command));
  });
