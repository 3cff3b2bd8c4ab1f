import { it } from "node:test";

import { assertGenerated } from "@holdfast/testkit";

import { FAILURE_KINDS } from "../../model/failure-codes.ts";
import type { AccessControl } from "./access.ts";
import { allRoutes } from "./api-server.ts";
import { ROUTE_SCOPES } from "./route-scope.ts";
import type { ApiBackend } from "./route.ts";

it("docs/slipway/api.md lists the routes and the failure codes", () => {
  const routes = allRoutes({} as ApiBackend, {} as AccessControl).map(
    ({ method, path, role, scope, summary }) =>
      `| \`${method} ${path}\` | ${role} | ${ROUTE_SCOPES[scope]} | ${summary} |`,
  );
  const failures = Object.entries(FAILURE_KINDS).map(
    ([code, { meaning, hint, isRetryable }]) =>
      `| \`${code}\` | ${meaning} | ${hint} | ${isRetryable ? "yes" : "no"} |`,
  );
  const sections = {
    routes: ["| Route | Role | Limited token | Description |", "|---|---|---|---|", ...routes].join("\n"),
    failures: ["| Code | Meaning | Suggested fix | Retryable |", "|---|---|---|---|", ...failures].join("\n"),
  };
  for (const [name, text] of Object.entries(sections)) assertGenerated("docs/slipway/api.md", text, name);
});
