import assert from "node:assert/strict";
import { test } from "node:test";

import type { LogLine } from "@holdfast/server";

import { CliOutput } from "../output/output.ts";
import { processCliEnvironment } from "../process-environment.ts";
import { createCliLogSink } from "./log-sink.ts";

const time = new Date(2030, 0, 1, 14, 5, 9).getTime();
const role = (message: string): LogLine => ({ time, level: "info", kind: "cluster", message, fields: {} });

/** Returns the output for one role change during startup and one after it, with the ready line and a warning in between. */
function printed(options: {
  readonly isTTY: boolean;
  readonly json?: boolean;
  readonly format?: string;
}): string {
  let text = "";
  const stream = { isTTY: options.isTTY, write: (more: string | Uint8Array) => (text += String(more)) };
  const environment = { ...processCliEnvironment(), variables: {}, stdout: stream, stderr: stream };
  const out = new CliOutput(environment, { json: options.json === true, noColour: true });
  const sink = createCliLogSink(options.format ?? "auto", { out, environment });
  sink.write(role("b is now the leader, and this server is a follower"));
  text += "READY\n";
  sink.release();
  sink.write({ ...role("Something else"), level: "warn", kind: "warning" });
  sink.write(role("This server is now the leader"));
  return text;
}

test("on a terminal, a leader change is one short line, which is omitted during startup", () => {
  const [ready, warning, change, ...more] = printed({ isTTY: true }).trimEnd().split("\n");
  assert.deepEqual([ready, change, more], ["READY", "14:05:09  This server is now the leader", []]);
  assert.match(warning ?? "", /^2\d{3}-\S+ \S+ warn +Something else$/);
});

test("machine-readable output includes every cluster line", () => {
  for (const options of [{ isTTY: false }, { isTTY: true, format: "json" }, { isTTY: false, json: true }]) {
    const lines = printed(options).trimEnd().split("\n");
    const kinds = lines.filter((line) => line !== "READY").map((line) => JSON.parse(line).kind);
    assert.deepEqual(kinds, ["cluster", "warning", "cluster"]);
    // With --json, the first line must be the one with the server's addresses.
    assert.equal(lines.indexOf("READY"), options.json === true ? 0 : 1);
  }
});
