/**
 * The cap on the number of connections over the limit that get an error instead of waiting in the kernel's queue. Below the
 * cap, that number is a third of the limit.
 */
export const REFUSED_MAX = 64;

/** Returns the number of connections that a listener accepts only to send them an error. */
export function refusedConnections(connectionsMax: number): number {
  return Math.min(REFUSED_MAX, Math.ceil(connectionsMax / 3));
}
