/**
 * On a busy machine, a write to the log can take several seconds. With the default limit, an engine would then reject calls and
 * report a health problem. Harnesses use these values for all tests that are not about a slow or unreachable log.
 */

/** Longer than any wait in a test. With a shared log, the engine reduces it to `cluster.takeOverAfter` plus 20 seconds. */
const LOG_SLOW_AFTER_MS = 600_000;

/** Settings for a server. Earlier releases reject them. */
export const BUSY_MACHINE_SETTINGS: { readonly "log.slowAfter": string } = {
  "log.slowAfter": `${LOG_SLOW_AFTER_MS}ms`,
};

/** The `limits` of an embedded engine. */
export const BUSY_MACHINE_LIMITS: { readonly logSlowAfterMs: number } = { logSlowAfterMs: LOG_SLOW_AFTER_MS };

/**
 * Raises the timeouts in the URL of a shared log. For tests that use a backend's store directly, where nothing repeats a write
 * or a login that has timed out.
 */
export function withLongTimeouts(url: string): string {
  return `${url}${url.includes("?") ? "&" : "?"}append_timeout=60&connect_timeout=60`;
}
