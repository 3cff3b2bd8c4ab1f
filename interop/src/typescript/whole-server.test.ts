/** Tests a complete disk-backed server with handlers of Restate's SDK that are registered over HTTP. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";

import { SpanCollector } from "@holdfast/testkit/span-collector";
import * as restate from "@restatedev/restate-sdk";

import { serveOverHttp2 } from "./restate-endpoint.ts";
import { services } from "./scenarios.ts";
import { WholeServer } from "./whole-server.ts";

const TRACE = {
  traceparent: "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01",
  tracestate: "rojo=00f067aa0ba902b7",
};

type Seen = { readonly ofAttempt: unknown[]; readonly ofRequest: unknown[] };

function seen({ attemptHeaders, headers }: restate.Request): Seen {
  const names = Object.keys(TRACE);
  return {
    ofAttempt: [...names, "x-restate-cluster-name"].map((name) => attemptHeaders.get(name)),
    ofRequest: names.map((name) => headers.get(name)),
  };
}

const callee = restate.service({
  name: "callee",
  handlers: { look: async (ctx: restate.Context) => seen(ctx.request()) },
});
const traced = restate.service({
  name: "traced",
  handlers: {
    look: async (ctx: restate.Context) => [seen(ctx.request()), await ctx.serviceClient(callee).look()],
  },
});

describe("a complete server with handlers of Restate's SDK", () => {
  const whole = new WholeServer(() => serveOverHttp2({ services: [...services, traced, callee] }));

  it("registers and calls the handlers, and preserves their progress across a restart", async () => {
    await whole.register();
    assert.equal(await whole.call("callers/call", "over HTTP"), "over HTTP");
    assert.deepEqual(await whole.call("counter/k/add", 4), { before: 0, after: 4, key: "k" });
    await whole.call("flow/w/run/send", "started");
    await whole.restart();
    assert.deepEqual(await whole.call("counter/k/add", 1), { before: 4, after: 5, key: "k" });
    assert.equal(await whole.call("flow/w/approve", "alice"), "alice");
    const outcome = await fetch(`${whole.server.ingressUrl}/restate/workflow/flow/w/attach`);
    assert.equal(await outcome.json(), "started alice");
  });

  it("passes the caller's trace context and the cluster name to the SDK on each attempt", async () => {
    await whole.register();
    const { cluster_name: cluster } = (await (
      await fetch(`${whole.server.adminUrl}/cluster-health`)
    ).json()) as {
      readonly cluster_name: string;
    };
    const ofAttempt = [TRACE.traceparent, TRACE.tracestate, cluster];
    assert.deepEqual(await whole.call("traced/look", null, TRACE), [
      { ofAttempt, ofRequest: [TRACE.traceparent, TRACE.tracestate] },
      { ofAttempt, ofRequest: [null, null] },
    ]);
    const untraced = { ofAttempt: [null, null, cluster], ofRequest: [null, null] };
    assert.deepEqual(await whole.call("traced/look", null), [untraced, untraced]);
  });

  it("passes each attempt's span to the SDK when the server exports spans to a collector", async () => {
    const collector = await SpanCollector.listen("http");
    await whole.restart({ "tracing.endpoint": collector.endpoint });
    try {
      await whole.register();
      const told = (await whole.call("traced/look", null, TRACE)) as readonly Seen[];
      // The server flushes its remaining spans on shutdown.
      await whole.restart();
      const attempts = ["traced/look", "callee/look"].map((target) =>
        collector.spans.find(({ name }) => name === `invocation-attempt ${target}`),
      );
      assert.deepEqual(
        told.map(({ ofAttempt }) => ofAttempt.slice(0, 2)),
        attempts.map((span) => [`00-${span?.traceId}-${span?.spanId}-01`, TRACE.tracestate]),
      );
      assert.equal(attempts[1]?.traceId, TRACE.traceparent.split("-")[1]);
    } finally {
      await collector.close();
    }
  });
});
