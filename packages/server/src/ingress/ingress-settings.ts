import type { ReceiveBudget } from "../http/receive-budget.ts";
import type { Authenticate } from "./auth/authenticator.ts";

/** Settings of the ingress. */
export type IngressSettings = {
  readonly bodyBytesMax: number;
  readonly budget: ReceiveBudget;
  readonly keyBytesMax: number;
  readonly idempotencyKeyBytesMax: number;
  readonly jsonDepthMax: number;
  /** Most calls and attaches that wait for a result at a time. */
  readonly waitingCallsMax: number;
  /** Patterns of headers that are stored with the call, see `headerFilter`. */
  readonly storedHeaders: readonly string[];
  /** Origins whose pages may call. Empty: none. */
  readonly corsOrigins: readonly string[];
  /** Accepted names in the Host header, see `allowedHosts`. Empty: any. */
  readonly hosts: readonly string[];
  /** Refuse requests that a browser makes for a page of another origin. On for listeners on a loopback address. */
  readonly refuseCrossSite: boolean;
  /** Determines the caller. Undefined if anyone may call. */
  readonly authenticate: Authenticate | undefined;
};

/** Default limits on what one call brings. */
export const defaultCallLimits = {
  bodyBytesMax: 10 * 1024 * 1024,
  keyBytesMax: 2 * 1024,
  idempotencyKeyBytesMax: 1024,
  jsonDepthMax: 64,
} as const;
