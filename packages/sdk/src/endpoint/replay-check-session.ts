/**
 * The session of a replay check. It behaves like any other session, and also exposes information that the protocol does not
 * carry.
 */
import { MessageType, type Command, type SleepCommand } from "@holdfast/protocol";

import type {
  AwaitedNotification,
  DurablePromise,
  DurableOp,
  DurableOpKind,
  ResultDecoder,
} from "../replay/durable-operations.ts";
import { HandlerSession } from "../replay/session.ts";

export interface UnrecordedCommand {
  readonly command: Command;
  /** See `Environment.errorBlockOf`. */
  readonly block: "catch" | "finally" | undefined;
}

export class ReplayCheckSession extends HandlerSession {
  /** The error with which the handler, or the SDK on its behalf, failed the attempt. */
  failure: { readonly error: unknown } | undefined = undefined;
  /** The number of signals that the handler has consumed, by name. */
  readonly signalsTaken: Map<string, number> = new Map();
  /** The labels of the new event requests that have completed. */
  readonly receivedEvents: string[] = [];
  /** True while `ctx.date.now()` issues its step. */
  isReadingClock = false;
  hasCalledHandler = false;
  /**
   * The unnamed sleeps that the journal ends with, each paired with the command that the code issued for it. A sleep that is
   * inserted before any other one would shift the later commands, which the replay detects.
   */
  readonly lastSleeps: Array<{ readonly recorded: SleepCommand; readonly issued: SleepCommand }> = [];
  /** The first step or call that is not in the journal, excluding clock reads. */
  firstNewWork: UnrecordedCommand | undefined = undefined;
  /** The first new send or event, if it precedes `firstNewWork`. */
  firstNewSend: UnrecordedCommand | undefined = undefined;
  #operations: DurableOp[] = [];

  /** The unsettled operations, excluding steps. */
  get open(): readonly DurableOp[] {
    this.#operations = this.#operations.filter(({ isSettled }) => !isSettled);
    return this.#operations;
  }

  override expect<Value>(
    kind: DurableOpKind,
    name: string,
    awaits: AwaitedNotification,
    read: ResultDecoder<Value>,
  ): DurableOp<Value> {
    const counting: ResultDecoder<Value> = (result) => {
      this.signalsTaken.set(name, (this.signalsTaken.get(name) ?? 0) + 1);
      return read(result);
    };
    return this.#observe(super.expect(kind, name, awaits, kind === "signal" ? counting : read));
  }

  override request<Value>(
    kind: DurableOpKind,
    name: string,
    build: Parameters<HandlerSession["request"]>[2],
    read: ResultDecoder<Value>,
    entry: Parameters<HandlerSession["request"]>[4],
  ): DurableOp<Value> {
    const isNewWait = kind === "event request" && this.peekRecorded() === undefined;
    const noting: ResultDecoder<Value> = (result) => {
      this.receivedEvents.push(name);
      return read(result);
    };
    return this.#observe(super.request(kind, name, build, isNewWait ? noting : read, entry));
  }

  override issue(...[command, entry]: Parameters<HandlerSession["issue"]>): Command | undefined {
    const isWork =
      command.type === MessageType.Call || (command.type === MessageType.Run && !this.isReadingClock);
    // Undo steps have no `entry`, because the SDK issues them.
    if (entry !== undefined && this.peekRecorded() === undefined && this.firstNewWork === undefined) {
      const located = (): UnrecordedCommand => ({ command, block: this.environment.errorBlockOf?.(entry) });
      if (isWork) this.firstNewWork = located();
      else if (command.type === MessageType.OneWayCall || command.type === MessageType.EmitEvent)
        this.firstNewSend ??= located();
    }
    const recorded = super.issue(command, entry);
    if (recorded === undefined || recorded === command) return recorded;
    const isUnnamedSleep =
      command.type === MessageType.Sleep &&
      recorded.type === MessageType.Sleep &&
      recorded.name === undefined;
    if (!isUnnamedSleep || recorded.isAlongside !== true) this.lastSleeps.length = 0;
    if (isUnnamedSleep) this.lastSleeps.push({ recorded, issued: command });
    return recorded;
  }

  override run(...args: Parameters<HandlerSession["run"]>): DurablePromise<unknown> {
    this.isReadingClock = args[1] === this.environment.now;
    try {
      return super.run(...args);
    } finally {
      this.isReadingClock = false;
    }
  }

  override handlerStarted(): void {
    this.hasCalledHandler = true;
    super.handlerStarted();
  }

  override failWith(error: unknown): void {
    this.failure ??= { error };
    super.failWith(error);
  }

  #observe<Value>(operation: DurableOp<Value>): DurableOp<Value> {
    this.#operations.push(operation as DurableOp);
    return operation;
  }
}
