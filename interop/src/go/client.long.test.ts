/**
 * Tests the ingress client of Restate's Go SDK against the Go program's services. A single run exercises all of its
 * features.
 */
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { before, describe, it } from "node:test";
import { promisify } from "node:util";

import { buildProgram, lacksToolchain } from "../build-program.ts";
import { Harness } from "../conformance/harness.ts";
import { languageNamed } from "../languages.ts";
import { OPEN } from "../modes.ts";

/** The timeout for the whole run, which normally takes a second. */
const CLIENT_TIMEOUT_MS = 300_000;

const notReady = { kind: "not ready", code: 470, isTerminal: false };
const notFound = { kind: "not found", code: 404, isTerminal: false };
const refused = { kind: "failed", code: 400, isTerminal: false };
const thatWasIt = { kind: "failed", code: 500, message: "that was it", isTerminal: true };
const added = { oldValue: 0, newValue: 7 };

/** The expected output of the client, by line name. */
const EXPECTED: ReadonlyArray<readonly [name: string, title: string, result: unknown]> = [
  ["call", "calls a service", "there"],
  ["headers", "calls with headers", "seen"],
  ["object", "calls an object, whose key has a space and an accent", { oldValue: 2, newValue: 5 }],
  ["send", "sends, waits for the result and looks at it", ["Accepted", ["sent", "sent"]]],
  ["delay", "sends with a delay, and learns that the invocation has not ended", [notReady, "soon"]],
  ["idempotentCall", "calls once with one key", [1, 1, 2]],
  ["idempotentSend", "sends once with one key", ["Accepted", "PreviouslyAccepted", true]],
  [
    "attachByKey",
    "finds by the key what was sent to services and objects",
    [
      ["of a service", "of a service"],
      [added, added],
    ],
  ],
  [
    "workflow",
    "submits a workflow once, and waits for it",
    ["Accepted", notReady, "PreviouslyAccepted", ["alice", "alice"]],
  ],
  ["failure", "gets the failure of a handler that it calls", thatWasIt],
  ["attachToFailure", "gets the failure of an invocation that it attaches to", [thatWasIt, thatWasIt]],
  ["notFound", "gets an error for what does not exist", [notFound, notFound, notFound, notFound]],
  ["scope", "calls under a scope and a limit key, which is refused without a scope", ["mine", refused]],
];

const go = languageNamed("Go");

describe("The ingress client of Restate's SDK for Go", { skip: lacksToolchain(go) }, () => {
  let results: ReadonlyMap<string, unknown>;
  before(async () => {
    const [program] = go.run(await buildProgram(go));
    await using harness = await Harness.start(go, OPEN);
    results = await runClient(program, harness.tester(false).addresses.ingressUrl);
  });

  for (const [name, title, result] of EXPECTED) it(title, () => assert.deepEqual(results.get(name), result));

  it("prints no other results", () => assert.equal(results.size, EXPECTED.length));
});

async function runClient(program: string, ingressUrl: string): Promise<ReadonlyMap<string, unknown>> {
  const options = { timeout: CLIENT_TIMEOUT_MS, killSignal: "SIGKILL" } as const;
  const { stdout } = await promisify(execFile)(program, ["client", ingressUrl], options);
  const lines = stdout.trimEnd().split("\n");
  const results = lines.map(
    (line) => JSON.parse(line) as { readonly name: string; readonly result: unknown },
  );
  return new Map(results.map(({ name, result }) => [name, result]));
}
