/** Ends an invocation after its handler: checks and records the result, or undoes the steps and records the failure. */
import { MessageType, UNDO_PREFIX, type Command, type Failure, type OutputCommand } from "@holdfast/protocol";

import type { RunOptions, StepContext, Undo } from "../context.ts";
import {
  CancelledError,
  PauseError,
  terminalErrorOf,
  UnawaitedOperationError,
  type TerminalError,
} from "../errors.ts";
import type { StandardSchema } from "../standard-schema.ts";
import { failureOf, messageOf } from "./failure.ts";
import { describeOperation, type Operation, type OperationKind } from "./operation.ts";
import type { RunStep } from "./run-step.ts";
import type { SchemaNotes } from "./schema-notes.ts";
import type { StoredValues } from "./stored-values.ts";
import { didNothing } from "./unsure-end.ts";
import { describeIssues, validate } from "./validate.ts";

export type Outcome =
  | { readonly kind: "returned"; readonly value: unknown }
  /** The invocation fails with this error. */
  | { readonly kind: "failed"; readonly error: TerminalError }
  /** The attempt fails. The invocation is retried or paused. */
  | { readonly kind: "threw"; readonly error: unknown };

/** A step that is undone when the invocation fails. */
export interface Undoable {
  readonly step: RunStep;
  readonly undo: NonNullable<RunOptions<unknown>["undo"]>;
}

/** The parts of the session that are needed here. */
export interface FinishHost {
  readonly undoables: readonly Undoable[];
  readonly values: StoredValues;
  readonly notes: Pick<SchemaNotes, "hasJudged" | "isCancelAhead" | "isCancelBehind" | "inTime">;
  peekRecorded(): Command | undefined;
  unsettledOperations(): readonly Operation[];
  /** Drops all waits: the handler has returned, so nothing continues when they end. */
  forgetWaits(): void;
  /** Resolves when all code that can run now has run. */
  whenQuiet(): Promise<void>;
  issue(command: OutputCommand): unknown;
  run(
    name: string,
    run: (step: StepContext) => unknown,
    options: RunOptions<unknown>,
    entry: undefined,
    undoes: RunStep,
  ): Promise<unknown>;
  warn(message: string): void;
  finish(outcome: Outcome): void;
  complete(): void;
  failWith(error: unknown): void;
}

export async function finishHandler(
  session: FinishHost,
  outcome: Outcome,
  output: StandardSchema | undefined,
): Promise<void> {
  try {
    // An attempt was lost between its output and its end. Schemas may answer differently now, and the output stays.
    const recorded = output !== undefined || session.notes.hasJudged ? session.peekRecorded() : undefined;
    if (recorded?.type === MessageType.Output && outcome.kind !== "threw") {
      session.issue(recorded);
      session.complete();
    } else if (outcome.kind === "returned") await succeedOrCancel(session, outcome.value, output);
    else if (outcome.kind === "failed") await failTerminally(session, outcome.error);
    else throw outcome.error;
  } catch (error) {
    session.failWith(error);
  }
}

/** The handler has no wait left at which a cancel could reach it. So if its result cannot be recorded, the cancel takes effect here. */
async function succeedOrCancel(
  session: FinishHost,
  value: unknown,
  output: StandardSchema | undefined,
): Promise<void> {
  const isCancelled = (): boolean => session.notes.isCancelAhead || session.notes.isCancelBehind;
  const next = session.peekRecorded();
  // An undo that has begun goes on, also if the result would fit now.
  const isUndoing = next?.type === MessageType.Run && next.name?.startsWith(UNDO_PREFIX) === true;
  try {
    if (!isUndoing || !isCancelled()) return await succeed(session, value, output);
  } catch (error) {
    if (!isCancelled()) throw error;
    session.warn(`cancelled, because the result cannot be recorded: ${messageOf(error)}`);
  }
  session.finish({ kind: "threw", error: new CancelledError() });
}

async function succeed(
  session: FinishHost,
  value: unknown,
  output: StandardSchema | undefined,
): Promise<void> {
  // A branch of the handler may still be running and about to await the operation.
  if (forgottenOf(session.unsettledOperations()) !== undefined) await session.whenQuiet();
  refuseForgotten(forgottenOf(session.unsettledOperations()));
  session.forgetWaits();
  const checked = output === undefined ? { value } : await checkResult(session, output, value);
  if (checked.issues !== undefined) {
    throw new PauseError(
      `the result does not fit the handler's output schema: ${describeIssues(checked.issues)}`,
    );
  }
  const bytes = session.values.encode(checked.value, "result of the handler", session.values.output());
  session.issue({ type: MessageType.Output, result: { kind: "value", value: bytes } });
  session.complete();
}

function checkResult(
  session: FinishHost,
  output: StandardSchema,
  value: unknown,
): ReturnType<typeof validate> {
  const answer = validate(output, value);
  return answer instanceof Promise ? session.notes.inTime(answer, "the result", false) : answer;
}

/**
 * Operations that must not be left unfinished without having been awaited: their outcome would be lost, and most likely an
 * `await` is missing.
 */
const MUST_BE_AWAITED: ReadonlySet<OperationKind> = new Set([
  "run",
  "sleep",
  "call",
  "promise",
  "signal",
  "attach",
]);

function forgottenOf(unsettled: readonly Operation[]): Operation | undefined {
  return unsettled.find(({ kind, promise }) => MUST_BE_AWAITED.has(kind) && !promise.awaited);
}

function refuseForgotten(forgotten: Operation | undefined): void {
  if (forgotten === undefined) return;
  const what = describeOperation(forgotten);
  const instead =
    forgotten.kind === "call"
      ? "write `await` before it, or use ctx.send if its result is not needed"
      : "write `await` before it";
  throw new UnawaitedOperationError(
    `the handler returned while ${what} was still running and had never been awaited: ${instead}.`,
  );
}

async function failTerminally(session: FinishHost, error: TerminalError): Promise<void> {
  session.forgetWaits();
  const notUndone: string[] = [];
  for (const undoable of session.undoables.toReversed()) {
    if (didNothing(undoable.step.outcome)) continue;
    const failed = await undo(session, undoable);
    if (failed !== undefined) notUndone.push(`${undoable.step.name}: ${failed.message}`);
  }
  const failure = failureOf(error);
  if (notUndone.length > 0) session.warn(`not undone, and left as it is: ${notUndone.join("; ")}`);
  session.issue({
    type: MessageType.Output,
    result: { kind: "failure", failure: withNotUndone(failure, notUndone) },
  });
  session.complete();
}

/** Undoes a step. Resolves with the error if the undo function threw a TerminalError, else with undefined. */
async function undo(
  session: FinishHost,
  { step, undo: given }: Undoable,
): Promise<TerminalError | undefined> {
  const { run: take, ...options } = typeof given === "function" ? { run: given } : given;
  const run = (execution: StepContext): unknown => {
    const { outcome } = step;
    if (didNothing(outcome)) return undefined; // The step's function ended in the meantime, and its failure was recorded.
    const result =
      outcome === undefined || outcome.kind === "failure"
        ? undefined
        : session.values.reader(step.place)(outcome);
    return (take as Undo<unknown>)(result, execution);
  };
  try {
    await session.run(UNDO_PREFIX + step.name, run, options, undefined, step);
    return undefined;
  } catch (error) {
    const outcome = terminalErrorOf(error);
    if (outcome === undefined) throw error;
    return outcome;
  }
}

/** Adds the names of the steps that could not be undone, for operators. */
function withNotUndone(failure: Failure, notUndone: readonly string[]): Failure {
  if (notUndone.length === 0) return failure;
  return {
    ...failure,
    metadata: [...(failure.metadata ?? []), ["holdfast.not-undone", notUndone.join("\n")]],
  };
}
