import { it } from "node:test";

import { assertGenerated } from "@holdfast/testkit";

import { DEPLOY_FAILURES } from "../../model/failure-codes.ts";
import type { AccessControl } from "./access.ts";
import { allSlipwayApiRoutes } from "./api-server.ts";
import type { ApiBackend } from "./route.ts";
import { ROUTE_SCOPE_CHECKS } from "./token-scope-checks.ts";

it("docs/slipway/api.md lists the routes and the failure codes", () => {
  const routes = allSlipwayApiRoutes({} as ApiBackend, {} as AccessControl).map(
    ({ method, path, role, scope, summary }) =>
      `| \`${method} ${path}\` | ${role} | ${ROUTE_SCOPE_CHECKS[scope]} | ${summary} |`,
  );
  const failures = Object.entries(DEPLOY_FAILURES).map(
    ([code, { meaning, hint, isRetryable }]) =>
      `| \`${code}\` | ${meaning} | ${hint} | ${isRetryable ? "yes" : "no"} |`,
  );
  const sections = {
    routes: ["| Route | Role | Limited token | Description |", "|---|---|---|---|", ...routes].join("\n"),
    failures: ["| Code | Meaning | Suggested fix | Retryable |", "|---|---|---|---|", ...failures].join("\n"),
  };
  for (const [name, text] of Object.entries(sections)) assertGenerated("docs/slipway/api.md", text, name);
});
