/**
 * Runs a replay check, which determines whether an invocation is compatible with this code. A real session replays the
 * journal in draining mode, so it never calls a step function. The session's messages go to a simulated engine, so no call,
 * send or state write takes effect.
 */
import {
  COMPATIBLE_VERDICT,
  JOURNAL_MISMATCH_CODE,
  isCommandType,
  MessageType,
  versionMarkerKey,
  encodeReplayVerdict,
  removedWaitFinding,
  type CallCommand,
  type Command,
  type EngineSessionPort,
  type EngineMessage,
  type ErrorMessage,
  type ReplayFinding,
  type OneWayCallCommand,
  type LookAheadResult,
  type SdkSessionPort,
  type SdkMessage,
  type StartMessage,
  type Verdict,
} from "@holdfast/protocol";

import { decodeWithExactIntegers } from "../context/exact-integers.ts";
import type { Environment, ValueCodec } from "../replay/environment.ts";
import { failureToError, errorString } from "../replay/error-conversion.ts";
import { type JournalMismatch } from "../replay/journal-mismatch.ts";
import { ListCache } from "../replay/list-cache.ts";
import { queueMicrotask } from "../replay/microtask-drain.ts";
import { callInputLocation } from "../replay/session-codec.ts";
import type { RunnableHandler } from "../replay/session.ts";
import { OrphanedExecutions } from "../replay/step-executions.ts";
import { schemaIssuesText, validateWithSchema, type StandardSchema } from "../standard-schema.ts";
import { LookAheadEngine } from "./look-ahead-engine.ts";
import { LookAheadRun, awaitedSignalIds } from "./look-ahead.ts";
import {
  replayFailureOfThrown,
  replayHandlerError,
  failureOfReplay,
  missingCalleeReplayFailure,
  invalidCallReplayFailure,
  type ReplayFailure,
} from "./replay-check-failures.ts";
import { ReplayCheckSession } from "./replay-check-session.ts";
import {
  toInconclusiveFinding,
  MOVED_SLEEP_FINDING,
  HANDLER_HANG_FINDING,
  isOutputOrUndoCommand,
  REPLAY_MISSING_DATA_FINDING,
  INFINITE_LOOP_FINDING,
  journalMismatchFinding,
  invalidValuesReplayFinding,
  selfDeadlockFinding,
  unconfirmedWaitFinding,
  undecodableReplayFinding,
} from "./replay-findings.ts";
import { StoredDataObserver, type StoredDataDeclarations } from "./stored-data-observer.ts";

/** How long a handler may wait for something that does not come from `ctx`, in milliseconds. */
const TIMEOUT_MS = 2_000;
/** A replay check ends if the handler issues more new commands than this without waiting. */
const NEW_COMMANDS_MAX = 100_000;

/**
 * Opens the SDK side of a session whose Start has `isTrial`. `decide` receives the whole journal once `waitForTurn` has
 * resolved.
 */
export function openReplayCheckSession(
  start: StartMessage,
  engine: EngineSessionPort,
  decide: (journal: readonly EngineMessage[]) => Promise<Verdict>,
  waitForTick?: () => Promise<void>,
): SdkSessionPort {
  const journal: EngineMessage[] = [];
  let isAborted = false;
  const respond = async (): Promise<void> => {
    if (waitForTick !== undefined) await waitForTick();
    const verdict = isAborted ? undefined : await decide(journal);
    if (verdict !== undefined && !isAborted) engine.receive(encodeReplayVerdict(verdict));
  };
  return {
    receive(message): void {
      if (isAborted || journal.length === start.knownEntries || journal.push(message) < start.knownEntries)
        return;
      void respond();
    },
    abort(): void {
      isAborted = true;
    },
  };
}

export interface ReplayCheckSetup {
  readonly start: StartMessage;
  readonly program: RunnableHandler & StoredDataDeclarations & { readonly input: StandardSchema | undefined };
  readonly environment: Environment;
  /** The handlers of each service that the code serves. */
  readonly services: ReadonlyMap<string, ReadonlyMap<string, ReplayCheckSetup["program"]>>;
}

export async function computeReplayVerdict(
  check: ReplayCheckSetup,
  journal: readonly EngineMessage[],
): Promise<Verdict> {
  const replay = new Replay(check, journal);
  const verdict = await replay.verdict;
  if (replay.decodeError !== undefined) return undecodableReplayFinding(verdict, replay.decodeError);
  return replay.since.size === 0 ? verdict : { ...verdict, since: [...replay.since] };
}

class Replay implements EngineSessionPort {
  readonly verdict: Promise<Verdict>;
  readonly since: Map<string, boolean> = new Map();
  decodeError: unknown = undefined;
  readonly #check: ReplayCheckSetup;
  readonly #engine: LookAheadEngine;
  readonly #session: ReplayCheckSession;
  readonly #lookAhead: LookAheadRun;
  readonly #storedData: StoredDataObserver;
  readonly #stopTimer: () => void;
  #resolve!: (verdict: Verdict) => void;
  #mismatch: JournalMismatch | undefined = undefined;
  #newCommands = 0;
  #deadlock: LookAheadResult["doubt"] = undefined;
  /** The first failure of the handler. `isEarly` is true if the journal still had commands to replay at that point. */
  #failed: (ReplayFailure & { readonly isEarly: boolean }) | undefined = undefined;

  constructor(check: ReplayCheckSetup, journal: readonly EngineMessage[]) {
    const { start, program, environment } = check;
    this.verdict = new Promise((resolve) => {
      this.#resolve = resolve;
    });
    this.#check = check;
    this.#storedData = new StoredDataObserver(start, program);
    this.#engine = new LookAheadEngine(start.lookAhead, journal, environment.now);
    const { trialTimers: timers, elapsed, codec } = environment;
    // Real attempts of the same invocation may be in flight in this process, so the replay check shares no state with them.
    const isolated: Environment = {
      ...environment,
      now: () => this.#engine.now,
      timers,
      process: { startedAt: elapsed() },
      left: new OrphanedExecutions(),
      listCache: new ListCache(),
      codec: this.#watchCodec(codec),
      log: () => {},
      callSites: false,
      acknowledges: false,
      onMismatch: (mismatch) => (this.#mismatch ??= mismatch),
      wake: () => this.#failed === undefined && this.#lookAhead.wake(),
    };
    this.#stopTimer = timers.set(TIMEOUT_MS, () => this.#cutOff(HANDLER_HANG_FINDING));
    this.#session = new ReplayCheckSession(
      { ...start, stepDelays: [] },
      this,
      isolated,
      this.#observeProgram(program),
    );
    this.#lookAhead = new LookAheadRun(this.#session, this.#engine, journal);
    this.#session.sinceAnswers = this.since;
    if (start.lookAhead !== undefined) this.#session.notes.rejected = [];
    this.#session.receive({ type: MessageType.SuspendRequest, drains: true });
    for (const message of journal) this.#session.receive(message);
  }

  /**
   * Wraps the program to observe the errors that the handler throws. The session's messages do not show them directly,
   * because the session converts a TerminalError into undo steps and an output.
   */
  #observeProgram(program: RunnableHandler): RunnableHandler {
    const threw = (error: unknown): never => {
      if (this.#mismatch === undefined) this.#fail(replayHandlerError(error, this.#session.hasCalledHandler));
      throw error;
    };
    return {
      ...program,
      invoke(session, input): unknown {
        try {
          const result = Promise.resolve(program.invoke(session, input));
          // Return the original promise, so that the session's microtasks run in the same order as in a real attempt.
          result.catch(threw).catch(() => {});
          return result;
        } catch (error) {
          return threw(error);
        }
      },
    };
  }

  #fail(failed: ReplayFailure): void {
    this.#failed ??= { ...failed, isEarly: this.#session.peekRecorded() !== undefined };
  }

  #watchCodec(codec: ValueCodec): ValueCodec {
    return {
      ...codec,
      decode: (bytes, place) => {
        try {
          const value = codec.decode(bytes, place);
          // Without its codec, an encrypted value decodes as an array.
          if (Array.isArray(value) && value[0] === "$encrypted")
            this.decodeError ??= "the value is encrypted";
          else if (this.#check.environment.isRedacted?.(bytes) !== true)
            this.#storedData.inspect(place, () => codec.decode(bytes, place));
          return value;
        } catch (error) {
          this.decodeError ??= error;
          throw error;
        }
      },
    };
  }

  receive(message: SdkMessage): void {
    if (message.type === MessageType.End) this.#end(this.#conclusion(true));
    else if (message.type === MessageType.Suspension) this.#end(this.#conclusion(false));
    else if (message.type === MessageType.Error) this.#end(this.#errorVerdict(message));
    else if (isCommandType(message.type)) this.#accept(message as Command);
  }

  #accept(command: Command): void {
    if ((this.#newCommands += 1) > NEW_COMMANDS_MAX) {
      this.#cutOff(INFINITE_LOOP_FINDING);
      // Only an exception can break out of a loop that has no `await`.
      throw new Error("the replay check has ended");
    }
    if (command.type === MessageType.Output && command.result.kind === "failure")
      this.#fail(replayFailureOfThrown(failureToError(command.result.failure)));
    this.#checkCallee(command);
    if ("parameter" in command) this.#checkInput(command);
    if (command.type === MessageType.Call) this.#checkLock(command);
    this.#storedData.accept(command);
    this.#lookAhead.accept(command);
  }

  #checkCallee(command: Command): void {
    const { start, services } = this.#check;
    if (
      start.lookAhead !== undefined &&
      "handler" in command &&
      services.get(command.service)?.has(command.handler) === false
    )
      this.#fail(missingCalleeReplayFailure(command));
  }

  #checkLock(call: CallCommand): void {
    const { start, program, services } = this.#check;
    const isOwnKey = call.service === start.service && call.key === start.key;
    const bothLock = program.isExclusive && services.get(call.service)?.get(call.handler)?.isExclusive;
    if (start.lookAhead !== undefined && isOwnKey && bothLock === true)
      this.#deadlock ??= selfDeadlockFinding(call);
  }

  /**
   * Validates the input of a new call against the callee's schema. Recorded calls are not checked, because their callees are
   * separate invocations that get their own verdicts.
   */
  #checkInput(command: CallCommand | OneWayCallCommand): void {
    const { start, environment, services } = this.#check;
    const { input: schema, exactIntegers } = services.get(command.service)?.get(command.handler) ?? {};
    if (start.lookAhead === undefined || schema === undefined) return;
    try {
      const input = decodeWithExactIntegers(exactIntegers, () =>
        environment.codec.decode(command.parameter, callInputLocation(command, command)),
      );
      const result = validateWithSchema(schema, input);
      // An asynchronous schema may depend on external systems, so the replay check does not wait for it.
      if (result instanceof Promise) result.catch(() => {});
      else if (result.issues !== undefined)
        this.#fail(invalidCallReplayFailure(command, schemaIssuesText(result.issues)));
    } catch (error) {
      this.#fail(invalidCallReplayFailure(command, errorString(error)));
    }
  }

  /** Called when the session abandons the attempt because a step would have to run. */
  closed(): void {
    this.#end(this.#conclusion(false));
  }

  #errorVerdict(message: ErrorMessage): Verdict {
    const mismatch = this.#mismatch;
    if (message.code === JOURNAL_MISMATCH_CODE && mismatch !== undefined) {
      // If the handler has thrown, the mismatched command is only a consequence of that error.
      if (this.#failed?.isEarly === true && !isOutputOrUndoCommand(mismatch.recorded))
        return this.#failed.certain;
      const renamed = "waitsFor" in mismatch.now ? this.#renamedSignal() : undefined;
      const isNameUsed = (name: string): boolean =>
        this.#session.notes.get(versionMarkerKey(name)) !== undefined;
      return renamed ?? journalMismatchFinding(mismatch, isNameUsed);
    }
    const failed = failureOfReplay(message, this.#session.failure?.error, this.#session.notes.mismatch);
    if (mismatch !== undefined || this.#session.peekRecorded() !== undefined) return failed.certain;
    this.#failed = { ...failed, isEarly: false };
    return this.#conclusion(false);
  }

  /**
   * Returns a finding if the new code appears to have renamed a signal. Such a replay keeps waiting for the new name, and
   * never reaches the commands that followed the original signal.
   */
  #renamedSignal(): ReplayFinding | undefined {
    const forecast = this.#lookAhead.result(false, undefined);
    const untaken = forecast.untaken.filter(([wait]) => !forecast.ahead.includes(wait));
    if (untaken.length === 0 || forecast.waits.length === 0) return undefined;
    return removedWaitFinding({ ...forecast, untaken }, { current: [], waits: [], untaken: [] });
  }

  /** Returns the verdict for code that matched the journal. The verdict is final if there is no baseline to compare with. */
  #conclusion(hasEnded: boolean): Verdict {
    for (const command of this.#engine.recordedOpen.values()) this.#checkCallee(command);
    const session = this.#session;
    const { awaitedBefore, lookAhead } = session.start;
    // Ignore an error that was thrown during the replay if the journal still matched afterward. Earlier code must have
    // thrown an error there too, because it started the same undo steps.
    const failed = this.#failed?.isEarly === true ? undefined : this.#failed;
    // The old code replayed the same journal and suspended without throwing, so the error is certainly caused by the new
    // code.
    if (failed?.isThrown === true && awaitedBefore !== undefined && this.#lookAhead.timers === 0)
      return failed.certain;
    if (failed === undefined && this.#engine.lacksData) return REPLAY_MISSING_DATA_FINDING;
    const forecast = this.#lookAhead.result(hasEnded, failed?.thrown);
    if (awaitedBefore !== undefined) {
      const waits = awaitedSignalIds(awaitedBefore);
      const finding = removedWaitFinding(forecast, { current: waits, waits, untaken: forecast.untaken });
      if (finding !== undefined && failed?.alone.kind !== "stops") return finding;
    }
    if (failed === undefined && this.#lookAhead.hasDisplacedSleep(hasEnded)) return MOVED_SLEEP_FINDING;
    let problem: ReplayFinding | undefined = failed?.alone;
    const isCancelled = session.lifecycle.isCancelled;
    const { rejected = [] } = session.notes;
    if (rejected.length > 0 && !isCancelled && problem?.kind !== "stops")
      problem = invalidValuesReplayFinding(rejected);
    // A cancelled invocation terminates regardless of what its code throws.
    if (failed?.isThrown === true && isCancelled) problem = undefined;
    else if (lookAhead !== undefined)
      problem ??= unconfirmedWaitFinding(forecast, awaitedBefore && awaitedSignalIds(awaitedBefore));
    const doubt =
      (session.callPositions.doubt && toInconclusiveFinding(session.callPositions.doubt)) ?? this.#deadlock;
    return {
      ...(problem ?? doubt ?? COMPATIBLE_VERDICT),
      outlook: { ...forecast, ...this.#storedData.result(), ...(doubt && { doubt }) },
    };
  }

  #cutOff(verdict: Verdict): void {
    this.#end(verdict);
    queueMicrotask(() => this.#session.abort("the replay check has ended"));
  }

  #end(verdict: Verdict): void {
    this.#stopTimer();
    this.#resolve(verdict);
  }
}
