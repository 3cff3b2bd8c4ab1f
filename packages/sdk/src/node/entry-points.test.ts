import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";

import { endpointManifest } from "../endpoint/manifest.ts";
import * as portable from "../index.ts";
import * as portableV1 from "../v1/index.ts";
import * as node from "./index.ts";
import * as v1 from "./v1.ts";

test("the Node entry point exports everything in the portable one, plus the Node-only functions", () => {
  assert.deepEqual(
    Object.keys(node).toSorted(),
    [...Object.keys(portable), "serve", "aesGcmCodec", "toNodeHandler"].toSorted(),
  );
  const exported = (file: string): readonly string[] =>
    readFileSync(new URL(file, import.meta.url), "utf8")
      .match(/(?<=\btype )\w+|(?<=export type \{)[^}]*/g)
      ?.flatMap((names) => names.split(/[\s,]+/).filter((name) => name !== ""))
      ?.toSorted() ?? [];
  assert.deepEqual(exported("./index.ts"), exported("../index.ts"));
  // The portable entry point only declares these functions, so its types must match the implementations.
  const declared: Pick<typeof portable, "serve" | "aesGcmCodec" | "toNodeHandler"> = node;
  const real: Pick<typeof node, "serve" | "aesGcmCodec" | "toNodeHandler"> = declared;
  assert.equal(typeof real.serve, "function");
});

test("the SDK name in the manifest contains the package version", () => {
  const manifest = JSON.parse(readFileSync(new URL("../../../../package.json", import.meta.url), "utf8")) as {
    version: string;
  };
  assert.equal(endpointManifest([], ["native"]).sdk, `holdfast-sdk-typescript/${manifest.version}`);
});

test("holdfast/v1 has the names and the error classes of holdfast", () => {
  assert.deepEqual(Object.keys(v1), Object.keys(node));
  assert.deepEqual(Object.keys(portableV1), Object.keys(portable));
  for (const name of Object.keys(node).filter((each) => each.endsWith("Error")))
    assert.equal(Reflect.get(v1, name), Reflect.get(node, name));
});

const run = () => {};
const MISSPELLED: Record<string, (sdk) => unknown> = {
  retry: (sdk) => sdk.service("a", { retyr: {} }, { run }),
  "retry.attempts": (sdk) => sdk.service("a", { run: node.handler({ retry: { atempts: 1 } }, run) }),
  state: (sdk) => sdk.object("a", { stat: {} }, { run }),
  input: (sdk) => sdk.object("a", { run: v1.shared({ inptu: 1 } as never, run) }),
  promises: (sdk) => sdk.workflow("a", { promise: {} }, run),
  timeout: (sdk) => sdk.workflow("a", run, { other: sdk.handler({ timeuot: "1s" }, run) }),
  schema: (sdk) => sdk.event("a", { shema: 1 }),
  queue: (sdk) => sdk.verifyGitHub({ secret: "s", qeue: 1 }),
  tolerance: (sdk) => sdk.verifyStripe({ secret: "s", tolerence: "1m" }),
  hash: (sdk) => sdk.hmacMatches({ secret: "s", hsah: "SHA-1" }),
  release: (sdk) => sdk.inProcessEndpoint([], { relase: "1" }),
  acceptPlain: (sdk) => sdk.aesGcmCodec({ keys: { a: new Uint8Array(32) }, current: "a", acceptPlan: true }),
  identityKeys: (sdk) => sdk.fetchHandler([], { identityKey: "" }),
  drainTimeout: async (sdk) => (await sdk.serve({ services: [], port: 0, drainTimout: "1s" })).close(),
};

for (const [option, use] of Object.entries(MISSPELLED)) {
  test(`holdfast/v1 rejects a misspelled ${option} every time, and holdfast only warns`, async (t) => {
    const warn = t.mock.method(console, "warn", () => {});
    const message = new RegExp(`unknown option .* Did you mean "${option}"`);
    await assert.rejects(async () => use(v1), { name: "TypeError", message });
    await use(node);
    assert.match(warn.mock.calls[0].arguments[0], message);
    await assert.rejects(async () => use(v1), { name: "TypeError", message });
  });
}
