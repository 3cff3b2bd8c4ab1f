import assert from "node:assert/strict";
import { spawn, spawnSync } from "node:child_process";
import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { describe, it, type TestContext } from "node:test";

import { findPidsByEnvWithPs, memoryWithPs, portsWithLsof } from "./ps-and-lsof.ts";

const BUFFER_BYTES = 128 * 1024 * 1024;
const SERVER = `const server = net.createServer().listen(0, "127.0.0.1", () => console.log(server.address().port));`;

function needsTool(name: string): string | false {
  const isMissing = process.platform === "win32" || spawnSync(name, ["-h"]).error !== undefined;
  return isMissing && `needs ${name}`;
}

async function startServer(t: TestContext, env: Record<string, string>, args: string[] = [], setup = "") {
  const child = spawn(process.execPath, ["-e", setup + SERVER, ...args], { env, detached: true });
  t.after(() => child.kill("SIGKILL"));
  const [port] = await once(child.stdout, "data");
  return { pid: Number(child.pid), port: Number(String(port)) };
}

describe("inspecting processes without /proc", () => {
  it(
    "matches a whole variable, but not a longer value or an argument",
    { skip: needsTool("ps") },
    async (t) => {
      const owner = `/Users/Zoë Doe/${randomUUID()}`;
      const [first, last] = await Promise.all([
        startServer(t, { OWNER: owner, OTHER: "a b" }),
        startServer(t, { OTHER: "a b", OWNER: owner }),
        startServer(t, { OWNER: `${owner} copy` }),
        startServer(t, { FORMER_OWNER: owner }),
        startServer(t, { OTHER: "a" }, [`OWNER=${owner}`]),
      ]);
      const found = findPidsByEnvWithPs((variable) => variable === `OWNER=${owner}`);
      assert.deepEqual(new Set(found), new Set([first.pid, last.pid]));
    },
  );

  it("measures the memory of the given groups only", { skip: needsTool("ps") }, async (t) => {
    const large = await startServer(t, {}, [], `globalThis.buffer = Buffer.alloc(${BUFFER_BYTES}, 1);`);
    const small = await startServer(t, {});
    assert.ok((await memoryWithPs(new Set([large.pid]))) > BUFFER_BYTES);
    assert.ok((await memoryWithPs(new Set([small.pid]))) < BUFFER_BYTES);
  });

  it("lists the ports of the given group only", { skip: needsTool("lsof") }, async (t) => {
    const [server] = await Promise.all([startServer(t, {}), startServer(t, {})]);
    assert.deepEqual(await portsWithLsof(server.pid), [server.port]);
  });
});
