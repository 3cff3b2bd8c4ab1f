import { setTimeout as wait } from "node:timers/promises";

import { HoldfastClientError, type AdminClient } from "@holdfast/client";
import type { RegisterDeploymentRequest, RegisterDeploymentResponse } from "@holdfast/protocol";

const PAUSE_MS_MIN = 200;
const PAUSE_MS_MAX = 5_000;

/**
 * Registers services, retrying while their address is unreachable, because the server and the services may start in any
 * order. Other errors are thrown, because a retry would not fix them. Returns undefined if `signal` aborts.
 */
export async function registerWhenReachable(
  admin: AdminClient,
  request: RegisterDeploymentRequest,
  options: { readonly signal: AbortSignal; readonly onWaiting: (error: HoldfastClientError) => void },
): Promise<RegisterDeploymentResponse | undefined> {
  let pause = PAUSE_MS_MIN;
  while (!options.signal.aborted) {
    try {
      return await admin.deployments.register(request);
    } catch (error) {
      if (options.signal.aborted) return undefined;
      if (!(error instanceof HoldfastClientError) || error.code !== "deployment-unreachable") throw error;
      if (pause === PAUSE_MS_MIN) options.onWaiting(error);
    }
    await wait(pause, undefined, { signal: options.signal }).catch(() => {
      // Aborted. The loop condition handles it.
    });
    pause = Math.min(PAUSE_MS_MAX, pause * 2);
  }
  return undefined;
}
