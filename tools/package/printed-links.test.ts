/** The product prints paths of the manual in its messages. Each must exist, including those that earlier releases print. */
import assert from "node:assert/strict";
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";

import { listSourceFiles, ROOT } from "../source-files.ts";

const RELEASED =
  `backup.md cli.md cluster.md configuration.md decisions/protocol-values.md errors.md errors.md#service-not-found go.md
  http.md http.md#change-the-secret-of-ids http.md#who-did-what http.md#who-may-what metrics.md on-call.md operations.md packaging.md
  proxies.md reliability.md replicas.md restate-admin.md schedules.md sdk.md sql.md test-harnesses.md transactions.md slipway/api.md
  slipway/commands.md slipway/connectors.md slipway/kubernetes.md slipway/mysql.md start/go.md`
    .split(/\s+/)
    .map((link) => `docs/${link}`);

function isBroken(link) {
  const [path, anchor] = link.split("#");
  if (!existsSync(join(ROOT, path))) return true;
  const page = readFileSync(join(ROOT, path), "utf8");
  const headings = Array.from(page.matchAll(/^#+ (.+)$/gm), ([, title]) =>
    title
      .toLowerCase()
      .replaceAll(/[^\w -]/g, "")
      .replaceAll(" ", "-"),
  );
  return anchor !== undefined && !headings.includes(anchor) && !page.includes(`<a id="${anchor}">`);
}

test("the links that earlier releases print still work", () => {
  assert.deepEqual(RELEASED.filter(isBroken), []);
});

test("the links in the source code work, and do not use a moved page", () => {
  const isMoved = (link) => readFileSync(join(ROOT, link.split("#")[0]), "utf8").startsWith("# Page moved");
  const sources = listSourceFiles().filter((path) => !/\.md$|\.test\.ts$|\/fixtures\//.test(path));
  const broken = sources.flatMap((path) =>
    (readFileSync(join(ROOT, path), "utf8").match(/\bdocs\/[a-z/-]+\.md(?:#[a-z\d-]+)?/g) ?? [])
      .filter((link) => isBroken(link) || isMoved(link))
      .map((link) => `${path}: ${link}`),
  );
  assert.deepEqual(broken, []);
});
