/**
 * Observes a handler's calls of `Promise.race` and `Promise.any`. Their losers look like operations that are still needed: a losing
 * wait would consume the next message, and a losing step would be reported as abandoned.
 *
 * The native function still decides the race, after the same number of microtasks. Under the rule "races", a wait for a signal or
 * an event that is itself an item, and loses, is then paused like a loser of `ctx.race`. A wait with a callback stays active,
 * because the callback may be a listener. A wait inside an async function is not visible here.
 */
import type { AsyncContexts } from "./async-contexts.ts";
import { derivedPromiseOrigin, excludeRaceFromUseCount } from "./derived-promise.ts";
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
  pauseLoser(operation: DurableOp, resumesImmediately: boolean): void;
}

export class NativeRaces {
  readonly #host: Host;
  readonly #operations: DurableOperationTable;
  /** The round of the last race with an item that may contain operations. */
  #roundOfHiddenItem: number | undefined;
  /** The waits that lost a race and stayed active, each with its uses at that time. */
  readonly #activeLosers = new Map<DurableOp, number>();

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
    const waits = new Map<DurableOp, number>();
    for (const item of items) {
      const operation = this.#sourceOf(item);
      if (operation !== undefined && item === operation.handle) operation.isExempt = true;
      else this.#roundOfHiddenItem = this.#operations.round;
      if (operation?.awaits.kind === "named signal") waits.set(operation, operation.uses);
    }
    if (waits.size === 0) return native(items);
    const result = native(this.#watch(combinator, items, new Set(waits.keys())));
    if (!this.#host.rules.has("races")) return result;
    for (const item of new Set(items)) {
      const wait = this.#sourceOf(item);
      const usesBefore = wait && waits.get(wait);
      if (wait === undefined || usesBefore === undefined || item !== wait.handle) continue;
      // The native function subscribes to a `DurablePromise` in a later microtask.
      wait.nativeRaceUses += wait.uses - usesBefore + (item === wait.promise ? 1 : 0);
      excludeRaceFromUseCount(item as Promise<unknown>);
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
   * so the first of those callbacks to run belongs to the winner.
   */
  #watch(combinator: Combinator, items: unknown[], contestants: Set<DurableOp>): unknown[] {
    const membership = (): void => undefined;
    for (const wait of contestants) (wait.races ??= new Set()).add(membership);
    let isDecided = false;
    const settled = (item: unknown, decides: boolean): void => {
      if (isDecided) return;
      const received = this.#sourceOf(item);
      if (received !== undefined && contestants.delete(received)) {
        received.races?.delete(membership);
        // Count the race as a use, so that another race does not pause the winner.
        if (this.#host.rules.has("races")) received.use();
      }
      isDecided = decides;
      if (!decides) return;
      // This runs after the native function has subscribed to every item, and before the handler continues.
      queueMicrotask(() => {
        const direct = new Set(items);
        for (const loser of contestants) {
          loser.races?.delete(membership);
          if (!loser.isCancelled) this.#lose(loser, direct.has(loser.handle));
        }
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

  #lose(wait: DurableOp, isItem: boolean): void {
    if (isItem && this.#host.rules.has("races")) this.#host.pauseLoser(wait, true);
    else this.#activeLosers.set(wait, wait.uses);
  }

  /** Call when the handler has ended. */
  warnOfConsumedMessages(): void {
    for (const [wait, uses] of this.#activeLosers) {
      if (wait.uses !== uses || wait.position === undefined || wait.isPaused || wait.isCancelled) continue;
      const message =
        `${describeOperation(wait)} lost a Promise.race or Promise.any, but still consumed a message. ` +
        "Unless a callback has handled that message, it is lost. Use ctx.race([…]) instead.";
      return warnOnce(this.#host, "lost-message", message);
    }
  }
}
