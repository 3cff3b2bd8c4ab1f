// The root package.json defines the version. With UPDATE=1, this test writes it to the files that cannot read it from there.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";

import { assertGenerated } from "@holdfast/testkit";

import { listSourceFiles, ROOT } from "../source-files.ts";

const read = (path) => readFileSync(join(ROOT, path), "utf8");
const { version } = JSON.parse(read("package.json"));

const IN_CHART = /(?<=^version: |^appVersion: ")[^"\s]+/gm;
const COPIES = {
  "packages/protocol/src/release.ts": /(?<=HOLDFAST_VERSION: string = ")[^"]+/g,
  "sdks/go/manifest.go": /(?<="holdfast-sdk-go\/)[^"]+/g,
  "docs/operations/kubernetes.md": /(?<=name: (?:holdfast|slipway), version: )[^,]+/g,
  "deploy/helm/holdfast/Chart.yaml": IN_CHART,
  "deploy/helm/slipway/Chart.yaml": IN_CHART,
};

for (const [path, pattern] of Object.entries(COPIES))
  test(`${path} has the version of package.json`, () => {
    assert.notEqual(read(path).match(pattern), null);
    assertGenerated(path, read(path).replaceAll(pattern, version));
  });

test("the manual names the tarballs of this version", () => {
  for (const path of listSourceFiles().filter((each) => each.endsWith(".md") && each !== "CHANGELOG.md"))
    assertGenerated(path, read(path).replaceAll(/(?<=\b(?:holdfast|slipway)-)\d\S*?(?=\.tgz)/g, version));
});

test("no workspace has a version of its own", () => {
  const locked = Object.values(JSON.parse(read("package-lock.json")).packages);
  const workspaces = locked.filter(({ link }) => link).map(({ resolved }) => resolved);
  assert.ok(workspaces.length > 0);
  for (const path of workspaces)
    assert.equal(JSON.parse(read(`${path}/package.json`)).version, undefined, path);
});
