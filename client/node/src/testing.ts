// A real node for the tests of a shop.

import { type ChildProcessByStdio, execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { createRequire } from "node:module";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { createInterface } from "node:readline";
import type { Readable } from "node:stream";
import { fileURLToPath } from "node:url";

import { Client } from "./client.js";

const FLAGS = [
  ...["", "http-", "redis-", "ops-"].map((port) => `--${port}listen=127.0.0.1:0`),
  "--json",
  "--log-filter=error",
  "--disk-free-min=0",
  "--clock-sync-wait=0s",
];

const SERVER_PACKAGE = `sluice-server-${process.platform}-${process.arch}`;

export interface TestServer {
  /** The URL of the HTTP port. */
  readonly url: string;
  /** A client of this node. */
  readonly client: Client;
  /** Applies the file of a drop. With `start`, the drop opens now, whatever time the file has. */
  apply(this: void, file: string | URL, options?: { start?: boolean }): Promise<void>;
  /** Ends the node, and deletes its data. */
  stop(this: void): Promise<void>;
}

/**
 * Runs `sluice serve` on free ports and with an empty ledger. The program is `SLUICE_BINARY`, or else
 * that of a package such as sluice-server-linux-x64, or else `sluice` on the path.
 * @param test The context of a test of `node:test`, at whose end the node stops.
 */
export async function startSluice(test?: { after(end: () => unknown): void }): Promise<TestServer> {
  const binary = process.env.SLUICE_BINARY || installedServer() || "sluice";
  // The settings of a developer's own node must not reach this one.
  const env = Object.fromEntries(Object.entries(process.env).filter(([name]) => !name.startsWith("SLUICE_")));
  const data = mkdtempSync(join(tmpdir(), "sluice-"));
  const words = ["serve", `--data=${data}`, ...FLAGS];
  let node: ChildProcessByStdio<null, Readable, null>;
  try {
    node = spawn(binary, words, { env, stdio: ["ignore", "pipe", "inherit"] });
  } catch (error) {
    // The program can be one for another system, which npm has put on the path.
    rmSync(data, { recursive: true });
    throw notStarted(binary, error);
  }
  const closed = once(node, "close").catch((error: unknown) => error);
  const kill = () => void node.kill("SIGKILL");
  process.on("exit", kill);
  let client: Client | undefined;
  const stop = async () => {
    client?.close();
    kill();
    await closed;
    process.off("exit", kill);
    rmSync(data, { recursive: true, force: true });
  };
  const firstLine = once(createInterface(node.stdout), "line").then(([line]) => line as string);
  const started = await Promise.race([firstLine, closed]);
  const url = typeof started === "string" ? /"http":"([^"]+)"/.exec(started)?.[1] : undefined;
  if (url === undefined) {
    await stop();
    throw notStarted(binary, started);
  }
  client = new Client(url);
  test?.after(stop);
  const commandEnv = { ...env, SLUICE_SERVER: (JSON.parse(started as string) as { url: string }).url };
  const apply: TestServer["apply"] = async (file, options) => {
    const path = typeof file === "string" ? resolve(file) : fileURLToPath(file);
    const { drop } = JSON.parse(await run(binary, ["apply", path], commandEnv)) as { drop: string };
    if (options?.start) await run(binary, ["drop", "start", drop], commandEnv);
  };
  return { url, client, apply, stop };
}

function notStarted(binary: string, cause: unknown): Error {
  const advice =
    process.platform === "linux"
      ? `put it on the path, install a file ${SERVER_PACKAGE}-*.tgz, which needs glibc, or set SLUICE_BINARY`
      : `there is no sluice-server for ${process.platform}, so run these tests on Linux, such as in a container`;
  return new Error(`${binary} serve has not started: ${advice}`, { cause });
}

function run(binary: string, words: string[], env: NodeJS.ProcessEnv): Promise<string> {
  return new Promise((succeed, fail) => {
    const flags = ["--yes", "--json", "--deadline=60s"];
    execFile(binary, [...words, ...flags], { env, maxBuffer: Infinity }, (cause, output, errors) => {
      if (cause) fail(new Error(`sluice ${words.join(" ")} has failed:\n${output}${errors}`, { cause }));
      else succeed(output);
    });
  });
}

/** Looks from the running script and from the working directory: only npm puts a package on the path. */
function installedServer(): string | undefined {
  for (const file of [...process.argv.slice(1, 2), "package.json"]) {
    try {
      return createRequire(resolve(file)).resolve(`${SERVER_PACKAGE}/sluice`);
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== "MODULE_NOT_FOUND") throw error;
    }
  }
  return undefined;
}
