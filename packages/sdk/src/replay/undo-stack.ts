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
  POINT_OF_NO_RETURN_NOTE_PREFIX,
  type Command,
  type Result,
  type SchemaNote,
  REJECTED_DISCARD_NOTE_PREFIX,
} from "@holdfast/protocol";

import { asTerminalError, OUTCOME_UNKNOWN_CODE } from "../errors.ts";
import { calleeResult, undoCall, type CompensationHost, type UndoableCall } from "./compensating-calls.ts";
import type { DurableOp } from "./durable-operations.ts";
import { errorString, logWarning } from "./error-conversion.ts";
import type { DeclaredRules } from "./invocation-rules.ts";
import type { Point } from "./points-of-no-return.ts";
import { OperationsWithoutUndo } from "./remaining-effects.ts";
import type { ValidationNoteTracker } from "./schema-notes.ts";
import type { SessionCodec } from "./session-codec.ts";
import type { StepRunner } from "./step-runner.ts";
import { recordedFollows, UndoOrder, type UndoTask, type UndoTurn } from "./undo-order.ts";
import { IDS_PER_UNDO, UNDO_IDS_FROM, undoStep, type UndoableStep, type UndoStepRunner } from "./undo.ts";

interface Host extends CompensationHost {
  readonly notes: ValidationNoteTracker;
  readonly values: SessionCodec;
  readonly program: Pick<DeclaredRules, "concurrentUndos">;
  runUndo(undoes: StepRunner, ...step: Parameters<UndoStepRunner>): Promise<unknown>;
}

type Undoable = UndoableStep<StepRunner> | UndoableCall;

function workOf(entry: Undoable): DurableOp {
  return "step" in entry ? entry.step.operation : entry.call;
}

/** Returns true if the discard with this number may be recorded. It is not asked if an earlier attempt has recorded it. */
type DiscardCheck = (number: number) => boolean;

/** The content of a discard's note. See docs/reference/protocol.md. */
interface Discard {
  readonly lastId: number;
  /** True if other work was in flight. */
  readonly isConcurrent: boolean;
  /** The completion ids whose undos stay. */
  readonly kept: ReadonlySet<number>;
}

const DISCARDED_NAMES_MAX = 100;

export interface UndoReport {
  /** "NAME: MESSAGE" for each undo that failed, or was discarded while other work was in flight. */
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
  #order: UndoOrder | undefined = undefined;

  constructor(host: Host) {
    this.#host = host;
  }

  get steps(): ReadonlyArray<UndoableStep<StepRunner>> {
    return [...(this.#entries?.values() ?? [])].filter((entry) => "step" in entry);
  }

  get order(): UndoOrder {
    return (this.#order ??= new UndoOrder());
  }

  /** True if work has started with `concurrentUndos`. */
  get isConcurrent(): boolean {
    return this.#order?.isRecorded === true;
  }

  /** Call with the command that the journal has for a call, or for a step with an undo. */
  recordOrder(completionId: number, command: Command): void {
    const follows = recordedFollows(command);
    if (follows !== undefined) this.order.record(completionId, Number(follows));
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
          `the call to ${entry.call.name} ${problem} Await every losing call at the end of the handler. If one succeeds, reverse it in ctx.pointOfNoReturn.`,
        );
    }
  }

  add(entry: Undoable): void {
    const { completionId } = "step" in entry ? entry.step : entry;
    (this.#entries ??= new Map()).set(completionId, entry);
    if (this.#host.program.concurrentUndos === true) this.order.track(completionId, workOf(entry));
    this.recordLateResult(completionId);
  }

  /** Discards the undos up to a completion id, except for those of the other work of `point`. */
  discard(lastId: number, isAdmitted: DiscardCheck, point?: Point): void {
    this.#discards += 1;
    let suffix = "";
    if (point?.isConcurrent === true) {
      const kept = [...(this.#entries ?? [])].filter(([, entry]) => point.otherWork.has(workOf(entry)));
      suffix = [" concurrent", ...kept.map(([id]) => id)].join(" ");
    }
    this.#recordIfAdmitted(UNDO_DISCARD_NOTE_PREFIX, this.#discards, lastId, isAdmitted, suffix);
  }

  /**
   * Returns true if the point precedes any cancellation. It shares its number with the discard that follows the protected work. A
   * rejected point uses up the number, because a replay would take a later discard's note for its own.
   */
  passPointOfNoReturn(lastId: number, isAdmitted: DiscardCheck): boolean {
    this.#discards += 1;
    if (!this.#recordIfAdmitted(POINT_OF_NO_RETURN_NOTE_PREFIX, this.#discards, lastId, isAdmitted))
      return false;
    this.#discards -= 1;
    return true;
  }

  #recordIfAdmitted(
    prefix: string,
    number: number,
    lastId: number,
    isAdmitted: DiscardCheck,
    suffix = "",
  ): boolean {
    const { notes, start } = this.#host;
    const isRecorded = (kind: string): boolean =>
      (this.#parseDiscard(notes.get(kind + number)?.note)?.lastId ?? -1) >= lastId;
    // Earlier code may have called `discardUndos` where `pointOfNoReturn` is now.
    if (isRecorded(prefix) || isRecorded(UNDO_DISCARD_NOTE_PREFIX)) return true;
    if (!isAdmitted(number)) return false;
    // If a crash loses the note, the undos can still run. Steps must therefore wait until it is durable.
    notes.add(
      { subject: prefix + number, schema: `${start.invocationId} ${lastId}${suffix}` },
      { kind: "void" },
      true,
    );
    notes.flush();
    return true;
  }

  /**
   * Returns true if a cancellation that has not been delivered yet rejects the current discard. The next commands do not count that
   * cancellation, so a note tells a replay.
   */
  rejectEarly(number: number, isNew: boolean): boolean {
    const { notes, start } = this.#host;
    const subject = REJECTED_DISCARD_NOTE_PREFIX + number;
    if (notes.get(subject)?.note.schema === start.invocationId) return true;
    if (!isNew) return false;
    notes.add({ subject, schema: start.invocationId }, { kind: "void" }, false);
    notes.flush();
    return true;
  }

  /** Returns undefined unless this invocation recorded the note. */
  #parseDiscard(note: SchemaNote | undefined): Discard | undefined {
    const [invocationId, lastId, mark, ...kept] = note?.schema.split(" ") ?? [];
    if (invocationId !== this.#host.start.invocationId) return undefined;
    return { lastId: Number(lastId), isConcurrent: mark !== undefined, kept: new Set(kept.map(Number)) };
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

  /**
   * Runs the undos, newest first. A TerminalError from one does not stop the others.
   *
   * @param endedCalls The result of `EndCalls`, if the handler has issued that command.
   */
  async runAll(endedCalls: Promise<unknown> | undefined): Promise<UndoReport> {
    const discards = this.#host.notes
      .withPrefix(UNDO_DISCARD_NOTE_PREFIX)
      .flatMap((note) => this.#parseDiscard(note) ?? []);
    const due: Array<readonly [number, Undoable]> = [];
    // These undos may belong to a branch that never reached its own point of no return.
    const discarded = new Set<string>();
    for (const [id, entry] of this.#entries ?? []) {
      const discard = discards.find(({ lastId, kept }) => id <= lastId && !kept.has(id));
      if (discard === undefined) due.push([id, entry]);
      else if (discard.isConcurrent && discarded.size < DISCARDED_NAMES_MAX)
        discarded.add(
          `${workOf(entry).name}: a point of no return discarded its undo while other work was in flight`,
        );
    }
    const [failures, unknownSteps] = [new Map<number, string>(), new Map<number, string>()];
    const run = async (id: number, entry: Undoable, inTurn?: UndoTurn): Promise<void> => {
      const { name } = workOf(entry);
      try {
        if ((await this.#run(entry, endedCalls, inTurn)) === "unknown") unknownSteps.set(id, name);
      } catch (error) {
        const terminal = asTerminalError(error);
        if (terminal === undefined) throw error;
        if ("step" in entry && terminal.code === OUTCOME_UNKNOWN_CODE) {
          logWarning(
            this.#host,
            `the undo of step ${JSON.stringify(name)} reported an unknown outcome: ${terminal.message}`,
          );
          unknownSteps.set(id, name);
        } else failures.set(id, `${name}: ${terminal.message}`);
      }
    };
    if (this.isConcurrent) {
      const tasks = due.map(([id, entry]): UndoTask => ({
        id,
        work: workOf(entry),
        run: (inTurn) => run(id, entry, "step" in entry ? inTurn : this.#callTurn(inTurn, endedCalls)),
      }));
      await Promise.all([this.#runConcurrently(tasks, endedCalls), endedCalls]);
    } else for (const [id, entry] of due.toReversed()) await run(id, entry);
    return {
      failed: [...due.flatMap(([id]) => failures.get(id) ?? []).toReversed(), ...discarded],
      unknown: due.flatMap(([id]) => unknownSteps.get(id) ?? []),
      hasRemainingEffect: discards.length > 0 || this.withoutUndo.hasUnknownOutcome,
    };
  }

  /** A pending call without an undo is a task too, because its callee is undoing work that followed other work. */
  #runConcurrently(tasks: UndoTask[], endedCalls: Promise<unknown> | undefined): Promise<void> {
    const host = this.#host;
    for (const call of endedCalls === undefined ? [] : this.withoutUndo.pendingCalls) {
      if (call.awaits.kind !== "completion") continue;
      const completionId = call.awaits.id;
      const run = async (): Promise<void> =>
        void (await calleeResult(host, { call, completionId }, endedCalls));
      tasks.push({ id: completionId, work: call, run });
    }
    const endOf = (id: number): number | undefined => {
      const entry = this.#entries?.get(id);
      return entry && workOf(entry).position;
    };
    tasks.sort((a, b) => a.id - b.id);
    return this.order.run(tasks, endOf, () => host.peekRecorded());
  }

  /** An older engine rejects a call until `EndCalls` has completed. */
  #callTurn(inTurn: UndoTurn, endedCalls: Promise<unknown> | undefined): UndoTurn {
    const host = this.#host;
    if (host.start.takesEarlyUndos === true || endedCalls === undefined) return inTurn;
    return (issue) => inTurn(() => (host.peekRecorded() === undefined ? endedCalls.then(issue) : issue()));
  }

  #run(
    entry: Undoable,
    endedCalls: Promise<unknown> | undefined,
    inTurn: UndoTurn | undefined,
  ): Promise<"unknown" | undefined> {
    const host = this.#host;
    if (!("step" in entry)) return undoCall(host, entry, endedCalls, inTurn);
    const { step } = entry;
    const readResult = (): unknown => {
      const result = step.success ?? this.#lateResult(step);
      return result && host.values.reader(step.location)(result, step.operation);
    };
    let lastId = UNDO_IDS_FROM + step.completionId * IDS_PER_UNDO;
    return undoStep(entry, readResult, (...args) => {
      if (inTurn === undefined) return host.runUndo(step, ...args);
      return inTurn(() => {
        // Another undo may have taken an id since this undo's previous step.
        host.beginUndo(lastId++);
        return host.runUndo(step, ...args);
      });
    });
  }
}
