/** A proxy configured in the environment would connect on the server's behalf and bypass all address checks. */

import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { createServer } from "node:http";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";

import { MANIFEST_MEDIA_TYPE } from "@holdfast/protocol";

import { listen } from "../../base/http/testing/loopback.ts";
import { scriptedManifest } from "./testing/scripted-endpoint.ts";

const PROGRAM = fileURLToPath(new URL("testing/proxy-environment.ts", import.meta.url));

/** Starts a server that records the URL of each request and always responds with a manifest. */
async function noting() {
  const seen: string[] = [];
  const server = createServer((request, response) => {
    seen.push(request.url ?? "");
    response.writeHead(200, { "content-type": MANIFEST_MEDIA_TYPE, connection: "close" });
    response.end(JSON.stringify(scriptedManifest));
  });
  return { ...(await listen(server)), seen };
}

test("discovery connects directly to the deployment even if a proxy is configured in the environment", async () => {
  await using endpoint = await noting();
  await using proxy = await noting();
  const env = {
    ...process.env,
    NODE_USE_ENV_PROXY: "1",
    HTTP_PROXY: proxy.url,
    http_proxy: proxy.url,
    NO_PROXY: "",
    no_proxy: "",
  };
  const { stdout } = await promisify(execFile)(process.execPath, [PROGRAM, endpoint.url], { env });
  assert.match(stdout, /^discovered /);
  assert.deepEqual(endpoint.seen, ["/discover"]);
  assert.deepEqual(proxy.seen, [`${endpoint.url}/`], "only the request that follows the environment");
});
