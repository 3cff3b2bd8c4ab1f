/** Sample records of the first format. `codec/format.test.ts` pins their bytes, so they must not change. */

import type { RecordBody } from "../log-record.ts";
import type { ApplySettings } from "../settings.ts";
import { bytesOf, endpoint, object, service, workflow } from "./manifest-builders.ts";

export const AT = 1_763_856_000_000;

export const target = { service: "cart", handler: "add", key: "ada \u{1f6d2}", kind: "exclusive" } as const;
export const failure = { code: 409, message: "no", metadata: [["holdfast.code", "x"]] } as const;
export const manifest = endpoint([
  service("mail", ["send"]),
  object("cart", ["add"]),
  workflow("flow", ["ask"]),
]);

/** Settings are stored as JSON, so any subset of them can be encoded. */
const SETTINGS = { inboxMax: 7 } as unknown as ApplySettings;

export const BODIES: readonly RecordBody[] = [
  { kind: "engine-started", epoch: 3, settings: SETTINGS },
  {
    kind: "invoke",
    id: "inv_1",
    target,
    input: bytesOf("in"),
    inputHash: 2 ** 53 - 1,
    idempotencyKey: "key",
    startAt: AT + 5,
    source: { kind: "invocation", id: "inv_0" },
  },
  {
    kind: "attempt-messages",
    id: "inv_1",
    attempt: 300,
    messages: [{ type: 0x411, body: bytesOf("body"), message: undefined }],
    childIds: ["inv_2"],
  },
  {
    kind: "attempt-lost",
    id: "inv_1",
    attempt: 1,
    code: "connection-lost",
    message: "gone",
    counted: true,
    pause: false,
    retryDelayMs: -1,
  },
  { kind: "timers-fired", keys: ["0001763856000000-000000000000001"] },
  {
    kind: "signal",
    id: "inv_1",
    index: 17,
    name: undefined,
    result: { kind: "failure", failure },
    cause: "ingress",
  },
  { kind: "signal", id: "inv_1", index: undefined, name: "paid", result: { kind: "void" }, cause: "" },
  {
    kind: "complete-promise",
    service: "flow",
    key: "k",
    name: "approval",
    result: { kind: "value", value: bytesOf("yes") },
  },
  { kind: "cancel", id: "inv_1" },
  { kind: "kill", id: "inv_1" },
  { kind: "pause", id: "inv_1" },
  { kind: "resume", id: "inv_1", deployment: "dp_1" },
  { kind: "restart", id: "inv_1", newId: "inv_9", fromCommand: 7, deployment: undefined },
  { kind: "purge", id: "inv_1", journalOnly: true },
  { kind: "reschedule", id: "inv_1", startAt: AT },
  { kind: "expire", ids: ["inv_1", "inv_2"], budget: true },
  {
    kind: "register-deployment",
    id: "dp_1",
    url: "http://a",
    manifest,
    metadata: { commit: "abc" },
    headers: { authorization: "x" },
    force: false,
    breaking: true,
    dryRun: false,
  },
  { kind: "remove-deployment", id: "dp_1", force: true },
  {
    kind: "patch-state",
    service: "cart",
    key: "ada",
    expectedVersion: -1,
    entries: [["items", bytesOf("1")]],
  },
];
