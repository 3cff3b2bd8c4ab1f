import assert from "node:assert/strict";
import { lstatSync, readFileSync, renameSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { it } from "node:test";

import { needsPosix, temporaryDirectory } from "@holdfast/testkit";

import { writeTree } from "./trees.contract.ts";
import { createWindowsLinks } from "./windows-files.ts";

const withoutDeveloperMode: typeof symlinkSync = (target, path, type) => {
  if (type !== "junction") throw Object.assign(new Error("operation not permitted"), { code: "EPERM" });
  symlinkSync(target, path, type);
};

it(
  "links work without Developer Mode, and never bring in an outside file",
  { skip: needsPosix("symbolic links stand in for junctions") },
  (t) => {
    const root = writeTree(temporaryDirectory(t), {
      "staged/lib/index.js": "code",
      "staged/modules/.keep": "",
      secret: "",
    });
    const links = Object.entries({
      "main.js": "modules/lib/index.js",
      "modules/lib": "../lib",
      loop: "loop",
      up: "..",
      relative: "../secret",
      indirect: "up/secret",
      absolute: join(root, "secret"),
    }).map(([name, target]) => ({ name, target }));
    const [staged, final] = [join(root, "staged"), join(root, "final")];
    for (const _ of createWindowsLinks(links, staged, final, withoutDeveloperMode));
    renameSync(staged, final);
    assert.equal(readFileSync(join(final, "modules/lib/index.js"), "utf8"), "code");
    assert.equal(readFileSync(join(final, "main.js"), "utf8"), "code");
    const files = links.map(({ name }) => name).filter((name) => lstatSync(join(final, name)).isFile());
    assert.deepEqual(files, ["main.js"]);
  },
);
