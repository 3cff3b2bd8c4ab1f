/** Tests that the exporter limits its memory use, its delays and how often it warns. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";

import { decodeSpans } from "@holdfast/testkit/span-collector";

import { VirtualClock } from "../../base/virtual-clock.ts";
import { SpanKind, type Span } from "./otlp-encoder.ts";
import { SpanExporter } from "./span-exporter.ts";

const WAITING_MAX = 10_000;
const BATCH_MAX = 500;

const span = (name: string): Span => ({
  traceId: "1".repeat(32),
  spanId: "2".repeat(16),
  parentId: undefined,
  traceState: undefined,
  name,
  kind: SpanKind.Internal,
  start: 0,
  end: 0,
  attributes: [],
  failure: undefined,
});

/** An exporter whose collector responds only when the test tells it to. */
class Harness {
  readonly clock = new VirtualClock(1_000_000);
  readonly warnings: string[] = [];
  /** The span names in each batch. */
  readonly batches: string[][] = [];
  #response: PromiseWithResolvers<void> | undefined;
  readonly exporter = new SpanExporter({
    clock: this.clock,
    service: { name: "shop", version: "1" },
    sender: {
      send: (request) => {
        assert.equal(this.#response, undefined, "two requests at a time");
        this.batches.push(decodeSpans(request).map(({ name }) => name));
        this.#response = Promise.withResolvers();
        return this.#response.promise;
      },
      close: () => {},
    },
    onWarning: (message) => this.warnings.push(message),
  });

  add(count: number): void {
    for (let index = 0; index < count; index++) this.exporter.add(span(String(index)));
  }

  pass(ms: number): void {
    const until = this.clock.now() + ms;
    while (this.clock.step(until));
  }

  async answer(failure?: string): Promise<void> {
    const response = this.#response;
    assert.ok(response !== undefined, "nothing was asked");
    this.#response = undefined;
    if (failure === undefined) response.resolve();
    else response.reject(new Error(failure));
    await setImmediate();
  }
}

test("spans are sent after a second, or as soon as a batch is full", async () => {
  const harness = new Harness();
  harness.add(2);
  harness.pass(999);
  assert.equal(harness.batches.length, 0);
  harness.pass(1);
  assert.deepEqual(harness.batches, [["0", "1"]]);
  await harness.answer();
  harness.add(BATCH_MAX);
  assert.equal(harness.batches[1]?.length, BATCH_MAX);
});

test("spans that arrive during a request go into the next one, which is sent immediately if it is full", async () => {
  const harness = new Harness();
  harness.add(BATCH_MAX);
  harness.add(BATCH_MAX + 1);
  assert.equal(harness.batches.length, 1);
  await harness.answer();
  assert.equal(harness.batches[1]?.length, BATCH_MAX);
  await harness.answer();
  assert.equal(harness.batches.length, 2);
  harness.pass(1_000);
  assert.equal(harness.batches[2]?.length, 1);
});

test("a failing collector is tried once per second, and a warning is logged once per minute", async () => {
  const harness = new Harness();
  harness.add(BATCH_MAX * 10);
  for (let second = 0; second < 3; second++) {
    await harness.answer("not now");
    assert.equal(harness.batches.length, second + 1);
    harness.pass(1_000);
  }
  assert.deepEqual(harness.warnings, ["Dropped 500 spans for tracing.endpoint: not now"]);
  harness.pass(60_000);
  await harness.answer("not now");
  assert.deepEqual(harness.warnings.slice(1), ["Dropped 1500 spans for tracing.endpoint: not now"]);
});

test("spans beyond the queue limit are dropped and counted", async () => {
  const harness = new Harness();
  harness.add(BATCH_MAX + WAITING_MAX + 7);
  assert.equal(harness.warnings.length, 1);
  const closing = harness.exporter.close();
  for (let batch = 0; batch <= WAITING_MAX / BATCH_MAX; batch++) await harness.answer();
  await closing;
  assert.equal(harness.batches.flat().length, BATCH_MAX + WAITING_MAX);
  assert.equal(harness.warnings[1], "Dropped 6 spans for tracing.endpoint: the collector cannot keep up");
});
