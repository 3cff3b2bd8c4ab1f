import assert from "node:assert/strict";
import { readlinkSync } from "node:fs";
import { test } from "node:test";

import { Child } from "@holdfast/testkit";

const PROGRAM = `
  import { hasOnlyLoopback, restartInNetworkNamespace } from "${new URL("network-namespace.ts", import.meta.url).href}";
  import { networkInterfaces } from "node:os";
  if (process.env.RESTARTED === undefined) console.log("unavailable:", restartInNetworkNamespace({ RESTARTED: "1" }));
  else {
    process.on("SIGTERM", () => process.exit(7));
    setInterval(() => {}, 1_000);
    console.log("restarted:", hasOnlyLoopback(), Object.keys(networkInterfaces()).join(), process.getuid());
  }`;
const NODE = { command: process.execPath, args: ["--input-type=module", "--eval", PROGRAM] };

test("a restarted program has only loopback, and keeps its user, signals and exit code", async (t) => {
  await using child = new Child(NODE);
  const [, outcome, detail] = await child.says(/(restarted|unavailable): (.*)/);
  if (outcome === "unavailable") return t.skip(detail);
  assert.equal(detail, `true lo ${process.getuid?.()}`);
  assert.notEqual(readlinkSync(`/proc/${child.pid}/ns/net`), readlinkSync("/proc/self/ns/net"));
  child.signal("SIGTERM");
  assert.equal((await child.ended).code, 7);
});

test("a program continues with the reason if unshare is missing", async () => {
  await using child = new Child({ ...NODE, environment: { PATH: import.meta.dirname } });
  const { code, stdout } = await child.ended;
  assert.equal(code, 0);
  assert.match(stdout, /^unavailable: .*network namespace/);
});
