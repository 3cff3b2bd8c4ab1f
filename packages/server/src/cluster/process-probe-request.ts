/** Carries a `ProcessProbe` from the leader of a partition to its successor. */

import type { IncomingMessage } from "node:http";
import { json } from "node:stream/consumers";

import { type HandlerProcesses, PROCESS_PROBE_MS } from "../runtime/index.ts";
import type { ClusterNode } from "./node.ts";
import {
  isForPartition,
  MISDIRECTED_STATUS,
  PARTITION_HEADER,
  type PeerClient,
  type PeerHandler,
} from "./peer-link.ts";

const HEADER = "x-holdfast-process-probe";
const REQUEST_MS = PROCESS_PROBE_MS + 2_000;

/** Returns no processes if the successor does not respond, or runs release 0.6.0, which rejects the request. */
export async function requestProcessProbe(
  client: PeerClient,
  successor: ClusterNode,
  partition: number,
  processes: HandlerProcesses,
): Promise<HandlerProcesses> {
  const headers = { [HEADER]: "1", [PARTITION_HEADER]: partition };
  try {
    const response = await new Promise<IncomingMessage>((resolve, reject) => {
      client
        .request(successor, { method: "POST", headers, signal: AbortSignal.timeout(REQUEST_MS) })
        .on("response", resolve)
        .on("error", reject)
        .end(JSON.stringify(processes));
    });
    if (response.statusCode === 200) return (await json(response)) as HandlerProcesses;
    response.resume();
    return {};
  } catch {
    return {};
  }
}

/** Responds to `requestProcessProbe`, and passes all other requests to `others`. */
export function serveProcessProbe(
  partition: number,
  probe: (processes: HandlerProcesses) => Promise<HandlerProcesses>,
  others: PeerHandler,
): PeerHandler {
  return (req, res) => {
    if (req.headers[HEADER] === undefined) others(req, res);
    else if (!isForPartition(req.headers, partition)) res.writeHead(MISDIRECTED_STATUS).end();
    else
      json(req)
        .then((processes) => probe(processes as HandlerProcesses))
        .then(
          (reached) => res.end(JSON.stringify(reached)),
          () => res.destroy(),
        );
  };
}
