// `released-exports.json` lists the released runtime exports of each entry point, and the methods, accessors and static
// members of the exported classes. Never remove an entry: when you rename one, keep a deprecated alias.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { describe, it } from "node:test";

const released = JSON.parse(
  readFileSync(new URL("released-exports.json", import.meta.url), "utf8"),
) as Record<string, readonly string[]>;

/** Does not read the last property of the path, because an accessor would throw on a prototype. */
function hasPath(owner: unknown, [name = "", ...rest]: readonly string[]): boolean {
  const object = Object(owner) as Record<string, unknown>;
  return name in object && (rest.length === 0 || hasPath(object[name], rest));
}

describe("the released exports", () => {
  for (const [entryPoint, paths] of Object.entries(released)) {
    it(`of ${entryPoint} still exist`, async () => {
      const module: unknown = await import(new URL(`../../packages/${entryPoint}`, import.meta.url).href);
      const missing = paths.filter((path) => !hasPath(module, path.split(".")));
      assert.deepEqual(missing, []);
    });
  }
});
