/** Tests registering and changing a deployment whose endpoint is not ready yet, on a whole server. */

import assert from "node:assert/strict";
import { createServer, type Server } from "node:http";
import type { AddressInfo } from "node:net";
import { after, before, beforeEach, describe, it } from "node:test";

import { TemporaryDirectory } from "@holdfast/testkit";

import { loadConfig } from "../../hosts/standalone/config.ts";
import type { RunningServer } from "../../hosts/standalone/running-server.ts";
import { startServer } from "../../hosts/standalone/server.ts";
import { send, type HarnessResponse } from "../../ingress/testing/ingress-harness.ts";
import {
  MANIFEST_V4,
  scriptedRestateManifest,
} from "../../runtime/invoker/restate/testing/scripted-restate.ts";

const directory = new TemporaryDirectory().path;
let server: RunningServer;
let endpoint: Server;
/** The statuses of the endpoint's next HTTP/1.1 responses. After those, it responds with its manifest. */
let rejections: number[] = [];
let asked = 0;

before(async () => {
  // The parser rejects HTTP/2 data, so it does not count as a request.
  endpoint = createServer((_request, response) => {
    asked += 1;
    const status = rejections.shift();
    if (status !== undefined) {
      response.writeHead(status).end();
      return;
    }
    response.writeHead(200, { "content-type": MANIFEST_V4, "x-restate-server": "scripted/1" });
    response.end(JSON.stringify(scriptedRestateManifest));
  });
  await new Promise<void>((resolve) => {
    endpoint.listen(0, "127.0.0.1", resolve);
  });
  server = await startServer({
    config: loadConfig({ arguments: { data: directory, "ingress.port": 0, "admin.port": 0 } }),
    onWarning: () => {},
  });
});
after(async () => {
  await server.close();
  endpoint.closeAllConnections();
  endpoint.close();
});

const admin = (method: string, path: string, json: unknown): Promise<HarnessResponse> =>
  send(server.adminUrl + path, { method, json });
const uri = (): string => `http://127.0.0.1:${(endpoint.address() as AddressInfo).port}`;

describe("an endpoint that is not ready", () => {
  beforeEach(() => {
    asked = 0;
  });

  it("an endpoint that fails twice is still registered, through either API", async () => {
    rejections = [503, 502];
    const registered = await admin("POST", "/deployments", { uri: uri() });
    assert.deepEqual([registered.status, asked], [201, 3], registered.text);
    rejections = [500, 429];
    const again = await admin("POST", "/deployments", { url: uri() });
    assert.deepEqual([again.status, asked], [200, 6], again.text);
  });

  it("discovery is retried for a deployment change if the endpoint fails twice", async () => {
    const { id } = (await admin("POST", "/deployments", { uri: uri() })).json;
    asked = 0;
    rejections = [504, 408];
    const changed = await admin("PATCH", `/deployments/${id}`, { overwrite: true });
    assert.deepEqual([changed.status, asked], [200, 3], changed.text);
  });

  it("an endpoint that returns 404 is not retried, for a registration or a change", async () => {
    const { id } = (await admin("POST", "/deployments", { uri: uri() })).json;
    asked = 0;
    for (const [method, path, body] of [
      ["POST", "/deployments", { uri: `${uri()}/elsewhere` }],
      ["PATCH", `/deployments/${id}`, { overwrite: true }],
    ] as const) {
      rejections = [404];
      const rejected = await admin(method, path, body);
      assert.deepEqual([rejected.status, rejected.json.restate_code], [500, "META0013"]);
      assert.match(
        rejected.json.message,
        /returned status 404\. Check that .*SDK endpoint\. If .* omit basePath\. Check/,
      );
    }
    assert.equal(asked, 2);
  });
});
