import type { BodyLimit, HttpHandler, ReceiveBudget } from "../base/index.ts";
import type { AdmissionControl } from "./admission-control.ts";
import type { Authenticate } from "./auth/authenticator.ts";
import type { StreamReaders } from "./stream-readers.ts";
import type { WebhookQueue } from "./webhook-queue.ts";

export type IngressSettings = {
  readonly bodyBytesMax: number;
  readonly budget: ReceiveBudget;
  /** Without it, every request starts immediately. */
  readonly admission?: AdmissionControl;
  readonly keyBytesMax: number;
  readonly idempotencyKeyBytesMax: number;
  readonly jsonDepthMax: number;
  /** The maximum number of calls and attaches that can wait for a result concurrently. */
  readonly waitingCallsMax: number;
  /** How long a webhook delivery waits for a replica that can verify it. Default: `WEBHOOK_VERIFY_WAIT_MS`. */
  readonly verificationWaitMs?: number;
  /** Without it, no webhook delivery is queued. */
  readonly webhookQueue?: WebhookQueue;
  /** The patterns of the headers that are stored with a call. See `headerFilter`. */
  readonly storedHeaders: readonly string[];
  /** The origins that may make cross-origin calls. An empty list allows none. */
  readonly corsOrigins: readonly string[];
  /** The accepted names in the Host header. An empty list accepts any. See `allowedHosts`. */
  readonly hosts: readonly string[];
  /** If true, cross-origin browser requests are rejected. Enabled for listeners on a loopback address. */
  readonly refuseCrossSite: boolean;
  /** Authenticates the caller. Undefined if authentication is disabled. */
  readonly authenticate: Authenticate | undefined;
  /** Selects the authenticated callers that may access all streams and send events. Without it, none may. */
  readonly isBackend?: (principal: string) => boolean;
  /** Serves the readers of streams. Pass it to set their limit, and to close them at shutdown. */
  readonly streamReaders?: StreamReaders;
  /** The handlers that forward a request to each partition, if there are several. */
  readonly partitions?: readonly HttpHandler[] | undefined;
  /** Returns true if the leader of a partition is known. */
  readonly hasLeader?: (partition: number) => boolean;
};

export const defaultCallLimits = {
  bodyBytesMax: 10 * 1024 * 1024,
  keyBytesMax: 2 * 1024,
  idempotencyKeyBytesMax: 1024,
  jsonDepthMax: 64,
} as const;

export function bodyLimit({ bodyBytesMax, budget }: IngressSettings): BodyLimit {
  return { bytesMax: bodyBytesMax, name: "ingress.bodyBytesMax", budget };
}
