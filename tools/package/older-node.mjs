// Polyfills for the Node 24 APIs that the library uses and older versions lack. The build substitutes them for the globals,
// so the application's own globals stay unchanged. supported-nodes.build.test.ts finds the APIs that need one.

function withResolvers() {
  /** @type {(value: unknown) => void} */
  let resolve = () => {};
  /** @type {(reason?: unknown) => void} */
  let reject = () => {};
  const promise = new Promise((onResolve, onReject) => {
    resolve = onResolve;
    reject = onReject;
  });
  return { promise, resolve, reject };
}

/**
 * @template Item, Key
 * @param {Iterable<Item>} items
 * @param {(item: Item, index: number) => Key} keyOf
 */
function groupIntoMap(items, keyOf) {
  /** @type {Map<Key, Item[]>} */
  const groups = new Map();
  let index = 0;
  for (const item of items) {
    const key = keyOf(item, index++);
    const group = groups.get(key);
    if (group === undefined) groups.set(key, [item]);
    else group.push(item);
  }
  return groups;
}

/**
 * @template Item
 * @param {Iterable<Item>} items
 * @param {(item: Item, index: number) => PropertyKey} keyOf
 */
function groupIntoObject(items, keyOf) {
  const groups = Object.create(null);
  let index = 0;
  for (const item of items) (groups[keyOf(item, index++)] ??= []).push(item);
  return groups;
}

// A `node:vm` context, such as Jest's, lacks these symbols before Node 24. esbuild compiles `using` with the same fallback.
const disposeSymbol = Reflect.get(Symbol, "dispose") ?? Symbol.for("Symbol.dispose");
const asyncDisposeSymbol = Reflect.get(Symbol, "asyncDispose") ?? Symbol.for("Symbol.asyncDispose");

/** If several callbacks fail, these stacks throw the first error instead of a `SuppressedError`. */
class Stack {
  /** @type {Array<() => unknown>} */
  #callbacks = [];
  disposed = false;

  /** @param {() => unknown} close */
  defer(close) {
    if (this.disposed) throw new ReferenceError("The stack is already disposed");
    this.#callbacks.push(close);
  }

  /**
   * @template Resource
   * @param {Resource} resource
   * @param {(resource: Resource) => unknown} close
   */
  adopt(resource, close) {
    this.defer(() => close(resource));
    return resource;
  }

  move() {
    const moved = Reflect.construct(this.constructor, []);
    for (const close of this.takeCallbacks()) moved.defer(close);
    return moved;
  }

  takeCallbacks() {
    this.disposed = true;
    return this.#callbacks.splice(0);
  }
}

export class SyncStack extends Stack {
  /** @param {any} resource */
  use(resource) {
    return this.adopt(resource, () => resource?.[disposeSymbol]());
  }

  [disposeSymbol]() {
    this.dispose();
  }

  dispose() {
    /** @type {unknown[]} */
    const errors = [];
    for (const close of this.takeCallbacks().toReversed()) {
      try {
        close();
      } catch (error) {
        errors.push(error);
      }
    }
    if (errors.length > 0) throw errors[0];
  }
}

export class AsyncStack extends Stack {
  /** @param {any} resource */
  use(resource) {
    const symbol = resource?.[asyncDisposeSymbol] === undefined ? disposeSymbol : asyncDisposeSymbol;
    return this.adopt(resource, () => resource?.[symbol]());
  }

  [asyncDisposeSymbol]() {
    return this.disposeAsync();
  }

  async disposeAsync() {
    /** @type {unknown[]} */
    const errors = [];
    for (const close of this.takeCallbacks().toReversed()) {
      try {
        await close();
      } catch (error) {
        errors.push(error);
      }
    }
    if (errors.length > 0) throw errors[0];
  }
}

export const DisposableStack = globalThis.DisposableStack ?? SyncStack;
export const AsyncDisposableStack = globalThis.AsyncDisposableStack ?? AsyncStack;

export {
  asyncDisposeSymbol as "Symbol.asyncDispose",
  disposeSymbol as "Symbol.dispose",
  groupIntoMap as "Map.groupBy",
  groupIntoObject as "Object.groupBy",
  withResolvers as "Promise.withResolvers",
};
