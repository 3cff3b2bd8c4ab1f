/** Waits for event-loop tasks. Between two tasks, the runtime runs all microtasks and reports unhandled rejections. */

/** The runtime's original functions, even in a test that replaces the globals later. */
const { setImmediate, setTimeout } = globalThis as {
  readonly setImmediate?: (callback: () => void) => unknown;
  readonly setTimeout: (callback: () => void) => unknown;
};
const schedule = setImmediate ?? setTimeout;

/** During a task that `exclusiveTask` started, this resolves in the task that directly follows it. */
let reserved: Promise<void> | undefined;

/**
 * Resolves in a new task, in which no other code is waiting to run, and reserves the following task for `nextTask`. A SQLite
 * transaction starts here. Unless its function awaits I/O, it finishes before any other code in this process can block on
 * its lock.
 */
export function exclusiveTask(): Promise<void> {
  const [first, second] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
  schedule(() => {
    reserved = second.promise;
    first.resolve();
  });
  schedule(() => {
    reserved = undefined;
    second.resolve();
  });
  return first.promise;
}

export function nextTask(): Promise<void> {
  return reserved ?? new Promise((resolve) => void schedule(resolve));
}
