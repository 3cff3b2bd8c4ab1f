import assert from "node:assert/strict";
import { it } from "node:test";

import { DEFAULT_SETTINGS } from "./app-settings.ts";
import { diffVersions, type ComparedVersion } from "./version-diff.ts";

const plan = { artifact: "a", start: "node server.js", settings: DEFAULT_SETTINGS, regions: ["fra"] };
const live: ComparedVersion = { sourceDigest: "sha256:1", plan, variables: { KEY: "secret", OLD: "x" } };

it("lists the differences without revealing variable values", () => {
  const settings = { ...DEFAULT_SETTINGS, instances: 2 };
  const next = {
    sourceDigest: "sha256:2",
    plan: { ...plan, settings, release: ". ./.slipway/environment.sh; npm run migrate" },
    variables: { KEY: "other secret", NEW: "y" },
  };
  const found = diffVersions(live, next);
  assert.deepEqual(found, [
    { kind: "source", change: "changed" },
    { kind: "setting", name: "instances", change: "changed", before: "1", after: "2" },
    { kind: "setting", name: "release", change: "added", after: "npm run migrate" },
    { kind: "variable", name: "KEY", change: "changed" },
    { kind: "variable", name: "NEW", change: "added" },
    { kind: "variable", name: "OLD", change: "removed" },
  ]);
  assert.doesNotMatch(JSON.stringify(found), /secret/);
});

it("finds no differences between equal versions, and no setting differences before the build", () => {
  assert.deepEqual(diffVersions(live, live), []);
  assert.deepEqual(diffVersions(live, { ...live, plan: undefined }), []);
});
