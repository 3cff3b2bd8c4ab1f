/** When the process of an engine goes on, and how it ends. */

/** Exit status after a failure of the engine. */
export const EXIT_SOFTWARE_ERROR = 70;
/** Longest interval that Node's timers can count. */
const INTERVAL_MS_MAX = 2 ** 31 - 1;

/**
 * Keeps the process alive, which the engine's own timers and threads do not. Otherwise it would exit while it waits for one of
 * them.
 */
export function keepProcessAlive(): () => void {
  const interval = setInterval(() => {}, INTERVAL_MS_MAX);
  return () => clearInterval(interval);
}
