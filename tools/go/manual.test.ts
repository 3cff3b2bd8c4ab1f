/** The Go code in the manual is copied from files that the integration tests compile. This test needs no Go. */
import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";

import { ROOT } from "../source-files.ts";

/** The directory in sdks/go/integration that has the code of each page. */
const PAGES = {
  "docs/start/go.md": "tutorial",
  "docs/guides/migrate-from-restate-go.md": "manual",
  "docs/reference/go-sdk.md": "manual",
  "sdks/go/README.md": "manual",
};

const read = (...path: string[]) => readFileSync(join(ROOT, ...path), "utf8");

for (const [page, name] of Object.entries(PAGES)) {
  test(`the Go code in ${page} occurs in a compiled file`, () => {
    const directory = `sdks/go/integration/${name}`;
    const files = readdirSync(join(ROOT, directory))
      .filter((file) => file.endsWith(".go"))
      .map((file) => read(directory, file));
    const blocks = Array.from(read(page).matchAll(/^ *```go\n([^]*?)^ *```/gm), ([, code]) => code);
    assert.deepEqual(
      blocks.filter((code) => !files.some((file) => file.includes(code))),
      [],
    );
  });
}
