/**
 * Holds the pending undos of an attempt, and runs them when the invocation fails.
 *
 * A replay rebuilds the stack from the handler's code. Two facts do not follow from the code, and are recorded as notes: the value
 * that an aborted step returned, and whether a discard preceded the cancellation. A restart can copy these notes, so each one names
 * the idempotency key or the invocation to which it applies.
 */
import {
  LATE_RESULT_NOTE_PREFIX,
  UNDO_DISCARD_NOTE_PREFIX,
  type Result,
  type SchemaNote,
  REJECTED_DISCARD_NOTE_PREFIX,
} from "@holdfast/protocol";

import { asTerminalError, OUTCOME_UNKNOWN_CODE } from "../errors.ts";
import { undoCall, type CompensationHost, type UndoableCall } from "./compensating-calls.ts";
import { errorString, logWarning } from "./error-conversion.ts";
import { OperationsWithoutUndo } from "./remaining-effects.ts";
import type { ValidationNoteTracker } from "./schema-notes.ts";
import type { SessionCodec } from "./session-codec.ts";
import type { StepRunner } from "./step-runner.ts";
import { undoStep, type UndoableStep, type UndoStepRunner } from "./undo.ts";

interface Host extends CompensationHost {
  readonly notes: ValidationNoteTracker;
  readonly values: SessionCodec;
  runUndo(undoes: StepRunner, ...step: Parameters<UndoStepRunner>): Promise<unknown>;
}

type Undoable = UndoableStep<StepRunner> | UndoableCall;

export interface UndoReport {
  /** "NAME: MESSAGE" for each undo that failed. */
  readonly failed: readonly string[];
  /** The steps that may have taken effect, and were not undone. */
  readonly unknown: readonly string[];
  /** True if undos were discarded, or a step or call without an undo has an unknown outcome. */
  readonly hasRemainingEffect: boolean;
}

export class UndoStack {
  readonly withoutUndo: OperationsWithoutUndo = new OperationsWithoutUndo();
  readonly #host: Host;
  /** By completion id, in the order in which the steps and calls started. Most attempts have none. */
  #entries: Map<number, Undoable> | undefined = undefined;
  #discards = 0;

  constructor(host: Host) {
    this.#host = host;
  }

  get steps(): ReadonlyArray<UndoableStep<StepRunner>> {
    return [...(this.#entries?.values() ?? [])].filter((entry) => "step" in entry);
  }

  /** Call when the handler succeeds. */
  warnOfLostRaces(): void {
    const problem =
      "lost a race and may have taken effect. Its undo does not run, because the handler succeeded.";
    for (const entry of this.#entries?.values() ?? []) {
      if ("step" in entry && entry.step.hasLostRace)
        logWarning(
          this.#host,
          `step ${JSON.stringify(entry.step.name)} ${problem} Race a ctx.call that contains the step instead.`,
        );
      else if ("call" in entry && entry.call.isCancelledLoser)
        logWarning(
          this.#host,
          `the call to ${entry.call.name} ${problem} Await every losing call at the end of the handler. If one succeeds, call ctx.discardUndos(), and then reverse it in ctx.cleanup.`,
        );
    }
  }

  add(entry: Undoable): void {
    const { completionId } = "step" in entry ? entry.step : entry;
    (this.#entries ??= new Map()).set(completionId, entry);
    this.recordLateResult(completionId);
  }

  /** Discards the undos up to a completion id. `isRejected` is not asked if an earlier attempt has recorded this discard. */
  discard(lastId: number, isRejected: () => boolean): void {
    const { notes, start } = this.#host;
    this.#discards += 1;
    const subject = UNDO_DISCARD_NOTE_PREFIX + this.#discards;
    if (this.#lastDiscardedId(notes.get(subject)?.note) >= lastId || isRejected()) return;
    // If a crash loses the note, the undos can still run. Steps must therefore wait until it is durable.
    notes.add({ subject, schema: `${start.invocationId} ${lastId}` }, { kind: "void" }, true);
    notes.flush();
  }

  /**
   * Returns true if a cancellation that has not been delivered yet rejects the current discard. The next commands do not count that
   * cancellation, so a note tells a replay.
   */
  rejectEarly(isNew: boolean): boolean {
    const { notes, start } = this.#host;
    const subject = REJECTED_DISCARD_NOTE_PREFIX + this.#discards;
    if (notes.get(subject)?.note.schema === start.invocationId) return true;
    if (!isNew) return false;
    notes.add({ subject, schema: start.invocationId }, { kind: "void" }, false);
    notes.flush();
    return true;
  }

  /** Returns -1 unless this invocation recorded the note. */
  #lastDiscardedId(note: SchemaNote | undefined): number {
    const [invocationId, lastId] = note?.schema.split(" ") ?? [];
    return invocationId === this.#host.start.invocationId ? Number(lastId) : -1;
  }

  /** Records the value that an aborted execution of the step has returned in this process, if the undo needs it. */
  recordLateResult(completionId: number): void {
    const { environment, start, notes, values } = this.#host;
    const late = environment.left.lateResults.get(start, completionId);
    const entry = late === undefined ? undefined : this.#entries?.get(completionId);
    if (entry === undefined || !("step" in entry)) return;
    const { step } = entry;
    if ((step.success ?? this.#lateResult(step)) !== undefined) return;
    try {
      const value = values.encode(late, "the result", step.location);
      const note = { subject: LATE_RESULT_NOTE_PREFIX + completionId, schema: step.idempotencyKey };
      notes.add(note, { kind: "value", value }, false);
    } catch (error) {
      logWarning(
        this.#host,
        `the undo of step ${JSON.stringify(step.name)} cannot receive its late result: ${errorString(error)}`,
      );
    }
  }

  #lateResult({ completionId, idempotencyKey }: StepRunner): Result | undefined {
    const recorded = this.#host.notes.get(LATE_RESULT_NOTE_PREFIX + completionId);
    return recorded?.note.schema === idempotencyKey ? recorded.result : undefined;
  }

  /** Runs the undos one at a time, newest first. A TerminalError from one does not stop the others. */
  async runAll(): Promise<UndoReport> {
    const lastDiscardedId = this.#host.notes
      .withPrefix(UNDO_DISCARD_NOTE_PREFIX)
      .reduce((last, note) => Math.max(last, this.#lastDiscardedId(note)), -1);
    const due = [...(this.#entries ?? [])].filter(([id]) => id > lastDiscardedId);
    const [failed, unknown]: [string[], string[]] = [[], []];
    for (const [, entry] of due.toReversed()) {
      const { name } = "step" in entry ? entry.step : entry.call;
      try {
        if ((await this.#run(entry)) === "unknown") unknown.push(name);
      } catch (error) {
        const terminal = asTerminalError(error);
        if (terminal === undefined) throw error;
        if ("step" in entry && terminal.code === OUTCOME_UNKNOWN_CODE) {
          logWarning(
            this.#host,
            `the undo of step ${JSON.stringify(name)} reported an unknown outcome: ${terminal.message}`,
          );
          unknown.push(name);
        } else failed.push(`${name}: ${terminal.message}`);
      }
    }
    const hasRemainingEffect = lastDiscardedId >= 0 || this.withoutUndo.hasUnknownOutcome;
    return { failed, unknown: unknown.toReversed(), hasRemainingEffect };
  }

  #run(entry: Undoable): Promise<"unknown" | undefined> {
    const host = this.#host;
    if (!("step" in entry)) return undoCall(host, entry);
    const { step } = entry;
    const readResult = (): unknown => {
      const result = step.success ?? this.#lateResult(step);
      return result && host.values.reader(step.location)(result);
    };
    return undoStep(entry, readResult, (...args) => host.runUndo(step, ...args));
  }
}
