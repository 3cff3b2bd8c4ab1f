import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { describe, it } from "node:test";

import { ApiError } from "../cluster-api.ts";
import { assignPortsToHostNames } from "./environment-services.ts";
import { decodeRoutesConfigMap, encodeRoutesConfigMap } from "./routes-document.ts";
import { RoutesConfigMapWriter } from "./routes-publisher.ts";

const routesTo = (deployment, more = []) => ({
  passHash: "hash",
  hosts: [["shop", { deployment }], ...more],
  programs: [{ name: `${deployment}-web`, deployment, host: "shop", port: 80 }],
  services: new Map([["shop", "shop"]]),
});

/** An API server that stores one ConfigMap. With `losesResponse`, a write takes effect but fails. */
function openApi() {
  const api = {
    configMap: undefined,
    writes: 0,
    losesResponse: false,
    async call(_, { body } = {}) {
      if (body === undefined) return api.configMap ?? Promise.reject(new ApiError(404, "not found"));
      assert.equal(body.metadata.resourceVersion, api.configMap?.metadata.resourceVersion);
      api.configMap = { ...body, metadata: { ...body.metadata, resourceVersion: String(++api.writes) } };
      if (api.losesResponse) throw new Error("timed out");
      return api.configMap;
    },
  };
  const open = (owner = "own") =>
    new RoutesConfigMapWriter({ api, name: "apps", pathOf: () => "" }, "eu", owner);
  return { api, open };
}

async function publish(publisher, routes) {
  publisher.want(routes);
  await publisher.sync();
  return publisher.published?.version;
}

describe("the routes publisher", () => {
  it("writes nothing before it has routes, and continues the version after a restart", async (t) => {
    const { api, open } = openApi();
    const first = await publish(open(), routesTo("v1"));
    t.mock.method(Date, "now", () => 5); // The clock has moved backward.
    const restarted = open();
    await restarted.sync();
    assert.ok(restarted.mayOffer("unknown"));
    assert.deepEqual([await publish(restarted, routesTo("v1")), api.writes], [first, 1]);
    assert.equal(await publish(restarted, routesTo("v2")), first + 1);
    assert.deepEqual([restarted.mayOffer("v1"), restarted.mayOffer("v2")], [false, true]);
  });

  it("treats a write without a response as possibly applied", async () => {
    const { api, open } = openApi();
    const publisher = open();
    await publish(publisher, routesTo("v1"));
    api.losesResponse = true;
    await publish(publisher, routesTo("v2"));
    publisher.want(routesTo("v1"));
    assert.deepEqual(
      [publisher.published, publisher.mayOffer("v1"), publisher.mayOffer("v2")],
      [undefined, true, true],
    );
  });

  it("does not overwrite the routes of another Slipway server", async () => {
    const { api, open } = openApi();
    await publish(open(), routesTo("v1"));
    const other = open("other");
    assert.deepEqual([await publish(other, routesTo("v2")), api.writes], [undefined, 1]);
    assert.match(other.failure, /does not belong to this Slipway server/);
  });

  it("compresses large routes, and keeps the previous ones if they still do not fit", async () => {
    const { api, open } = openApi();
    const publisher = open();
    const large = [["large", { reason: "x".repeat(2_000_000) }]];
    await publish(publisher, routesTo("v1", large));
    assert.deepEqual(decodeRoutesConfigMap(api.configMap).hosts.slice(1), large);
    await publish(
      publisher,
      routesTo("v2", [["random", { reason: randomBytes(1_100_000).toString("hex") }]]),
    );
    assert.match(publisher.failure, /exceed the 1 MiB limit/);
    assert.deepEqual([api.writes, publisher.published, publisher.mayOffer("v1")], [1, undefined, true]);
  });
});

it("rejects a damaged ConfigMap and an unknown format", () => {
  const json = encodeRoutesConfigMap({ version: 1, passHash: "", hosts: [], programs: [] }).data[
    "routes.json"
  ];
  const decode = (text) => decodeRoutesConfigMap({ data: { "routes.json": text } });
  assert.equal(decode(json).version, 1);
  for (const text of ["", "null", "{}", json.replace('"format":1', '"format":2'), json.replace("[]", "[1]")])
    assert.equal(decode(text), undefined, text);
  assert.equal(decodeRoutesConfigMap({}), undefined);
});

it("assigns distinct Service ports that survive the removal of other environments", () => {
  const hosts = Array.from({ length: 2_000 }, (_, index) => [`host-${index}`, { deployment: "v1" }]);
  const services = new Map(hosts.map(([host]) => [host, host]));
  const first = assignPortsToHostNames(hosts, services, []);
  assert.equal(new Set(first.map(([, { port }]) => port)).size, hosts.length);
  assert.deepEqual(assignPortsToHostNames(hosts.slice(1_000), services, first), first.slice(1_000));
  assert.deepEqual(assignPortsToHostNames([["domain", { port: 1 }]], services, []), [["domain", {}]]);
});
