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

/** Returns "compatible", or the path of the value that differs. */
async function compare(old, next, options?: Options) {
  const [first, baseline] = [await trial(next, options), baselineOf(await trial(old, options))];
  let verdict = conclude(first, baseline, false);
  if (verdict.valuesDiffer) verdict = conclude(first, baseline, false, await trial(next, options));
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

it("detects an id that is built differently, including through a wrapper of ctx.run", async () => {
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

it("accepts added fields, added arguments, and changes to fields that the step does not reference", async () => {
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

it("runs no getters or proxy traps, and terminates on a cycle", async () => {
  const go = async (ctx) => {
    const proxy = new Proxy({}, { get: use, ownKeys: use, getPrototypeOf: use, has: use });
    const cycle = { n: 1, proxy };
    Object.assign(cycle, { a: cycle, b: cycle });
    Object.defineProperty(cycle, "lazy", { get: use, enumerable: true });
    await ctx.run("reserve", () => use(proxy.users.find, cycle, cycle.lazy.field));
  };
  assert.equal(await compare(go, go), "compatible");
});

it("runs no proxy traps in a prototype chain, and compares the own fields that the step references", async () => {
  const traps = { get: use, getOwnPropertyDescriptor: use, getPrototypeOf: use };
  const go = (id) => async (ctx) => {
    const row = Object.create(new Proxy({}, traps), { id: { value: id } });
    await ctx.run("reserve", () => use(row, row.save(), row.id));
  };
  assert.equal(await compare(go("a"), go("a")), "compatible");
  assert.equal(await compare(go("a"), go("b")), "row.id differs");
});

it("compares the arguments of a bound function", async () => {
  const bound = (id) => (ctx) => ctx.run("reserve", use.bind(undefined, `${id}`));
  assert.equal(await compare(bound("a"), bound("a")), "compatible");
  assert.equal(await compare(bound("a"), bound("b")), "arguments[0] differs");
});

class Loan {
  readonly #id;
  readonly ctx;
  readonly id;
  readonly note;
  constructor(ctx, id, note = "") {
    [this.ctx, this.id, this.#id, this.note] = [ctx, id, id, note];
  }
  get reference() {
    return `ref ${this.#id}`;
  }
  send() {
    return use(this.id);
  }
  #send() {
    return use(this.#id);
  }
  get #reference() {
    return `ref ${this.#id}`;
  }
  readonly sendLater = () => use(this.id);
  readonly runner = { step: (fn) => this.ctx.run("reserve", fn) };

  field() {
    return this.ctx.run("reserve", () => use(this.id, this.ctx.attempt));
  }
  privateField() {
    return this.ctx.run("reserve", () => use(this.#id));
  }
  getter() {
    return this.ctx.run("reserve", () => use(this.reference));
  }
  method() {
    return this.ctx.run("reserve", () => this.send());
  }
  privateMethod() {
    return this.ctx.run("reserve", () => this.#send());
  }
  privateGetter() {
    return this.ctx.run("reserve", () => use(this.#reference));
  }
  boundMethod() {
    return this.ctx.run("reserve", this.send.bind(this));
  }
  arrowField() {
    return this.ctx.run("reserve", this.sendLater);
  }
  async afterAwait() {
    await Promise.resolve();
    await Promise.all([1].map(() => this.ctx.run("reserve", () => use(this.id))));
  }
  throughOtherObject() {
    return new Loan(this.ctx, "other").runner.step(() => use(this.id));
  }
  afterOtherAwait() {
    return Promise.resolve(() => use(this.id)).then((fn) => this.ctx.run("reserve", fn));
  }
}

for (const way of [
  "field",
  "privateField",
  "getter",
  "method",
  "privateMethod",
  "privateGetter",
  "boundMethod",
  "arrowField",
  "afterAwait",
  "throughOtherObject",
])
  it(`compares the values that a step reads from this: ${way}`, async () => {
    const go = (id, note?) => (ctx) => new Loan(ctx, id, note)[way]();
    assert.equal(await compare(go("a"), go("a")), "compatible");
    assert.match(await compare(go("a"), go("b")), /^this\.#?id differs$/);
    if (way !== "privateMethod" && way !== "privateGetter")
      assert.equal(await compare(go("a", "x"), go("a", "y")), "compatible");
  });

it("compares the values that an overridden method reads from this", async () => {
  class Mortgage extends Loan {
    override send() {
      return super.send();
    }
    direct() {
      return this.ctx.run("reserve", () => super.send());
    }
  }
  for (const way of ["method", "direct"]) {
    const go = (id, note?) => (ctx) => new Mortgage(ctx, id, note)[way]();
    assert.equal(await compare(go("a", "x"), go("a", "y")), "compatible");
    assert.equal(await compare(go("a"), go("b")), "this.id differs");
  }
});

it("ignores the configuration of a dependency created by a factory", async () => {
  class Reminder extends Loan {
    remind() {
      return this.ctx.run("reserve", () => this.note.send(this.id));
    }
  }
  const mailerFor = (url) => ({ send: (id) => use(url, id) });
  const go = (mailer, id) => (ctx) => new Reminder(ctx, id, mailer).remind();
  assert.equal(await compare(go(mailerFor("blue"), "a"), go(mailerFor("green"), "a")), "compatible");
  assert.equal(await compare(go(mailerFor("blue"), "a"), go(mailerFor("green"), "b")), "this.id differs");
});

it("reports a value as not compared if a large client exhausted the limits", async () => {
  const go = (id) => {
    const shared = new Loan(undefined, Array.from({ length: 50 }, Number));
    return (ctx) => {
      const [client, order] = [shared, { line: { item: { id: `${id}` } } }];
      return ctx.run("reserve", () => use(client, order));
    };
  };
  const [old, next] = [go("a"), go("b")];
  assert.equal(await compare(old, next), "not compared");
  assert.equal(await compare(old, next), "order.line.item.id differs");
});

it("reports a step as not compared if its `this` cannot be found", async () => {
  const go = (ctx) => new Loan(ctx, "a").afterOtherAwait();
  assert.equal(await compare(go, go), "not compared");
});

it("keeps a difference that the second replay check could not read", async () => {
  const go = (id) => (ctx) => new Loan(ctx, id).field();
  const [next, old] = [await trial(go("a")), baselineOf(await trial(go("b")))];
  const repeated = { ...next, outlook: { ...next.outlook, stepValues: [], hasUnreadSteps: true } };
  assert.equal(conclude(next, old, false, repeated).detail, "this.id differs");
});

it("detects reordered awakeables in a field of this", async () => {
  class Approval {
    readonly links = {};
    async ask(ctx, kinds) {
      for (const kind of kinds) this.links[kind] = ctx.awakeable();
      await ctx.run("reserve", () => use(this.links.approve.id, this.links.deny.id));
    }
  }
  const go = (kinds) => (ctx) => new Approval().ask(ctx, kinds);
  // This test's journal does not record the order of calls, which would cause a separate `doubt`.
  const outlookOf = async (...kinds) => ({ ...(await trial(go(kinds))).outlook, doubt: undefined });
  const old = await outlookOf("approve", "deny");
  const verdictOf = async (...kinds) =>
    conclude({ kind: "goes-on", outlook: await outlookOf(...kinds) }, old, false);
  assert.equal((await verdictOf("approve", "deny")).kind, "goes-on");
  assert.equal((await verdictOf("deny", "approve")).detail, "this.links.approve.id differs");
});

it("compares the instances that a step passes on, or whose methods it calls", async () => {
  const passing = (make, id) => async (ctx) => {
    const value = make(id);
    await ctx.run("reserve", () => use(value));
  };
  for (const make of [
    (id) => new Loan(undefined, id),
    (id) => new URL(`https://shop.test/${id}`),
    (id) => new URLSearchParams({ id }),
    (id) => Buffer.from(id),
    (id) => new DataView(new TextEncoder().encode(id).buffer),
  ]) {
    assert.match(await compare(passing(make, "a"), passing(make, "b")), /^value/, String(make));
    assert.equal(await compare(passing(make, "a"), passing(make, "a")), "compatible");
  }
  const calling = (id) => async (ctx) => {
    const command = new Loan(ctx, id);
    await ctx.run("reserve", () => command.send());
  };
  assert.equal(await compare(calling("a"), calling("b")), "command.id differs");
});

it("ignores the configuration of an instance that serves all invocations", async () => {
  class Shop {
    readonly url;
    constructor(url) {
      this.url = url;
    }
    go(ctx, id) {
      const { client } = { client: this };
      return ctx.run("reserve", () => use(this.url, client, id));
    }
  }
  const served = (url, id) => {
    const shop = new Shop(url);
    return (ctx) => shop.go(ctx, `${id}`);
  };
  assert.equal(await compare(served("blue", "a"), served("green", "a")), "compatible");
  assert.equal(await compare(served("blue", "a"), served("green", "b")), "id differs");
});

it("does not stop at a debugger statement after it has read this", async () => {
  const go = (ctx) => new Loan(ctx, "a").field();
  assert.equal(await compare(go, go), "compatible");
  assert.equal(compileFunction("debugger; return 1;")(), 1);
});

it("requests a baseline only if a completed step uses a variable", async () => {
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

it("accepts a step that references a variable that is not initialized yet", async () => {
  const paying = (id) => async (ctx) => {
    const order = id;
    const payment = await ctx.run("reserve", () => ({ payment: use(order) }));
    await ctx.run("ship", () => use(payment));
  };
  assert.equal(await compare(paying("a"), paying("a")), "compatible");
  assert.equal(await compare(paying("a"), paying("b")), "order differs");
});

it("does not propagate an error from reading a value to the handler", async () => {
  class Cursor extends Array {
    override [Symbol.iterator](): never {
      throw new TypeError("use for await");
    }
  }
  const go = async (ctx) => {
    const rows = new Cursor();
    await ctx.run("reserve", () => use(rows));
  };
  assert.equal(await compare(go, go), "not compared");
});

it("compares every step of a helper that gives its steps different names", async () => {
  const post = (ctx, name, body) => ctx.run(name, () => use(body));
  const posting = (id) => async (ctx) => {
    await post(ctx, "prepare", "same");
    await post(ctx, "reserve", id);
  };
  assert.equal(await compare(posting("a"), posting("b"), { steps: ["prepare", "reserve"] }), "body differs");
});

it("ignores the configuration around a wrapped handler, and compares a step with the same wrapper", async () => {
  const traced =
    (fn) =>
    (...args) =>
      fn(...args);
  const configured = (url, prefix) =>
    traced(async (ctx, order) => {
      const id = prefix + order.id;
      await ctx.run("prepare", () => use(url));
      await ctx.run(
        "reserve",
        traced(() => use(id)),
      );
    });
  const options = { steps: ["prepare", "reserve"] };
  assert.equal(await compare(configured("blue", "a"), configured("green", "a"), options), "compatible");
  assert.equal(await compare(configured("blue", "a"), configured("blue", "b"), options), "id differs");
});

it("ignores the variables of a CommonJS module whose handler is a bound method", async () => {
  const bound = (url, id) =>
    compileFunction(`const url = "${url}";
      const shop = { go(ctx) { const id = "${id}"; return ctx.run("reserve", () => [url, id]); } };
      return shop.go.bind(shop);`)();
  assert.equal(await compare(bound("blue", "a"), bound("green", "a")), "compatible");
  assert.equal(await compare(bound("blue", "a"), bound("blue", "b")), "id differs");
});

it("accepts swapped minified names, but not swapped values of unminified names", async () => {
  const built = (a, b, values = "1, 2") =>
    compileFunction(
      `return function go(c){const [${a},${b}]=[${values}];return c.run("reserve",()=>[${a},${b}])}`,
    )();
  assert.equal(await compare(built("e", "t"), built("t", "e")), "compatible");
  assert.equal(await compare(built("e", "t"), built("e", "t", "2, 2")), "e differs");
  assert.equal(await compare(built("from", "to"), built("to", "from")), "to differs");
});

it("reads fewer steps in a large bundle, and reports that some were not compared", async () => {
  const bundled = (variables) => {
    const names = Array.from({ length: variables }, (_, index) => `v${index}`).join();
    return compileFunction(`var ${names}; const all = () => [${names}];
      return async function go(ctx) { for (let n = 0; ; n++) await ctx.run("reserve", () => n); };`)();
  };
  const steps = (length) => ({ steps: Array.from({ length }, () => "reserve") });
  assert.equal((await trial(bundled(10_000), steps(50))).outlook.stepValues.length, 5);
  assert.equal(await compare(bundled(10_000), bundled(1), steps(6)), "not compared");
  assert.equal(await compare(bundled(1), bundled(1), steps(50)), "compatible");
  assert.equal(await compare(bundled(1), bundled(1), steps(51)), "not compared");
});
