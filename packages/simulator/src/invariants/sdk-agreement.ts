/**
 * Checks that the engine and the SDK agree.
 *
 * - SDK-1: Neither reports a protocol violation by the other. A replay of an unchanged program never diverges from its
 *   journal. Attempts fail only with errors that their program throws.
 * - SDK-2: Steps are undone in the reverse of the order in which they started.
 */

import { isCommandType, MessageType, type Result } from "@holdfast/protocol";

import type { InvocationHistory, DurableState, AppliedRecord } from "./durable-state.ts";
import { findEndMessage, messageOf } from "./entries.ts";
import type { Checker, Monitor } from "./monitor.ts";

/** The name prefix of an undo step. The name of the step that it undoes follows. */
const UNDO = "undo ";
/** The metadata field in which the SDK lists the steps that it could not undo, one per line with the reason. */
const NOT_UNDONE = "holdfast.not-undone";
/** The error code of an attempt that ended because the handler or one of its steps threw. */
const THROWN: ReadonlySet<number> = new Set([500, 690]);
/** Part of the error message of every simulated step that cannot be undone. */
const IRREVERSIBLE = "cannot undo";

/** The progress of one invocation in undoing its steps. */
type Undoing = {
  readonly account: InvocationHistory;
  /** The number of journal entries that have been read. */
  read: number;
  /** The journal index at which each step started, by name. */
  readonly started: Map<string, number>;
  /** The start index of the most recently undone step. */
  last: number;
};

export class AgreementMonitor implements Monitor {
  readonly ids = ["SDK-1", "SDK-2"];
  readonly #checker: Checker;
  readonly #durable: DurableState;
  readonly #impossible: readonly string[];
  readonly #accidents: RegExp;
  readonly #undoing = new Map<string, Undoing>();

  constructor(checker: Checker, durable: DurableState, impossible: readonly string[], accidents: RegExp) {
    this.#checker = checker;
    this.#durable = durable;
    this.#impossible = impossible;
    this.#accidents = accidents;
  }

  follow({ record: { body }, outcome, created, appended }: AppliedRecord): void {
    for (const { id } of created) this.#undoing.delete(id);
    for (const account of new Set(appended.map((each) => each.account))) this.#read(account);
    if (!outcome.ok || (body.kind !== "attempt-messages" && body.kind !== "attempt-lost")) return;
    const failure = this.#durable.tables.invocations.get(body.id)?.lastFailure;
    this.#checker.holds(
      "SDK-1",
      failure === undefined || !this.#impossible.includes(failure.code),
      () => `attempt ${body.attempt} of ${body.id} ended with ${failure?.code}: ${failure?.message}`,
    );
    const end = body.kind === "attempt-messages" ? findEndMessage(body) : undefined;
    if (end?.type !== MessageType.Error || !THROWN.has(end.code)) return;
    this.#checker.holds(
      "SDK-1",
      this.#accidents.test(end.message),
      () =>
        `attempt ${body.attempt} of ${body.id} failed with an error that its program never throws: ${end.message}`,
    );
  }

  #read(account: InvocationHistory): void {
    const { id, entries } = account;
    const known = this.#undoing.get(id);
    const undoing = known ?? { account, read: 0, started: new Map<string, number>(), last: Infinity };
    this.#undoing.set(id, undoing);
    for (; undoing.read < entries.length; undoing.read++) {
      const entry = entries[undoing.read];
      if (entry === undefined || !isCommandType(entry.type)) continue;
      const command = messageOf(entry);
      if (command.type === MessageType.Run) this.#note(undoing, command.name ?? "");
      if (command.type === MessageType.Output) this.#checkUndone(id, command.result);
    }
  }

  /**
   * Checks that every step that was not undone is one that the program itself made irreversible. Nothing else may prevent an
   * undo, not even a second cancellation.
   */
  #checkUndone(id: string, result: Result): void {
    const metadata = result.kind === "failure" ? result.failure.metadata : undefined;
    const left = metadata?.find(([name]) => name === NOT_UNDONE)?.[1].split("\n") ?? [];
    for (const line of left)
      this.#checker.holds("SDK-2", line.includes(IRREVERSIBLE), () => `${id} did not undo a step: ${line}`);
  }

  #note(undoing: Undoing, name: string): void {
    const { started, last, account } = undoing;
    const step = name.startsWith(UNDO) ? started.get(name.slice(UNDO.length)) : undefined;
    if (step === undefined) {
      started.set(name, undoing.read);
      return;
    }
    this.#checker.holds(
      "SDK-2",
      step < last,
      () => `${account.id} ran "${name}" out of order: its step started after the previously undone step`,
    );
    undoing.last = step;
  }
}
