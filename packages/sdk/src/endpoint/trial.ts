/**
 * Judges whether a journal goes on with the present code. The real session replays it, as an attempt that drains from its first
 * moment: such an attempt calls no function of a step. What it sends goes nowhere, so there is no call, send or write either.
 */
import {
  GOES_ON,
  JOURNAL_MISMATCH,
  isCommandType,
  MessageType,
  sinceSubject,
  verdictMessage,
  type EngineEnd,
  type EngineMessage,
  type SdkEnd,
  type SdkMessage,
  type StartMessage,
  type Verdict,
} from "@holdfast/protocol";

import type { Environment, ValueCodec } from "../replay/environment.ts";
import { LeftExecutions } from "../replay/executions.ts";
import { type Mismatch } from "../replay/mismatch.ts";
import { Session, type Program } from "../replay/session.ts";
import { queueMicrotask } from "../replay/turns.ts";
import {
  failureObjection,
  HANGS,
  LOOPS,
  mismatchObjection,
  otherWait,
  unreadable,
  UNVERIFIED_VALUES,
} from "./objections.ts";

/** How long a handler may wait for something of its own, ms. */
const PATIENCE_MS = 2_000;
/** A handler that issues more new commands than this without a wait counts as endless. */
const NEW_COMMANDS_MAX = 100_000;

/** The SDK's end of a session whose Start has `isTrial`. `decide` gets the whole journal. */
export function openTrial(
  start: StartMessage,
  engine: EngineEnd,
  decide: (journal: readonly EngineMessage[]) => Promise<Verdict>,
): SdkEnd {
  const journal: EngineMessage[] = [];
  let isAborted = false;
  return {
    receive(message): void {
      if (isAborted || journal.length === start.knownEntries || journal.push(message) < start.knownEntries)
        return;
      void decide(journal).then((verdict) => isAborted || engine.receive(verdictMessage(verdict)));
    },
    abort(): void {
      isAborted = true;
    },
  };
}

export interface Trial {
  readonly start: StartMessage;
  /** `source` returns the text of the handler's function. */
  readonly program: Program & { readonly source: () => string };
  readonly environment: Environment;
}

export async function verdictOf(trial: Trial, journal: readonly EngineMessage[]): Promise<Verdict> {
  const replay = new Replay(trial, journal);
  const verdict = await replay.verdict;
  if (replay.decodeError !== undefined) return unreadable(verdict, replay.decodeError);
  return replay.since.size === 0 ? verdict : { ...verdict, since: [...replay.since] };
}

class Replay implements EngineEnd {
  readonly verdict: Promise<Verdict>;
  readonly since: Map<string, boolean> = new Map();
  decodeError: unknown = undefined;
  readonly #session: Session;
  readonly #program: Trial["program"];
  readonly #stopTimer: () => void;
  #resolve!: (verdict: Verdict) => void;
  #mismatch: Mismatch | undefined = undefined;
  #newCommands = 0;

  constructor({ start, program, environment }: Trial, journal: readonly EngineMessage[]) {
    this.verdict = new Promise((resolve) => {
      this.#resolve = resolve;
    });
    this.#program = program;
    const { trialTimers: timers, elapsed, codec } = environment;
    // Real attempts of the same invocation may be under way in this process, so the trial shares no state with them.
    const apart: Environment = {
      ...environment,
      timers,
      process: { startedAt: elapsed() },
      left: new LeftExecutions(),
      codec: this.#watched(codec),
      log: () => {},
      callSites: false,
      acknowledges: false,
      onMismatch: (mismatch) => (this.#mismatch ??= mismatch),
    };
    this.#stopTimer = timers.set(PATIENCE_MS, () => this.#cutOff(HANGS));
    this.#session = new Session({ ...start, stepDelays: [] }, this, apart, program);
    this.#session.sinceAnswers = this.since;
    this.#session.receive({ type: MessageType.SuspendRequest, drains: true });
    for (const message of journal) this.#session.receive(message);
  }

  #watched(codec: ValueCodec): ValueCodec {
    return {
      ...codec,
      decode: (bytes, place) => {
        try {
          const value = codec.decode(bytes, place);
          // Without its codec, such a value reads as a list.
          if (Array.isArray(value) && value[0] === "$encrypted") this.decodeError ??= "it is encrypted";
          return value;
        } catch (error) {
          this.decodeError ??= error;
          throw error;
        }
      },
    };
  }

  receive(message: SdkMessage): void {
    if (message.type === MessageType.End) this.#end(GOES_ON);
    else if (message.type === MessageType.Suspension) {
      const before = this.#newCommands === 0 ? this.#session.start.awaitedBefore : undefined;
      this.#end((before && otherWait(before, message)) ?? GOES_ON);
    } else if (message.type === MessageType.Error) {
      const mismatch = message.code === JOURNAL_MISMATCH ? this.#mismatch : undefined;
      this.#end(
        mismatch === undefined
          ? failureObjection(message, this.#session.isReplaying)
          : mismatchObjection(mismatch, {
              source: this.#program.source(),
              hasMet: (name) => this.#session.notes.get(sinceSubject(name)) !== undefined,
            }),
      );
    } else if (isCommandType(message.type) && (this.#newCommands += 1) > NEW_COMMANDS_MAX) {
      this.#cutOff(LOOPS);
      // Only an exception leaves a loop without `await`.
      throw new Error("the trial is over");
    }
  }

  /** The session gives the attempt back, because a step is due. */
  closed(): void {
    this.#end(GOES_ON);
  }

  #cutOff(verdict: Verdict): void {
    this.#end(verdict);
    queueMicrotask(() => this.#session.abort("the trial is over"));
  }

  #end(verdict: Verdict): void {
    this.#stopTimer();
    const isUnverified = verdict.kind === "goes-on" && this.#session.positions.hasUnverified;
    this.#resolve(isUnverified ? UNVERIFIED_VALUES : verdict);
  }
}
