/** Serves the admin API for a `WatchHarness`, with one operator, "ada". */
import assert from "node:assert/strict";
import { hash } from "node:crypto";
import type { TestContext } from "node:test";

import { createAdminApi, STREAMED_RESPONSE_PATHS } from "../../../admin/admin-api.ts";
import { readAdminTokens } from "../../../admin/operations/access/operator-auth.ts";
import { adminSettings } from "../../../admin/testing/admin-harness.ts";
import { HttpServer } from "../../../base/http/http-server.ts";
import { listenOptions } from "../../../ingress/testing/ingress-harness.ts";
import type { WatchHarness } from "./watch-harness.ts";

/** Serves the harness's current engine until the test ends. */
export async function serveAdmin(
  t: TestContext,
  harness: WatchHarness,
): Promise<{ url: string; token: string }> {
  const token = "secret";
  const tokens = readAdminTokens([`ada:operator=${hash("sha256", token)}`]);
  const settings = { ...adminSettings, tokens, incidents: harness.watch, history: harness.past.history };
  const listening = listenOptions(createAdminApi(harness.past.engine, settings, assert.ifError));
  const server = await HttpServer.listen({
    ...listening,
    source: "admin",
    streamedPaths: STREAMED_RESPONSE_PATHS,
  });
  t.after(() => server.close());
  return { url: server.url, token };
}
