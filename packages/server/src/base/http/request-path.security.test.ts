import assert from "node:assert/strict";
import { it } from "node:test";

import { HoldfastError } from "@holdfast/protocol";
import * as fc from "fast-check";

import { parseUrlPath } from "./request-path.ts";

it("round-trips every key that encodeURIComponent can encode, in any position", async () => {
  const key = fc
    .string({ unit: "binary", minLength: 1 })
    .filter((text) => text.isWellFormed() && !text.includes("\u0000") && !text.includes("\uffff"));
  await fc.assert(
    fc.property(key, fc.string({ unit: "grapheme" }), (text, query) => {
      const path = `/Object/${encodeURIComponent(text)}/handler`;
      const read = parseUrlPath(`${path}?${encodeURIComponent(query)}`);
      assert.deepEqual(read.segments, ["Object", text, "handler"]);
      assert.equal(decodeURIComponent(read.query), query);
    }),
  );
});

it("round-trips every code point, and rejects the two that separate table keys", () => {
  const apart = new Set([0x0000, 0xffff]);
  const inKey = 512;
  let input = "";
  for (let point = 0; point <= 0x10ffff; point++) {
    if (apart.has(point)) {
      assert.throws(() => parseUrlPath(`/O/a${encodeURIComponent(String.fromCodePoint(point))}/h`), {
        code: "path-invalid",
      });
    } else if (point < 0xd800 || point > 0xdfff) input += String.fromCodePoint(point);
    if (input.length < inKey && point < 0x10ffff) continue;
    assert.deepEqual(parseUrlPath(`/O/${encodeURIComponent(input)}/h`).segments, ["O", input, "h"]);
    input = "";
  }
});

it("rejects every lone surrogate, however it is encoded", () => {
  for (let unit = 0xd800; unit <= 0xdfff; unit++) {
    const bytes = [0xe0 | (unit >> 12), 0x80 | ((unit >> 6) & 0x3f), 0x80 | (unit & 0x3f)];
    const written = bytes.map((byte) => `%${byte.toString(16)}`).join("");
    assert.throws(() => parseUrlPath(`/O/${written}/h`), { code: "path-invalid" });
  }
});

it("rejects every overlong encoding of a slash, a dot and NUL", () => {
  for (const code of [0x2f, 0x2e, 0x00]) {
    const low = 0x80 | (code & 0x3f);
    for (const lead of [[0xc0 | (code >> 6)], [0xe0, 0x80 | (code >> 6)], [0xf0, 0x80, 0x80 | (code >> 6)]]) {
      const written = [...lead, low].map((byte) => `%${byte.toString(16)}`).join("");
      assert.throws(() => parseUrlPath(`/O/${written}/h`), { code: "path-invalid" }, written);
    }
  }
});

it("decodes only once, and does not interpret dots, slashes or backslashes in segments", () => {
  assert.deepEqual(parseUrlPath("/O/%252f%2500/h").segments, ["O", "%2f%00", "h"]);
  assert.deepEqual(parseUrlPath("/O/..%2f..%2fetc/h").segments, ["O", "../../etc", "h"]);
  assert.deepEqual(parseUrlPath("/O/../h").segments, ["O", "..", "h"]);
  assert.deepEqual(parseUrlPath("/O\\h").segments, ["O\\h"]);
  assert.deepEqual(parseUrlPath("/O/%5c/h").segments, ["O", "\\", "h"]);
  assert.deepEqual(parseUrlPath("/O;a=b/h").segments, ["O;a=b", "h"]);
  assert.deepEqual(parseUrlPath("/O//h").segments, ["O", "", "h"]);
});

it("either parses or rejects any path", async () => {
  await fc.assert(
    fc.property(fc.string({ unit: "binary-ascii" }), (text) => {
      try {
        assert.ok(parseUrlPath(`/${text}`).segments.length > 0);
      } catch (error) {
        assert.ok(error instanceof HoldfastError && error.status === 400, String(error));
      }
    }),
  );
});

it("splits before it decodes, and tolerates one trailing slash and several leading slashes", () => {
  assert.deepEqual(parseUrlPath("/a%2Fb/c/").segments, ["a/b", "c"]);
  assert.deepEqual(parseUrlPath("/a//c").segments, ["a", "", "c"]);
  assert.deepEqual(parseUrlPath("/a/c//").segments, ["a", "c", ""]);
  assert.deepEqual(parseUrlPath("///a/c").segments, ["a", "c"]);
  assert.deepEqual(parseUrlPath("//").segments, [""]);
  assert.deepEqual(parseUrlPath("/").segments, [""]);
  assert.deepEqual(parseUrlPath("/a?b/c?d"), { segments: ["a"], query: "b/c?d" });
  assert.deepEqual(parseUrlPath("/%2e%2e/a").segments, ["..", "a"]);
});

it("rejects overlong and surrogate encodings, NUL, and paths without a leading slash", () => {
  for (const path of ["/%c0%af", "/%ed%a0%80", "/%00", "/%ef%bf%bf", "/%", "/%e2%82", "*", ""]) {
    assert.throws(() => parseUrlPath(path), { code: "path-invalid" }, path);
  }
});

it("reads the path of an absolute URL", () => {
  assert.deepEqual(parseUrlPath("http://localhost:8080/O/k/h?x=1"), {
    segments: ["O", "k", "h"],
    query: "x=1",
  });
  assert.throws(() => parseUrlPath("ftp://localhost/O"), { code: "path-invalid" });
  assert.throws(() => parseUrlPath("http://localhost"), { code: "path-invalid" });
});
