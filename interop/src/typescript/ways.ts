/** The ways in which the server reaches handlers of the SDK for TypeScript. */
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
  // Every attempt is suspended at its first wait here too: the server cannot send it anything more.
  { name: "over HTTP/1.1", mode: OPEN, serve: serveOverHttp1 },
];
