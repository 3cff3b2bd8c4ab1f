import assert from "node:assert/strict";
import { test } from "node:test";

import { decodeText } from "./file-text.ts";

const TEXT = '{"name":"M\u00fcller \u{1f69a}"}';

test("decodeText() reads UTF-8 and UTF-16, with a byte order mark", () => {
  const littleEndian = Buffer.from(`\ufeff${TEXT}`, "utf16le");
  assert.equal(decodeText(Buffer.from(TEXT)), TEXT);
  assert.equal(decodeText(Buffer.from(`\ufeff${TEXT}`)), TEXT);
  assert.equal(decodeText(littleEndian), TEXT);
  assert.equal(decodeText(Buffer.from(littleEndian).swap16()), TEXT);
  assert.equal(decodeText(new Uint8Array()), "");
});

test("decodeText() rejects an encoding that would lose characters", () => {
  assert.equal(decodeText(Buffer.from('{"name":"M\u00fcller"}', "latin1")), undefined);
});
