import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";

import { runDemo } from "../demos.ts";
import { connectors } from "./connectors.ts";
import { missingPrograms } from "./servers.ts";

const PAGE = join(import.meta.dirname, "../../../../docs/slipway/connectors.md");
const MAIN = join(import.meta.dirname, "../../src/main.ts");

/** Parses the first JSON object in the text, replacing ports and directories with placeholders. */
const fileIn = (text) =>
  JSON.parse(
    /\{[^}]*\}/
      .exec(text)[0]
      .replaceAll(/(?<=127\.0\.0\.1:)\d+/g, "PORT")
      .replaceAll(/(?<==)\/[^"]*\//g, "FOLDER/")
      .replaceAll(/(?<=unix:\/\/)[^"]*/g, "SOCKET"),
  );

test(
  "22 connectors, using the configuration file from the documentation",
  { skip: missingPrograms().join("; ") || false },
  async (t) => {
    const lines = [];
    await runDemo(connectors, (line) => {
      lines.push(line);
      t.diagnostic(line);
    });
    // The demo prints the file that it reads from the data directory.
    assert.deepEqual(fileIn(lines.join("\n")), fileIn(readFileSync(PAGE, "utf8")));
  },
);

test("lists the missing programs and how to install them", () => {
  const options = { env: { PATH: "/nowhere" }, encoding: "utf8" };
  const { status, stdout } = spawnSync(process.execPath, [MAIN, "demo", "connectors"], options);
  assert.equal(status, 1);
  assert.match(stdout, /needs versitygw: go install /);
  assert.match(stdout, /needs docker-registry: apt-get install /);
  assert.match(stdout, /needs buildah: apt-get install /);
});
