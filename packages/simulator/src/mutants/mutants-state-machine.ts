/**
 * Seeded bugs in the state machine, which applies records to the tables. With these bugs, recovery and the live run agree on
 * the same wrong result.
 */

import type { Mutant } from "./mutant.ts";

const RULES = "packages/engine/src/rules/";
const RECORDS = "packages/engine/src/records/";
const END = `${RULES}lifecycle/attempt-end.ts`;
const JOURNAL = `${RULES}journal/journal.ts`;
const COMPLETION = `${RULES}lifecycle/completion.ts`;
const LOCKS = `${RULES}dispatch/object-locks.ts`;
const COMMANDS = `${RECORDS}attempt-messages/`;

export const stateMachineMutants: readonly Mutant[] = [
  {
    name: "old-attempt-accepted",
    breaks: "Messages from an old attempt are accepted after a newer attempt has started.",
    file: `${COMMANDS}attempt-messages.ts`,
    find: 'known.status !== "running" || known.attempt !== record.attempt',
    replace: 'known.status !== "running"',
  },
  {
    name: "sleep-ends-early",
    breaks: "A sleep ends half a second early.",
    file: `${COMMANDS}run-sleep-output.ts`,
    find: "setTimer(context, command.wakeUpAt,",
    replace: "setTimer(context, command.wakeUpAt - 500,",
  },
  {
    name: "retry-at-once",
    breaks: "A failed attempt is retried without a delay.",
    file: END,
    find: "scheduleRetry(context, row, retryDelay(row, failure, retryPolicy), awaiting);",
    replace: "scheduleRetry(context, row, { baseMs: 1, delayMs: 1 }, awaiting);",
  },
  {
    name: "given-up-for-a-lost-race",
    breaks:
      "An invocation that was paused by a step that lost a race stays paused when the awaited result arrives.",
    file: END,
    find: "row.awaiting = failure.awaiting;",
    replace: "",
  },
  {
    name: "failures-counted-over-progress",
    breaks: "Progress does not reset the count of consecutive failures.",
    file: END,
    find: "row.retryCount = 0;\n",
    replace: "",
  },
  {
    name: "lock-kept-by-failure",
    breaks: "A failed or killed invocation keeps its lock.",
    file: COMPLETION,
    find: "else releaseLock(context, row);",
    replace: 'else if (result.kind !== "failure") releaseLock(context, row);',
  },
  {
    name: "newest-waiter-first",
    breaks: "The newest waiting invocation gets the lock.",
    file: LOCKS,
    find: "const entryKey = inboxKey(key, seq);\n    object.inboxHead = seq + 1;",
    replace:
      "let entryKey; do entryKey = inboxKey(key, --object.inboxTail); while (!context.tables.inbox.get(entryKey));",
  },
  {
    name: "queue-lost-behind-a-gap",
    breaks: "If an invocation in a lock's queue is killed, the invocations after it never start.",
    file: LOCKS,
    find: "const entryKey = inboxKey(key, seq);",
    replace: "if (seq > object.inboxHead) return; const entryKey = inboxKey(key, seq);",
  },
  {
    name: "wakeup-lost-at-suspension",
    breaks: "A notification that arrives during a suspension does not wake the invocation.",
    file: END,
    find: "if (hasAwaitedNotification(row, awaiting)) {",
    replace: "if (false as boolean) {",
  },
  {
    name: "cancel-lost-at-suspension",
    breaks: "A cancellation that arrives during a suspension does not wake the invocation.",
    file: JOURNAL,
    find: "index === CANCEL_SIGNAL_INDEX ? row.cancelledInAttempt === row.attempt : row.settledSignals.has(index)",
    replace: "index !== CANCEL_SIGNAL_INDEX && row.settledSignals.has(index)",
  },
  {
    name: "operation-stays-open",
    breaks: "An operation stays open after it has completed.",
    file: JOURNAL,
    find: "removeOpenOperation(context, row, completionId);\n  appendNotification(",
    replace: "appendNotification(",
  },
  {
    name: "idempotent-input-not-compared",
    breaks: "A different request that reuses an idempotency key receives the first request's result.",
    file: `${RECORDS}invoke.ts`,
    find: "record.idempotencyKey !== undefined &&",
    replace: 'record.idempotencyKey === "" &&',
  },
  {
    name: "cancel-stays-with-the-caller",
    breaks: "A cancellation does not propagate to the callees that the handler is waiting for.",
    file: `${RULES}calls/call-tree.ts`,
    find: "for (const callee of callees.reverse()) ahead.push(callee);",
    replace: "",
  },
  {
    name: "second-cancel-delivered",
    breaks: "A second cancellation interrupts the cleanup after the first.",
    file: `${RULES}lifecycle/cancel-tree.ts`,
    find: "if (!isRepeated) deliverCancel(context, row, reason);",
    replace: "if (row.attempt > 0) deliverCancel(context, row, reason);",
  },
  {
    name: "full-journal-drops-a-step",
    breaks: "A full journal rejects a step that has already started, so every resume executes it again.",
    file: `${RULES}journal/journal-limits.ts`,
    find: "{ entries: 1_000,",
    replace: "{ entries: 0,",
  },
  {
    name: "full-journal-stops-the-undo",
    breaks: "An invocation with a full journal cannot undo its steps.",
    file: `${RULES}journal/journal-limits.ts`,
    find: "return { entries: 2 * entries, bytes: 2 * bytes };",
    replace: "return baseLimits(settings);",
  },
  {
    name: "cancel-passed-to-the-attached",
    breaks:
      "A cancellation also propagates to other callers' invocations that the handler is only attached to.",
    file: `${RULES}calls/call-tree.ts`,
    find: "awaitedInvocations(tables, row, false, limit)",
    replace: "awaitedInvocations(tables, row, true, limit)",
  },
  {
    name: "promise-settled-again",
    breaks: "Settling a durable promise again changes its outcome.",
    file: `${RULES}journal/durable-promises.ts`,
    find: 'if (present !== undefined) return { kind: "already", result: present };',
    replace: "",
  },
  {
    name: "restarted-workflow-forgotten",
    breaks: "Looking up a restarted workflow by its key returns the old run.",
    file: `${RECORDS}restart.ts`,
    find: 'if (row.target.kind === "run") editObject(context.tables, row.target).runId = row.id;',
    replace: "",
  },
  {
    name: "old-run-takes-the-state",
    breaks: "When an old run of a restarted workflow expires, the new run's state and promises are lost.",
    file: `${RULES}journal/unclaimed-promises.ts`,
    find: "if (known?.runId !== run.id) return;",
    replace: "if (known === undefined) return;",
  },
  {
    name: "wait-lost-in-a-restart",
    breaks: "A restart keeps a command without its result, and nothing completes it.",
    file: `${RECORDS}restart.ts`,
    find: "for (const command of kept.unanswered.values()) reopenWaitForRestart(context, row, command);",
    replace: "",
  },
  {
    name: "edited-result-ignored",
    breaks: "A restart that overrides a step's result keeps the old result.",
    file: `${RECORDS}restart-journal.ts`,
    find: "record.result === undefined ? copied : withResult(copied, record)",
    replace: "(true as boolean) ? copied : withResult(copied, record)",
  },
  {
    name: "promise-refused-before-its-workflow",
    breaks: "A promise cannot be settled externally until its workflow has been called.",
    file: `${RECORDS}complete-promise.ts`,
    find: "if (declared === undefined || declared.has(name)) return undefined;",
    replace: "if (latestWorkflowRun(tables, promise) !== undefined) return undefined;",
  },
  {
    name: "unclaimed-promise-kept",
    breaks: "The settled promises of a workflow that never starts are never removed.",
    file: `${RULES}journal/unclaimed-promises.ts`,
    find: "if (hasSeveralSettled(object)) return;",
    replace: "if (!hasSeveralSettled(object)) return;",
  },
  {
    name: "awakeable-settled-again",
    breaks: "An awakeable can be settled a second time.",
    file: `${RECORDS}signal.ts`,
    find: "if (to.index !== undefined && known.settledSignals.has(to.index))",
    replace: "if (to.index === 0 && known.settledSignals.has(to.index))",
  },
  {
    name: "clear-all-forgets-nothing",
    breaks: "Clearing all state of an object has no effect.",
    file: `${COMMANDS}state.ts`,
    find: "object.state = EMPTY_MAP;\n",
    replace: "",
  },
  {
    name: "removed-too-early",
    breaks: "An outcome is removed with the journal although its idempotency key still needs it.",
    file: COMPLETION,
    find: "row.keptUntil = recordTimePlus(context, keptMs);",
    replace: "row.keptUntil = recordTimePlus(context, Math.min(keptMs, journalMs));",
  },
  {
    name: "attempt-moves-to-newest-deployment",
    breaks: "An attempt runs on the newest deployment instead of the one that its invocation started on.",
    file: `${RULES}dispatch/attempt-start.ts`,
    find: "if (row.deployment === undefined)\n    pinInvocation(",
    replace: "pinInvocation(",
  },
  {
    name: "full-queue-refuses-its-holder",
    breaks:
      "An object's full queue rejects calls from the invocations that must complete before the queue can advance.",
    file: `${RULES}lifecycle/submit.ts`,
    find: "holder !== undefined && isBlockedBy(context, holder, source.id)",
    replace: 'holder === "" && isBlockedBy(context, holder, source.id)',
  },
  {
    name: "attached-not-told",
    breaks: "An attached caller does not get the invocation's outcome.",
    file: COMPLETION,
    find: "sendResultToWaiters(context, deliveries, result);",
    replace: 'sendResultToWaiters(context, deliveries.filter(({ kind }) => kind !== "attach"), result);',
  },
  {
    name: "output-not-the-outcome",
    breaks: "An invocation completes without its handler's output.",
    file: `${COMMANDS}attempt-messages.ts`,
    find: 'completeInvocation(context, row, row.output ?? { kind: "void" });',
    replace: 'completeInvocation(context, row, { kind: "void" });',
  },
  {
    name: "named-signal-counted-twice",
    breaks: "A suspended handler is woken by a signal that it had already received.",
    file: JOURNAL,
    find: "(row.namedSignals.get(name) ?? 0) > consumed",
    replace: "(row.namedSignals.get(name) ?? 0) >= consumed && consumed > 0",
  },
];
