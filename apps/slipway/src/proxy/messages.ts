import type { Duplex } from "node:stream";

import type { DrainOptions, HostTraffic } from "../model/interfaces/edge.ts";
import type { Certificate } from "./certificate.ts";
import type { FrontSettings, Ports } from "./front.ts";
import type { Snapshot } from "./snapshot.ts";

/** From Slipway to the edge's process. */
export type Order =
  /** `last`: where visitors expect it, if it was listening before. */
  | { readonly kind: "listen"; readonly settings: FrontSettings; readonly last: Ports | undefined }
  | { readonly kind: "take"; readonly snapshot: Snapshot }
  | { readonly kind: "certificates"; readonly all: readonly Certificate[] }
  | {
      readonly kind: "drain";
      readonly id: number;
      readonly deployment: string;
      readonly options: DrainOptions;
    }
  /** Nobody waits for that drain any more. */
  | { readonly kind: "forget"; readonly id: number }
  /** Start a program with these arguments for Node, and let it go on with the ports. */
  | { readonly kind: "replace"; readonly args: readonly string[] }
  /** Finish the requests that are under way, and end. */
  | { readonly kind: "close" };

/** From the edge's process to Slipway. */
export type Report =
  /** `program`: which version of it runs there. */
  | { readonly kind: "held"; readonly pid: number; readonly program: string }
  | { readonly kind: "listening"; readonly ports: Ports }
  | { readonly kind: "failed"; readonly message: string }
  | { readonly kind: "drained"; readonly id: number }
  | { readonly kind: "wanted"; readonly host: string; readonly deployment: string }
  /** For the people who run Slipway. */
  | { readonly kind: "problem"; readonly message: string }
  | { readonly kind: "traffic"; readonly hosts: readonly HostTraffic[] };

/** One message a line, as JSON. Both ends are of this program, or of another version of it. */
export function sendMessage(connection: Duplex, message: Order | Report): void {
  if (connection.writable) connection.write(`${JSON.stringify(message)}\n`);
}

export function onMessage<Message extends Order | Report>(
  connection: Duplex,
  listener: (message: Message) => void,
): void {
  let begun: string[] = [];
  connection.setEncoding("utf8").on("data", (text: string) => {
    const [first = "", ...others] = text.split("\n");
    begun.push(first);
    for (const next of others) {
      listener(JSON.parse(begun.join("")) as Message);
      begun = [next];
    }
  });
}
