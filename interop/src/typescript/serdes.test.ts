/**
 * Tests non-JSON serdes of Restate's SDK. Values pass through the server unchanged, and the admin API asks the SDK to
 * preview them.
 */
import assert from "node:assert/strict";
import { generateKeyPairSync } from "node:crypto";
import { before, describe, it } from "node:test";

import { until } from "@holdfast/testkit";
import * as restate from "@restatedev/restate-sdk";
import { connect } from "@restatedev/restate-sdk-clients";

import { serveOverHttp1, serveOverHttp2 } from "./restate-endpoint.ts";
import { WholeServer } from "./whole-server.ts";
import { World } from "./world.ts";

/** Encodes a number as four bytes, a format that is not human-readable. */
const wordSerde: restate.Serde<number> = {
  contentType: "application/x-word",
  serialize: (value) => {
    const bytes = Buffer.alloc(4);
    bytes.writeInt32BE(value);
    return bytes;
  },
  deserialize: (bytes) => Buffer.from(bytes).readInt32BE(),
  preview: {
    toJsonString: (value) => JSON.stringify({ word: value }),
    fromJsonString: (json) => (JSON.parse(json) as { word: number }).word,
  },
};

const options = { serde: wordSerde as restate.Serde<unknown> };
const words = restate.service({
  name: "words",
  options,
  handlers: {
    double: async (_ctx: restate.Context, word: number) => word * 2,
    hidden: restate.handlers.handler(
      { input: restate.serde.binary, output: restate.serde.binary },
      async (_ctx: restate.Context, bytes: Uint8Array) => bytes,
    ),
  },
});

/** Awakeable ids by workflow key. */
const awakeables = new Map<string, string>();
const sum = restate.workflow({
  name: "sum",
  options,
  handlers: {
    run: async (ctx: restate.WorkflowContext, word: number) => {
      const { id, promise } = ctx.awakeable<number>();
      awakeables.set(ctx.key, id);
      return word + (await promise);
    },
  },
});

for (const [http, serve] of [
  ["HTTP/2", serveOverHttp2],
  ["HTTP/1.1", serveOverHttp1],
] as const) {
  describe(`values in a custom serde of Restate's SDK, over ${http}`, () => {
    const whole = new WholeServer(() => serve({ services: [words, sum] }));
    before(() => whole.register());
    const ask = (path: string, body: string | Uint8Array<ArrayBuffer>): Promise<Response> =>
      fetch(`${whole.server.adminUrl}/internal/services/words/serdes/${path}`, {
        method: "POST",
        headers: { "content-type": "application/json" },
        body,
      });

    it("pass between Restate's client and handlers in calls, workflows and awakeables", async () => {
      const ingress = connect({ url: whole.server.ingressUrl, ...options });
      assert.equal(await ingress.serviceClient(words).double(200), 400);
      const workflow = ingress.workflowClient(sum, http);
      await workflow.workflowSubmit(200);
      await ingress.resolveAwakeable(await until(() => awakeables.get(http), "the awakeable"), 55);
      assert.equal(await workflow.workflowAttach(), 255);
      assert.deepEqual(await workflow.workflowOutput(), { ready: true, result: 255 });
    });

    it("are encoded and decoded by the SDK", async () => {
      const encoded = await ask("encode/double/input", '{"word":258}');
      const bytes = new Uint8Array(await encoded.arrayBuffer());
      assert.deepEqual([...bytes], [0, 0, 1, 2]);
      const decoded = await ask("decode/double/output", bytes);
      assert.deepEqual([decoded.status, await decoded.json()], [200, { word: 258 }]);
    });

    it("are rejected if they are malformed, or if the serde has no preview or does not exist", async () => {
      assert.equal((await ask("decode/double/output", "x")).status, 422);
      assert.equal((await ask("encode/hidden/input", "1")).status, 500);
      assert.equal((await ask("decode/nothing", "x")).status, 500);
    });

    it("are marked in the service's metadata if they can be previewed", async () => {
      const { metadata } = await (await fetch(`${whole.server.adminUrl}/services/words`)).json();
      const shown = Object.keys(metadata).filter((key) => metadata[key] === "true");
      assert.deepEqual(
        shown.sort(),
        ["input", "output"].map((what) => `dev.restate.serde.preview.double/${what}`),
      );
    });
  });
}

describe("serde previews of Restate's SDK", () => {
  it("are available only to an engine whose identity key the SDK trusts", async () => {
    const { privateKey: identity } = generateKeyPairSync("ed25519");
    const unserved = await World.open([], { identity });
    const key = unserved.engine.restateIdentityKey ?? "";
    const endpoint = await serveOverHttp2({ services: [words], identityKeys: [key] });
    const world = await World.open([{ ...endpoint, url: `${endpoint.url}/below` }], { identity });
    const [[id] = [""]] = [...world.engine.tables.deployments.all()];
    const body = Buffer.from('{"word":1}');
    const answered = await world.engine.postToDeployment(id, "/serdes/words/encode/double/input", body);
    assert.deepEqual([answered.status, [...answered.body]], [200, [0, 0, 0, 1]]);
  });
});
