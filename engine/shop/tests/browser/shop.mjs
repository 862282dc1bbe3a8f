// Starts a whole shop and a real Chromium for the browser tests.
//
// SLUICE_SHOP_BINARY names the `sluice-shop` binary, and NODE_PATH the folder with playwright-core.
// Optional: SLUICE_CHROMIUM names the browser, SLUICE_SHOP_WEB_DIR serves the page from a folder,
// and SLUICE_SCREENSHOTS names a folder for screenshots.

import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { createRequire } from "node:module";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";

/** The longest wait for one condition. It is long, because the machine may be overloaded. */
export const DEADLINE_MS = 90_000;

/**
 * Starts a shop with these flags on free ports, and waits until it is ready.
 * `sluice(...args)` runs the `sluice` command against its cluster and resolves to the output.
 * `kill(name)` kills node1, node2, node3, gateway or workers. The supervisor restarts the process.
 * `crowd(...flags)` sends a crowd, and resolves to its report.
 */
export async function startShop(flags = []) {
  const binary = process.env.SLUICE_SHOP_BINARY;
  if (!binary) throw new Error("set SLUICE_SHOP_BINARY to the path of sluice-shop");
  const data = mkdtempSync(join(tmpdir(), "sluice-shop-"));
  const args = ["--json", "--data", data, ...flags];
  if (!flags.includes("--listen")) args.push("--listen", "127.0.0.1:0");
  if (process.env.SLUICE_SHOP_WEB_DIR) args.push("--web-dir", process.env.SLUICE_SHOP_WEB_DIR);

  // The shop gets its own process group, so that one signal ends all its processes.
  const child = spawn(binary, args, { detached: true, stdio: ["ignore", "pipe", "pipe"] });
  await once(child, "spawn");
  let errors = "";
  child.stderr.on("data", (text) => (errors += text));
  const exited = once(child, "exit");
  const deadline = () => sleep(DEADLINE_MS, null, { ref: false });

  function killAll() {
    try {
      process.kill(-child.pid, "SIGKILL");
    } catch (error) {
      if (error.code !== "ESRCH") throw error;
    }
  }
  process.on("exit", killAll);

  const stopped = new AbortController();

  async function stop() {
    stopped.abort();
    child.kill("SIGTERM");
    await Promise.race([exited, deadline()]);
    killAll();
    process.off("exit", killAll);
    rmSync(data, { recursive: true, force: true, maxRetries: 5 });
  }

  const firstLine = once(createInterface(child.stdout), "line");
  const ready = await Promise.race([firstLine, exited.then(() => null), deadline()]);
  if (!ready) {
    const logs = readdirSync(data).filter((name) => name.endsWith(".log"));
    errors += logs.map((name) => `\n${name}:\n${readFileSync(join(data, name))}`).join("");
    await stop();
    throw new Error(`the shop did not start: ${errors}`);
  }
  const { url, ops, engine } = JSON.parse(ready[0]);

  async function sluice(...words) {
    const command = ["sluice", ...words, "--server", engine];
    return (await promisify(execFile)(binary, command, { timeout: DEADLINE_MS })).stdout;
  }

  async function crowd(...flags) {
    const limit = String((3 * DEADLINE_MS) / 1000);
    const command = ["crowd", "--json", "--data", data, "--time-limit", limit, ...flags];
    const options = { signal: stopped.signal };
    const result = await promisify(execFile)(binary, command, options).catch((error) => error);
    return result.stdout ? JSON.parse(result.stdout) : { ok: false, error: String(result) };
  }

  function kill(name) {
    const pid = Number(readFileSync(join(data, `${name}.pid`), "utf8"));
    if (!(pid > 1)) throw new Error(`${name}.pid contains no process id`);
    process.kill(pid, "SIGKILL");
  }

  return { url: url.replace(/\/$/, ""), ops, data, engine, sluice, crowd, kill, stop };
}

/** Starts one node on free ports for this test. Resolves to its addresses. */
export async function startNode(test, flags = []) {
  const data = mkdtempSync(join(tmpdir(), "sluice-node-"));
  const ports = ["--listen", "127.0.0.1:0", "--ops-listen", "127.0.0.1:0"];
  const args = ["sluice", "serve", "--json", "--data", data, "--disk-free-min", "0"];
  const node = spawn(process.env.SLUICE_SHOP_BINARY, [...args, ...ports, ...flags], {
    stdio: ["ignore", "pipe", "ignore"],
  });
  const exited = once(node, "exit");
  test.after(async () => {
    node.kill("SIGKILL");
    await exited;
    rmSync(data, { recursive: true, force: true });
  });
  let output = "";
  node.stdout.on("data", (chunk) => (output += chunk));
  await waitUntil("the node serves", () => output.includes("\n"));
  return JSON.parse(output);
}

/** Starts a door on a free port for this test. Resolves to its URL, and a function that kills it. */
export async function startDoor(test, flags) {
  const listen = flags.includes("--listen") ? [] : ["--listen", "127.0.0.1:0"];
  const args = ["sluice", "door", "--json", "--threads", "1", ...listen, ...flags];
  const door = spawn(process.env.SLUICE_SHOP_BINARY, args, { stdio: ["ignore", "pipe", "ignore"] });
  const exited = once(door, "exit");
  const kill = () => door.kill("SIGKILL") && exited;
  test.after(kill);
  const [line] = await Promise.race([once(createInterface(door.stdout), "line"), exited]);
  if (typeof line !== "string") throw new Error(`the door has ended with ${line}`);
  return { url: JSON.parse(line).url, kill };
}

/** Starts Chromium without a window. The caller closes it. */
export function launchBrowser() {
  const { chromium } = createRequire(import.meta.url)("playwright-core");
  const executablePath = process.env.SLUICE_CHROMIUM ?? "/usr/bin/chromium";
  return chromium.launch({ executablePath, timeout: DEADLINE_MS });
}

/** Calls `check` until it returns a true value, and returns this value. */
export async function waitUntil(what, check) {
  const end = performance.now() + DEADLINE_MS;
  for (;;) {
    const value = await check();
    if (value) return value;
    if (performance.now() > end) throw new Error(`timed out while waiting until ${what}`);
    await sleep(200);
  }
}
