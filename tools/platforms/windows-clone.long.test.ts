import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";

import { TemporaryDirectory } from "@holdfast/testkit";

import { createWindowsCheckout } from "./testing/windows-checkout.ts";
import { NEEDS_WINE, Wine } from "./testing/wine.ts";

const TESTED = ["sdk", "engine", "storage", "cli/src/dev"].map((path) => `packages/${path}/`);

describe("a clone on Windows", { skip: NEEDS_WINE }, () => {
  const directory = new TemporaryDirectory().make("my clone");
  let wine;
  before(async () => {
    wine = await Wine.create();
    await createWindowsCheckout(directory, TESTED);
  });
  after(() => wine[Symbol.asyncDispose]());

  it("builds the package, although a file manager has left files among the workspaces", async () => {
    for (const name of [".DS_Store", "desktop.ini"]) writeFileSync(join(directory, "packages", name), "");
    assert.match(await wine.run([wine.npm, "run", "prepack"], { directory }), /^dist: \d+ files/m);
  });

  it("deploys Slipway's sample with `npm start`", async () => {
    const options = ["--once", "--edge-port", "0", "--control-port", "0"];
    assert.match(await wine.run([wine.npm, "start", "--", ...options], { directory }), /sample-app is live/);
  });

  it("passes the quick tests of the SDK, the engine, the storage and `dev`", async () => {
    const paths = TESTED.flatMap((path) => ["--only", path]);
    assert.match(
      await wine.run([wine.npm, "test", "--", ...paths], { directory }),
      /^\d{4,} passed, 0 failed/m,
    );
  });
});
