import type { Duplex } from "node:stream";

import type { DrainOptions, HostTraffic } from "../model/interfaces/edge.ts";
import type { TrafficSample } from "../model/traffic-counts.ts";
import type { Certificate, EdgeListenConfig, EdgePorts } from "./edge-listener.ts";
import type { RoutingSnapshot } from "./routing-snapshot.ts";

export type EdgeCommand =
  /** `last` holds the ports that the edge proxy listened on before, if any. Clients expect those ports to stay the same. */
  | { readonly kind: "listen"; readonly settings: EdgeListenConfig; readonly last: EdgePorts | undefined }
  | { readonly kind: "take"; readonly snapshot: RoutingSnapshot }
  | { readonly kind: "certificates"; readonly all: readonly Certificate[] }
  | {
      readonly kind: "drain";
      readonly id: number;
      readonly deployment: string;
      readonly options: DrainOptions;
    }
  /** Slipway is no longer waiting for this drain. */
  | { readonly kind: "forget"; readonly id: number }
  /** Start a successor with these Node arguments and hand the listening ports over to it. */
  | { readonly kind: "replace"; readonly args: readonly string[] }
  /** Finish the in-flight requests and exit. */
  | { readonly kind: "close" };

export type EdgeReport =
  /** `program`: the version of the edge proxy program that the process runs. */
  | { readonly kind: "held"; readonly pid: number; readonly program: string }
  | { readonly kind: "listening"; readonly ports: EdgePorts }
  | { readonly kind: "failed"; readonly message: string }
  | { readonly kind: "drained"; readonly id: number }
  | { readonly kind: "wanted"; readonly host: string; readonly deployment: string }
  /** A warning for Slipway's operators. */
  | { readonly kind: "problem"; readonly message: string }
  | { readonly kind: "traffic"; readonly hosts: readonly HostTraffic[] }
  /** Each sample is sent only once. */
  | { readonly kind: "samples"; readonly samples: readonly TrafficSample[] };

/** Sends a message as one line of JSON. The peer is also Slipway code, but may be a different version. */
export function sendEdgeMessage(connection: Duplex, message: EdgeCommand | EdgeReport): void {
  if (connection.writable) connection.write(`${JSON.stringify(message)}\n`);
}

export function onEdgeMessage<Message extends EdgeCommand | EdgeReport>(
  connection: Duplex,
  listener: (message: Message) => void,
): void {
  let buffered: string[] = [];
  connection.setEncoding("utf8").on("data", (text: string) => {
    const [first = "", ...others] = text.split("\n");
    buffered.push(first);
    for (const next of others) {
      listener(JSON.parse(buffered.join("")) as Message);
      buffered = [next];
    }
  });
}
