import assert from "node:assert/strict";
import { test } from "node:test";

import { payloadContains } from "./payload-search.ts";

test("a text is found in JSON escapes, nested JSON and bytes values", () => {
  const text = 'Zoë & "Co" / 😀';
  const escaped = String.raw`"Zo\u00EB \u0026 \"Co\" \/ \ud83d\ude00"`;
  for (const payload of [text, escaped, JSON.stringify(escaped), JSON.stringify({ $bytes: btoa(escaped) })]) {
    assert.ok(payloadContains(Buffer.from(payload), text), payload);
    assert.ok(!payloadContains(Buffer.from(payload), "Zoe"), payload);
  }
});
