import assert from "node:assert/strict";
import { it } from "node:test";

import {
  currentRestartOrSelf,
  findSuccessorRestartId,
  inFlightContinuation,
  newestContinuation,
  newestSuccessor,
} from "./restart-chain.ts";

const CALLERS = [
  currentRestartOrSelf,
  newestContinuation,
  inFlightContinuation,
  newestSuccessor,
  findSuccessorRestartId,
] as const;

const RUNNING = { status: "running" };
const SIGNALS = { inherited: { takesSignals: true } };
const NEW_AWAKEABLES = { extras: { isContinuation: true } };
const CONTINUES = { ...SIGNALS, ...NEW_AWAKEABLES };
const partial = (kind, extras) => ({
  ...SIGNALS,
  extras: { isContinuation: true, partial: kind, ...extras },
});
const OUTDATED = partial("copy", { isOutdated: true });
const HAD_OUTDATED = { extras: { outdatedRestart: { id: "b", isEdited: false } } };
const REMOVED = undefined;

/**
 * Each chain lists the invocations a, b and c, of which each is the restart of the one before it. They have completed unless they
 * are `RUNNING`. The results are in the order of `CALLERS`, and "-" means undefined.
 */
const CASES = [
  ["an invocation in flight", [RUNNING], "a a a a -"],
  ["no restart", [{}], "- a - a -"],
  ["a running restart from the beginning", [{}, RUNNING], "- a - b b"],
  ["a completed restart from the beginning", [{}, {}], "- a - b b"],
  ["a running continuation", [{}, { ...CONTINUES, ...RUNNING }], "b b b b b"],
  ["a completed continuation", [{}, CONTINUES], "- b - b b"],
  ["a continuation with new awakeables", [{}, { ...NEW_AWAKEABLES, ...RUNNING }], "- b b b b"],
  ["a restart that only takes signals", [{}, { ...SIGNALS, ...RUNNING }], "b b b b b"],
  ["an edition without continuations", [{}, { ...SIGNALS, ...RUNNING }], "b a b b b", { isOldEdition: true }],
  ["a restart that is copying its journal", [{}, { ...partial("copy"), ...RUNNING }], "b b b b b"],
  ["a restart that was stopped during its copy", [{}, partial("copy")], "- a - a -"],
  ["an outdated restart", [HAD_OUTDATED, OUTDATED], "- a - a -"],
  ["an outdated restart that was removed", [HAD_OUTDATED, REMOVED], "- a - a -"],
  ["a removed restart", [{}, REMOVED], "- a - a b"],
  [
    "a restart whose ID a call has reused",
    [{}, { ...CONTINUES, ...RUNNING, source: { kind: "ingress" } }],
    "- a - b b",
  ],
  ["two continuations", [{}, CONTINUES, { ...CONTINUES, ...RUNNING }], "c c c c c"],
  ["a continuation, then a restart from the beginning", [{}, CONTINUES, RUNNING], "- b - c c"],
  ["a restart from the beginning, then a continuation", [{}, {}, { ...CONTINUES, ...RUNNING }], "- a - c c"],
  ["a continuation, then an aborted restart", [{}, CONTINUES, partial("copy")], "- b - b b"],
  ["a continuation, then a removed restart", [{}, CONTINUES, REMOVED], "- b - b c"],
  ["a search from an aborted restart", [{}, partial("copy")], "- b - a -", { from: "b" }],
  ["a search from an aborted restart with an edit", [{}, partial("edited")], "- b - b -", { from: "b" }],
] as const;

function buildChain(chain) {
  const invocations = new Map();
  for (const [index, fields] of chain.entries()) {
    if (fields === REMOVED) continue;
    const id = "abc"[index];
    const source = index === 0 ? { kind: "ingress" } : { kind: "restart", id: "abc"[index - 1] };
    const events = index + 1 < chain.length ? [{ kind: "restarted", code: "abc"[index + 1] }] : [];
    invocations.set(id, { id, source, events, status: "completed", createdAt: index, ...fields });
  }
  return invocations;
}

for (const [name, chain, expected, { from = "a", isOldEdition = false } = {}] of CASES)
  it(`each caller's result for ${name}`, () => {
    const invocations = buildChain(chain);
    const tables = { invocations, hasBehavior: () => !isOldEdition };
    const results = CALLERS.map((find) => find(tables, invocations.get(from)));
    assert.equal(results.map((result) => result?.id ?? result ?? "-").join(" "), expected);
  });
