import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import { it } from "node:test";
import { setTimeout } from "node:timers/promises";

import { TemporaryDirectory } from "@holdfast/testkit";

import { SqliteStore } from "./sqlite-store.ts";
import { makeFormat3Store } from "./testing/format-3-store.ts";

const COPIES = 4_000;

const OPENER = `
  const { SqliteStore } = await import(${JSON.stringify(new URL("./sqlite-store.ts", import.meta.url).href)});
  process.stdout.write("begins");
  await (await SqliteStore.open({ dir: process.argv[1] })).close();
`;

it("killing a process during a store migration leaves either the old store or the new one", async () => {
  const dir = new TemporaryDirectory().path;
  makeFormat3Store(join(dir, "checkpoint.db"), COPIES);
  let killed = 0;
  for (let delay = 0; ; delay = delay * 1.4 + 10) {
    const child = spawn(process.execPath, ["--input-type=module", "-e", OPENER, dir], {
      stdio: ["ignore", "pipe", "inherit"],
    });
    await once(child.stdout, "data");
    const ended = once(child, "exit");
    await Promise.race([ended, setTimeout(delay)]);
    child.kill("SIGKILL");
    const [code] = (await ended) as [number | null];
    if (code === 0) break;
    killed += 1;
  }
  assert.ok(killed > 2, `${killed} times`);
  await using store = await SqliteStore.open({ dir });
  assert.equal(
    store.countInvocations().reduce((sum, { count }) => sum + count, 0),
    4 * (COPIES + 1),
  );
});
