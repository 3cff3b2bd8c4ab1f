/** Tests Restate SDK endpoints that run as Lambda functions, through a complete server. */
import assert from "node:assert/strict";
import { generateKeyPairSync } from "node:crypto";
import { describe, it } from "node:test";

import { serveAsFunctionUrl, serveAsLambda } from "./restate-endpoint.ts";
import { services } from "./scenarios.ts";
import { post, WholeServer } from "./whole-server.ts";
import { ref, World } from "./world.ts";

describe("a Restate SDK Lambda function", () => {
  const whole = new WholeServer(() => serveAsLambda({ services }));

  it("can be registered by URL, called, and managed through the admin API", async () => {
    // The gateway's own path and query string must not be passed to the function.
    const uri = `${whole.endpoint.url}/2015-03-31/functions/f/invocations?stage=1`;
    const registered = await post(`${whole.server.adminUrl}/deployments`, { uri, use_lambda: true });
    assert.equal(registered.status, 201, JSON.stringify(registered.json));
    const { id } = registered.json as { id: string };
    const shown = (await (await fetch(`${whole.server.adminUrl}/v3/deployments/${id}`)).json()) as Record<
      string,
      unknown
    >;
    assert.deepEqual(
      [shown["uri"], shown["protocol_type"], shown["http_version"]],
      [uri, "RequestResponse", "HTTP/1.1"],
    );
    const called = await post(`${whole.server.ingressUrl}/steps/echo`, "hello");
    assert.deepEqual(called, { status: 200, json: "hello" });
    const serde = await post(`${whole.server.adminUrl}/internal/services/steps/serdes/decode/echo/input`, 1);
    assert.notEqual(serde.status, 404);
    const moved = await fetch(`${whole.server.adminUrl}/v3/deployments/${id}`, {
      method: "PATCH",
      headers: { "content-type": "application/json" },
      body: JSON.stringify({ uri: `${whole.endpoint.url}/elsewhere` }),
    });
    assert.equal(moved.status, 200, await moved.text());
    assert.deepEqual(await post(`${whole.server.ingressUrl}/steps/echo`, "there"), {
      status: 200,
      json: "there",
    });
  });

  it("is reachable through a function URL, which wraps requests itself, regardless of use_lambda", async () => {
    const behindUrl = await serveAsFunctionUrl({ services });
    for (const use_lambda of [true, false]) {
      const asked = { uri: behindUrl.url, use_lambda, force: true };
      const registered = await post(`${whole.server.adminUrl}/deployments`, asked);
      assert.ok(registered.status < 300, JSON.stringify(registered.json));
      assert.deepEqual(await post(`${whole.server.ingressUrl}/steps/echo`, "url"), {
        status: 200,
        json: "url",
      });
    }
    await behindUrl.close();
  });

  it("is rejected with both errors if discovery fails with and without use_lambda", async () => {
    const uri = `${whole.server.adminUrl}/nothing`;
    const { status, json } = await post(`${whole.server.adminUrl}/v3/deployments`, { uri, use_lambda: true });
    const { message } = json as { message: string };
    assert.equal(status, 500);
    assert.match(
      message,
      /with "use_lambda": the endpoint returned status 404; without it: GET \/discover returned status 404/,
    );
  });

  it("cannot be discovered as a plain HTTP endpoint", async () => {
    const plain = await post(`${whole.server.adminUrl}/v3/deployments`, {
      uri: `${whole.endpoint.url}/plain`,
    });
    assert.equal(plain.status, 500);
  });

  it("verifies the identity of its engine", async () => {
    const { privateKey: identity } = generateKeyPairSync("ed25519");
    const unserved = await World.open([], { identity });
    const key = unserved.engine.restateIdentityKey ?? "";
    const guarded = await serveAsLambda({ services, identityKeys: [key] });
    const world = await World.open([guarded], { identity, isLambda: true });
    assert.equal(await world.client.call(ref("steps/echo"), "for you"), "for you");
    const stranger = await World.open([]);
    await assert.rejects(
      stranger.engine.discover(guarded.url, {}, { isLambda: true }),
      /returned status 401/,
    );
  });

  it("receives a large journal compressed, and compresses its response", async () => {
    const world = await World.open([await serveAsLambda({ services })], { isLambda: true });
    const manifests = [...world.engine.tables.deployments.all()].map(
      ([, { manifest }]) => manifest.restate?.lambda,
    );
    assert.deepEqual(manifests, [{ compression: "zstd" }]);
    const large = "é".repeat(4 * 1024 * 1024);
    assert.equal(await world.client.call(ref("steps/echo"), large), large);
  });
});
