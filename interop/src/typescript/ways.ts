/** The transports over which the server invokes handlers of Restate's TypeScript SDK. */
import type { EndpointOptions } from "@restatedev/restate-sdk";

import { OPEN, SUSPENDED, type Mode } from "../modes.ts";
import { serveOverHttp1, serveOverHttp2, type ServedEndpoint } from "./restate-endpoint.ts";

export type Way = {
  readonly name: string;
  readonly mode: Mode;
  readonly serve: (options: EndpointOptions) => Promise<ServedEndpoint>;
};

export const WAYS: readonly Way[] = [
  { name: OPEN.name, mode: OPEN, serve: serveOverHttp2 },
  { name: SUSPENDED.name, mode: SUSPENDED, serve: serveOverHttp2 },
  // Here, too, every attempt suspends at its first wait, because the server cannot send it further messages.
  { name: "over HTTP/1.1", mode: OPEN, serve: serveOverHttp1 },
];
