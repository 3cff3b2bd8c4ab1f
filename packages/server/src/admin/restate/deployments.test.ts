import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";

import type { ServiceManifest } from "@holdfast/protocol";

import { DEPLOYMENT, type HarnessResponse } from "../../ingress/testing/ingress-harness.ts";
import { manifestOf } from "../../runtime/engine/testing/fake-engine.ts";
import { AdminHarness } from "../testing/admin-harness.ts";

let harness: AdminHarness;
before(async () => {
  harness = await AdminHarness.start();
});
after(() => harness.close());

const plain = (name: string, ...handlers: readonly string[]): ServiceManifest => ({
  name,
  kind: "service",
  handlers: handlers.map((handler) => ({ name: handler, kind: "plain" })),
});

function serves(uri: string, ...services: readonly ServiceManifest[]): void {
  harness.engine.endpoints.set(uri, manifestOf(services));
}

const register = (body: object, prefix = ""): Promise<HarnessResponse> =>
  harness.send("POST", `${prefix}/deployments`, body);

function assertRefusal(
  response: HarnessResponse,
  status: number,
  code: string | null,
  message: RegExp,
): void {
  assert.equal(response.status, status, response.text);
  assert.deepEqual(Object.keys(response.json), ["message", "restate_code"]);
  assert.equal(response.json.restate_code, code);
  assert.match(response.json.message, message);
}

describe("a deployment registered by a Restate client", () => {
  it("is created once, is recognized afterwards, and has its own location", async () => {
    serves("http://localhost:8001", plain("One", "a"));
    const first = await register({ uri: "http://localhost:8001/", force: false });
    assert.equal(first.status, 201, first.text);
    const { id, services } = first.json;
    assert.match(id, /^dp_1[0-9A-Za-z]{22}$/);
    assert.equal(first.headers.get("location"), `deployments/${id}`);
    assert.deepEqual(Object.keys(first.json), [
      "id",
      "services",
      "min_protocol_version",
      "max_protocol_version",
      "sdk_version",
    ]);
    assert.equal(first.json.sdk_version, "test/1.0.0");
    assert.deepEqual([services[0].name, services[0].ty, services[0].revision], ["One", "Service", 1]);
    assert.equal(services[0].deployment_id, id);
    const again = await register({ uri: "http://localhost:8001", force: false });
    assert.deepEqual([again.status, again.json.id, again.json.services], [200, id, services]);
    const forced = await register({ uri: "http://localhost:8001", force: true });
    assert.deepEqual([forced.status, forced.json.id], [200, id]);
  });

  it("is replaced by default only in version 2, where a known address without force is a conflict", async () => {
    serves("http://localhost:8002", plain("Two", "a"));
    const { id } = (await register({ uri: "http://localhost:8002" }, "/v2")).json;
    serves("http://localhost:8002", plain("Two", "a", "b"));
    assertRefusal(await register({ uri: "http://localhost:8002" }), 409, null, /force/);
    assertRefusal(await register({ uri: "http://localhost:8002" }, "/v3"), 409, null, /force/);
    const replaced = await register({ uri: "http://localhost:8002" }, "/v2");
    assert.deepEqual([replaced.status, replaced.json.id, replaced.json.services[0].revision], [200, id, 2]);
    const rejected = await register({ uri: "http://localhost:8002", force: false }, "/v2");
    assertRefusal(rejected, 409, null, /is already registered as dp_1/);
  });

  it("may remove handlers of an older revision, but may not change the type of a service", async () => {
    serves("http://localhost:8003", plain("Three", "a", "b"));
    serves("http://localhost:8004", plain("Three", "b"));
    serves("http://localhost:8005", {
      name: "Three",
      kind: "object",
      handlers: [{ name: "b", kind: "exclusive" }],
    });
    await register({ uri: "http://localhost:8003" });
    assert.equal((await register({ uri: "http://localhost:8004" })).status, 201);
    const rejected = await register({ uri: "http://localhost:8005" });
    assertRefusal(rejected, 409, "META0006", /"Three" is a Service and would become a VirtualObject/);
    const broken = await register({ uri: "http://localhost:8005", breaking: true });
    assert.deepEqual([broken.status, broken.json.services[0].ty], [201, "VirtualObject"]);
  });

  it("may have an address with a path and a query string", async () => {
    serves("http://localhost:8008/some/where?tenant=7", plain("Eight", "a"));
    const { status, json } = await register({ uri: "http://localhost:8008/some/where/?tenant=7" });
    assert.equal(status, 201, json.message);
    const shown = (await harness.get(`/v3/deployments/${json.id}`)).json;
    assert.equal(shown.uri, "http://localhost:8008/some/where?tenant=7");
  });

  it("is not stored by a dry run, whose status shows whether it would be new", async () => {
    serves("http://localhost:8006", plain("Six", "a"));
    const dry = await register({ uri: "http://localhost:8006", dry_run: true });
    assert.deepEqual([dry.status, dry.json.services[0].revision], [201, 1]);
    assert.equal((await harness.get("/services/Six")).status, 404);
    await register({ uri: "http://localhost:8006" });
    assert.equal((await register({ uri: "http://localhost:8006", dry_run: true })).status, 200);
  });

  it("is discovered over HTTP/1.1 and with extra headers on request, and header values are never shown", async () => {
    serves("http://localhost:8007", plain("Seven", "a"));
    const { id } = (
      await register({
        uri: "http://localhost:8007",
        use_http_11: true,
        additional_headers: { Authorization: "canary" },
        metadata: { commit: "abc" },
        something_newer: { a: 1 },
      })
    ).json;
    assert.deepEqual(harness.engine.discovered.at(-1), [
      "http://localhost:8007",
      { authorization: "canary" },
      { http11Only: true, isLambda: false },
    ]);
    const shown = await harness.get(`/v3/deployments/${id}`);
    assert.deepEqual(shown.json.additional_headers, { authorization: "(hidden)" });
    assert.deepEqual(shown.json.metadata, { commit: "abc" });
    assert.doesNotMatch(shown.text, /canary/);
  });

  type Row = readonly [what: string, body: unknown, status: number, code: string | null, message: RegExp];
  const rejections: readonly Row[] = [
    ["where nothing listens", { uri: "http://localhost:1" }, 500, "META0003", /cannot be reached/],
    ["for an invalid address", { uri: "localhost" }, 422, null, /"uri" must be a URL/],
    ["with a number as address", { uri: 7 }, 422, null, /"uri" must be a string/],
    ["with fields of another kind", { uri: "http://h", force: "yes" }, 422, null, /"force" must be true/],
    ["on Lambda", { arn: "arn:aws:lambda:eu-central-1:1:function:f:1" }, 501, null, /AWS Lambda/],
    ["with credentials to be kept", { uri: "http://h", auth: {} }, 501, null, /"auth"/],
    [
      "with a header that cannot be sent",
      { uri: "http://h", additional_headers: { "X-A": "a\r\nb" } },
      422,
      null,
      /"additional_headers\.X-A" is not a valid HTTP header/,
    ],
    ...["Content-Length", "transfer-encoding", "Connection", "TE", "upgrade", "HTTP2-Settings"].map(
      (name): Row => [
        `with the header ${name}`,
        { uri: "http://h", additional_headers: { [name]: "1" } },
        422,
        null,
        new RegExp(`"additional_headers\\.${name}" is a connection header`),
      ],
    ),
  ];
  for (const [what, body, status, code, message] of rejections) {
    it(`is rejected ${what}: ${status} ${code}`, async () => {
      assertRefusal(await register(body as object), status, code, message);
    });
  }
});

describe("deployments", () => {
  it("are shown in Restate's format on versioned paths, and in both formats on unversioned paths", async () => {
    for (const prefix of ["/v2", "/v3", "/v4", "/v5", ""]) {
      const { json } = await harness.get(`${prefix}/deployments`);
      const shown = json.deployments.find(({ id }: { id: string }) => id === DEPLOYMENT);
      assert.deepEqual([shown.type, shown.uri], ["http", "http://localhost:9080"]);
      assert.equal(shown.protocol_type, "BidiStream");
      assert.match(shown.created_at, /^2030-01-01T00:00:00\.000000000Z$/);
      assert.deepEqual(
        shown.services.find(({ name }: { name: string }) => name === "Greeter"),
        { name: "Greeter", revision: 1 },
      );
    }
    const full = (await harness.get(`/v3/deployments/${DEPLOYMENT}`)).json;
    const counter = full.services.find(({ name }: { name: string }) => name === "Counter");
    assert.deepEqual([counter.ty, counter.deployment_id], ["VirtualObject", DEPLOYMENT]);
    const both = (await harness.get(`/deployments/${DEPLOYMENT}`)).json;
    assert.deepEqual([both.uri, both.url, both.status], [full.uri, full.uri, "active"]);
  });

  it("can change their address, and their handlers if overwrite is set", async () => {
    const [before, after] = ["http://localhost:8020", "http://localhost:8021"];
    serves(before, plain("Moved", "a", "b"));
    serves(after, plain("Moved", "a"));
    const { id } = (await register({ uri: before })).json;
    const patch = (body: object, of = id): Promise<HarnessResponse> =>
      harness.send("PATCH", `/deployments/${of}`, body);
    assertRefusal(await patch({ uri: after }), 409, null, /does not have Moved\/b/);
    serves(after, plain("Moved", "a", "b", "c"));
    const dry = await patch({ uri: after, dry_run: true, use_http_11: true });
    assert.deepEqual([dry.status, dry.json.uri], [200, after]);
    assert.deepEqual(harness.engine.discovered.at(-1)?.[2], { http11Only: true, isLambda: false });
    assert.equal((await harness.get(`/v3/deployments/${id}`)).json.uri, before);
    const moved = await patch({ uri: after, additional_headers: { "X-A": "1" } });
    const names = (response: HarnessResponse): string[] =>
      response.json.services[0].handlers.map(({ name }: { name: string }) => name);
    assert.deepEqual(
      [moved.status, moved.json.id, moved.json.uri, names(moved)],
      [200, id, after, ["a", "b"]],
    );
    assert.deepEqual(harness.engine.tables.deployments.get(id)?.headers, { "x-a": "1" });
    const overwritten = await patch({ overwrite: true });
    assert.deepEqual([names(overwritten), overwritten.json.services[0].revision], [["a", "b", "c"], 1]);

    serves("http://localhost:9080", plain("Moved", "a", "b", "c"));
    assertRefusal(await patch({ uri: "http://localhost:9080" }), 409, null, /is already registered as dp_1/);
    assertRefusal(await patch({ uri: "http://localhost:1" }), 500, "META0003", /cannot be reached/);
    assertRefusal(await patch({ uri: 7 }), 422, null, /"uri" must be a string/);
    assertRefusal(await patch({}, "dp_1nobody"), 404, null, /dp_1nobody/);
    const restate = {
      minProtocolVersion: 5,
      maxProtocolVersion: 7,
      mode: "bidirectional",
      http: "2",
    } as const;
    harness.engine.endpoints.set(
      after,
      manifestOf([plain("Moved", "a", "b", "c")], { wires: ["restate"], restate }),
    );
    assertRefusal(await patch({ overwrite: true }), 400, "META0016", /versions 1 to 1.* 5 to 7/);
  });

  describe("that two clients change concurrently", () => {
    /** Blocks the next `count` discovery requests until all of them have arrived. */
    function answersTogether(count: number): void {
      const { discover } = harness.engine;
      const waiting: Array<() => void> = [];
      harness.engine.discover = async (...asked) => {
        await new Promise<void>((resolve) => {
          if (waiting.push(resolve) < count) return;
          harness.engine.discover = discover;
          for (const response of waiting) response();
        });
        return await discover.apply(harness.engine, asked);
      };
    }

    it("keep both changes, and each response shows its own change or both", async () => {
      const [before, after] = ["http://localhost:8030", "http://localhost:8031"];
      for (const uri of [before, after]) serves(uri, plain("Pair", "a"));
      const { id } = (await register({ uri: before, additional_headers: { "x-old": "1" } })).json;
      answersTogether(2);
      const answers = await Promise.all([
        harness.send("PATCH", `/deployments/${id}`, { uri: after }),
        harness.send("PATCH", `/deployments/${id}`, { additional_headers: { "x-new": "1" } }),
      ]);
      assert.deepEqual(
        answers.map(({ status }) => status),
        [200, 200],
      );
      const row = harness.engine.tables.deployments.get(id);
      assert.deepEqual([row?.url, row?.headers], [after, { "x-new": "1" }]);
      // The second change queried the endpoint with the updated address and headers.
      assert.deepEqual(harness.engine.discovered.at(-1)?.slice(0, 2), [after, { "x-new": "1" }]);
    });

    it("keep a concurrent change to a field that a registration omits", async () => {
      const uri = "http://localhost:8032";
      serves(uri, plain("Kept", "a"));
      const { id } = (await register({ uri, additional_headers: { "x-old": "1" } })).json;
      serves(uri, plain("Kept", "a", "b"));
      answersTogether(2);
      const answers = await Promise.all([
        register({ uri, force: true }),
        harness.send("PATCH", `/deployments/${id}`, { additional_headers: { "x-new": "1" } }),
      ]);
      assert.deepEqual(
        answers.map(({ status }) => status),
        [200, 200],
      );
      const row = harness.engine.tables.deployments.get(id);
      assert.deepEqual(row?.headers, { "x-new": "1" });
      assert.equal(row?.manifest.services[0]?.handlers.length, 2);
    });

    it("reject a change that loses every race", async () => {
      const uri = "http://localhost:8033";
      serves(uri, plain("Busy", "a"));
      const { id } = (await register({ uri })).json;
      const { discover } = harness.engine;
      let others = 0;
      harness.engine.discover = async (...asked) => {
        const manifest = await discover.apply(harness.engine, asked);
        const headers = { "x-other": String(++others) };
        await harness.engine.propose({ kind: "update-deployment", id, url: uri, headers, manifest });
        return manifest;
      };
      const rejected = await harness.send("PATCH", `/deployments/${id}`, { overwrite: true });
      harness.engine.discover = discover;
      assertRefusal(rejected, 409, null, /changed by other requests.* retry the request/i);
      assert.deepEqual(harness.engine.tables.deployments.get(id)?.headers, { "x-other": String(others) });
    });
  });

  it("are removed if nothing runs on them, or by force", async () => {
    serves("http://localhost:8010", plain("Ten", "a"));
    const { id } = (await register({ uri: "http://localhost:8010" })).json;
    await harness.invoke({ service: "Ten", handler: "a" });
    assertRefusal(
      await harness.send("DELETE", `/v3/deployments/${id}`),
      409,
      null,
      /in-flight invocation is pinned/,
    );
    const removed = await harness.send("DELETE", `/v3/deployments/${id}?force=true`);
    assert.deepEqual([removed.status, removed.text], [202, ""]);
    assertRefusal(await harness.get(`/v3/deployments/${id}`), 404, null, /There is no deployment|not/i);
    assertRefusal(await harness.get("/v3/deployments/nonsense"), 400, null, /nonsense/);
  });

  describe("that are removed in bulk", () => {
    const UNKNOWN = "dp_10000000000000000000000";
    const remove = (body: unknown, prefix = ""): Promise<HarnessResponse> =>
      harness.send("POST", `${prefix}/deployments/bulk-delete`, body);

    it("are removed independently, and each failure is reported with its reason", async () => {
      const deploy = async (uri: string): Promise<string> => {
        serves(uri, plain("Bulk", "a"));
        return (await register({ uri })).json.id;
      };
      const busy = await deploy("http://localhost:8040");
      await harness.invoke({ service: "Bulk", handler: "a" });
      const drained = await deploy("http://localhost:8041");
      const newest = await deploy("http://localhost:8042");
      const { status, json } = await remove({ deployment_ids: [busy, drained, UNKNOWN, drained, newest] });
      assert.deepEqual([status, json.succeeded], [200, [drained]]);
      assert.deepEqual(
        json.failed.map((failure: Record<string, string>) => [failure["deployment_id"], failure["reason"]]),
        [
          [busy, "in_use"],
          [UNKNOWN, "not_found"],
          [newest, "in_use"],
        ],
      );
      assert.match(json.failed[0].error, /in-flight invocation is pinned/);
      assert.equal((await harness.get(`/v5/deployments/${drained}`)).status, 404);
      const forced = await remove({ deployment_ids: [newest, busy], force: true }, "/v5");
      assert.deepEqual(forced.json, { succeeded: [newest, busy], failed: [] });
      assert.equal((await harness.get("/services/Bulk")).status, 404);
      assert.deepEqual((await remove({ deployment_ids: [] })).json, { succeeded: [], failed: [] });
    });

    const rejections: ReadonlyArray<readonly [what: string, body: unknown, message: RegExp]> = [
      [
        "the beginning of an id",
        { deployment_ids: [DEPLOYMENT, "dp_1"], force: true },
        /"dp_1" is not a dep/,
      ],
      [
        "more than 1,000 ids",
        { deployment_ids: Array(1_001).fill(DEPLOYMENT), force: true },
        /the maximum is 1000/,
      ],
      ["no ids", { force: true }, /"deployment_ids" is missing/],
      ["a list", [DEPLOYMENT], /./],
    ];
    for (const [what, body, message] of rejections) {
      it(`are all kept if ${what} is given`, async () => {
        assertRefusal(await remove(body), 400, null, message);
        assert.equal((await harness.get(`/deployments/${DEPLOYMENT}`)).status, 200);
      });
    }
  });
});
