import assert from "node:assert/strict";

import { HttpServer } from "../../../base/http/http-server.ts";
import { createIngress } from "../../../ingress/ingress.ts";
import { listenOptions, send, settings } from "../../../ingress/testing/ingress-harness.ts";
import type { WatchHarness } from "./watch-harness.ts";

/** Posts a request `count` times to an ingress of the harness's engine, and returns the last status. */
export async function postToIngress(harness: WatchHarness, path: string, request: object, count = 1) {
  const server = await HttpServer.listen(
    listenOptions(createIngress(harness.past.engine, settings, assert.ifError)),
  );
  try {
    let status = 0;
    for (let n = 0; n < count; n++)
      ({ status } = await send(server.url + path, { method: "POST", ...request }));
    return status;
  } finally {
    await server.close();
  }
}
