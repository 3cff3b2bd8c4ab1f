import { TerminalError } from "@holdfast/sdk";

import type { Core } from "./core.ts";
import type { Views } from "./views.ts";

/** Resolves when the live deployment of an environment is healthy, and answers its visitors. */
export async function whenServed(
  { regions, edge }: Core,
  views: Views,
  { host, live }: { readonly host: string; readonly live: string },
  signal: AbortSignal,
): Promise<void> {
  const detail = await views.deployment(live);
  const where = regions.filter(({ name }) => detail?.regions.includes(name) === true);
  try {
    const waits = where.map((region) => region.whenHealthy(live, signal));
    // A cluster may be away for long, while the other regions serve.
    if (where.some(({ takes }) => takes === "images"))
      await Promise.any(waits).catch(() => Promise.all(waits));
    else await Promise.all(waits);
    await edge.visit(host, signal);
  } catch (error) {
    // Its environment may have given it up, before or meanwhile. Regions do not know why.
    const { status, failure } = (await views.deployment(live)) ?? {};
    if (status !== "stopped" || failure === undefined) throw error;
    const { code, message, lines } = failure;
    throw new TerminalError(message, { code, data: { lastLines: lines } });
  }
}
