import assert from "node:assert/strict";
import { describe, it } from "node:test";

import { TerminalError } from "@holdfast/sdk/v1";

import { DEFAULT_APP_SETTINGS, duplicateKeyWarnings, parseSlipwayJson } from "./app-settings.ts";

describe("slipway.json", () => {
  it("may be missing or empty: every setting has a default", () => {
    assert.deepEqual(parseSlipwayJson(undefined), { app: DEFAULT_APP_SETTINGS, build: {} });
    assert.deepEqual(parseSlipwayJson("{}"), { app: DEFAULT_APP_SETTINGS, build: {} });
  });

  it("is read with comments, trailing commas and a byte-order mark", () => {
    const { app, build } = parseSlipwayJson(`\uFEFF{
      // Both, so that one may fail.
      "$schema": "https://example.com/slipway.json",
      "regions": ["fra", "iad", "fra"], "instances": 2, "ready": "all but one", "health": "/up?deep=1",
      "keepWarm": "30m", "idleStop": "0", "drain": "1h", "keepsFiles": false,
      "build": "", "start": " node x.js ", "static": "dist",
    }`);
    assert.deepEqual(app, {
      regions: ["fra", "iad"],
      instances: 2,
      ready: "all but one",
      health: "/up?deep=1",
      protocol: "http1",
      keepWarmMs: 1_800_000,
      drainMs: 3_600_000,
      keepsFiles: false,
      idleStopMs: 0,
    });
    assert.deepEqual(build, { build: "", start: "node x.js", static: "dist" });
  });

  it("is rejected with the invalid setting and the expected value", () => {
    const rejections: readonly (readonly [string, RegExp])[] = [
      ['{ "region": "fra" }', /unknown setting "region"\. Did you mean "regions"\?/],
      ['{ "buildpack": "x" }', /unknown setting "buildpack"\. Valid settings: name, install,/],
      ['{ "__proto__": {"start": "x"}, "constructor": 1 }', /unknown setting "constructor"/],
      ['{ "regions": "fra" }', /"regions" must be a list of names, such as .*, but it is "fra"/],
      ['{ "instances": 0 }', /"instances" must be a whole number from 1 to 20, but it is 0/],
      ['{ "keepWarm": 30 }', /"keepWarm" must be a duration with a unit, such as "30m", but it is 30/],
      ['{ "static": "../other" }', /"static" must be a directory inside the application/],
      ['{ "health": "healthz" }', /"health" must be a path/],
      ['{ "start": null }', /"start" must be a command line/],
      ['{\n  "start": }', /not valid JSON: value expected at line 2, column 12/],
      ["[]", /must contain an object/],
      ["", /not valid JSON/],
    ];
    for (const [content, message] of rejections) {
      assert.throws(
        () => parseSlipwayJson(content),
        (error) =>
          error instanceof TerminalError && error.code === "settings_invalid" && message.test(error.message),
        content,
      );
    }
  });
});

it("warns about duplicate keys at any depth, and uses the last value", () => {
  const text = `\uFEFF{ "start": "a", // "start"
    "processes": { "one": { "start": "b" }, "two": "c",
      "two": "d" },
    "st\\u0061rt": "e", }`;
  assert.equal(parseSlipwayJson(text).build.start, "e");
  assert.deepEqual(
    duplicateKeyWarnings(text).map((warning) => /line (\d).*"(\w+)"/.exec(warning).slice(1).join()),
    ["3,two", "4,start"],
  );
  assert.deepEqual(duplicateKeyWarnings(undefined), []);
});

it("reads limits and the grace period, and rejects values without a unit or out of range", () => {
  const { app } = parseSlipwayJson('{ "memory": "1.5GB", "cpus": 0.5, "grace": "2m", "port": 80 }');
  assert.deepEqual([app.memoryBytes, app.cpus, app.graceMs, app.port], [1.5 * 2 ** 30, 0.5, 120_000, 80]);
  const wrong = ['"memory": 512', '"memory": "1MB"', '"cpus": 0', '"grace": "2h"', '"grace": 5', '"port": 0'];
  for (const setting of wrong) assert.throws(() => parseSlipwayJson(`{ ${setting} }`), /must be/);
});

it("rejects commands that cannot be started, and shortens what it quotes", () => {
  const long = "a".repeat(300_000);
  for (const settings of [{ release: long }, { start: "a\0b" }, { processes: { a: "a\0b" } }, { [long]: 1 }])
    assert.throws(() => parseSlipwayJson(JSON.stringify(settings)), {
      code: "settings_invalid",
      message: /^.{1,1100} See line 1\.$/,
    });
});
