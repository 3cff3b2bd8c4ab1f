import assert from "node:assert/strict";
import { it } from "node:test";

import { findJsonSyntaxProblem } from "./json-syntax.ts";

function parses(text: string): boolean {
  try {
    JSON.parse(text);
    return true;
  } catch {
    return false;
  }
}

it("agrees with JSON.parse on every single edit of a document", () => {
  const valid = '{"a": [0, -1.5e+3, true, false, null, {}, []],\r\n\t"é\\u00e9\\n😀": {"b": ""}}';
  for (let at = 0; at <= valid.length; at++)
    for (const inserted of ["", ...'{}[]",:\\/01.e-+ux \n\0\x7f\u00a0\ufeff'.split("")])
      for (const rest of [valid.slice(at), valid.slice(at + 1), ""]) {
        const text = valid.slice(0, at) + inserted + rest;
        assert.equal(findJsonSyntaxProblem(text) === undefined, parses(text), JSON.stringify(text));
      }
});
