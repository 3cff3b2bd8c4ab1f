/**
 * A listener that is at its connection limit accepts some extra connections just to send them an error, so that they do not
 * wait in the kernel's queue. The number of extra connections is a third of the limit, up to this maximum.
 */
export const OVERFLOW_CONNECTIONS_MAX = 64;

/** Returns the number of connections that a listener accepts only to send them an error. */
export function overflowConnections(connectionsMax: number): number {
  return Math.min(OVERFLOW_CONNECTIONS_MAX, Math.ceil(connectionsMax / 3));
}
