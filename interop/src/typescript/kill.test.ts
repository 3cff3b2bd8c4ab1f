/** Tests which other invocations are killed along with a Restate SDK handler. */
import assert from "node:assert/strict";
import { it } from "node:test";

import { until } from "@holdfast/testkit";
import * as restate from "@restatedev/restate-sdk";

import { serveOverHttp2 } from "./restate-endpoint.ts";
import { ref, World } from "./world.ts";

const family = restate.service({
  name: "family",
  handlers: {
    /** Starts a chain of `generations` descendants with one-way sends, then waits forever. */
    begin: async (ctx: restate.Context, generations: number): Promise<string> => {
      if (generations > 0) {
        ctx.genericSend({
          service: "family",
          method: "begin",
          parameter: new TextEncoder().encode(String(generations - 1)),
        });
      }
      return ctx.awakeable<string>().promise;
    },
  },
});

it("killing a Restate SDK handler also kills the invocations that it sent, recursively", async () => {
  const world = await World.open([await serveOverHttp2({ services: [family] })]);
  const { invocationId } = await world.client.send(ref<number, string>("family/begin"), 2);
  await until(() => world.rows().filter(({ attempt }) => attempt > 0).length === 3, "three generations");
  await world.propose({ kind: "kill", id: invocationId });
  for (const { result } of world.rows())
    assert.deepEqual(result, { kind: "failure", failure: { code: 409, message: "killed" } });
});
