/**
 * Checks attempts from the handlers' point of view.
 *
 * - INV-6: Only the newest attempt receives messages.
 * - INV-7: An attempt that does not match its journal records nothing.
 * - INV-8: The failure count of a step carries over to a new attempt.
 * - INV-10: A replay delivers notifications in their original order.
 */

import type { RecordBody } from "@holdfast/engine";
import { decodeMessage, isCommandType, MessageType, type RunAttemptFailedMessage } from "@holdfast/protocol";

import type { InvocationHistory, DurableState, AppliedRecord } from "./durable-state.ts";
import { findEndMessage, notificationName, notificationNames, notificationOf } from "./entries.ts";
import type { Checker, Monitor } from "./monitor.ts";
import type { EventOf, WorldEvent } from "./world-event.ts";

/** The error code that the SDK reports when the code no longer matches the journal. */
const JOURNAL_MISMATCH = 570;

/** The newest attempt that was sent to a handler, and the notifications that followed it. */
type Session = { readonly attempt: number; readonly knownEntries: number; readonly told: string[] };

type Messages = Extract<RecordBody, { readonly kind: "attempt-messages" }>;

export class AttemptMonitor implements Monitor {
  readonly ids = ["INV-6", "INV-7", "INV-8", "INV-10"];
  readonly #checker: Checker;
  readonly #durable: DurableState;
  readonly #sessions = new Map<string, Session>();
  /** The number of failures that handlers have reported for each step, by completion id. */
  readonly #failures = new Map<InvocationHistory, Map<number, number>>();

  constructor(checker: Checker, durable: DurableState) {
    this.#checker = checker;
    this.#durable = durable;
  }

  follow({ record: { body }, outcome, effects, created }: AppliedRecord): void {
    for (const { id } of created) this.#sessions.delete(id);
    if (body.kind !== "attempt-messages" || !outcome.ok) return;
    const account = this.#durable.account(body.id);
    const isRejected = effects.some((effect) => effect.kind === "abort-attempt" && effect.id === body.id);
    if (account === undefined || isRejected) return;
    this.#checkMismatch(account, body);
    this.#checkFailures(account, body);
  }

  #checkMismatch({ id, entries }: InvocationHistory, body: Messages): void {
    const end = findEndMessage(body);
    if (end?.type !== MessageType.Error || end.code !== JOURNAL_MISMATCH) return;
    this.#checker.holds(
      "INV-7",
      !entries.some(({ type, attempt }) => attempt === body.attempt && isCommandType(type)),
      () => `attempt ${body.attempt} of ${id} recorded a command despite a journal mismatch`,
    );
  }

  #checkFailures(account: InvocationHistory, { id, attempt, messages }: Messages): void {
    for (const { type, body } of messages) {
      if (type !== MessageType.RunAttemptFailed) continue;
      const { completionId, failures } = decodeMessage(type, body) as RunAttemptFailedMessage;
      const steps = this.#failures.get(account) ?? new Map<number, number>();
      const before = steps.get(completionId) ?? 0;
      this.#checker.holds(
        "INV-8",
        failures > before,
        () =>
          `attempt ${attempt} of ${id} reports failure ${failures} of step ${completionId}, but the step had already failed ${before} times`,
      );
      this.#failures.set(account, steps.set(completionId, failures));
    }
  }

  observe(event: WorldEvent): void {
    if (event.kind === "attempt-started") this.#start(event);
    if (event.kind === "run-acked") this.#checkDelivery(event, `completion ${event.completionId}`);
    if (event.kind !== "delivered") return;
    const notification = notificationOf(event.entry);
    if (notification !== undefined) this.#checkDelivery(event, notificationName(notification));
  }

  /** A new attempt must receive the previous attempt's notifications again, in the same order and from the same position. */
  #start({ invocation, attempt, knownEntries, journal }: EventOf<"attempt-started">): void {
    const before = this.#sessions.get(invocation);
    this.#sessions.set(invocation, { attempt, knownEntries, told: [] });
    if (before === undefined) return;
    this.#checker.holds(
      "INV-6",
      attempt > before.attempt,
      () => `attempt ${attempt} of ${invocation} was sent after attempt ${before.attempt}`,
    );
    const replayed = notificationNames(journal.slice(before.knownEntries));
    // INV-4 covers missing notifications. This checks only the order of those that are present.
    const present = new Set(replayed);
    const told = before.told.filter((name) => present.has(name));
    this.#checker.holds(
      "INV-10",
      told.every((name, index) => replayed[index] === name),
      () =>
        `attempt ${before.attempt} of ${invocation} received ${told.join(", ")}, but attempt ${attempt} replays ${replayed.join(", ")}`,
    );
  }

  #checkDelivery({ kind, invocation, attempt }: EventOf<"delivered" | "run-acked">, name: string): void {
    const session = this.#sessions.get(invocation);
    if (session === undefined) return;
    this.#checker.holds(
      "INV-6",
      attempt === session.attempt,
      () => `${kind} to attempt ${attempt} of ${invocation}, after attempt ${session.attempt} was sent`,
    );
    // A step result that is proposed twice is acknowledged twice, but appears only once in the order.
    if (kind === "delivered" || !session.told.includes(name)) session.told.push(name);
  }
}
