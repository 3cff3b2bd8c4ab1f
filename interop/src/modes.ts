/** The two modes in which handlers wait. Every language is tested in both. */

export type Mode = { readonly name: string; readonly inactivityTimeoutMs: number };

/** Longer than any wait in a test, so that a slow machine cannot cause a suspension. */
const HOUR_MS = 3_600_000;

export const OPEN: Mode = { name: "with bidirectional streaming", inactivityTimeoutMs: HOUR_MS };
export const SUSPENDED: Mode = { name: "suspended at every wait", inactivityTimeoutMs: 0 };
export const MODES: readonly Mode[] = [OPEN, SUSPENDED];
