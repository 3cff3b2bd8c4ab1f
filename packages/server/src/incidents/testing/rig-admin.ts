/** The admin API in front of a `WatchRig`, with one operator, "ada". */
import assert from "node:assert/strict";
import { hash } from "node:crypto";
import type { TestContext } from "node:test";

import { createAdmin, STREAMED_PATHS } from "../../admin/admin.ts";
import { readAdminTokens } from "../../admin/operators.ts";
import { adminSettings } from "../../admin/testing/admin-rig.ts";
import { HttpServer } from "../../http/http-server.ts";
import { listenOptions } from "../../ingress/testing/ingress-rig.ts";
import type { WatchRig } from "./watch-rig.ts";

/** Serves the rig's current engine until the test ends. */
export async function serveAdmin(t: TestContext, rig: WatchRig): Promise<{ url: string; token: string }> {
  const token = "secret";
  const tokens = readAdminTokens([`ada:operator=${hash("sha256", token)}`]);
  const settings = { ...adminSettings, tokens, incidents: rig.watch, history: rig.past.history };
  const listening = listenOptions(createAdmin(rig.past.engine, settings, assert.ifError));
  const server = await HttpServer.listen({ ...listening, source: "admin", streamedPaths: STREAMED_PATHS });
  t.after(() => server.close());
  return { url: server.url, token };
}
