/** Runs `holdfast serve` with several partitions for a test, with handlers in the test's own process. */
import { connect } from "@holdfast/client";
import { evenLayout, partitionOfId, routeToPartition } from "@holdfast/server/internals";
import { EngineProcess, TemporaryDirectory } from "@holdfast/testkit";

import { served } from "./command-harness.ts";

export async function partitionedServer(t, services, settings: Record<string, string | number> = {}) {
  const count = Number(settings["partitions.count"] ?? 3);
  const layout = evenLayout(count);
  const opened = new AsyncDisposableStack();
  t.after(() => opened.disposeAsync());
  const directory = opened.use(new TemporaryDirectory());
  const handlers = opened.use(await served(services));
  const start = async (more = {}) => {
    const server = opened.use(
      await EngineProcess.start({ data: directory.path, settings: { ...settings, ...more } }),
    );
    return { server, client: connect({ url: server.ingressUrl, adminUrl: server.adminUrl }) };
  };
  const first = await start({ "partitions.count": count });
  await first.server.register(handlers.url);
  /** Returns an object key, workflow key or scope that belongs to a partition. */
  const keyIn = (partition: number, prefix = "k"): string => {
    for (let number = 0; ; number++)
      if (routeToPartition(layout, prefix + number) === partition) return prefix + number;
  };
  return {
    ...first,
    start,
    data: directory.path,
    handlers,
    keyIn,
    partitionOf: (id: string) => partitionOfId(layout, id),
  };
}
