/**
 * Checks that everything the engine sends follows from durable records (LOG-4), is in journal order (INV-10), and never
 * comes from a process that has exited (LOG-9). An attempt must go to the deployment that its record specifies (CFG-1).
 *
 * Each effect of a durable record may be performed once. The effects of records that are replayed during recovery must not
 * be performed, because the process that proposed those records has exited.
 */

import { isCancelSignal, type JournalEntry } from "@holdfast/engine";

import { describeEntry } from "../../../engine/src/testing/format-values.ts";
import type { DurableState, AppliedRecord } from "./durable-state.ts";
import { isSameEntry } from "./entries.ts";
import type { LogShadow } from "./log-shadow.ts";
import type { Checker, Monitor } from "./monitor.ts";
import type { EventOf, WorldEvent } from "./world-event.ts";

type Delivery = { readonly entry: JournalEntry } | { readonly completionId: number };

/** The messages that the engine is permitted to send to one attempt. */
type Allowance = {
  start:
    | { readonly deployment: string; readonly knownEntries: number; readonly position: number }
    | undefined;
  /** The pending messages, in the order in which they must be sent. */
  readonly ahead: Delivery[];
};

const RESULT_VERBS = new Set(["call", "attach", "output"]);
const SUBMIT_VERBS = new Set(["call", "send"]);

export class EffectMonitor implements Monitor {
  readonly ids = ["LOG-4", "LOG-9", "INV-10", "CFG-1"];
  readonly #checker: Checker;
  readonly #durable: DurableState;
  readonly #log: LogShadow;
  readonly #allowances = new Map<string, Allowance>();
  readonly #verbs = new Map<number, string>();

  constructor(checker: Checker, durable: DurableState, log: LogShadow) {
    this.#checker = checker;
    this.#durable = durable;
    this.#log = log;
  }

  follow({ isLive, effects, position, created }: AppliedRecord): void {
    if (!isLive) return;
    for (const { id } of created) this.#forget(id);
    for (const effect of effects) {
      if (effect.kind === "start-attempt") {
        const { deployment = "", start } = effect;
        this.#allowance(effect).start = { deployment, knownEntries: start.knownEntries, position };
      } else if (effect.kind === "deliver") {
        this.#allowance(effect).ahead.push({ entry: effect.entry });
      } else if (effect.kind === "ack-run") {
        this.#allowance(effect).ahead.push({ completionId: effect.completionId });
      }
    }
  }

  /** Drops an id's allowances. A removed invocation's id can be reused, and the new invocation must not inherit them. */
  #forget(id: string): void {
    for (const name of this.#allowances.keys()) if (name.startsWith(`${id}#`)) this.#allowances.delete(name);
  }

  #allowance({ id, attempt }: { readonly id: string; readonly attempt: number }): Allowance {
    const name = `${id}#${attempt}`;
    let known = this.#allowances.get(name);
    if (known === undefined) {
      known = { start: undefined, ahead: [] };
      this.#allowances.set(name, known);
    }
    return known;
  }

  observe(event: WorldEvent): void {
    switch (event.kind) {
      case "recovered":
        this.#allowances.clear();
        return;
      case "attempt-started":
        this.#checkLife(event);
        this.#checkStart(event);
        return;
      case "delivered":
        this.#checkLife(event);
        this.#checkDelivery(event, { entry: event.entry });
        return;
      case "run-acked":
        this.#checkLife(event);
        this.#checkDelivery(event, { completionId: event.completionId });
        return;
      case "client-sent":
        this.#verbs.set(event.operation, event.verb);
        return;
      case "client-told":
        this.#checkClient(event);
        return;
      default:
    }
  }

  #checkLife({ kind, life, invocation }: EventOf<"attempt-started" | "delivered" | "run-acked">): void {
    this.#checker.holds(
      "LOG-9",
      life === this.#log.life,
      () =>
        `incarnation ${life} emitted ${kind} for ${invocation} after incarnation ${this.#log.life} started`,
    );
  }

  #checkStart({ invocation, attempt, knownEntries, deployment }: EventOf<"attempt-started">): void {
    const allowance = this.#allowances.get(`${invocation}#${attempt}`);
    const start = allowance?.start;
    // The initial journal of a delayed attempt also has the durable entries up to a cancel.
    const added = allowance?.ahead.splice(0, Math.max(0, knownEntries - (start?.knownEntries ?? 0))) ?? [];
    const last = added.at(-1);
    const endsWithCancel = last === undefined || ("entry" in last && isCancelSignal(last.entry));
    this.#checker.holds(
      "LOG-4",
      start !== undefined && start.knownEntries + added.length === knownEntries && endsWithCancel,
      () =>
        `attempt ${attempt} of ${invocation} started with ${knownEntries} entries; ${start === undefined ? "no durable record starts it" : `position ${start.position} starts it with ${start.knownEntries}`} (durable up to ${this.#log.durableTo})`,
    );
    this.#checker.holds(
      "CFG-1",
      start.deployment === deployment,
      () =>
        `attempt ${attempt} of ${invocation} was sent to ${deployment}, but the log specifies ${start.deployment}`,
    );
    if (allowance !== undefined) allowance.start = undefined;
    this.#allowances.delete(`${invocation}#${attempt - 1}`);
  }

  #checkDelivery({ invocation, attempt }: EventOf<"delivered" | "run-acked">, delivery: Delivery): void {
    const ahead = this.#allowances.get(`${invocation}#${attempt}`)?.ahead ?? [];
    const index = ahead.findIndex((each) => isSameDelivery(each, delivery));
    const what = (): string => `attempt ${attempt} of ${invocation} received ${describeDelivery(delivery)}`;
    this.#checker.holds(
      "LOG-4",
      index >= 0,
      () => `${what()}, which no durable record produces (durable up to ${this.#log.durableTo})`,
    );
    this.#checker.holds(
      "INV-10",
      index === 0,
      () => `${what()} before ${ahead.slice(0, index).map(describeDelivery).join(", ")}`,
    );
    ahead.shift();
  }

  #checkClient({ operation, outcome, invocation, status }: EventOf<"client-told">): void {
    const verb = this.#verbs.get(operation) ?? "";
    this.#verbs.delete(operation);
    if (invocation === undefined || (outcome !== "ok" && outcome !== "failed")) return;
    const account = this.#durable.account(invocation);
    if (SUBMIT_VERBS.has(verb)) {
      this.#checker.holds(
        "LOG-4",
        account !== undefined,
        () =>
          `operation ${operation} (${verb}) received status ${status}, but no durable record creates ${invocation}`,
      );
    }
    if (RESULT_VERBS.has(verb)) {
      this.#checker.holds(
        "LOG-4",
        account?.outcome !== undefined,
        () =>
          `operation ${operation} (${verb}) received the outcome of ${invocation}, but no durable record contains it`,
      );
    }
  }
}

function isSameDelivery(a: Delivery, b: Delivery): boolean {
  if ("entry" in a) return "entry" in b && isSameEntry(a.entry, b.entry);
  return "completionId" in b && a.completionId === b.completionId;
}

function describeDelivery(delivery: Delivery): string {
  return "entry" in delivery ? describeEntry(delivery.entry) : `the result of step ${delivery.completionId}`;
}
