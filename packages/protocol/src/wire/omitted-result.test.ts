import assert from "node:assert/strict";
import { test } from "node:test";

import { decodeValue } from "../values/value-decoder.ts";
import { encodeValue } from "../values/value-encoder.ts";
import { encodeMessage } from "./message-codec.ts";
import { MessageType } from "./message.ts";
import { decodeOmittedResult, encodeOmittedResult, omittedResultIds } from "./omitted-result.ts";

const OMITTED = { shape: "array", reason: "result[1]: a function.\nIt has more lines" } as const;

test("an omitted result is not a value, and no value is an omitted result", () => {
  const bytes = encodeOmittedResult(OMITTED);
  assert.deepEqual(decodeOmittedResult(bytes), OMITTED);
  assert.throws(() => decodeValue(bytes), { name: "ValueDecodeError" });
  assert.equal(decodeOmittedResult(encodeValue(new TextDecoder().decode(bytes))), undefined);
});

test("only the result of a step can be omitted", () => {
  const omitted = encodeOmittedResult(OMITTED);
  const completions = [
    [MessageType.RunCompletion, encodeValue(1)],
    [MessageType.RunCompletion, omitted],
    [MessageType.CallCompletion, omitted],
    [MessageType.RunCompletion, new TextEncoder().encode("holdfast: the text of another codec.")],
  ] as const;
  const journal = completions.map(([type, value], index) => ({
    type,
    body: encodeMessage({ type, completionId: index + 1, result: { kind: "value", value } }),
  }));
  assert.deepEqual(omittedResultIds(journal), [2]);
});
