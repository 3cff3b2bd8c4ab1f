/** Helpers that keep an engine's process alive and define how it exits. */

/** The exit status after an engine failure. */
export const EXIT_SOFTWARE_ERROR = 70;
/** The longest interval that Node's timers support. */
const INTERVAL_MS_MAX = 2 ** 31 - 1;

/**
 * Keeps the process alive until the returned function is called. The engine's own timers and threads do not keep it alive,
 * so without this call the process would exit while waiting for one of them.
 */
export function keepProcessAlive(): () => void {
  const interval = setInterval(() => {}, INTERVAL_MS_MAX);
  return () => clearInterval(interval);
}
