/** The two ways in which handlers wait. Every language is tried in both. */

export type Mode = { readonly name: string; readonly inactivityTimeoutMs: number };

/** Longer than any test waits, so that no attempt is suspended because the machine is slow. */
const HOUR_MS = 3_600_000;

export const OPEN: Mode = { name: "with both directions open", inactivityTimeoutMs: HOUR_MS };
export const SUSPENDED: Mode = { name: "suspended at every wait", inactivityTimeoutMs: 0 };
export const MODES: readonly Mode[] = [OPEN, SUSPENDED];
