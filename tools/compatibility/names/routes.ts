import { probedRoutes } from "./probed-routes.ts";
import { readBinding } from "./product-modules.ts";
import { searchSources } from "./source-search.ts";

type Router = { readonly operations: readonly string[] };
type SlipwayRoutes = readonly { readonly method: string; readonly path: string }[];

const ADMIN = "packages/server/src/admin";
const SLIPWAY_API = "apps/slipway/src/web/api";

/** Lists the HTTP routes. Path parameters have no names, because clients do not depend on them. */
export async function routes(): Promise<string[]> {
  const all = [...(await adminRoutes()), ...(await probedRoutes()), ...(await slipwayRoutes())];
  return all.map((route) => route.replaceAll(/\{\w+\}/g, "{}"));
}

async function adminRoutes(): Promise<string[]> {
  const native = await readBinding<Router>(`${ADMIN}/admin-api.ts`, "adminRoutes");
  const restate = await readBinding<Router>(`${ADMIN}/restate/routes.ts`, "restateRoutes");
  const versions = await readBinding<number[]>(`${ADMIN}/restate/request-context.ts`, "RESTATE_API_VERSIONS");
  const actions = await readBinding<string[]>("packages/protocol/src/index.ts", "CALL_ACTION_NAMES");
  return [
    ...native.operations.flatMap((route) =>
      actions.map((action) => `admin ${route.replace("{action}", action)}`),
    ),
    ...restate.operations.map((route) => `restate-admin ${route}`),
    ...versions.map((version) => `restate-admin /v${version}/*`),
  ];
}

async function slipwayRoutes(): Promise<string[]> {
  const createRoutes = await readBinding<(backend: object, access: object) => SlipwayRoutes>(
    `${SLIPWAY_API}/api-server.ts`,
    "allSlipwayApiRoutes",
  );
  const legacy = await readBinding<SlipwayRoutes>(`${SLIPWAY_API}/legacy-routes.ts`, "SLIPWAY_LEGACY_ROUTES");
  return [
    ...[...createRoutes({}, {}), ...legacy].map(({ method, path }) => `${method} ${path}`),
    // The Git server and the image registry.
    ...searchSources(/^apps\/slipway\/src\/web\/api\//, /\bapp\.all\(\s*"([^"]+)"/g),
  ].map((route) => `slipway ${route}`);
}
