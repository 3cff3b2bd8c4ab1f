/** Tests the guide's tracing interceptor with the OpenTelemetry SDK. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { it } from "node:test";

import { serve, service, type Context } from "@holdfast/sdk/v1";
import { trace } from "@opentelemetry/api";
import {
  InMemorySpanExporter,
  NodeTracerProvider,
  ParentBasedSampler,
  SamplingDecision,
  SimpleSpanProcessor,
} from "@opentelemetry/sdk-trace-node";

import { SessionWorld } from "../../../packages/server/src/runtime/invoker/testing/session-harness.ts";
import { idGenerator, tracing } from "./tracing.ts";

type Span = { readonly traceId: string; readonly spanId: string; readonly parentId?: string | undefined };

let decision = SamplingDecision.NOT_RECORD;
const sampler = new ParentBasedSampler({ root: { shouldSample: () => ({ decision }) } });
const exporter = new InMemorySpanExporter();
new NodeTracerProvider({
  sampler,
  idGenerator,
  spanProcessors: [new SimpleSpanProcessor(exporter)],
}).register();

const query = (): void => trace.getTracer("database").startSpan("query").end();
const mail = service("mail", { send: (ctx: Context) => ctx.run("deliver", query) });
const orders = service("orders", {
  place: async (ctx: Context) => {
    await ctx.run("charge", query);
    await ctx.sleep("20ms");
    await ctx.call(mail.send);
  },
});
const CALLER = { traceId: "a".repeat(32), spanId: "b".repeat(16) };

for (const hasCaller of [false, true]) {
  for (const serverTraces of [false, true]) {
    for (const isSampled of [true, false]) {
      it(`an invocation that sleeps is one trace: ${JSON.stringify({ hasCaller, serverTraces, isSampled })}`, async () => {
        exporter.reset();
        // A caller's decision takes precedence over that of the root sampler.
        decision =
          isSampled === hasCaller ? SamplingDecision.NOT_RECORD : SamplingDecision.RECORD_AND_SAMPLED;
        const all: Span[] = hasCaller ? [CALLER] : [];
        const served = await serve({ services: [orders, mail], port: 0, interceptors: [tracing(sampler)] });
        await using world = await SessionWorld.open(served, {
          settings: { inactivityTimeoutMs: 0 },
          ...(serverTraces ? { spans: { add: (span: Span) => void all.push(span) } } : {}),
        });
        const headers = hasCaller
          ? { traceparent: `00-${CALLER.traceId}-${CALLER.spanId}-0${Number(isSampled)}` }
          : {};
        await world.client.call(orders.place, undefined, { headers });
        const own = exporter.getFinishedSpans();
        if (!isSampled) return assert.equal(own.length, 0);
        assert.ok(own.some(({ attributes }) => attributes["holdfast.attempt.status"] === "suspended"));
        const steps = own.filter(({ name }) => !name.includes("/"));
        assert.deepEqual(
          steps.map(({ name }) => name),
          ["query", "charge", "query", "deliver"],
        );
        for (const span of hasCaller || serverTraces ? own : steps)
          assert.ok(span.parentSpanContext, span.name);
        for (const span of own) all.push({ ...span.spanContext(), parentId: span.parentSpanContext?.spanId });
        assert.equal(new Set(all.map(({ traceId }) => traceId)).size, 1);
        const ids = new Set(all.map(({ spanId }) => spanId));
        assert.deepEqual(
          all.filter(({ parentId }) => parentId !== undefined && !ids.has(parentId)),
          [],
        );
      });
    }
  }
}

it("the guide shows this code", () => {
  const read = (path: string): string => readFileSync(new URL(path, import.meta.url), "utf8");
  assert.ok(
    read("../../../docs/guides/interceptors.md").includes(
      read("tracing.ts").replace("@holdfast/sdk", "holdfast"),
    ),
  );
});
