/** Tests the encoder by decoding its output with an independent decoder. */

import assert from "node:assert/strict";
import { test } from "node:test";

import { decodeSpans } from "@holdfast/testkit/span-collector";

import { encodeSpans, type Span, SpanKind } from "./otlp-encoder.ts";

const service = { name: "shop", version: "1.2.3" };
const span: Span = {
  traceId: "4bf92f3577b34da6a3ce929d0e0e4736",
  spanId: "00f067aa0ba902b7",
  parentId: undefined,
  traceState: undefined,
  name: "invocation-end Greeter/greet",
  kind: SpanKind.Internal,
  start: 1_800_000_000_000,
  end: 1_800_000_000_001.25,
  attributes: [],
  failure: undefined,
};

test("a span includes its ids, its times with microsecond precision, and the sending service", () => {
  const [read] = decodeSpans(encodeSpans(service, [span]));
  assert.deepEqual(read, {
    traceId: span.traceId,
    spanId: span.spanId,
    parentId: "",
    traceState: "",
    name: span.name,
    kind: 1,
    start: 1_800_000_000_000_000_000n,
    end: 1_800_000_000_001_250_000n,
    attributes: {},
    resource: { "service.name": "shop", "service.version": "1.2.3" },
    status: null,
  });
});

test("a span includes its parent, trace state, attributes and failure", () => {
  const parentId = "1111111111111111";
  const attributes = [
    ["text", "Grüße"],
    ["empty", ""],
    ["zero", 0],
    ["many", 2 ** 40],
  ] as const;
  const failure = "x".repeat(1_000);
  const full = { ...span, parentId, traceState: "rojo=1", attributes, failure };
  const [read] = decodeSpans(encodeSpans(service, [full]));
  assert.equal(read?.parentId, parentId);
  assert.equal(read.traceState, "rojo=1");
  assert.deepEqual(read.attributes, { text: "Grüße", empty: "", zero: "0", many: String(2 ** 40) });
  assert.deepEqual({ ...read.status }, { code: 2, message: failure });
});

test("a large batch contains all spans in order", () => {
  const spans = Array.from({ length: 500 }, (_, index) => ({ ...span, name: `span ${index}` }));
  const read = decodeSpans(encodeSpans(service, spans));
  assert.deepEqual(
    read.map(({ name }) => name),
    spans.map(({ name }) => name),
  );
});
