/** Classifies attempts that ended without a final message from their handler. */
import {
  ATTEMPT_WITHDRAWN,
  DEPLOYMENT_BUSY_CODE,
  DEPLOYMENT_UNAVAILABLE,
  SESSION_CLOSED,
  type Invocation,
} from "@holdfast/engine";

import type { SessionLoss, LostAttemptRetry, SessionListener, DeploymentLink } from "./transport.ts";

export type AttemptLoss = {
  readonly code: string;
  readonly message: string;
  readonly counted: boolean;
  readonly pause: boolean;
  /** Defaults to the delay from the retry policy. */
  readonly retryDelayMs?: number;
};

/** Returns an unsent attempt to the state machine, which queues the invocation until the pause ends. */
export const WITHDRAWN_FOR_PAUSE: Required<AttemptLoss> = {
  code: ATTEMPT_WITHDRAWN,
  message: "The attempt did not start, because a pause took effect",
  counted: false,
  pause: false,
  retryDelayMs: 0,
};

/** The maximum number of lost sessions that are handled in one tick. A broken connection loses all of its sessions at once. */
export const LOST_SESSIONS_PER_TICK = 100;
/** The delay between two such ticks. Without it, checkpoints fall behind, which delays all new calls. */
export const LOST_SESSION_DELAY_MS = 10;

/** Returns true if another attempt with the same input would be lost in the same way. */
export function isPermanentLoss(code: SessionLoss, next: LostAttemptRetry | undefined): boolean {
  return next === undefined && code !== "connection-lost";
}

export function attemptLossFromSession(
  wasWaiting: boolean,
  transport: DeploymentLink,
  [code, message, reached, next]: Parameters<SessionListener["onLost"]>,
): AttemptLoss {
  const isPermanent = isPermanentLoss(code, next);
  const unreached = transport.isReachable ? DEPLOYMENT_BUSY_CODE : DEPLOYMENT_UNAVAILABLE;
  const rejection = next?.mayHaveStarted === true ? SESSION_CLOSED : unreached;
  return {
    code: reached || code !== "connection-lost" ? code : rejection,
    message,
    counted: next?.isCounted ?? (isPermanent || (reached && !wasWaiting)),
    pause: isPermanent,
    ...(next?.delayMs === undefined ? {} : { retryDelayMs: next.delayMs }),
  };
}

/** Returns the loss of an attempt that exceeded its abort timeout. `step` is the name of a step that has no result. */
export function attemptLossFromTimeout(step: string | undefined, abortTimeoutMs: number): AttemptLoss {
  const what =
    step === undefined
      ? "The handler did not make progress or suspend"
      : `The step ${JSON.stringify(step)} did not finish`;
  const message = `${what} within the abort timeout (${abortTimeoutMs} ms)`;
  return { code: "abort-timeout", message, counted: true, pause: false };
}

export function lostAttemptErrorCode({ code }: AttemptLoss): string {
  return code === DEPLOYMENT_BUSY_CODE || code === SESSION_CLOSED ? DEPLOYMENT_UNAVAILABLE : code;
}

/** Returns true if the invocation was not executing anything and therefore cannot have caused the connection loss. */
export function isOnlyWaiting(row: Readonly<Invocation> | undefined): boolean {
  if (row === undefined || row.open.size === 0) return false;
  for (const operation of row.open.values()) if (operation.kind === "run") return false;
  return true;
}
