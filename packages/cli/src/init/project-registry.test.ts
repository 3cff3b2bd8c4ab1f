import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";

import { temporaryDirectory } from "@holdfast/testkit";

import { inspectProject } from "./inspect-project.ts";
import { readFileIfExists } from "./project-directory.ts";
import { recordRegistry } from "./project-registry.ts";

const REGISTRY = "https://npm.example";

for (const [name, files, outcome, manager = "npm"] of [
  ["a new project", {}, "written"],
  [
    "a new project that has installed Holdfast",
    { "package.json": '{"dependencies":{"holdfast":"0.6.0"}}' },
    "written",
  ],
  ["a new Yarn project", {}, "requested", "yarn"],
  ["a project with code", { "main.js": "" }, "requested"],
  ["a workspace", { "pnpm-workspace.yaml": "" }, "requested", "pnpm"],
  ["a project with other settings", { ".npmrc": `@team:registry=${REGISTRY}\n` }, "requested"],
  ["a project that has the setting", { ".npmrc": `\uFEFFregistry = ${REGISTRY}/\r\n` }, "unchanged"],
  [
    "a project that uses a tarball",
    { "package.json": '{"dependencies":{"holdfast":"file:a.tgz"}}' },
    "unchanged",
  ],
] as const)
  test(`the registry setting of ${name} is ${outcome}`, (t) => {
    const directory = temporaryDirectory(t);
    for (const [path, text] of Object.entries(files)) writeFileSync(join(directory, path), text);
    const { warning } = recordRegistry(inspectProject(directory), { name: manager }, REGISTRY);
    assert.equal(warning !== undefined, outcome === "requested");
    assert.equal(
      readFileIfExists(join(directory, ".npmrc")),
      outcome === "written" ? `registry=${REGISTRY}\n` : files[".npmrc"],
    );
  });
