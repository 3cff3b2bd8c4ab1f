/** Seeded bugs in the server components with side effects: batching, timers, attempts, the transport and the ingress. */

import type { Mutant } from "./mutant.ts";

const RESTART = "packages/server/src/admin/operations/restart/";
const PARTITION = "packages/server/src/runtime/processor/";
const PROCESSOR = `${PARTITION}processor.ts`;
const INVOKER = "packages/server/src/runtime/invoker/invoker.ts";
const ADD = "this.#batcher.add(applied, done === ignore ? undefined : done, waits);";

export const serverMutants: readonly Mutant[] = [
  {
    name: "effects-before-durable",
    breaks: "Messages are sent to handlers when a record is applied, not when it is durable.",
    file: PROCESSOR,
    find: ADD,
    replace: `for (const effect of applied.effects) if (effect.kind !== "completed") this.#perform(effect);
      const completed = applied.effects.filter(({ kind }) => kind === "completed");
      this.#batcher.add({ ...applied, effects: completed }, done === ignore ? undefined : done, waits);`,
  },
  {
    name: "outcome-told-before-durable",
    breaks: "A record is acknowledged before it is durable.",
    file: PROCESSOR,
    find: ADD,
    replace: `this.#batcher.add(applied, undefined, waits);
      if (done !== ignore) queueMicrotask(() => done(applied.outcome));`,
  },
  {
    name: "result-told-before-durable",
    breaks: "Callers get an invocation's result before it is durable.",
    file: PROCESSOR,
    find: ADD,
    replace: `${ADD}
      for (const effect of applied.effects) if (effect.kind === "completed") this.#completions.announce(effect.id, effect.serial, effect.result);`,
  },
  {
    name: "result-read-before-durable",
    breaks: "A request for an outcome is served from the tables, even if they are ahead of the log.",
    file: PROCESSOR,
    find: "if (durablePosition >= appliedPosition && !isShared) notify();",
    replace: "if ((durablePosition >= 0 || appliedPosition >= 0) && !isShared) notify();",
  },
  {
    name: "recovery-skips-a-batch",
    breaks: "Recovery skips the first batch after the checkpoint.",
    file: PROCESSOR,
    find: "options.log.read(options.store.appliedPosition() + 1)",
    replace: "options.log.read(Math.min(options.log.tail() + 1, options.store.appliedPosition() + 2))",
  },
  {
    name: "running-attempts-forgotten",
    breaks: "A restarted engine does not resume invocations that were running.",
    file: PROCESSOR,
    find: "restartInterruptedAttempts(running, {",
    replace: "restartInterruptedAttempts([], {",
  },
  {
    name: "timers-not-loaded",
    breaks: "A restarted engine does not load the existing timers.",
    file: `${PARTITION}timer-service.ts`,
    find: 'this.#load("");\n',
    replace: "",
  },
  {
    name: "timers-fired-backwards",
    breaks: "When several timers are due together, the latest fires first.",
    file: `${PARTITION}timer-service.ts`,
    find: "keys.push(key);",
    replace: "keys.unshift(key);",
  },
  {
    name: "signal-to-nobody-accepted",
    breaks: "A signal is reported as accepted although its invocation does not exist.",
    file: "packages/server/src/ingress/awakeables.ts",
    find: 'status === "accepted" ? status : "ignored"',
    replace: '"accepted"',
  },
  {
    name: "attempt-sent-to-newest-deployment",
    breaks: "An attempt is sent to the newest deployment instead of the one that its record specifies.",
    file: INVOKER,
    find: "this.#transportTo(effect.deployment, row)",
    replace: "this.#transportTo(tables.service(row.target.service)?.deployment, row)",
  },
  {
    name: "clock-goes-back",
    breaks: "Records use the wall clock's time, even after the clock was set back.",
    file: `${PARTITION}engine-clock.ts`,
    find: "this.#last = Math.max(this.#last, wall, Math.floor(this.#origin + elapsed));",
    replace: "this.#last = wall;",
  },
  {
    name: "refused-batches-out-of-order",
    breaks: "A batch that did not fit on the disk is written after newer ones.",
    file: `${PARTITION}batcher.ts`,
    find: "batch.appendedAt = undefined;",
    replace:
      "batch.appendedAt = undefined;\nthis.#closed.unshift(...this.#closed.splice(this.#closed.indexOf(batch), 1));",
  },
  {
    name: "callee-restarted-with-its-caller",
    breaks: "A bulk restart restarts a callee together with the caller that calls it again.",
    file: "packages/server/src/admin/operations/bulk/bulk-plan.ts",
    find: "if (repeated !== undefined) return repeated;",
    replace:
      "if (repeated !== undefined) return graph.node(id)?.restart === undefined ? undefined : repeated;",
  },
  {
    name: "failed-step-kept",
    breaks: "A restart from the failed step keeps its failure, and fails again.",
    file: `${RESTART}restart-point.ts`,
    find: "...results,\n      ...decisions.messages.dropped,",
    replace: "...decisions.messages.dropped,",
  },
  {
    name: "undone-step-kept",
    breaks: "A restart from the failed step keeps the results of steps that were undone.",
    file: `packages/server/src/admin/operations/journal/step-outcomes.ts`,
    find: 'if (undo === "done") step.outcome = "undone";',
    replace: "",
  },
  {
    name: "unknown-outcome-gets-a-new-key",
    breaks: "A restart gives a new idempotency key to a step that has exhausted its attempts.",
    file: `${RESTART}step-decisions.ts`,
    find: 'if (role !== "at-most-once") return "retry";',
    replace: 'if (role !== "at-most-once") return failure === undefined ? "retry" : "repeat";',
  },
  {
    name: "recorded-outcome-ignored",
    breaks: "A restart keeps the idempotency key of a step, although an operator has recorded its outcome.",
    file: "packages/server/src/admin/operations/journal/step-outcomes.ts",
    find: "[step.outcome, step.isRecorded] = [outcome, true];",
    replace: "step.isRecorded = outcome !== undefined;",
  },
  {
    name: "cancelled-restarted-with-many",
    breaks: "A bulk restart of failed invocations reruns work that was cancelled.",
    file: `${RESTART}bulk-exclusions.ts`,
    find: "next === id ? yield* ownExclusions(tables, row) :",
    replace: "next === id ? [] :",
  },
  {
    name: "next-run-has-the-old-id",
    breaks:
      "The next run of a workflow key reuses the previous run's id, and therefore its idempotency keys.",
    file: `${PARTITION}invocation-ids.ts`,
    find: "if (reserved !== undefined)",
    replace: "if (isRun)",
  },
  {
    name: "retention-never-looks",
    breaks: "Nothing is removed when its retention period ends.",
    file: `${PARTITION}retention.ts`,
    find: "start(): void {\n    this.#wait();",
    replace: "start(): void {",
  },
  {
    name: "idempotency-key-ignored",
    breaks: "The id of an invocation does not depend on its idempotency key.",
    file: `${PARTITION}invocation-ids.ts`,
    find: "if (idempotencyKey !== undefined && !isRun) {",
    replace: 'if (idempotencyKey === "") {',
  },
  {
    name: "missed-notifications-dropped",
    breaks:
      "Notifications that arrive while an attempt waits for a free slot are not delivered when it starts.",
    file: INVOKER,
    find: "for (const delivery of missed) this.#deliver(delivery);",
    replace: "",
  },
  {
    name: "place-of-attempt-leaks",
    breaks: "A finished attempt keeps its slot, so other attempts wait forever.",
    file: INVOKER,
    find: "attempt.span?.ended(sent.message);\n    this.#remove(attempt);\n",
    replace: "attempt.span?.ended(sent.message);\n",
  },
  {
    name: "step-acknowledged-before-durable",
    breaks: "A step's result is acknowledged to the handler before it is durable.",
    file: INVOKER,
    find: "clock.elapsed())) this.#markDirty(attempt);",
    replace: `clock.elapsed())) this.#markDirty(attempt);
      if (message.type === MessageType.ProposeRunCompletion) attempt.session?.ackRun(message.completionId);`,
  },
  {
    name: "aborted-attempt-goes-on",
    breaks: "The session of an attempt that was killed or paused stays open.",
    file: INVOKER,
    find: "attempt.session?.abort(reason);\n    this.#remove(attempt);",
    replace: "this.#remove(attempt);",
  },
  {
    name: "credit-not-granted-back",
    breaks: "The credit for a handler's processed messages is never returned.",
    file: INVOKER,
    find: "attempt.session?.consumed(bytes);\n      called?.();",
    replace: "called?.();",
  },
  {
    name: "next-attempt-goes-anywhere",
    breaks:
      "An attempt is not routed to the replica that may still be executing steps of the previous attempt.",
    file: "packages/server/src/runtime/invoker/native-transport.ts",
    find: "if (home !== undefined) return this.#connections.get(home);",
    replace: "",
  },
  {
    name: "replica-not-found-waited-for",
    breaks: "Attempts whose replica no longer exists wait for it forever.",
    file: "packages/server/src/runtime/invoker/native-transport.ts",
    find: "if (this.#stopHomeWait === undefined) return;",
    replace: "if (this.#stopHomeWait === undefined || this.#pending.size > 0) return;",
  },
  {
    name: "waiting-frame-overtaken",
    breaks: "A small notification overtakes larger ones that are waiting for credit.",
    file: "packages/server/src/runtime/invoker/native-connection.ts",
    find: "if (session.credit <= 0 || session.queue.length > 0) session.queue.push({ type, body });",
    replace: "if (session.credit - body.length <= 0) session.queue.push({ type, body });",
  },
  {
    name: "old-attempt-recorded-for-reused-id",
    breaks: "The last messages of a purged invocation are recorded for a new one with the same ID.",
    file: INVOKER,
    find: "if (isIdReused(tables, attempt)) {",
    replace: "if (false) {",
    theme: "remote-callees",
  },
];
