import {
  ENDPOINT_FACTORY_KEY,
  formatLogLine,
  escapeLine,
  type EmbeddedHostDeps,
  type HandlerEndpoint,
  type LogSink,
  type Servable,
} from "@holdfast/protocol";

import type { AttemptFailureLogOptions } from "./failure-log.ts";

/**
 * The name of the single endpoint that holds all definitions. It must not change, or invocations would not find their
 * handlers after a restart.
 */
export const EMBEDDED_ENDPOINT = "embedded";

export function createInProcessEndpoints(
  services: readonly Servable[],
  host?: EmbeddedHostDeps,
): ReadonlyMap<string, HandlerEndpoint> {
  if (!Array.isArray(services))
    throw new TypeError("services must be an array of definitions, such as [mail].");
  if (services.length === 0) return new Map();
  const [first] = services as ReadonlyArray<Partial<Servable> | undefined>;
  if (first?.[ENDPOINT_FACTORY_KEY] === undefined) {
    throw new TypeError(
      "services[0] is not a definition: pass the return value of service(), object() or workflow().",
    );
  }
  return new Map([[EMBEDDED_ENDPOINT, first[ENDPOINT_FACTORY_KEY](services, host)]]);
}

/**
 * Returns options that log engine-caused failures to the same place where the SDK logs handler failures. `log` is the user's
 * sink and defaults to the console.
 */
export function embeddedLogOptions(log: LogSink | undefined): AttemptFailureLogOptions {
  return {
    log: log ?? ((entry) => console[entry.level](escapeLine(formatLogLine(entry)))),
    howToServe: "Add it to the engine's `services`, which must include every service that your handlers call",
  };
}
