/** Tests how the engine discovers Restate SDK endpoints, and how those endpoints verify the engine's identity. */
import assert from "node:assert/strict";
import { generateKeyPairSync } from "node:crypto";
import { describe, it } from "node:test";

import { serveOverHttp1, serveOverHttp2 } from "./restate-endpoint.ts";
import { services } from "./scenarios.ts";
import { ref, World } from "./world.ts";

describe("a Restate SDK endpoint", () => {
  it("that supports only HTTP/2 is discovered with its services", async () => {
    const endpoint = await serveOverHttp2({ services });
    const world = await World.open([endpoint]);
    const manifest = await world.engine.discover(endpoint.url, {});
    assert.deepEqual(manifest.restate, {
      minProtocolVersion: 5,
      maxProtocolVersion: 8,
      mode: "bidirectional",
      http: "2",
    });
    assert.match(manifest.sdk, /^restate-sdk-typescript\/1\.18/);
    const flow = manifest.services.find(({ name }) => name === "flow");
    assert.deepEqual(
      [flow?.kind, flow?.handlers.map(({ kind }) => kind)],
      ["workflow", ["run", "shared", "shared"]],
    );
    const lazy = manifest.services.find(({ name }) => name === "lazyCounter");
    assert.equal(lazy?.lazyState, true);
    const [greet] = manifest.services.find(({ name }) => name === "steps")?.handlers ?? [];
    assert.deepEqual(greet?.inputRule, { isRequired: false, contentType: "application/json" });
  });

  it("that supports only HTTP/2 is rejected if HTTP/1.1 is required", async () => {
    const endpoint = await serveOverHttp2({ services });
    const world = await World.open([endpoint]);
    await assert.rejects(world.engine.discover(endpoint.url, {}, { http11Only: true }), {
      code: "deployment-unreachable",
    });
  });

  it("that uses HTTP/1.1 runs in request/response mode", async () => {
    const endpoint = await serveOverHttp1({ services });
    const world = await World.open([endpoint]);
    const { restate } = await world.engine.discover(endpoint.url, {});
    assert.deepEqual([restate?.mode, restate?.http], ["request-response", "1.1"]);
  });

  it("with a path and a query string is discovered and invoked at that URL", async () => {
    const endpoint = await serveOverHttp2({ services });
    const url = `${endpoint.url}/some/where?tenant=7`;
    const world = await World.open([{ url, close: () => endpoint.close() }]);
    assert.equal(await world.client.call(ref("steps/echo"), "there"), "there");
  });

  it("rejects registration by any other engine", async () => {
    const { privateKey: identity } = generateKeyPairSync("ed25519");
    const other = await World.open([], { identity: generateKeyPairSync("ed25519").privateKey });
    const unsigned = await World.open([]);
    const owner = await World.open([], { identity });
    const endpoint = await serveOverHttp2({
      services,
      identityKeys: [owner.engine.restateIdentityKey ?? ""],
    });
    try {
      for (const { engine } of [other, unsigned]) {
        await assert.rejects(engine.discover(endpoint.url, {}), /returned status 401/);
      }
    } finally {
      await endpoint.close();
    }
  });
});

describe("signed requests to Restate's SDK", () => {
  for (const [http, serve] of [
    ["HTTP/2", serveOverHttp2],
    ["HTTP/1.1", serveOverHttp1],
  ] as const) {
    it(`are accepted from the engine whose key the endpoint trusts, over ${http}`, async () => {
      const { privateKey: identity } = generateKeyPairSync("ed25519");
      const unserved = await World.open([], { identity });
      const key = unserved.engine.restateIdentityKey ?? "";
      const world = await World.open([await serve({ services, identityKeys: [key] })], { identity });
      assert.equal(await world.client.call(ref("steps/echo"), "for you"), "for you");
      assert.deepEqual(await world.client.call(ref("callers/callObject"), "key/ with é"), [2, 5]);
    });
  }
});
