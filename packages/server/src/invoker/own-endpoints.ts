/** Turns the service definitions of this process into an endpoint for the engine. */

import {
  endpointOf,
  logLine,
  shownLine,
  type EndpointHost,
  type HandlerEndpoint,
  type LogSink,
  type Servable,
} from "@holdfast/protocol";

import type { FailureLogOptions } from "./failure-log.ts";

/** Name of the one endpoint with all definitions. It must not change, so that invocations find their handlers after a restart. */
const EMBEDDED = "embedded";

export function endpointsOf(
  services: readonly Servable[],
  host?: EndpointHost,
): ReadonlyMap<string, HandlerEndpoint> {
  if (!Array.isArray(services)) throw new TypeError("services takes a list of definitions, e.g. [mail].");
  if (services.length === 0) return new Map();
  const [first] = services as ReadonlyArray<Partial<Servable> | undefined>;
  if (first?.[endpointOf] === undefined) {
    throw new TypeError(
      "services[0] is not a definition: pass what service(), object() or workflow() returned.",
    );
  }
  return new Map([[EMBEDDED, first[endpointOf](services, host)]]);
}

/** Logs failures that the engine causes where the SDK logs those of the handlers. `log`: the user's sink. Default: the console. */
export function embeddedFailures(log: LogSink | undefined): FailureLogOptions {
  return {
    log: log ?? ((entry) => console[entry.level](shownLine(logLine(entry)))),
    howToServe: "Pass it to the engine in `services`, with every service that your handlers call",
  };
}
