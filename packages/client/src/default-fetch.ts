/** The default for the `fetch` option. On Node, `node/default-fetch.ts` replaces this module. */
export const defaultFetch: typeof fetch = (...args) => fetch(...args);

/**
 * Whether the client can send a liveness probe to a server while calls are waiting for it. Browsers cannot: they open at
 * most six connections per server, and may hide a cross-origin response from the page.
 */
export const canClientProbeServer = false as boolean;
