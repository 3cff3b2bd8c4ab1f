import assert from "node:assert/strict";
import { it } from "node:test";
import { compileFunction } from "node:vm";

import { JOURNAL_MISMATCH_CODE, runInProcessReplayCheck } from "@holdfast/protocol";
import * as fc from "fast-check";

import { inProcessEndpoint } from "../endpoint/in-process.ts";
import { service } from "../services/service.ts";
import { drive } from "../testing/drive-handler.ts";
import { signal, startMessage } from "../testing/messages.ts";

const STEP = 'await ctx.run("step", () => 1);';
const SIGNAL = 'await ctx.signal("approve");';

/** Creates a handler with this body. The handler passes values to `seen`, and then waits forever. */
function handlerOf(body: string, seen: object = {}) {
  return compileFunction(`return async (ctx) => { ${body}; await ctx.signal("end"); }`, ["seen"])(seen);
}

async function journalOf(body: string, { seen = {}, signals = [] } = {}) {
  const { engine } = drive(handlerOf(body, seen), { engine: { signals } });
  assert.equal((await engine.attempt()).kind, "suspended");
  return engine.journal;
}

/** Returns true if an attempt with this code replays the whole journal. */
async function replays(body: string, journal, seen = {}) {
  const end = await drive(handlerOf(body, seen), { engine: { journal } }).engine.attempt();
  if (end.kind === "failed") assert.equal(end.error.code, JOURNAL_MISMATCH_CODE, end.error.message);
  return end.kind !== "failed";
}

function verdictOf(body: string, journal) {
  const endpoint = inProcessEndpoint([service("tested", { run: handlerOf(body) })]);
  return runInProcessReplayCheck(
    endpoint,
    startMessage({ knownEntries: journal.length, takesSchemaNotes: true }),
    journal,
  );
}

const SHIFTS = {
  "a random number above a UUID": ["const id = ctx.uuid();", "ctx.random(); const id = ctx.uuid();"],
  "a UUID above a random number": ["const n = ctx.random();", "ctx.uuid(); const n = ctx.random();"],
  "a second awakeable": ["const a = ctx.awakeable();", "const b = ctx.awakeable(), a = ctx.awakeable();"],
  "a removed UUID": ["const a = ctx.uuid(), b = ctx.uuid();", "const b = ctx.uuid();"],
  "the only UUID removed": ["const a = ctx.uuid();", ""],
  "a UUID and a random number swapped": ["ctx.uuid(); ctx.random();", "ctx.random(); ctx.uuid();"],
  ...Object.fromEntries(
    ["uuid", "random", "awakeable"].flatMap((method) => {
      const [a, b, unnamed] = ['"a"', '"b"', ""].map((name) => `ctx.${method}(${name});`);
      return [
        [`a swap of named calls to ${method}`, [a + b, b + a]],
        [`a swap of a named and an unnamed call to ${method}`, [a + unnamed, unnamed + a]],
        [`a swap of calls to ${method} across a step`, [unnamed + STEP + a, a + STEP + unnamed]],
        [`a renamed call to ${method}`, [a, b]],
      ];
    }),
  ),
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
  "an added name": ["ctx.uuid(); ctx.awakeable();", 'ctx.uuid("a"); ctx.awakeable("b");'],
  "a removed name": ['ctx.uuid("a"); ctx.uuid("b");', 'ctx.uuid(); ctx.uuid("b");'],
  "a name with a lone surrogate": ['ctx.uuid("\\ud83d");', 'ctx.uuid("\\ud83d");'],
  "a minifier's swap of variable names": [
    "const e = ctx.uuid(), t = ctx.uuid();",
    "const t = ctx.uuid(), e = ctx.uuid();",
  ],
  "a different item for a method that is used as a callback": [
    '["a"].map(ctx.uuid, ctx); Array.from("a", ctx.random, ctx);',
    '["b"].map(ctx.uuid, ctx); Array.from("b", ctx.random, ctx);',
  ],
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

it("labels that an older SDK inferred are ignored, and new commands have none", async () => {
  const body = `const b = ctx.uuid("b"), a = ctx.uuid(); ${STEP}`;
  const journal = await journalOf(body);
  assert.deepEqual(Object.fromEntries(journal[1].positions), { uuid: "2", "uuid 1": "b" });
  const positions = Object.entries({ uuid: "2", "labels uuid": "a #1x|b #2y" });
  const old = journal.with(1, { ...journal[1], positions });
  assert.equal(await replays(body, old), true);
  assert.equal((await verdictOf(body, old)).kind, "goes-on");
});

it("names that are added in the middle of a loop keep the values, and protect the later calls", async () => {
  const loop = (count: number, first = "", second = "") =>
    `for (let n = 0; n < ${count}; n++) { seen[n] = [ctx.uuid(${first}), ctx.uuid(${second})]; ${STEP} }`;
  const [before, after] = [{}, {}];
  const journal = await journalOf(loop(1), { seen: before });
  const { engine } = drive(handlerOf(loop(2, '"a"', '"b"'), after), { engine: { journal } });
  await engine.attempt();
  assert.deepEqual(after[0], before[0]);
  assert.equal(await replays(loop(2, '"a"', '"b"'), engine.journal), true);
  assert.equal(await replays(loop(2, '"b"', '"a"'), engine.journal), false);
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
  // These are the values that release 0.3 generates for this seed.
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

it("after named calls are added, removed or moved, a replay either fails or preserves every used value", async () => {
  const method = fc.constantFrom("uuid()", "random()", "awakeable().id");
  const line = fc.oneof(method, method, fc.constant(undefined));
  const edit = fc.tuple(fc.constantFrom("add", "remove", "move"), fc.nat(), fc.nat(), method);
  const textOf = (call, name) =>
    call === undefined ? STEP : `seen.${name} = ctx.${call.replace("()", `("${name}")`)};`;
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
