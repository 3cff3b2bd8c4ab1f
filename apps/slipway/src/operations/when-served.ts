import { TerminalError } from "@holdfast/sdk";

import type { OperationDeps } from "./dependencies.ts";
import type { Views } from "./views.ts";

/** Resolves when an environment's live deployment is healthy and serves requests. */
export async function whenServed(
  { regions, edge }: OperationDeps,
  views: Views,
  { host, live }: { readonly host: string; readonly live: string },
  signal: AbortSignal,
): Promise<void> {
  const detail = await views.deployment(live);
  const where = regions.filter(({ name }) => detail?.regions.includes(name) === true);
  try {
    const waits = where.map((region) => region.whenHealthy(live, signal));
    // A cluster may be unreachable for a long time while the other regions serve traffic.
    if (where.some(({ takes }) => takes === "images"))
      await Promise.any(waits).catch(() => Promise.all(waits));
    else await Promise.all(waits);
    await edge.visit(host, signal);
  } catch (error) {
    // The environment may have stopped the deployment after a failure. Regions do not know the reason, so read it from the
    // deployment.
    const { status, failure } = (await views.deployment(live)) ?? {};
    if (status !== "stopped" || failure === undefined) throw error;
    const { code, message, lines } = failure;
    throw new TerminalError(message, { code, data: { lastLines: lines } });
  }
}
