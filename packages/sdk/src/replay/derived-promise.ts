/**
 * Links the result of `then`, `catch` or `finally` to the operation that it came from, so that `ctx.race` accepts it.
 *
 * A derived promise must take as many microtasks to await as a native one, because the order of commands in stored journals
 * depends on that. Its `constructor` is therefore `Promise`. Both `await` and `then` read that property once, which also
 * makes it the place to count them.
 */

export interface DerivedPromiseSource {
  uses: number;
  /** See `StrictCancellation.throttle`. */
  readonly throttle: (() => Promise<void> | undefined) | undefined;
  /** Called for each `await` or `then` on the operation's promise, or on a promise that derives from it. */
  use(): void;
  /** Called for each `then`, in addition to `use`. */
  subscribed?(onFulfilled: unknown, onRejected: unknown): void;
}

interface Link {
  readonly source: DerivedPromiseSource;
  /** The uses of the source that it took to derive this promise from `parent`, until `excludeRaceFromUseCount` clears them. */
  uses: number;
  readonly parent: Link | undefined;
}

const LINK = Symbol("link");

type Derived = Promise<unknown> & { [LINK]?: Link | undefined };

const PROTOTYPE = {
  __proto__: Promise.prototype,
  get constructor(): PromiseConstructor | undefined {
    const source = derivedPromiseOrigin(this)?.source;
    source?.use();
    // Without a constructor, `await` calls `then`.
    return source?.throttle === undefined ? Promise : undefined;
  },
  // oxlint-disable-next-line unicorn/no-thenable -- this is the prototype of a promise
  then(this: Derived, ...callbacks: Parameters<Derived["then"]>): Promise<unknown> {
    this[LINK]?.source.subscribed?.(callbacks[0], callbacks[1]);
    const delay = this[LINK]?.source.throttle?.();
    if (delay !== undefined) {
      suppressUnhandledRejection(this);
      return delay.then(() => Promise.prototype.then.apply(this, callbacks));
    }
    return extend(this, Promise.prototype.then.apply(this, callbacks), 1);
  },
  finally(this: Derived, callback?: () => void): Promise<unknown> {
    // `finally` reads the constructor, and then calls `then`.
    return extend(this, Promise.prototype.finally.call(this, callback), 2);
  },
};

function extend({ [LINK]: link }: Derived, next: Promise<unknown>, uses: number): Promise<unknown> {
  return link === undefined ? next : linkDerivedPromise(next, link.source, uses, link);
}

export function linkDerivedPromise<Value>(
  promise: Promise<Value>,
  source: DerivedPromiseSource,
  uses: number,
  parent?: Link,
): Promise<Value> {
  (Object.setPrototypeOf(promise, PROTOTYPE) as Derived)[LINK] = { source, uses, parent };
  return promise;
}

export function derivedPromiseOrigin(value: unknown): Link | undefined {
  return (value as Derived | null | undefined)?.[LINK];
}

/** Call for each item of a race. The uses that remain then belong to code outside all races. */
export function excludeRaceFromUseCount(item: Derived): void {
  for (let link = item[LINK]; link !== undefined; link = link.parent) {
    link.source.uses -= link.uses;
    link.uses = 0;
  }
}

/** Prevents the runtime from reporting a rejection that the handler may still await. It does not count as a use. */
export function suppressUnhandledRejection(promise: Derived): void {
  const link = promise[LINK];
  if (link !== undefined) promise[LINK] = undefined;
  void Promise.prototype.then.call(promise, undefined, () => undefined);
  if (link !== undefined) promise[LINK] = link;
}
