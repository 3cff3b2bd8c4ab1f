import assert from "node:assert/strict";
import { it } from "node:test";

import { JOURNAL_MISMATCH, judge } from "@holdfast/protocol";
import fc from "fast-check";

import { inProcessEndpoint } from "../endpoint/in-process.ts";
import { service } from "../services/service.ts";
import { drive } from "../testing/drive.ts";
import { signal, startOf } from "../testing/messages.ts";

const STEP = 'await ctx.run("step", () => 1);';
const SIGNAL = 'await ctx.signal("approve");';

/** A handler with this text. It passes values to `seen`, and then waits forever. */
function handlerOf(body: string, seen: object = {}) {
  // oxlint-disable-next-line typescript/no-implied-eval -- the SDK reads the names of variables from the text
  return new Function("seen", `return async (ctx) => {\n${body}\nawait ctx.signal("end");\n}`)(seen);
}

async function journalOf(body: string, { seen = {}, signals = [] } = {}) {
  const { engine } = drive(handlerOf(body, seen), { engine: { signals } });
  assert.equal((await engine.attempt()).kind, "suspended");
  return engine.journal;
}

/** True if an attempt on this code gets through the journal. */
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
  "a swap with a rename": ["const a = ctx.uuid(), b = ctx.uuid();", "const c = ctx.uuid(), a = ctx.uuid();"],
};

for (const [change, [before, after]] of Object.entries(SHIFTS)) {
  it(`${change} is a mismatch in an attempt and in a check`, async () => {
    const journal = await journalOf(before + STEP);
    assert.equal(await replays(before + STEP, journal), true);
    assert.equal(await replays(after + STEP, journal), false);
    const { kind, cause } = await verdictOf(after + STEP, journal);
    assert.deepEqual([kind, cause], ["stops", "other-values"]);
  });
}

const SAFE = {
  "renamed variables": ["const a = ctx.uuid(), b = ctx.uuid();", "const c = ctx.uuid(), b = ctx.uuid();"],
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

for (const [change, [before, after]] of Object.entries(SAFE)) {
  it(`${change} is compatible`, async () => {
    assert.equal((await verdictOf(after + STEP, await journalOf(before + STEP))).kind, "goes-on");
  });
}

it("calls after the last command may change, because their values have not left the handler", async () => {
  const journal = await journalOf(`ctx.uuid(); ${STEP} ctx.uuid();`);
  assert.equal(await replays(`ctx.uuid(); ${STEP} ctx.random(); ctx.uuid();`, journal), true);
});

it("the signal of a removed wait is not handed to the next wait with that name", async () => {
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

it("a journal of an older SDK keeps its values, and a check cannot vouch for them", async () => {
  const body = `seen.values = [ctx.uuid(), ctx.random()]; ${STEP}`;
  const old = (await journalOf(body)).map((entry) => ({
    ...entry,
    positions: undefined,
    cancelsBefore: undefined,
  }));
  const seen = {};
  assert.equal(await replays(body, old, seen), true);
  // What release 3af7f183 generates for this seed.
  assert.deepEqual(seen.values, ["05fed810-a9da-4ebf-b16f-ceb490b5ef7f", 0.6793265443687186]);
  const { kind, cause } = await verdictOf(body, old);
  assert.deepEqual([kind, cause], ["cannot-tell", "other-values"]);
  assert.equal((await verdictOf(STEP, old)).kind, "goes-on");

  // Its next command records the positions.
  const { engine } = drive(handlerOf(body + STEP), { engine: { journal: old } });
  await engine.attempt();
  assert.equal((await verdictOf(body + STEP, engine.journal)).kind, "goes-on");
  assert.equal(await replays(`ctx.random(); ${body}${STEP}`, engine.journal), false);
});

it("after calls were added, removed or moved, a replay fails or every used variable has its value", async () => {
  const method = fc.constantFrom("uuid()", "random()", "awakeable().id");
  const line = fc.oneof(method, method, fc.constant(undefined));
  const edit = fc.tuple(fc.constantFrom("add", "remove", "move"), fc.nat(), fc.nat(), method);
  const textOf = (call, name) => (call === undefined ? STEP : `seen.${name} = ctx.${call};`);
  const outcomes = new Set();
  const property = fc.asyncProperty(fc.array(line, { maxLength: 6 }), edit, async (calls, change) => {
    const before = calls.map((call, index) => textOf(call, `v${index}`));
    const [kind, from, to, added] = change;
    const after = [...before];
    const taken = kind === "add" ? [textOf(added, "added")] : after.splice(from % (after.length || 1), 1);
    if (kind !== "remove") after.splice(to % (after.length + 1), 0, ...taken);
    const [first, second] = [{}, {}];
    const journal = await journalOf([...before, STEP].join("\n"), { seen: first });
    const isCompatible = await replays([...after, STEP].join("\n"), journal, second);
    outcomes.add(isCompatible);
    for (const name of isCompatible ? Object.keys(first) : []) assert.equal(second[name], first[name], name);
  });
  await fc.assert(property, { seed: 39, numRuns: 300 });
  assert.equal(outcomes.size, 2);
});
