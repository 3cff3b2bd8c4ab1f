import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { it } from "node:test";

import { adminRoutes } from "./admin-api.ts";
import { CALL_FILTER_NAMES } from "./operations/invocations/invocation-search.ts";

const document = readFileSync(new URL("../../../../docs/reference/admin-api.md", import.meta.url), "utf8");

it("docs/reference/http-api.md lists exactly the routes of the admin API", () => {
  const described = [...document.matchAll(/^\| `([A-Z]+ \/[^`]*)` \|/gm)].map(([, route]) => route);
  assert.deepEqual(new Set(described), new Set(adminRoutes.documented));
  assert.equal(described.length, adminRoutes.documented.length);
});

it("docs/reference/http-api.md lists every filter", () => {
  for (const filter of CALL_FILTER_NAMES) assert.ok(document.includes(`\`${filter}\``), filter);
});
