import assert from "node:assert/strict";
import { it } from "node:test";

import { MessageType } from "@holdfast/protocol";

import { KEYED_SERVICES, sendKeyed } from "../../../../engine/src/testing/business-keys.ts";
import { Partitions } from "../../../../engine/src/testing/partitions.ts";
import { AttemptSession } from "./attempt-session.ts";

it("starts the abort timeout only when the server has proposed the handler's messages", () => {
  const all = new Partitions(2, KEYED_SERVICES);
  const row = all.row(sendKeyed(all.at(1), "sync/other"));
  const timeouts = { inactivityTimeoutMs: 10, abortTimeoutMs: 100, isAbortDefault: false };
  const attempt = new AttemptSession(row, undefined, timeouts, 0);
  const actionsAt = (...times: number[]) => times.map((now) => attempt.checkTimeouts(now, Infinity));
  attempt.add({ message: { type: MessageType.Run, completionId: 1 }, body: new Uint8Array() }, 0, 0);
  assert.deepEqual(actionsAt(10, 1_000), ["request-suspend", "none"]);
  attempt.take();
  assert.deepEqual(actionsAt(1_099, 1_100), ["none", "abort"]);
});
