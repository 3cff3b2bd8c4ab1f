/**
 * Observes a handler's calls of `Promise.race` and `Promise.any`. Their losers look like operations that are still needed: a losing
 * wait would consume the next message, and a losing step would be reported as abandoned.
 *
 * The native function still decides the race, after the same number of microtasks. A wait for a signal or an event that has lost stays
 * active, because the handler may await it again. Under the rule "races", awaiting a new wait for the same name replaces it: the loser is
 * then paused like one of `ctx.race`, which returns its message. A loser with a callback is never paused, because the callback may be
 * a listener. Neither is a wait inside an async function or another combinator.
 */
import type { AsyncContexts } from "./async-contexts.ts";
import type { CallPositions } from "./call-positions.ts";
import { derivedPromiseOrigin } from "./derived-promise.ts";
import { warnOnce } from "./development-warnings.ts";
import { describeOperation, DurableOp, DurablePromise } from "./durable-operations.ts";
import type { LogContext } from "./error-conversion.ts";
import type { InvocationRules } from "./invocation-rules.ts";
import { queueMicrotask } from "./microtask-drain.ts";
import type { DurableOperationTable } from "./operation-table.ts";

type Combinator = "race" | "any";

let isInstalled: boolean | undefined;

/** Wraps both functions, once in a process. Returns false if the runtime does not allow their calls to be observed. */
export function observeNativeRaces(contexts: AsyncContexts | undefined): boolean {
  if (contexts === undefined) return false;
  isInstalled ??= (["race", "any"] as const).every((name) =>
    Reflect.set(Promise, name, wrap(name, contexts)),
  );
  return isInstalled;
}

function wrap(name: Combinator, contexts: AsyncContexts): unknown {
  return new Proxy(Promise[name], {
    apply(original, receiver, args: unknown[]): unknown {
      const isInHandler = receiver === Promise && contexts.step() === undefined;
      const races = isInHandler ? contexts.handler()?.nativeRaces : undefined;
      if (races === undefined || !(Symbol.iterator in Object(args[0])))
        return Reflect.apply(original, receiver, args);
      let items: unknown[];
      try {
        items = [...(args[0] as Iterable<unknown>)];
      } catch (error) {
        return Promise.reject(error);
      }
      return races.run(name, items, (promises) => Reflect.apply(original, receiver, [promises]));
    },
  });
}

interface Host extends LogContext {
  readonly rules: InvocationRules;
  readonly callPositions: CallPositions;
  readonly program: { readonly warnings?: boolean | undefined };
  pause(operation: DurableOp): void;
}

/** The losers that wait for one name. */
interface Losers {
  /** The waits that have lost since the last new wait, each with its uses at that time. */
  active: Map<DurableOp, number>;
  hasPaused: boolean;
}

export class NativeRaces {
  readonly #host: Host;
  readonly #operations: DurableOperationTable;
  /** The round of the last race with an item that may contain operations. */
  #roundOfHiddenItem: number | undefined;
  /** The uses of each wait that come from being an item of native races. NaN if the wait must never be paused. */
  readonly #raceUses = new WeakMap<DurableOp, number>();
  readonly #losers = new Map<string, Losers>();

  constructor(host: Host, operations: DurableOperationTable) {
    this.#host = host;
    this.#operations = operations;
    // If races cannot be observed, assume that there has been one.
    this.#roundOfHiddenItem = observeNativeRaces(host.environment.contexts) ? undefined : -1;
  }

  /** An operation has certainly not lost if it started after the last such race, and no notification has arrived since. */
  mayHaveLost({ isExempt, round }: DurableOp): boolean {
    if (isExempt || this.#roundOfHiddenItem === undefined) return isExempt;
    return round <= this.#roundOfHiddenItem || round < this.#operations.round;
  }

  run(combinator: Combinator, items: unknown[], native: (items: unknown[]) => unknown): unknown {
    const usesBefore = new Map<DurableOp, number>();
    const hidden = new Set<unknown>();
    for (const item of items) {
      const operation = this.#sourceOf(item);
      if (operation !== undefined) usesBefore.set(operation, operation.uses);
      if (typeof item === "object" && item !== operation?.handle) hidden.add(item);
    }
    if (hidden.size > 0) this.#roundOfHiddenItem = this.#operations.round;
    else if (usesBefore.size === 0) return native(items);
    const result = native(this.#watch(combinator, items, new Set(usesBefore.keys()), hidden));
    const direct = new Set(items);
    const waits = Map.groupBy(usesBefore.keys(), messageName);
    for (const [name, [wait, ...others]] of waits) {
      if (name === undefined || wait === undefined || !direct.has(wait.handle)) continue;
      // Several waits for one name are a pool, whose losers expect the next messages.
      if (others.length > 0) for (const each of [wait, ...others]) this.#raceUses.set(each, NaN);
      // The native function subscribes to a `DurablePromise` in a later microtask.
      const added = wait.uses - (usesBefore.get(wait) ?? 0) + (wait.handle === wait.promise ? 1 : 0);
      this.#raceUses.set(wait, (this.#raceUses.get(wait) ?? 0) + added);
    }
    return result;
  }

  /** Returns the operation of this attempt that the item is, or derives from. */
  #sourceOf(item: unknown): DurableOp | undefined {
    if (!(item instanceof Promise)) return undefined;
    const source = item instanceof DurablePromise ? item.operation : derivedPromiseOrigin(item)?.source;
    return source instanceof DurableOp && source.promise.receipts === this.#operations.receipts
      ? source
      : undefined;
  }

  /**
   * Returns the promises that the native function would make of the items. Each has a callback directly before the native one,
   * so the first of those callbacks to run belongs to the winner. `hidden` has the items that may contain operations.
   */
  #watch(
    combinator: Combinator,
    items: unknown[],
    contestants: Set<DurableOp>,
    hidden: Set<unknown>,
  ): unknown[] {
    const membership = (): void => undefined;
    for (const each of contestants)
      if (messageName(each) !== undefined) (each.races ??= new Set()).add(membership);
    const { named, round } = this.#operations;
    let isDecided = false;
    const settled = (item: unknown, decides: boolean): void => {
      if (isDecided) return;
      hidden.delete(item);
      const received = this.#sourceOf(item);
      if (received !== undefined && contestants.delete(received)) {
        received.races?.delete(membership);
        this.#raceUses.set(received, NaN);
      }
      isDecided = decides;
      if (!decides) return;
      // This runs after the native function has subscribed to every item, and before the handler continues.
      queueMicrotask(() => {
        for (const loser of contestants) {
          loser.races?.delete(membership);
          loser.isExempt = true;
          this.#lose(loser);
        }
        // These may be inside a losing async function. That is a guess, so it can lead only to a warning.
        if (hidden.size > 0)
          for (const wait of named.takeWaitsSince(round)) if (wait.promise.awaited) this.#lose(wait);
      });
    };
    return items.map((item) => {
      const promise = Promise.resolve(item);
      void promise.then(
        () => settled(item, true),
        () => settled(item, combinator === "race"),
      );
      return promise;
    });
  }

  #lose(loser: DurableOp): void {
    const name = messageName(loser);
    if (name === undefined) return;
    const losers = this.#losers.get(name) ?? { active: new Map<DurableOp, number>(), hasPaused: false };
    this.#losers.set(name, losers);
    losers.active.set(loser, handlerUses(loser));
  }

  /** Call for each new operation. A wait replaces the losers for its name when the handler first awaits it. */
  waitStarts(wait: DurableOp): void {
    const name = messageName(wait);
    const losers = name === undefined ? undefined : this.#losers.get(name);
    if (losers !== undefined) wait.onNeeded = () => this.#replace(losers, wait);
  }

  /** Pauses the losers, or warns if one has consumed a message and cannot return it. */
  #replace(losers: Losers, wait: DurableOp): void {
    const { active } = losers;
    losers.active = new Map();
    for (const [loser, uses] of active) {
      const hasTimedOut = loser.isSettled && loser.position === undefined;
      if (hasTimedOut || handlerUses(loser) !== uses || loser.isCancelled || (loser.races?.size ?? 0) > 0)
        continue;
      if (
        this.#host.rules.has("races") &&
        wait.position === undefined &&
        uses === this.#raceUses.get(loser)
      ) {
        for (const part of loser.parts) this.#host.pause(part);
        losers.hasPaused = true;
      } else if (loser.position !== undefined) this.#warnOfConsumedMessage(loser);
      // Only the newest open loser is kept, because it is the first to receive a message.
      else if (!loser.isSettled) losers.active = new Map([[loser, uses]]);
    }
    if (losers.hasPaused && this.#operations.named.positionFor(wait) !== undefined)
      this.#host.callPositions.signalRecovered();
  }

  #warnOfConsumedMessage(loser: DurableOp): void {
    if (this.#host.program.warnings === false) return;
    const message =
      `${describeOperation(loser)} lost a Promise.race or Promise.any, but still consumed a message, which the next wait does not receive. ` +
      "Unless other code handles the loser's result, that message is lost. To keep it for the next wait, use ctx.race([…]).";
    warnOnce(this.#host, "lost-message", message);
  }
}

/** Returns undefined unless the operation waits for a signal or an event. */
function messageName({ awaits }: DurableOp): string | undefined {
  return awaits.kind === "named signal" ? awaits.name : undefined;
}

/** Returns the uses of a wait, without those that implement its timeout. */
function handlerUses(wait: DurableOp): number {
  return wait.uses - (derivedPromiseOrigin(wait.handle)?.uses ?? 0);
}
