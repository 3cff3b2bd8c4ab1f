/**
 * The commands of an attempt, in order. Those that earlier attempts recorded come first, and each is compared with what the code
 * issues now. New ones are sent to the engine.
 */
import {
  StepKeys,
  type Command,
  type ErrorMessage,
  type InputCommand,
  type StartMessage,
} from "@holdfast/protocol";

import { mismatchError } from "./attempt-error.ts";
import { callSite, type CallSites, type Entry } from "./call-site.ts";
import type { Environment } from "./environment.ts";
import { inputHash } from "./input-hash.ts";
import type { Mismatch } from "./mismatch.ts";
import { RecordedCommands, replayDifference } from "./recorded-commands.ts";

export type IssuedCommand = Exclude<Command, InputCommand>;

export interface CommandStreamHost {
  readonly start: StartMessage;
  readonly environment: Environment;
  readonly callSites: CallSites;
  send(command: IssuedCommand): void;
  /** Ends the attempt. */
  fail(error: ErrorMessage): void;
  /** Describes what the handler waits for. Empty if it waits for nothing that the engine could deliver. */
  describeAwaited(): string;
}

export class CommandStream {
  readonly #host: CommandStreamHost;
  readonly #recorded = new RecordedCommands();
  /** Position of the last command issued; the input is 0. */
  #index = 0;
  /** The last notification since the last command: its completion id, 0 for a signal, undefined if there was none. */
  #delivered: number | undefined = 0;
  #stepKeys: StepKeys | undefined = undefined;
  #stopGrace: (() => void) | undefined = undefined;

  constructor(host: CommandStreamHost) {
    this.#host = host;
  }

  /** Adds a recorded command of the journal. */
  load(command: Command): void {
    this.#recorded.add(command);
  }

  /** Number of recorded commands that the code has not issued again. */
  get remaining(): number {
    return this.#recorded.remaining;
  }

  /** Position of the next command. */
  get nextIndex(): number {
    return this.#index + 1;
  }

  /** Call before the handler gets a notification. A restart has to know which results each command may depend on. */
  delivers(completionId = 0): void {
    this.#delivered = completionId;
  }

  /** Call once for each step. Undefined if its idempotency key follows from the invocation's id. */
  keyOfStep(name: string, completionId: number): string | undefined {
    const { invocationId, keptKeys } = this.#host.start;
    if (keptKeys === undefined || completionId === 0) return undefined;
    this.#stepKeys ??= new StepKeys(invocationId, keptKeys);
    return this.#stepKeys.next(name, completionId);
  }

  /** The next recorded command. */
  peek(): Command | undefined {
    return this.#recorded.peek();
  }

  /** Returns the recorded command, the given one when it is new, and `undefined` after a mismatch. */
  issue(command: IssuedCommand, entry: Entry | undefined): Command | undefined {
    const recorded = this.#recorded.take();
    const { environment, callSites } = this.#host;
    const delivered = this.#delivered;
    this.#delivered = undefined;
    if (recorded === undefined) {
      this.#index += 1;
      if (delivered === undefined) (command as { isAlongside?: true }).isAlongside = true;
      else if (delivered > 0) (command as { afterResult?: number }).afterResult = delivered;
      if (environment.callSites && entry !== undefined) addCallSite(command, callSites, entry);
      addInputHash(command);
      this.#host.send(command);
      return command;
    }
    const payloadsVary = environment.codec.isRandomized === true;
    const difference = replayDifference(recorded, command, { payloadsVary });
    if (difference !== undefined) {
      this.#mismatch(recorded, { command, difference }, entry === undefined ? undefined : callSite(entry));
      return undefined;
    }
    this.#index += 1;
    return recorded;
  }

  /**
   * Call when every recorded notification has been delivered. Returns true if the code has issued all recorded commands again. If
   * not, it may still be awaiting something of its own, so it gets `replayGraceMs` before this counts as a mismatch.
   */
  checkComplete(): boolean {
    if (this.#recorded.remaining === 0) {
      this.close();
      return true;
    }
    const { timers, replayGraceMs } = this.#host.environment;
    this.#stopGrace ??= timers.set(replayGraceMs, () => this.#miss());
    return false;
  }

  close(): void {
    this.#stopGrace?.();
    this.#stopGrace = undefined;
  }

  #miss(): void {
    this.#stopGrace = undefined;
    const recorded = this.#recorded.peek();
    if (recorded === undefined) return;
    const waitsFor = this.#host.describeAwaited();
    if (waitsFor === "") this.checkComplete();
    else this.#mismatch(recorded, { waitsFor }, undefined);
  }

  #mismatch(recorded: Command, now: Mismatch["now"], place: string | undefined): void {
    const { start } = this.#host;
    const later = this.#recorded.rest();
    this.#host.fail(
      mismatchError({ start, commandIndex: this.nextIndex, recorded, later, now, callSite: place }),
    );
  }
}

function addCallSite(command: Command, callSites: CallSites, entry: Entry): void {
  const name = siteName(command);
  const place = name === undefined ? callSite(entry) : callSites.of(command.type, name, entry);
  if (place !== undefined && place !== "") (command as { callSite?: string }).callSite = place;
}

function addInputHash(command: Command): void {
  const hash = inputHash(command);
  if (hash !== undefined) (command as { inputHash?: number }).inputHash = hash;
}

/** Name that distinguishes a command from others of its kind in the same handler; `undefined` if it has none. */
function siteName(command: Command): string | undefined {
  if (command.name !== undefined) return command.name;
  if ("handler" in command) return `${command.service}/${command.handler}`;
  return "key" in command ? command.key : undefined;
}
