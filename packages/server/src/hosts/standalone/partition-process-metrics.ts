/** Collects the metrics of one server's own processes. The leaders of its partitions may be on other servers. */

import type { IncomingMessage } from "node:http";
import { buffer } from "node:stream/consumers";
import { deserialize, serialize } from "node:v8";

import { toSample, type MetricSample } from "../../base/index.ts";
import {
  type ClusterNode,
  isForPartition,
  PARTITION_HEADER,
  type PeerClient,
  type PeerHandler,
} from "../../cluster/index.ts";

const SAMPLES_HEADER = "x-holdfast-samples";
const SAMPLES_MS = 2_000;

/** Omits the metrics of a process that does not respond. */
export async function collectPartitionMetrics(
  client: PeerClient,
  siblings: ReadonlyMap<number, ClusterNode | undefined>,
): Promise<readonly MetricSample[]> {
  const all = [...siblings].map(async ([partition, node]) => {
    const own = node && (await samplesOf(client, node, partition).catch(() => undefined));
    return [...(own ?? []), toSample("holdfast_partition_up", Number(own !== undefined))].map((each) => ({
      ...each,
      partition,
    }));
  });
  return (await Promise.all(all)).flat();
}

async function samplesOf(
  client: PeerClient,
  node: ClusterNode,
  partition: number,
): Promise<readonly MetricSample[]> {
  const headers = { [SAMPLES_HEADER]: "all", [PARTITION_HEADER]: partition };
  const request = client.request(node, { headers, signal: AbortSignal.timeout(SAMPLES_MS) });
  const response = await new Promise<IncomingMessage>((resolve, reject) => {
    request.on("response", resolve).on("error", reject).end();
  });
  return deserialize(await buffer(response)) as readonly MetricSample[];
}

/** Serves the metrics of this process, and passes all other requests to `others`. */
export function serveProcessMetrics(
  partition: number,
  measure: () => Promise<readonly MetricSample[]>,
  others: PeerHandler,
): PeerHandler {
  return (req, res) => {
    if (req.headers[SAMPLES_HEADER] === undefined) others(req, res);
    else if (!isForPartition(req.headers, partition)) res.destroy();
    else
      measure().then(
        (samples) => res.end(serialize(samples)),
        () => res.destroy(),
      );
  };
}
