/** Tests scope limits as Restate's tools set them. */

import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";

import type { HarnessResponse } from "../../ingress/testing/ingress-harness.ts";
import { AdminHarness } from "../testing/admin-harness.ts";

let harness: AdminHarness;
before(async () => {
  harness = await AdminHarness.start();
});
after(() => harness.close());

const put = (rules: unknown): Promise<HarnessResponse> => harness.send("PUT", "/limits/rules", rules);
const remove = (rules: unknown): Promise<HarnessResponse> =>
  harness.send("POST", "/limits/rules/bulk-delete", rules);

describe("PUT /limits/rules", () => {
  it("returns each rule in its current state", async () => {
    const { status, json } = await put([
      { pattern: "a/", limits: { concurrency: 1 }, description: "one", disabled: true, color: "red" },
      { pattern: " b ", limits: { concurrency: null, color: "red" } },
    ]);
    const [a, b] = json;
    const { version, last_modified_millis_since_epoch: modified } = a;
    assert.equal(status, 200);
    assert.ok(version > 0 && modified === harness.engine.time, JSON.stringify(a));
    const common = { version, last_modified_millis_since_epoch: modified };
    assert.deepEqual(a, {
      pattern: "a",
      limits: { concurrency: 1 },
      description: "one",
      disabled: true,
      ...common,
    });
    assert.deepEqual(b, { pattern: "b", limits: {}, disabled: false, ...common });
  });

  it("replaces a whole rule, and uses the last of two with the same pattern", async () => {
    const { json } = await put([
      { pattern: "a", limits: { concurrency: 2 } },
      { pattern: "a", limits: { concurrency: 3 } },
    ]);
    assert.deepEqual(json[0], json[1]);
    assert.deepEqual(
      [json[0].limits.concurrency, json[0].description, json[0].disabled],
      [3, undefined, false],
    );
    assert.deepEqual((await put([])).json, []);
  });

  it("changes all rules or none, depending on the preconditions", async () => {
    const [{ version }] = (await put([{ pattern: "a", limits: { concurrency: 4 } }])).json;
    for (const precondition of [{ type: "does_not_exist" }, { type: "matches", version: version + 1 }]) {
      const rejected = await put([{ pattern: "new" }, { pattern: "a", precondition }]);
      assert.deepEqual([rejected.status, Object.keys(rejected.json)], [409, ["message", "restate_code"]]);
      assert.equal(rejected.json.restate_code, null);
      assert.equal(harness.engine.tables.limitRules.get("new"), undefined);
    }
    const taken = await put([
      { pattern: "new", precondition: { type: "does_not_exist" } },
      { pattern: "a", precondition: { type: "matches", version } },
      { pattern: "b", precondition: { type: "none" } },
    ]);
    assert.equal(taken.status, 200, taken.text);
  });

  const unreadable: ReadonlyArray<readonly [rule: unknown, reason: RegExp]> = [
    [{ limits: {} }, /"\[0\]\.pattern" is missing/],
    [{ pattern: "a b" }, /part of a pattern/],
    [{ pattern: "a/b/c/d" }, /A pattern must consist of a scope/],
    [{ pattern: "a", limits: { concurrency: 0 } }, /"\[0\]\.limits\.concurrency" must be/],
    [{ pattern: "a", limits: { concurrency: 2 ** 32 } }, /"\[0\]\.limits\.concurrency" must be/],
    [{ pattern: "a", limits: { concurrency: "1" } }, /"\[0\]\.limits\.concurrency" must be/],
    [{ pattern: "a", precondition: { type: "matches" } }, /"\[0\]\.precondition\.version" is missing/],
    [{ pattern: "a", precondition: { type: "xx" } }, /"\[0\]\.precondition\.type" must be one of/],
    [{ pattern: "a", precondition: {} }, /"\[0\]\.precondition\.type" is missing/],
    ["a", /"\[0\]" must be an object/],
  ];
  for (const [rule, reason] of unreadable) {
    it(`returns 422 for ${JSON.stringify(rule)}`, async () => {
      for (const path of ["/limits/rules", "/v4/limits/rules"]) {
        const { status, json } = await harness.send("PUT", path, [rule]);
        assert.deepEqual([status, json.restate_code], [422, null]);
        assert.match(json.message, reason);
      }
    });
  }

  it("returns 422 for a single rule outside a list on a versioned path", async () => {
    assert.equal((await harness.send("PUT", "/v4/limits/rules", { pattern: "a" })).status, 422);
  });
});

describe("POST /limits/rules/bulk-delete", () => {
  it("returns the rules that it removed", async () => {
    await put([{ pattern: "x" }, { pattern: "y" }]);
    const { status, json } = await remove([{ pattern: "x/" }, { pattern: "nobody" }, { pattern: "x" }]);
    assert.deepEqual([status, json], [200, ["x"]]);
    assert.deepEqual((await remove([])).json, []);
  });

  it("removes no rule if one has a different version", async () => {
    const [{ version }] = (await put([{ pattern: "y" }, { pattern: "z" }])).json;
    const wrong = [{ pattern: "z" }, { pattern: "y", expected_version: version + 1 }];
    assert.equal((await remove(wrong)).status, 409);
    assert.equal((await remove([{ pattern: "nobody", expected_version: 1 }])).status, 409);
    assert.deepEqual((await remove([{ pattern: "y", expected_version: version }])).json, ["y"]);
    assert.ok(harness.engine.tables.limitRules.has("z"));
    assert.equal((await remove(["z"])).status, 422);
  });
});
