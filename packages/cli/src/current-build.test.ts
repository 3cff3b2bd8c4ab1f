import assert from "node:assert/strict";
import { mkdtempSync, rmSync, utimesSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, describe, it } from "node:test";

import { fingerprint, INPUTS_FILE, isCurrentBuild } from "../bin/current-build.mjs";

const SAVED = 1_000;

describe("the compiled program in a checkout", () => {
  let root = "";
  const isCurrent = (): boolean => isCurrentBuild(root, root);

  beforeEach(() => {
    root = mkdtempSync(join(tmpdir(), "holdfast-build-"));
    save("first");
    writeFileSync(
      join(root, INPUTS_FILE),
      JSON.stringify({ "source.ts": fingerprint(join(root, "source.ts")) }),
    );
  });
  afterEach(() => rmSync(root, { recursive: true }));

  function save(text: string): void {
    writeFileSync(join(root, "source.ts"), text);
    utimesSync(join(root, "source.ts"), SAVED, SAVED);
  }

  it("is current while its sources are unchanged", () => {
    assert.ok(isCurrent());
  });

  it("is stale when a source has a different length", () => {
    save("longer than before");
    assert.ok(!isCurrent());
  });

  it("is stale when a source was rewritten", () => {
    utimesSync(join(root, "source.ts"), SAVED + 1, SAVED + 1);
    assert.ok(!isCurrent());
  });

  it("is stale when a source is missing", () => {
    rmSync(join(root, "source.ts"));
    assert.ok(!isCurrent());
  });

  it("is stale when it was never built or its inputs file is damaged", () => {
    writeFileSync(join(root, INPUTS_FILE), '{"source.ts":');
    assert.ok(!isCurrent());
    rmSync(join(root, INPUTS_FILE));
    assert.ok(!isCurrent());
  });
});
