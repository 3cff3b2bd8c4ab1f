import assert from "node:assert/strict";
import { test } from "node:test";

import { encodeMessage, MessageType, SCHEMA_SIGNAL_INDEX, versionMarkerKey } from "@holdfast/protocol";

import { meetsUndoAtVersionMarker } from "./cancellations.ts";

const entry = (message) => ({ type: message.type, body: encodeMessage(message) });
const step = (role) => entry({ type: MessageType.Run, completionId: 1, name: "undo a", role });
const marker = (name) =>
  entry({
    type: MessageType.Signal,
    index: SCHEMA_SIGNAL_INDEX,
    note: { subject: versionMarkerKey(name), schema: "false" },
    result: { kind: "void" },
  });

test("CAN-4 excuses a false ctx.since only if the undo began before it was first asked", () => {
  const cause = JSON.stringify('ctx.since("change 8") is false in code that has never changed');
  const histories = [
    [step("undo"), marker("change 8")],
    [marker("change 8"), step("undo")],
    [step("step"), marker("change 8")],
    [step("undo"), marker("change 9")],
  ];
  assert.deepEqual(
    histories.map((entries) => meetsUndoAtVersionMarker(cause, entries)),
    [true, false, false, false],
  );
});
