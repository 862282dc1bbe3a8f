// Starts a PostgreSQL server from Debian's package in a temporary folder.

import { execFileSync } from "node:child_process";
import { chownSync, existsSync, mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { DEADLINE_MS } from "../../../tests/browser/programs.mjs";

const VERSIONS = "/usr/lib/postgresql";

/** `crash()` ends the server without a checkpoint, `start()` recovers it, `remove()` deletes it. */
export function startPostgres() {
  const version = Math.max(...readdirSync(VERSIONS).map(Number));
  const folder = mkdtempSync(join(tmpdir(), "sluice-postgres-"));
  const data = join(folder, "data");
  // PostgreSQL refuses to run as root.
  const id = (flag) => Number(execFileSync("id", [flag, "postgres"]));
  const user = process.getuid() === 0 ? { uid: id("-u"), gid: id("-g") } : {};
  if (user.uid) chownSync(folder, user.uid, user.gid);

  function run(program, ...args) {
    const options = { ...user, cwd: folder, timeout: DEADLINE_MS };
    execFileSync(join(VERSIONS, `${version}/bin`, program), ["-D", data, ...args], options);
  }
  const start = () => run("pg_ctl", "start", "-l", "log", "-o", `-h '' -k ${folder}`);
  const crash = () => run("pg_ctl", "stop", "--mode", "immediate");
  const query = (text) =>
    String(execFileSync(join(VERSIONS, `${version}/bin/psql`), ["-h", folder, "-U", "shop", "-Atc", text, "postgres"]));
  function remove() {
    process.off("exit", remove);
    if (existsSync(join(data, "postmaster.pid"))) crash();
    rmSync(folder, { recursive: true, force: true });
  }

  process.on("exit", remove);
  run("initdb", "--no-sync", "--auth", "trust", "--username", "shop");
  start();
  return { url: `postgres://shop@${encodeURIComponent(folder)}/postgres`, start, crash, remove, query };
}
