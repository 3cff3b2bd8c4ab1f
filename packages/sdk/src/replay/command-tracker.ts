/**
 * Tracks the commands of an attempt, in order. Commands recorded by earlier attempts come first, and each one is compared
 * with the command that the code issues now.
 */
import {
  type Command,
  commandDifference,
  type CommandDifference,
  type CommandMeta,
  type ErrorMessage,
  hash32,
  type InputCommand,
  MessageType,
  type StartMessage,
  type StepRole,
} from "@holdfast/protocol";

import type { CallPositions } from "./call-positions.ts";
import type { Environment, ValuePlace } from "./environment.ts";
import { InheritedCommandMatcher } from "./inherited-commands.ts";
import type { InvocationRules } from "./invocation-rules.ts";
import { isSameCommand, journalMismatchError, type JournalMismatch } from "./journal-mismatch.ts";

export type IssuedCommand = Exclude<Command, InputCommand>;

/** Returns the command that records the start of a step. `undoes` is the completion id of the step that it reverses. */
export function newRunCommand(
  completionId: number,
  name: string,
  role: StepRole,
  hasUndo: boolean,
  undoes?: number,
): IssuedCommand {
  if (hasUndo) return { type: MessageType.Run, completionId, name, role };
  return undoes === undefined
    ? { type: MessageType.Run, completionId, name, role, hasNoUndo: true }
    : { type: MessageType.Run, completionId, name, role, hasNoUndo: true, undoes };
}

export class CommandTracker {
  readonly rules: InvocationRules;
  /** The number of cancellations that have been delivered. */
  cancels = 0;
  /** The value of `DurableOperationTable.waitsWithoutCommand` when the last cancellation was delivered. */
  waitsBeforeCancel = 0;
  /** The number of calls in the journal, less the results that have arrived for them. */
  pendingCalls = 0;
  readonly kept: InheritedCommandMatcher | undefined;
  readonly #start: StartMessage;
  readonly #environment: Environment;
  readonly #callSites: CallSites;
  readonly #callPositions: CallPositions;
  /** The commands of earlier attempts. Each is cleared once the code has reissued it, to free memory. */
  readonly #recorded: Array<Command | undefined> = [];
  #next = 0;
  /** The position of the last command issued. The input is at position 0. */
  #index = 0;
  /** The most recent notification since the last command: its completion id, 0 for a signal, or undefined if there was none. */
  #delivered: number | undefined = 0;

  constructor(
    start: StartMessage,
    environment: Environment,
    rules: InvocationRules,
    callSites: CallSites,
    callPositions: CallPositions,
  ) {
    this.rules = rules;
    this.kept = start.kept && new InheritedCommandMatcher(start.kept);
    this.#start = start;
    this.#environment = environment;
    this.#callSites = callSites;
    this.#callPositions = callPositions;
  }

  load(command: Command): void {
    if (this.#recorded.length === 0) this.rules.load(command);
    if (command.type === MessageType.Call) this.pendingCalls += 1;
    this.kept?.count(command);
    this.#recorded.push(command);
  }

  /** See `InheritedCommandMatcher.rejectRenamed`. After a cancellation, the handler may take any path. */
  rejectRenamed(command: Command, failures: number): Error | undefined {
    return this.kept !== undefined && this.remaining === 0 && this.cancels === 0
      ? this.kept.rejectRenamed(command, failures)
      : undefined;
  }

  /** See `InheritedCommandMatcher.reusePayload`. */
  reusePayload(
    command: Command,
    values: { keyed(kind: "list", name: string): ValuePlace },
  ): Error | undefined {
    const { codec } = this.#environment;
    if (this.kept === undefined || codec.isRandomized !== true) return undefined;
    return this.kept.reusePayload(command, codec, (name) => values.keyed("list", name));
  }

  /** The number of recorded commands that the code has not reissued. */
  get remaining(): number {
    return this.#recorded.length - this.#next;
  }

  get recorded(): number {
    return this.#recorded.length;
  }

  /** The number of recorded commands that have been reissued or skipped. */
  get replayed(): number {
    return this.#next;
  }

  /** Returns the recorded commands that the code has not reissued, up to the first one for which `isEnd` is true. */
  unreached(isEnd: (command: Command) => boolean): Command[] {
    const commands: Command[] = [];
    for (let at = this.#next; ; at++) {
      const command = this.#recorded[at];
      if (command === undefined || isEnd(command)) return commands;
      commands.push(command);
    }
  }

  /** Skips recorded commands that the code will not reissue. */
  skip(count: number): void {
    this.#recorded.fill(undefined, this.#next, this.#next + count);
    this.#next += count;
    this.#index += count;
  }

  get nextIndex(): number {
    return this.#index + 1;
  }

  /** Call before the handler receives a notification. A restart needs to know which results each command may depend on. */
  delivers(completionId = 0): void {
    this.#delivered = completionId;
  }

  peek(): Command | undefined {
    return this.#recorded[this.#next];
  }

  /** Counts a new command, and adds the fields that replays, restarts and operators read. */
  add(command: IssuedCommand, entry: StackCutoffFn | undefined): void {
    const meta: { -readonly [Field in keyof CommandMeta]: CommandMeta[Field] } = command;
    const delivered = this.#delivered;
    this.#delivered = undefined;
    this.#index += 1;
    if (command.type === MessageType.Call) this.pendingCalls += 1;
    if (this.kept?.count(command) === true) meta.isKept = true;
    const { cancellation } = this.rules;
    if (cancellation !== undefined && (this.#index === 1 || command.type === MessageType.Call))
      meta.cancellation = cancellation;
    if (delivered === undefined) meta.isAlongside = true;
    else if (delivered > 0) meta.afterResult = delivered;
    if (delivered === 0 || this.cancels > 0 || command.type === MessageType.Call)
      meta.cancelsBefore = this.cancels;
    if (this.waitsBeforeCancel > 0) meta.waitsBeforeCancel = this.waitsBeforeCancel;
    if (this.#environment.callSites && entry !== undefined) addCallSite(command, this.#callSites, entry);
    // Do not record positions for commands that the SDK issues itself, such as undo steps. They can follow a failure that a
    // replay does not reproduce.
    let reached = entry === undefined ? undefined : this.#callPositions.record();
    if (meta.positions !== undefined) reached = [...(reached ?? []), ...meta.positions];
    const positions = this.#index === 1 ? this.rules.record(reached) : reached;
    if (positions !== undefined) meta.positions = positions;
    const hash = commandInputHash(command);
    if (hash !== undefined) meta.inputHash = hash;
  }

  /**
   * Consumes `recorded`, the next recorded command. If the code issued a different command, leaves it in place and returns
   * the mismatch.
   */
  match(
    recorded: Command,
    command: IssuedCommand,
    entry: StackCutoffFn | undefined,
  ): ErrorMessage | undefined {
    this.#delivered = undefined;
    const difference = replayDifference(recorded, command, this.#environment.codec.isRandomized === true);
    // Report a position shift first, because it would also explain different arguments.
    const isComparable =
      entry !== undefined && (difference === undefined || isSameCommand(recorded, command));
    const shift = isComparable
      ? this.#callPositions.compare(recorded, command, this.rules.beganOnOlderSdk)
      : undefined;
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

  mismatch(recorded: Command, now: JournalMismatch["now"], location?: string): ErrorMessage {
    const from = "command" in now ? this.#next + 1 : this.#next;
    const later = this.#recorded.slice(from).filter((command) => command !== undefined);
    const mismatch = {
      start: this.#start,
      commandIndex: this.nextIndex,
      recorded,
      later,
      now,
      callSite: location,
    };
    this.#environment.onMismatch?.(mismatch);
    return journalMismatchError(mismatch);
  }
}

// -- comparing a command with the recorded one -------------------------------------------------------------------------

/** Returns the first difference between the issued command and the recorded one that matters for a replay. */
function replayDifference(
  recorded: Command,
  now: Command,
  payloadsVary: boolean,
): CommandDifference | undefined {
  if (recorded.type !== now.type) return commandDifference(recorded, now);
  // The stack trace of a failure is only informational, and it differs on replay.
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

/** Replaces the payload with the recorded one, for codecs that produce different bytes each time. */
function withPayloadOf(recorded: Command, now: Command): Command {
  if (recorded.type === MessageType.SetState && now.type === MessageType.SetState)
    return { ...now, value: recorded.value };
  if (recorded.type === MessageType.EmitEvent && now.type === MessageType.EmitEvent)
    return { ...now, value: recorded.value };
  if ("items" in recorded && "items" in now && recorded.items.length === now.items.length)
    return { ...now, items: recorded.items };
  if ("parameter" in recorded && "parameter" in now) return { ...now, parameter: recorded.parameter };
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

// -- call sites --------------------------------------------------------------------------------------------------------

/**
 * Caches the call sites of one handler, by command kind and name. Reading a stack costs far more than recording a command,
 * so the stack is read once per combination.
 */
export class CallSites {
  readonly #byKind = new Map<number, Map<string, string>>();

  /**
   * Returns the location that called `entry`, e.g. "deploy.ts:14:9", as of the first time this kind and name were seen.
   *
   * @param entry The SDK function that the user called. The stack is read starting at its caller.
   */
  of(kind: number, name: string, entry: StackCutoffFn): string {
    let byName = this.#byKind.get(kind);
    if (byName === undefined) this.#byKind.set(kind, (byName = new Map<string, string>()));
    let location = byName.get(name);
    if (location === undefined) {
      // The cache is bounded, because names can be built from data ("step 4711").
      if (byName.size >= NAMES_MAX) byName.clear();
      byName.set(name, (location = callSite(entry) ?? ""));
    }
    return location;
  }
}

const NAMES_MAX = 1_000;

export type StackCutoffFn = (...args: never[]) => unknown;

interface StackCapturer {
  stackTraceLimit?: number;
  captureStackTrace?: (holder: { stack?: string }, entry: StackCutoffFn) => void;
}

/** Returns the location that called `entry`, or undefined if the runtime cannot provide it. */
function callSite(entry: StackCutoffFn): string | undefined {
  const capturer = Error as unknown as StackCapturer;
  if (capturer.captureStackTrace === undefined) return undefined;
  const limit = capturer.stackTraceLimit;
  const holder: { stack?: string } = {};
  capturer.stackTraceLimit = 1;
  capturer.captureStackTrace(holder, entry);
  const { stack } = holder;
  if (limit !== undefined) capturer.stackTraceLimit = limit;
  return stack === undefined ? undefined : frameLocation(stack);
}

/** "at deploy (file:///srv/app/src/deploy.ts:14:9)" → "deploy.ts:14:9". */
function frameLocation(stack: string): string | undefined {
  return /([^/\\()\s]+:\d+:\d+)\)?\s*$/.exec(stack)?.[1];
}

function addCallSite(command: Command, callSites: CallSites, entry: StackCutoffFn): void {
  const name = siteName(command);
  const location = name === undefined ? callSite(entry) : callSites.of(command.type, name, entry);
  if (location !== undefined && location !== "") (command as { callSite?: string }).callSite = location;
}

/** Returns the name that distinguishes a command from others of its kind in the same handler, or `undefined` if it has none. */
function siteName(command: Command): string | undefined {
  if (command.name !== undefined) return command.name;
  if ("handler" in command) return `${command.service}/${command.handler}`;
  if ("event" in command) return command.event;
  return "key" in command ? command.key : undefined;
}

// -- input hashes ------------------------------------------------------------------------------------------------------

/**
 * Returns a hash of the value that the user passed to a command, or `undefined` for a command without a value. The hash is
 * shown to operators, and checks use it to determine whether in-flight invocations are compatible with new code. It does not
 * affect the engine's behavior.
 */
export function commandInputHash(command: Command): number | undefined {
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
