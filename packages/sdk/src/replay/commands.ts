/**
 * The commands of an attempt, in order. Those that earlier attempts recorded come first, and each is compared with what the code
 * issues now.
 */
import {
  commandDifference,
  MessageType,
  type Command,
  type CommandDifference,
  type ErrorMessage,
  type Header,
  type InputCommand,
  type StartMessage,
} from "@holdfast/protocol";

import type { Environment } from "./environment.ts";
import { hash32 } from "./hash.ts";
import { isSameStep, mismatchError, type Mismatch } from "./mismatch.ts";
import type { Positions } from "./positions.ts";

export type IssuedCommand = Exclude<Command, InputCommand>;

export class Commands {
  /** Number of cancellations that have been delivered. */
  cancels = 0;
  /** `OperationTable.waitsWithoutCommand` at the last of those deliveries. */
  waitsBeforeCancel = 0;
  /** The first command was recorded by an SDK that does not set `cancelsBefore`. */
  beganOnOlderSdk = false;
  readonly #start: StartMessage;
  readonly #environment: Environment;
  readonly #callSites: CallSites;
  readonly #positions: Positions;
  /** Commands of earlier attempts. Those that the code has issued again are cleared, to free their memory. */
  readonly #recorded: Array<Command | undefined> = [];
  #next = 0;
  /** Position of the last command issued; the input is 0. */
  #index = 0;
  /** The last notification since the last command: its completion id, 0 for a signal, undefined if there was none. */
  #delivered: number | undefined = 0;

  constructor(start: StartMessage, environment: Environment, callSites: CallSites, positions: Positions) {
    this.#start = start;
    this.#environment = environment;
    this.#callSites = callSites;
    this.#positions = positions;
  }

  /** Adds a recorded command of the journal. */
  load(command: Command): void {
    if (this.#recorded.length === 0) this.beganOnOlderSdk = command.cancelsBefore === undefined;
    this.#recorded.push(command);
  }

  /** Number of recorded commands that the code has not issued again. */
  get remaining(): number {
    return this.#recorded.length - this.#next;
  }

  /** Number of recorded commands. */
  get recorded(): number {
    return this.#recorded.length;
  }

  /** Number of recorded commands that the code has issued again, or that were skipped. */
  get replayed(): number {
    return this.#next;
  }

  /** The recorded commands that the code has not issued again, up to the first one for which `isEnd` is true. */
  unreached(isEnd: (command: Command) => boolean): Command[] {
    const commands: Command[] = [];
    for (let at = this.#next; ; at++) {
      const command = this.#recorded[at];
      if (command === undefined || isEnd(command)) return commands;
      commands.push(command);
    }
  }

  /** Passes over recorded commands that the code will not issue again. */
  skip(count: number): void {
    this.#recorded.fill(undefined, this.#next, this.#next + count);
    this.#next += count;
    this.#index += count;
  }

  /** Position of the next command. */
  get nextIndex(): number {
    return this.#index + 1;
  }

  /** Call before the handler gets a notification. A restart has to know which results each command may depend on. */
  delivers(completionId = 0): void {
    this.#delivered = completionId;
  }

  /** The next recorded command. */
  peek(): Command | undefined {
    return this.#recorded[this.#next];
  }

  /** Counts a new command, and adds the fields that replays, restarts and operators read. */
  add(command: IssuedCommand, entry: Entry | undefined): void {
    const delivered = this.#delivered;
    this.#delivered = undefined;
    this.#index += 1;
    if (delivered === undefined) (command as { isAlongside?: true }).isAlongside = true;
    else if (delivered > 0) (command as { afterResult?: number }).afterResult = delivered;
    if (delivered === 0 || this.cancels > 0)
      (command as { cancelsBefore?: number }).cancelsBefore = this.cancels;
    if (this.waitsBeforeCancel > 0)
      (command as { waitsBeforeCancel?: number }).waitsBeforeCancel = this.waitsBeforeCancel;
    if (this.#environment.callSites && entry !== undefined) addCallSite(command, this.#callSites, entry);
    // The commands that the SDK issues by itself, such as undo steps, can follow a failure that a replay does not repeat.
    const positions = entry === undefined ? undefined : this.#positions.record();
    if (positions !== undefined) (command as { positions?: readonly Header[] }).positions = positions;
    const hash = inputHash(command);
    if (hash !== undefined) (command as { inputHash?: number }).inputHash = hash;
  }

  /** Takes `recorded`, the next recorded command. If the code issued another one, leaves it and returns the mismatch. */
  match(recorded: Command, command: IssuedCommand, entry: Entry | undefined): ErrorMessage | undefined {
    this.#delivered = undefined;
    const difference = replayDifference(recorded, command, this.#environment.codec.isRandomized === true);
    // A shifted value explains other arguments too, so it is reported first.
    const isComparable = entry !== undefined && (difference === undefined || isSameStep(recorded, command));
    const shift = isComparable ? this.#positions.compare(recorded, command, this.beganOnOlderSdk) : undefined;
    if (difference !== undefined || shift !== undefined)
      return this.mismatch(
        recorded,
        { command, difference, shift },
        entry === undefined ? undefined : callSite(entry),
      );
    this.#recorded[this.#next] = undefined;
    this.#next += 1;
    this.#index += 1;
    return undefined;
  }

  mismatch(recorded: Command, now: Mismatch["now"], place?: string): ErrorMessage {
    const from = "command" in now ? this.#next + 1 : this.#next;
    const later = this.#recorded.slice(from).filter((command) => command !== undefined);
    const mismatch = {
      start: this.#start,
      commandIndex: this.nextIndex,
      recorded,
      later,
      now,
      callSite: place,
    };
    this.#environment.onMismatch?.(mismatch);
    return mismatchError(mismatch);
  }
}

// -- comparing a command with the recorded one -------------------------------------------------------------------------

/** The first difference between the command that the code issues and the recorded one, if it matters for a replay. */
function replayDifference(
  recorded: Command,
  now: Command,
  payloadsVary: boolean,
): CommandDifference | undefined {
  if (recorded.type !== now.type) return commandDifference(recorded, now);
  // The stack of a failure is only informative, and differs on a replay.
  if (recorded.type === MessageType.Output && now.type === MessageType.Output)
    return outputDifference(recorded, now, payloadsVary);
  return commandDifference(recorded, payloadsVary ? withPayloadOf(recorded, now) : now);
}

type Output = Extract<Command, { readonly type: typeof MessageType.Output }>;

function outputDifference(
  recorded: Output,
  now: Output,
  payloadsVary: boolean,
): CommandDifference | undefined {
  const { result } = recorded;
  if (result.kind === "failure" && now.result.kind === "failure") {
    const { metadata: _, ...failure } = now.result.failure;
    const bare = { ...now, result: { kind: "failure", failure } } as const;
    return commandDifference(
      {
        ...recorded,
        result: { kind: "failure", failure: { code: result.failure.code, message: result.failure.message } },
      },
      bare,
    );
  }
  return commandDifference(recorded, payloadsVary ? { ...now, result } : now);
}

/** Replaces the payload by the recorded one, for codecs whose bytes differ each time. */
function withPayloadOf(recorded: Command, now: Command): Command {
  if (recorded.type === MessageType.SetState && now.type === MessageType.SetState)
    return { ...now, value: recorded.value };
  if (recorded.type === MessageType.Call && now.type === MessageType.Call) {
    return { ...now, parameter: recorded.parameter };
  }
  if (recorded.type === MessageType.OneWayCall && now.type === MessageType.OneWayCall) {
    return { ...now, parameter: recorded.parameter };
  }
  if (
    "result" in recorded &&
    "result" in now &&
    recorded.result.kind === "value" &&
    now.result.kind === "value"
  ) {
    return { ...now, result: recorded.result } as Command;
  }
  return now;
}

// -- the line of user code that issues a command -----------------------------------------------------------------------

/**
 * Call sites of one handler, by kind and name of the command. Reading a stack costs far more than recording a command, so it is
 * read once for each combination.
 */
export class CallSites {
  readonly #byKind = new Map<number, Map<string, string>>();

  /**
   * Place that called `entry`, e.g. "deploy.ts:14:9", from the first time that this kind and name were seen.
   *
   * @param entry The SDK's function that the user called. The stack is read from its caller on.
   */
  of(kind: number, name: string, entry: Entry): string {
    let byName = this.#byKind.get(kind);
    if (byName === undefined) this.#byKind.set(kind, (byName = new Map<string, string>()));
    let place = byName.get(name);
    if (place === undefined) {
      // Bounded, because names can be made from data ("step 4711").
      if (byName.size >= NAMES_MAX) byName.clear();
      byName.set(name, (place = callSite(entry) ?? ""));
    }
    return place;
  }
}

const NAMES_MAX = 1_000;

export type Entry = (...args: never[]) => unknown;

interface StackCapturer {
  stackTraceLimit?: number;
  captureStackTrace?: (holder: { stack?: string }, entry: Entry) => void;
}

/** Place that called `entry`. Undefined if the runtime cannot tell. */
function callSite(entry: Entry): string | undefined {
  const capturer = Error as unknown as StackCapturer;
  if (capturer.captureStackTrace === undefined) return undefined;
  const limit = capturer.stackTraceLimit;
  const holder: { stack?: string } = {};
  capturer.stackTraceLimit = 1;
  capturer.captureStackTrace(holder, entry);
  const { stack } = holder;
  if (limit !== undefined) capturer.stackTraceLimit = limit;
  return stack === undefined ? undefined : placeIn(stack);
}

/** "at deploy (file:///srv/app/src/deploy.ts:14:9)" → "deploy.ts:14:9". */
function placeIn(stack: string): string | undefined {
  return /([^/\\()\s]+:\d+:\d+)\)?\s*$/.exec(stack)?.[1];
}

function addCallSite(command: Command, callSites: CallSites, entry: Entry): void {
  const name = siteName(command);
  const place = name === undefined ? callSite(entry) : callSites.of(command.type, name, entry);
  if (place !== undefined && place !== "") (command as { callSite?: string }).callSite = place;
}

/** Name that distinguishes a command from others of its kind in the same handler; `undefined` if it has none. */
function siteName(command: Command): string | undefined {
  if (command.name !== undefined) return command.name;
  if ("handler" in command) return `${command.service}/${command.handler}`;
  return "key" in command ? command.key : undefined;
}

// -- the hash of a command's input -------------------------------------------------------------------------------------

/**
 * Hash of the value that the user passed to a command; `undefined` for commands without one. It is shown to operators, and checks
 * use it to tell whether running invocations would survive a new version of their code. The engine decides nothing by it.
 */
export function inputHash(command: Command): number | undefined {
  switch (command.type) {
    case MessageType.Call:
    case MessageType.OneWayCall:
      return hash32(command.parameter);
    case MessageType.SetState:
      return hash32(command.value);
    case MessageType.CompletePromise:
    case MessageType.CompleteAwakeable:
    case MessageType.SendSignal:
      return command.result.kind === "value" ? hash32(command.result.value) : undefined;
    default:
      return undefined;
  }
}
