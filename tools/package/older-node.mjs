// Polyfills for the Node 24 APIs that the library uses and older versions lack. The build substitutes them for the globals.

export function withResolvers() {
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

class Stack {
  /** @type {Array<() => unknown>} */
  #deferred = [];

  /** @param {() => unknown} close */
  defer(close) {
    this.#deferred.push(close);
  }

  /**
   * @template Part
   * @param {Part} part
   * @param {(part: Part) => unknown} close
   */
  adopt(part, close) {
    this.defer(() => close(part));
    return part;
  }

  move() {
    const moved = new Stack();
    moved.#deferred = this.#deferred.splice(0);
    return moved;
  }

  [Symbol.asyncDispose]() {
    return this.disposeAsync();
  }

  async disposeAsync() {
    /** @type {unknown[]} */
    const errors = [];
    for (const close of this.#deferred.splice(0).toReversed()) {
      try {
        await close();
      } catch (error) {
        errors.push(error);
      }
    }
    if (errors.length > 0) throw errors[0];
  }
}

export const AsyncDisposableStack = globalThis.AsyncDisposableStack ?? Stack;
