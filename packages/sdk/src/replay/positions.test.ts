import assert from "node:assert/strict";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, it } from "node:test";

import { JOURNAL_MISMATCH, judge } from "@holdfast/protocol";
import fc from "fast-check";

import { inProcessEndpoint } from "../endpoint/in-process.ts";
import { service } from "../services/service.ts";
import { drive } from "../testing/drive.ts";
import { signal, startOf } from "../testing/messages.ts";

const STEP = 'await ctx.run("step", () => 1);';
const SIGNAL = 'await ctx.signal("approve");';

const folder = mkdtempSync(join(tmpdir(), "positions-"));
after(() => rmSync(folder, { recursive: true }));
let files = 0;

/** Creates a wrapped handler with this body, in its own file. The handler passes values to `seen`, and then waits forever. */
function handlerOf(body: string, seen: object = {}) {
  const file = join(folder, `${(files += 1)}.cts`);
  const text = `
    const traced = (run) => async (ctx) => { const result = await run(ctx); return result; };
    const newId = (ctx) => { const value = ctx.uuid(); return value; };
    module.exports = (seen) => traced(async (ctx) => {
      ${body}
      await ctx.signal("end");
    });`;
  writeFileSync(file, text);
  return createRequire(import.meta.url)(file)(seen);
}

async function journalOf(body: string, { seen = {}, signals = [] } = {}) {
  const { engine } = drive(handlerOf(body, seen), { engine: { signals } });
  assert.equal((await engine.attempt()).kind, "suspended");
  return engine.journal;
}

/** Returns true if an attempt with this code replays the whole journal. */
async function replays(body: string, journal, seen = {}) {
  const end = await drive(handlerOf(body, seen), { engine: { journal } }).engine.attempt();
  if (end.kind === "failed") assert.equal(end.error.code, JOURNAL_MISMATCH, end.error.message);
  return end.kind !== "failed";
}

function verdictOf(body: string, journal) {
  const endpoint = inProcessEndpoint([service("tested", { run: handlerOf(body) })]);
  return judge(endpoint, startOf({ knownEntries: journal.length, takesSchemaNotes: true }), journal);
}

const SHIFTS = {
  "a random number above a UUID": ["const id = ctx.uuid();", "ctx.random(); const id = ctx.uuid();"],
  "a UUID above a random number": ["const n = ctx.random();", "ctx.uuid(); const n = ctx.random();"],
  "a second awakeable": ["const a = ctx.awakeable();", "const b = ctx.awakeable(), a = ctx.awakeable();"],
  "a removed UUID": ["const a = ctx.uuid(), b = ctx.uuid();", "const b = ctx.uuid();"],
  "the only UUID removed": ["const a = ctx.uuid();", ""],
  "a UUID and a random number swapped": ["ctx.uuid(); ctx.random();", "ctx.random(); ctx.uuid();"],
  "swapped awakeables": [
    "const { id: yes } = ctx.awakeable();\nconst { id: no } = ctx.awakeable();",
    "const { id: no } = ctx.awakeable();\nconst { id: yes } = ctx.awakeable();",
  ],
  "sorted fields": [
    "const ids = { pay: `P-${ctx.uuid()}`, order: ctx.uuid() };",
    "const ids = { order: ctx.uuid(), pay: `P-${ctx.uuid()}` };",
  ],
  "a reordered list": [
    "const [a, b] = [ctx.uuid(), ctx.uuid()];",
    "const [b, a] = [ctx.uuid(), ctx.uuid()];",
  ],
  "swapped calls of a helper": [
    "const a = newId(ctx), b = newId(ctx);",
    "const b = newId(ctx), a = newId(ctx);",
  ],
  "a swap with types and line breaks": [
    "const a: string =\n  ctx.uuid();\nconst b: string = ctx.uuid();",
    "const b: string = ctx.uuid();\nconst a: string =\n  ctx.uuid();",
  ],
  "a swap across a step": [
    `const a = ctx.uuid(); ${STEP} const b = ctx.uuid();`,
    `const b = ctx.uuid(); ${STEP} const a = ctx.uuid();`,
  ],
  "a swap in a loop": [
    "[1, 2].map(() => ({ a: ctx.uuid(), b: ctx.uuid() }));",
    "[1, 2].map(() => ({ b: ctx.uuid(), a: ctx.uuid() }));",
  ],
  "a swap while moving into a helper": [
    "const { id: yes } = ctx.awakeable(); const { id: no } = ctx.awakeable();",
    "function links() { const { id: no } = ctx.awakeable(); const { id: yes } = ctx.awakeable(); return { yes, no }; }\nconst { yes, no } = links();",
  ],
  "swapped calls of a helper that awaits first": [
    `async function link() { ${STEP} return ctx.awakeable(); }\nconst yes = await link();\nconst no = await link();`,
    `async function link() { ${STEP} return ctx.awakeable(); }\nconst no = await link();\nconst yes = await link();`,
  ],
  "swapped statements that assign to no name": [
    'const links = new Map();\nlinks.set("yes", ctx.awakeable());\nlinks.set("no", ctx.awakeable());\n',
    'const links = new Map();\nlinks.set("no", ctx.awakeable());\nlinks.set("yes", ctx.awakeable());\n',
  ],
  "swapped objects with the same field": [
    "\nconst yes = {\n  link: ctx.awakeable(),\n};\nconst no = {\n  link: ctx.awakeable(),\n};",
    "\nconst no = {\n  link: ctx.awakeable(),\n};\nconst yes = {\n  link: ctx.awakeable(),\n};",
  ],
  "a swap with a rename": ["const a = ctx.uuid(), b = ctx.uuid();", "const c = ctx.uuid(), a = ctx.uuid();"],
};

for (const [change, [before, changed]] of Object.entries(SHIFTS)) {
  it(`${change} is a mismatch in an attempt and in a check`, async () => {
    const journal = await journalOf(before + STEP);
    assert.equal(await replays(before + STEP, journal), true);
    assert.equal(await replays(changed + STEP, journal), false);
    const { kind, cause } = await verdictOf(changed + STEP, journal);
    assert.deepEqual([kind, cause], ["stops", "other-values"]);
  });
}

const SAFE = {
  "a swap of calls that were not reached": [
    "const a = ctx.uuid(), b = ctx.uuid(); if (seen.later) { const c = ctx.uuid(), d = ctx.uuid(); }",
    "const a = ctx.uuid(), b = ctx.uuid(); if (seen.later) { const d = ctx.uuid(), c = ctx.uuid(); }",
  ],
  "the compiled or reformatted form of statements without names": [
    `const m = new Map();\nm.set("yes", ctx.awakeable())\nm.set("no", ctx.awakeable())\n`,
    "const m = new Map();\nm.set('yes', ctx.awakeable<boolean>());\nm.set('no', ctx.awakeable<boolean>());\n",
  ],
  "a renamed list": ["const a = [1, 2].map(() => ctx.uuid());", "const b = [1, 2].map(() => ctx.uuid());"],
  "grouping in an object": [
    "const a = ctx.uuid(), b = ctx.uuid();",
    "const ids = { a: ctx.uuid(), b: newId(ctx) };",
  ],
  "a renamed variable": ["const a = ctx.uuid(), b = ctx.uuid();", "const c = ctx.uuid(), b = ctx.uuid();"],
  "the first random number": ["ctx.awakeable();", "ctx.random(); ctx.awakeable();"],
  "the first awakeable": ["ctx.uuid();", "ctx.awakeable(); ctx.uuid();"],
  "a call guarded by ctx.since": [
    "const a = ctx.uuid(), b = ctx.uuid();",
    'const z = ctx.since("z") && ctx.uuid();\nconst a = ctx.uuid(), b = ctx.uuid();',
  ],
  "a call moved into a function": [
    "const a = ctx.uuid(), b = ctx.uuid();",
    "const next = (context) => context.uuid();\nconst a = next(ctx), b = ctx.uuid();",
  ],
};

for (const [change, [before, changed]] of Object.entries(SAFE)) {
  it(`${change} is compatible`, async () => {
    assert.equal((await verdictOf(changed + STEP, await journalOf(before + STEP))).kind, "goes-on");
  });
}

it("if several calls are renamed, an attempt continues but a check cannot verify their order", async () => {
  const journal = await journalOf(`const approval = ctx.awakeable(), withdrawal = ctx.awakeable(); ${STEP}`);
  const renamed = `const links = { withdraw: ctx.awakeable(), approve: ctx.awakeable() }; ${STEP}`;
  assert.equal(await replays(renamed, journal), true);
  const { kind, cause } = await verdictOf(renamed, journal);
  assert.deepEqual([kind, cause], ["cannot-tell", "other-values"]);
});

it("names in minified code are not trusted", async () => {
  const minified = (code: string) => `${code} /* ${"x".repeat(1_000)} */ ${STEP}`;
  const journal = await journalOf(minified("const e = ctx.uuid(), t = ctx.uuid();"));
  const rebuilt = minified("const t = ctx.uuid(), e = ctx.uuid();");
  assert.equal(await replays(rebuilt, journal), true);
  assert.equal((await verdictOf(rebuilt, journal)).kind, "cannot-tell");
  const single = minified("const e = ctx.uuid();");
  assert.equal((await verdictOf(single, await journalOf(single))).kind, "goes-on");
});

it("a check does not report removing the undo of a started step as compatible", async () => {
  const undoable = 'await ctx.run("step", () => 1, { undo: () => {} });';
  const { kind, cause } = await verdictOf(STEP, await journalOf(undoable));
  assert.deepEqual([kind, cause], ["cannot-tell", "undo-removed"]);
  assert.equal((await verdictOf(undoable, await journalOf(STEP))).kind, "goes-on");
});

it("calls after the last command may change, because their values have not left the handler", async () => {
  const journal = await journalOf(`ctx.uuid(); ${STEP} ctx.uuid();`);
  assert.equal(await replays(`ctx.uuid(); ${STEP} ctx.random(); ctx.uuid();`, journal), true);
});

it("the signal of a removed wait is not delivered to the next wait with that name", async () => {
  const signals = [signal("approve", "manager", { toNewest: true })];
  const journal = await journalOf(SIGNAL + STEP + SIGNAL, { signals });
  assert.equal(await replays(SIGNAL + STEP + SIGNAL, journal), true);
  assert.equal(await replays(STEP + SIGNAL, journal), false);
});

it("a loop that collects signals may lag behind its first execution", async () => {
  const loop = `void (async () => { for (;;) ${SIGNAL} })();`;
  const signals = [signal("approve", 1, { toNewest: true }), signal("go", 1, { toNewest: true })];
  const journal = await journalOf(`${loop} await ctx.signal("go"); ${STEP}`, { signals });
  assert.equal(await replays(`${loop} void ctx.signal("go"); ${STEP}`, journal), true);
});

it("a journal from an older SDK keeps its values, but a check cannot verify them", async () => {
  const body = `seen.values = [ctx.uuid(), ctx.random()]; ${STEP}`;
  const old = (await journalOf(body)).map((entry) => ({
    ...entry,
    positions: undefined,
    cancelsBefore: undefined,
  }));
  const seen = {};
  assert.equal(await replays(body, old, seen), true);
  // These are the values that release 3af7f183 generates for this seed.
  assert.deepEqual(seen.values, ["05fed810-a9da-4ebf-b16f-ceb490b5ef7f", 0.6793265443687186]);
  const { kind, cause } = await verdictOf(body, old);
  assert.deepEqual([kind, cause], ["cannot-tell", "other-values"]);
  assert.equal((await verdictOf(STEP, old)).kind, "goes-on");

  // The invocation's next command records the positions.
  const { engine } = drive(handlerOf(body + STEP), { engine: { journal: old } });
  await engine.attempt();
  assert.equal((await verdictOf(body + STEP, engine.journal)).kind, "goes-on");
  assert.equal(await replays(`ctx.random(); ${body}${STEP}`, engine.journal), false);
});

it("after calls are added, removed or moved, a replay either fails or preserves every used value", async () => {
  const method = fc.constantFrom("uuid()", "random()", "awakeable().id");
  const line = fc.oneof(method, method, fc.constant(undefined));
  const edit = fc.tuple(fc.constantFrom("add", "remove", "move"), fc.nat(), fc.nat(), method);
  const textOf = (call, name) => (call === undefined ? STEP : `seen.${name} = ctx.${call};`);
  const outcomes = new Set();
  const property = fc.asyncProperty(fc.array(line, { maxLength: 6 }), edit, async (calls, change) => {
    const before = calls.map((call, index) => textOf(call, `v${index}`));
    const [kind, from, to, added] = change;
    const changed = [...before];
    const taken = kind === "add" ? [textOf(added, "added")] : changed.splice(from % (changed.length || 1), 1);
    if (kind !== "remove") changed.splice(to % (changed.length + 1), 0, ...taken);
    const [first, second] = [{}, {}];
    const journal = await journalOf([...before, STEP].join("\n"), { seen: first });
    const isCompatible = await replays([...changed, STEP].join("\n"), journal, second);
    outcomes.add(isCompatible);
    for (const name of isCompatible ? Object.keys(first) : []) assert.equal(second[name], first[name], name);
  });
  await fc.assert(property, { seed: 39, numRuns: 300 });
  assert.equal(outcomes.size, 2);
});
