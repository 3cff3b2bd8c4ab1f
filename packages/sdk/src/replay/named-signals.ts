import type { Result, SignalNotification } from "@holdfast/protocol";

import { UsageError } from "../errors.ts";
import { describeOperation, type AwaitedNotification, type DurableOp } from "./durable-operations.ts";

/** `position` is that of `Operation`. */
type Message = { readonly name: string; readonly result: Result; readonly position: number };

type Progress = { readonly position: number; readonly round: number };

/**
 * Decides which wait receives a named signal.
 *
 * A wait that lost a `Promise.race` can be indistinguishable from one that is still needed. A signal therefore goes to the waits
 * from the newest round. Waits in the same round receive signals in creation order. Signals that arrive before their wait
 * are delivered one at a time, like notifications. If several waits race for signals that have already arrived, only the
 * winner consumes one.
 *
 * In an invocation of an earlier release, a signal without `toNewest` goes immediately to the oldest wait, as it originally
 * did.
 */
export class NamedSignalDispatcher {
  /** True if every signal is treated as if it had `toNewest`. */
  isAlwaysToNewest = false;
  readonly #progress: Progress;
  /** The message that each wait has consumed. */
  #taken: WeakMap<DurableOp, Message> | undefined = undefined;
  #byName: Map<string, Waits> | undefined = undefined;
  /** Signals that have arrived but that no wait has consumed. */
  #arrived: Message[] = [];
  /** The waits that `takeWaitsSince` has not returned, in the order of their rounds. Some may have settled. */
  #started: DurableOp[] | undefined = undefined;
  #receivedNames: Set<string> | undefined = undefined;
  #requests: Map<string, AwaitedNotification> | undefined = undefined;

  constructor(progress: Progress) {
    this.#progress = progress;
  }

  /** For the waits of `ctx.waitFor`, the completion that brings the next event. See `EventWaitDispatcher`. */
  get requests(): Map<string, AwaitedNotification> {
    return (this.#requests ??= new Map());
  }

  /** Returns the number of signals with this name that the handler has received. */
  consumed(name: string): number {
    return this.#byName?.get(name)?.consumed ?? 0;
  }

  /** Returns the names of the signals that the handler has received since the last call. */
  takeReceivedNames(): ReadonlySet<string> | undefined {
    const names = this.#receivedNames;
    this.#receivedNames = undefined;
    return names;
  }

  /** Returns true if there is a pending wait for this name. */
  isAwaited(name: string): boolean {
    return this.#byName?.get(name)?.open.some(({ isSettled }) => !isSettled) === true;
  }

  /** Returns true if this name has more pending waits than signals that have arrived for them. */
  needs(name: string): boolean {
    const waits = this.#waits(name);
    waits.open = waits.open.filter(({ isSettled }) => !isSettled);
    return waits.open.length > this.#arrived.filter((signal) => signal.name === name).length;
  }

  add(name: string, operation: DurableOp): void {
    const waits = this.#waits(name);
    const started = (this.#started ??= []);
    while (started.at(-1)?.isSettled === true) started.pop();
    started.push(operation);
    // A message that a race has returned to the buffer comes first.
    const early = waits.early.length === 0 || this.#nextFor(operation) ? undefined : waits.early.shift();
    if (early === undefined) waits.open.push(operation);
    else this.#settle(waits, operation, early);
  }

  deliver(name: string, { result, toNewest }: Pick<SignalNotification, "result" | "toNewest">): void {
    const waits = this.#waits(name);
    const message = { name, result, position: this.#progress.position };
    const isToNewest = toNewest === true || this.isAlwaysToNewest;
    const operation = isToNewest ? takeNewest(waits) : takeOldest(waits);
    if (operation !== undefined) this.#settle(waits, operation, message);
    else (isToNewest ? this.#arrived : waits.early).push(message);
  }

  /** Returns a pending wait that the handler has awaited, if there is one. */
  findAwaited(): DurableOp | undefined {
    return [...(this.#byName?.values() ?? [])]
      .flatMap(({ open }) => open)
      .find(({ isSettled, promise }) => !isSettled && promise.awaited);
  }

  /** Returns the pending waits that have started in this round or later. Each is returned once, so many races take linear time. */
  takeWaitsSince(round: number): DurableOp[] {
    const started = this.#started ?? [];
    const first = started.findLastIndex((wait) => wait.round < round) + 1;
    return started.splice(first).filter(({ isSettled }) => !isSettled);
  }

  /** Returns the position of the buffered message that the wait would receive. */
  positionFor(operation: DurableOp): number | undefined {
    return this.#nextFor(operation)?.position;
  }

  /** Gives the wait its buffered message immediately, if there is one. */
  deliverTo(operation: DurableOp): void {
    const message = this.#nextFor(operation);
    if (message === undefined) return;
    const waits = this.#waits(message.name);
    remove(this.#arrived, message);
    remove(waits.open, operation);
    this.#settle(waits, operation, message);
  }

  #nextFor({ awaits, position, isSettled }: DurableOp): Message | undefined {
    if (awaits.kind !== "named signal" || position !== undefined || isSettled) return undefined;
    return this.#arrived.find(({ name }) => name === awaits.name);
  }

  /**
   * Takes the loser of a race out of its queue. If it consumed a message before the race started, the message returns to the
   * buffer. The returned function reverses this.
   */
  withdraw(operation: DurableOp): (() => void) | undefined {
    if (operation.awaits.kind !== "named signal") return undefined;
    const { name } = operation.awaits;
    const waits = this.#waits(name);
    const message = this.#taken?.get(operation);
    if (message === undefined) {
      remove(waits.open, operation);
      return () => {
        operation.round = this.#progress.round;
        if (!operation.isSettled) this.add(name, operation);
        // If the timeout has passed during the pause, a message that preceded it still counts.
        if ((this.positionFor(operation) ?? Infinity) < (operation.timeout?.position ?? 0))
          this.deliverTo(operation);
      };
    }
    waits.consumed -= 1;
    this.#arrived = [...this.#arrived, message].toSorted((a, b) => a.position - b.position);
    return () => {
      if (!remove(this.#arrived, message))
        throw new UsageError(
          `${describeOperation(operation)} lost a race, and its message went to a later wait. Start a new wait instead of awaiting it again.`,
        );
      waits.consumed += 1;
    };
  }

  /** True if a signal that arrived earlier now has a wait that can consume it. */
  get hasAwaited(): boolean {
    return this.#arrived.length > 0 && this.#firstAwaited() >= 0;
  }

  /** Delivers the oldest buffered signal that the handler is now waiting for. */
  deliverAwaited(): void {
    const index = this.#firstAwaited();
    const signal = this.#arrived[index];
    if (signal === undefined) return;
    this.#arrived.splice(index, 1);
    const waits = this.#waits(signal.name);
    const operation = takeNewest(waits);
    if (operation !== undefined) this.#settle(waits, operation, signal);
  }

  #firstAwaited(): number {
    return this.#arrived.findIndex(({ name }) => this.isAwaited(name));
  }

  #settle(waits: Waits, operation: DurableOp, message: Message): void {
    waits.consumed += 1;
    (this.#receivedNames ??= new Set()).add(operation.name);
    (this.#taken ??= new WeakMap()).set(operation, message);
    operation.settle(message.result, message.position);
  }

  #waits(name: string): Waits {
    let waits = this.#byName?.get(name);
    if (waits === undefined)
      (this.#byName ??= new Map()).set(name, (waits = { open: [], early: [], consumed: 0 }));
    return waits;
  }
}

interface Waits {
  /** The waits in creation order. A timeout or a cancellation may have settled some of them. */
  open: DurableOp[];
  /** Signals from older engines that arrived before their wait. */
  readonly early: Message[];
  consumed: number;
}

function remove<Item>(items: Item[], item: Item): boolean {
  const index = items.indexOf(item);
  if (index >= 0) items.splice(index, 1);
  return index >= 0;
}

function takeOldest(waits: Waits): DurableOp | undefined {
  let first = waits.open.shift();
  while (first?.isSettled === true) first = waits.open.shift();
  return first;
}

/** Removes and returns the first wait of the newest round, preferring waits that the handler is awaiting. */
function takeNewest(waits: Waits): DurableOp | undefined {
  waits.open = waits.open.filter(({ isSettled }) => !isSettled);
  const { open } = waits;
  const awaited = open.filter(({ promise }) => promise.awaited);
  const candidates = awaited.length === 0 ? open : awaited;
  const newest = candidates.at(-1)?.round;
  const taken = candidates.find(({ round }) => round === newest);
  if (taken !== undefined) open.splice(open.indexOf(taken), 1);
  return taken;
}
