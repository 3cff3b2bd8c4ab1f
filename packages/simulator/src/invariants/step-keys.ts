/**
 * Checks the idempotency keys that steps pass to external systems (docs/concepts/idempotency.md).
 *
 * - EXT-1: A step has the same key in every execution.
 * - EXT-4: Two invocations share a key only if the second continues the first or serves the same request.
 * - OPS-3: A restart keeps the key of a step whose outcome is unknown. A restart from the failed step also keeps the key of
 *   a step that succeeded, unless that step was undone. An outcome that an operator has recorded replaces the journal's, so
 *   such a step gets a new key in a restart from the beginning.
 */

import type { RestartRecord } from "@holdfast/engine";
import {
  isCommandType,
  MessageType,
  type NotificationResult,
  type StepEffectOutcome,
} from "@holdfast/protocol";

import type { InvocationHistory, DurableState, AppliedRecord } from "./durable-state.ts";
import { messageOf } from "./entries.ts";
import type { Checker, Monitor } from "./monitor.ts";
import type { WorldEvent } from "./world-event.ts";

/** Maps a step name to the original's idempotency key, which the first step with that name must either keep or replace. */
type ExpectedKeys = Map<string, { readonly key: string; readonly isKept: boolean }>;

export class StepKeyMonitor implements Monitor {
  readonly ids = ["EXT-1", "EXT-4", "OPS-3"];
  readonly #checker: Checker;
  readonly #durable: DurableState;
  /** Idempotency keys by invocation and step. */
  readonly #given = new Map<InvocationHistory, Map<string, string>>();
  readonly #owners = new Map<string, InvocationHistory>();
  readonly #heirs = new Set<InvocationHistory>();
  readonly #owed = new Map<InvocationHistory, ExpectedKeys>();
  /** The outcomes that operators have recorded, by invocation and completion ID. */
  readonly #recorded = new Map<InvocationHistory, Map<number, StepEffectOutcome>>();

  constructor(checker: Checker, durable: DurableState) {
    this.#checker = checker;
    this.#durable = durable;
  }

  follow({ record: { body }, outcome, created }: AppliedRecord): void {
    for (const account of created)
      if (this.#durable.tables.invocations.get(account.id)?.inherited !== undefined) this.#heirs.add(account);
    if (!outcome.ok) return;
    if (body.kind === "record-outcome") this.#recordOutcome(body.id, body.command, body.outcome);
    if (body.kind === "restart") this.#recordRestart(body);
    if (body.kind === "restart-slice") for (const { record } of body.restarts) this.#recordRestart(record);
  }

  #recordOutcome(id: string, command: number, outcome: StepEffectOutcome): void {
    const account = this.#durable.account(id);
    const entry = account?.entries.filter(({ type }) => isCommandType(type))[command];
    const step = entry && messageOf(entry);
    if (account === undefined || step?.type !== MessageType.Run) return;
    const outcomes = this.#recorded.get(account) ?? new Map<number, StepEffectOutcome>();
    this.#recorded.set(account, outcomes.set(step.completionId, outcome));
  }

  #recordRestart(body: RestartRecord): void {
    const [old, restart] = [this.#durable.account(body.id), this.#durable.account(body.newId)];
    if (old !== undefined && restart !== undefined) this.#owed.set(restart, this.#expectedAfter(old, body));
  }

  #expectedAfter(old: InvocationHistory, restart: RestartRecord): ExpectedKeys {
    const isFromFailed = restart.fromCommand > 0 && restart.result === undefined;
    const messages = old.entries.map(messageOf);
    const steps = messages.filter((message) => message.type === MessageType.Run);
    const results = new Map<number, NotificationResult>();
    for (const message of messages)
      if (message.type === MessageType.RunCompletion) results.set(message.completionId, message.result);
    const byName = Map.groupBy(steps, ({ name = "" }) => name);
    const owed: ExpectedKeys = new Map();
    for (const [name, [step, twin]] of byName) {
      if (step === undefined || twin !== undefined || name.startsWith("undo ") || byName.has(`undo ${name}`))
        continue;
      const result = results.get(step.completionId);
      const key = this.#given.get(old)?.get(`${old.id}:${step.completionId}`);
      const isExhausted =
        result?.kind === "failure" && result.failure.metadata?.some(([, value]) => value === "StepExhausted");
      const recorded = this.#recorded.get(old)?.get(step.completionId);
      const isKept =
        recorded === undefined
          ? result === undefined || isExhausted === true || (isFromFailed && result.kind !== "failure")
          : isFromFailed && recorded === "done";
      const isReplaced = recorded !== undefined && restart.fromCommand === 0;
      if (key !== undefined && (isKept || isReplaced)) owed.set(name, { key, isKept });
    }
    return owed;
  }

  observe(event: WorldEvent): void {
    const account = event.kind === "step-began" ? this.#durable.account(event.invocation) : undefined;
    // An execution of a removed invocation may start after its id has been reused.
    if (event.kind !== "step-began" || account === undefined || event.attempt > account.attempt) return;
    const { key: step, name, idempotencyKey: key } = event;
    const given = this.#given.get(account) ?? new Map<string, string>();
    const known = given.get(step);
    this.#checker.holds(
      "EXT-1",
      known === undefined || known === key,
      () => `the idempotency key of step ${step} changed from ${known} to ${key}`,
    );
    this.#given.set(account, given.set(step, key));
    const owner = this.#owners.get(key) ?? account;
    this.#owners.set(key, owner);
    this.#checker.holds(
      "EXT-4",
      owner === account ||
        this.#heirs.has(account) ||
        (owner.id === account.id && account.idempotencyKey !== undefined),
      () =>
        `the idempotency key ${key} of a step of ${owner.id} was reused by the later invocation ${account.id}`,
    );
    const owed = this.#owed.get(account);
    const expected = known === undefined ? owed?.get(name) : undefined;
    owed?.delete(name);
    this.#checker.holds("OPS-3", expected === undefined || expected.isKept === (expected.key === key), () =>
      expected?.isKept === true
        ? `the idempotency key of step "${name}" changed from ${expected.key} to ${key} in the restart ${account.id}`
        : `step "${name}" kept the idempotency key ${key} in the restart ${account.id}, although its outcome was recorded`,
    );
  }
}
