// Preloaded before unit tests. node:test tracks every promise to attribute uncaught errors to tests, which makes code with many
// promises much slower. This module disables the tracking once all tests are declared, and attributes an uncaught error to the
// test that ends next. Inside a test, use `t.test` and `t.after`, because the imported functions need tracking to find their parent.

import { createHook } from "node:async_hooks";
import { afterEach, beforeEach, mock } from "node:test";
import { promiseHooks } from "node:v8";
import { isMainThread } from "node:worker_threads";

// Worker threads that a test starts also load this module.
if (isMainThread) {
  let disabled: Promise<void> | undefined;
  // Inside a promise callback, the change would leave Node's stack of async contexts unbalanced.
  beforeEach(
    () =>
      (disabled ??= new Promise((resolve) =>
        setImmediate(() => {
          disablePromiseTracking();
          resolve();
        }),
      )),
  );

  // node:test also sets the exit code, so an error after the last test still fails the run.
  const uncaught: unknown[] = [];
  process.on("uncaughtException", (error) => uncaught.push(error));
  process.on("unhandledRejection", (error) => uncaught.push(error));
  afterEach(() => {
    if (uncaught.length > 0) throw new AggregateError(uncaught.splice(0), "Uncaught errors during the test");
  });
}

/** Node has no option for this. Enabling an async hook replaces the promise hooks, so suppress the replacement. */
function disablePromiseTracking(): void {
  const replacement = mock.method(promiseHooks, "createHook", () => () => undefined);
  createHook({}).enable().disable();
  replacement.mock.restore();
}
