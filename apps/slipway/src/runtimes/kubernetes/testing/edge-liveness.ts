import { until } from "@holdfast/testkit";

/** Waits for an edge replica's liveness probe. The replica becomes ready only later, when Slipway has published routes. */
export async function untilEdgeIsLive(host: string, adminPort: number): Promise<void> {
  const isLive = async (): Promise<boolean> => {
    const response = await fetch(`http://${host}:${adminPort}/live`);
    await response.text();
    return response.ok;
  };
  await until(() => isLive().catch(() => false), "the edge replica", { pauseMs: 100 });
}
