/** Handles Ctrl-C and similar signals. The first signal requests a graceful stop, and the second exits immediately. */
const SIGNALS = { SIGINT: 2, SIGTERM: 15, SIGHUP: 1 } as const;
/** By convention, a process that a signal has ended has this exit code plus the signal number. */
export const SIGNALLED = 128;

export type ShutdownSignal = AbortSignal & Disposable;

/**
 * Returns an `AbortSignal` that aborts when the process receives its first termination signal. A second termination signal
 * exits the process immediately. Dispose of the result once the program has stopped, to remove the signal handlers.
 */
export function createShutdownSignal(onFirst: () => void): ShutdownSignal {
  const controller = new AbortController();
  const listener = (name: NodeJS.Signals): void => {
    if (controller.signal.aborted) process.exit(SIGNALLED + SIGNALS[name as keyof typeof SIGNALS]);
    onFirst();
    controller.abort();
  };
  for (const name of Object.keys(SIGNALS)) process.on(name, listener);
  return Object.assign(controller.signal, {
    [Symbol.dispose]: () => {
      for (const name of Object.keys(SIGNALS)) process.off(name, listener);
    },
  });
}

export function waitForAbort(signal: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    if (signal.aborted) resolve();
    else signal.addEventListener("abort", () => resolve(), { once: true });
  });
}
