/** Serves the admin API for a test engine, so that a test can combine operator requests with a virtual clock. */
import type { TestContext } from "node:test";

import type { Servable } from "@holdfast/sdk";

import { HttpServer } from "../../base/http/http-server.ts";
import { createTestEngine, type TestEngine } from "../../hosts/embedded/test-engine.ts";
import { listenOptions } from "../../ingress/testing/ingress-harness.ts";
import { createAdminApi } from "../admin-api.ts";
import { adminSettings } from "./admin-harness.ts";

/** Pass an engine to serve one that was restarted. */
export async function serveTestEngine(t: TestContext, source: readonly Servable[] | TestEngine) {
  const engine = "engine" in source ? source : await createTestEngine({ services: source, log: () => {} });
  const server = await HttpServer.listen(listenOptions(createAdminApi(engine.engine, adminSettings)));
  t.after(async () => {
    await server.close();
    await engine.close();
  });
  return { engine, adminUrl: server.url };
}
