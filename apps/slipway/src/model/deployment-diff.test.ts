import assert from "node:assert/strict";
import { it } from "node:test";

import { DEFAULT_APP_SETTINGS } from "./app-settings.ts";
import { diffDeployments, type VersionToDiff } from "./deployment-diff.ts";

const plan = { artifact: "a", start: "node server.js", settings: DEFAULT_APP_SETTINGS, regions: ["fra"] };
const live: VersionToDiff = { sourceDigest: "sha256:1", plan, variables: { KEY: "secret", OLD: "x" } };

it("lists the differences without revealing variable values", () => {
  const settings = { ...DEFAULT_APP_SETTINGS, instances: 2 };
  const next = {
    sourceDigest: "sha256:2",
    plan: { ...plan, settings, release: ". ./.slipway/environment.sh; npm run migrate" },
    variables: { KEY: "other secret", NEW: "y" },
  };
  const found = diffDeployments(live, next);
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
  assert.deepEqual(diffDeployments(live, live), []);
  assert.deepEqual(diffDeployments(live, { ...live, plan: undefined }), []);
});
