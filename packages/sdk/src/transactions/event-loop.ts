/** Waits for event-loop tasks. Between two tasks, the runtime runs all microtasks and reports unhandled rejections. */

/** The runtime's original timer functions. They are captured at load time, because tests may replace the globals later. */
const { setImmediate, setTimeout } = globalThis as {
  readonly setImmediate?: (callback: () => void) => unknown;
  readonly setTimeout: (callback: () => void) => unknown;
};
const schedule = setImmediate ?? setTimeout;

/** During a task that `awaitExclusiveMacrotask` started, this resolves in the task that directly follows it. */
let reserved: Promise<void> | undefined;

/**
 * Resolves in a new event-loop task in which no other code is waiting to run, and reserves the following task for
 * `nextMacrotask`. SQLite transactions start in such a task. Unless the transaction function awaits I/O, the transaction then
 * finishes before any other code in this process can block on its lock.
 */
export function awaitExclusiveMacrotask(): Promise<void> {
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

export function nextMacrotask(): Promise<void> {
  return reserved ?? new Promise((resolve) => void schedule(resolve));
}
