import assert from "node:assert/strict";
import { it } from "node:test";
import { compileFunction } from "node:vm";

import {
  baselineOf,
  conclude,
  decodeValue,
  encodeValue,
  judge,
  MessageType,
  needsBaseline,
} from "@holdfast/protocol";

import { service } from "../services/service.ts";
import { inProcessEndpoint } from "./in-process.ts";

const use = (..._values: unknown[]) => assert.fail("a step was executed");
const ORDER = { id: "o1", items: [{ sku: "pear" }, { sku: "apple" }, { sku: "fig" }] };
const bySku = (a, b) => a.sku.localeCompare(b.sku);

type Options = { readonly steps?: readonly string[]; readonly isLastOpen?: true; readonly codec?: never };

function trial(go, { steps = ["reserve"], isLastOpen, codec }: Options = {}) {
  const entries = steps.flatMap((name, index) => [
    { type: MessageType.Run, completionId: index + 1, name },
    {
      type: MessageType.RunCompletion,
      completionId: index + 1,
      result: { kind: "value", value: encodeValue(null) },
    },
  ]);
  if (isLastOpen) entries.pop();
  const journal = [{ type: MessageType.Input, headers: [], value: encodeValue(ORDER) }, ...entries];
  const start = {
    type: MessageType.Start,
    invocationId: `inv_1${"0".repeat(33)}`,
    knownEntries: journal.length,
    state: [],
    partialState: true,
    key: "",
    retryCount: 0,
    sinceLastEntryMs: 0,
    randomSeed: 0n,
    service: "s",
    handler: "go",
    attempt: 1,
    stepFailures: [],
    recordedOn: "",
    deployment: "",
    takesSchemaNotes: true,
    lookAhead: { now: 0 },
  };
  const endpoint = inProcessEndpoint([service("s", { go })], { log: use, codec }, { replayGraceMs: 1 });
  return judge(endpoint, start as never, journal as never);
}

/** "compatible", or the path of the value that differs. */
async function compare(old, next, options?: Options) {
  const verdict = conclude(await trial(next, options), baselineOf(await trial(old, options)), false);
  if (verdict.kind === "goes-on") return verdict.valuesNotCompared ? "not compared" : "compatible";
  assert.deepEqual([verdict.kind, verdict.cause], ["cannot-tell", "other-values"], verdict.reason);
  return verdict.detail;
}

const loop = (arrange) => async (ctx, order) => {
  for (const item of arrange(order.items)) await ctx.run("reserve", () => use(order.id, item.sku));
};
const asGiven = loop((items) => items);
const sorted = loop((items) => items.toSorted(bySku));

it("detects a reordered loop after its first iteration", async () => {
  assert.equal(await compare(asGiven, sorted), "item.sku differs");
  assert.equal(await compare(asGiven, asGiven), "compatible");
});

it("detects a reordered loop in a later iteration, but not beyond the completed ones", async () => {
  const next = loop(([first, ...rest]) => [first, ...rest.toReversed()]);
  assert.equal(await compare(asGiven, next, { steps: ["reserve", "reserve"] }), "item.sku differs");
  assert.equal(await compare(asGiven, next), "compatible");
});

it("lets a fix change the values of a step that has no result", async () => {
  assert.equal(await compare(asGiven, sorted, { isLastOpen: true }), "compatible");
});

it("detects a reordered loop whose variable was renamed", async () => {
  const renamed = (arrange) => async (ctx, order) => {
    for (const { sku } of arrange(order.items)) await ctx.run("reserve", () => use(order.id, sku));
  };
  assert.equal(
    await compare(
      asGiven,
      renamed((items) => items),
    ),
    "compatible",
  );
  assert.equal(
    await compare(
      asGiven,
      renamed((items) => items.toSorted(bySku)),
    ),
    "sku differs",
  );
});

it("detects an id that is built differently, also behind a wrapper of ctx.run", async () => {
  const logged = (ctx, name, fn) => ctx.run(name, async () => use(name, await fn()));
  const release = (separator) => async (ctx, order) => {
    const id = `rel${separator}${order.id}`;
    await logged(ctx, "prepare", () => use());
    await logged(ctx, "reserve", () => use(`canary ${id}`));
  };
  const options = { steps: ["prepare", "reserve"] };
  assert.equal(await compare(release("_"), release("-"), options), "id differs");
  assert.equal(await compare(release("_"), release("_"), options), "compatible");
});

it("detects a changed item in arrays, maps, sets, dates and fields of instances", async () => {
  class Line {
    sku;
    constructor(sku) {
      this.sku = sku;
    }
  }
  const passing = (make, n) => async (ctx) => {
    const value = make(n);
    await ctx.run("reserve", () => use({ ...value }));
  };
  const makers = [(n) => [[n]], (n) => new Map([["a", n]]), (n) => new Set([n]), (n) => new Date(n)];
  for (const make of makers) {
    assert.match(await compare(passing(make, 1), passing(make, 2)), /^value/, String(make));
    assert.equal(await compare(passing(make, 1), passing(make, 1)), "compatible");
  }
  const field = (n) => async (ctx) => {
    const line = new Line(n);
    await ctx.run("reserve", () => use(line?.sku));
  };
  assert.equal(await compare(field(1), field(2)), "line.sku differs");
});

it("accepts added fields, added arguments, and changes to fields that the step does not name", async () => {
  const old = async (ctx, order) => {
    const request = { id: order.id, note: "a" };
    await ctx.run("reserve", () => use(order, request.id, "request"));
  };
  const next = async (ctx, input) => {
    const [order, request, retries] = [{ ...input, currency: "EUR" }, { id: input.id, note: "b" }, 3];
    await ctx.run("reserve", () => use(order, request.id, "request", retries));
  };
  assert.equal(await compare(old, next), "compatible");
});

it("ignores the configuration around a handler, and the variables of a CommonJS module", async () => {
  const configured = (url) => async (ctx, order) => ctx.run("reserve", () => use(url, order.id));
  assert.equal(await compare(configured("blue"), configured("green")), "compatible");
  const load = (source, imported) => compileFunction(source, ["imported"])(imported);
  const commonJs = (url, id) => {
    const helper = load(`const url = "${url}"; return (ctx, id) => ctx.run("reserve", () => [url, id]);`);
    return load(`return (ctx) => imported(ctx, "${id}");`, helper);
  };
  assert.equal(await compare(commonJs("blue", "a"), commonJs("green", "a")), "compatible");
  assert.equal(await compare(commonJs("blue", "a"), commonJs("blue", "b")), "id differs");
});

it("runs no getter and no trap of a proxy, and ends on a cycle", async () => {
  const go = async (ctx) => {
    const proxy = new Proxy({}, { get: use, ownKeys: use, getPrototypeOf: use, has: use });
    const cycle = { n: 1, proxy };
    Object.assign(cycle, { a: cycle, b: cycle });
    Object.defineProperty(cycle, "lazy", { get: use, enumerable: true });
    await ctx.run("reserve", () => use(proxy.users.find, cycle, cycle.lazy.field));
  };
  assert.equal(await compare(go, go), "compatible");
});

it("asks the current code only if a completed step uses a variable", async () => {
  assert.equal(needsBaseline(await trial(asGiven)), true);
  assert.equal(needsBaseline(await trial((ctx) => ctx.run("reserve", () => use(1)))), false);
});

it("reports that nothing was compared without the current code, or with encrypted values", async () => {
  const verdict = await trial(sorted);
  for (const baseline of [undefined, "incompatible", { ...verdict.outlook, isReplacement: true }])
    assert.equal(conclude(verdict, baseline as never, false).valuesNotCompared, true);
  const codec = { encode: encodeValue, decode: decodeValue, isRandomized: true } as never;
  assert.equal((await trial(sorted, { codec })).outlook.stepValues, "unreadable");
  assert.equal(await compare(asGiven, sorted, { codec }), "not compared");
});
