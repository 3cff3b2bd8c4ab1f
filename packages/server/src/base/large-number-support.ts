/** Decides from the manifests whether a recipient reads numbers that JavaScript would round. */

import type { Tables } from "@holdfast/engine";
import { eventTakesLargeNumbers, type EndpointManifest } from "@holdfast/protocol";

/** Restate's manifest format has no `exactIntegers`, so its SDKs for languages with 64-bit integers are listed by name. */
const RESTATE_SDKS = new Set(
  ["go", "java", "kotlin", "python", "ruby", "rust"].map((name) => `restate-sdk-${name}`),
);

function hasExactIntegers({ exactIntegers, sdk }: EndpointManifest): boolean {
  return exactIntegers === true || RESTATE_SDKS.has(sdk.split("/")[0] ?? "");
}

function hasOption({ services }: EndpointManifest, service: string, handler: string | undefined): boolean {
  const { handlers = [] } = services.find(({ name }) => name === service) ?? {};
  return handlers.some(({ name, exactIntegers }) => name === handler && exactIntegers === true);
}

/**
 * Every deployment of the service counts, because a pinned invocation or a rollback can bring a value to any of them. Pass
 * `handler` only for the input of a new invocation, because its option applies neither to state nor to earlier invocations.
 */
export function sdkTakesLargeNumbers(tables: Tables, service: string, handler?: string): boolean {
  let isServed = false;
  for (const [, row] of tables.deployments.loaded()) {
    if (row === undefined || !Object.hasOwn(row.revisions, service)) continue;
    if (!hasExactIntegers(row.manifest) && !hasOption(row.manifest, service, handler)) return false;
    isServed = true;
  }
  return isServed;
}

export function recipientsTakeLargeNumbers(tables: Tables, event: string): boolean {
  const services = [...tables.services.values()].map(({ manifest: { name, handlers } }) => ({
    handlers: handlers.map(({ name: handler, on = [] }) => ({
      name: handler,
      on,
      acceptsLargeNumbers: sdkTakesLargeNumbers(tables, name, handler),
    })),
  }));
  return eventTakesLargeNumbers(event, services);
}
