import type { EndpointManifest, Interceptor } from "@holdfast/protocol";

import { serviceManifest, type Definition } from "../definition/definition.ts";
import { checkFailureHandlers } from "../definition/failure-options.ts";
import { manifestsWithFormerNames } from "../definition/former-names.ts";

/** The SDK name and version reported in manifests. A test checks that the version matches package.json. */
export const SDK_NAME = "holdfast-sdk-typescript/0.1.0";

/** Returns the manifest of an endpoint that serves these definitions. */
export function endpointManifest(
  definitions: readonly Definition[],
  wires: EndpointManifest["wires"],
  interceptors?: readonly Interceptor[],
): EndpointManifest {
  return {
    wires,
    sdk: SDK_NAME,
    runtime: runtimeName(),
    signalsToNewest: true,
    tellsAwaited: true,
    keepsKeys: true,
    takesPassed: true,
    takesFailures: true,
    takesKeptCommands: true,
    judges: true,
    ...(interceptors?.[0] === undefined ? {} : { needsTrace: true }),
    services: checkFailureHandlers(manifestsWithFormerNames(definitions.map(serviceManifest))),
  };
}

interface RuntimeGlobals {
  readonly process?: { readonly versions?: { readonly node?: string } };
  readonly Bun?: { readonly version: string };
  readonly Deno?: { readonly version: { readonly deno: string } };
}

function runtimeName(): string {
  const { process, Bun, Deno } = globalThis as RuntimeGlobals;
  if (Bun !== undefined) return `bun/${Bun.version}`;
  if (Deno !== undefined) return `deno/${Deno.version.deno}`;
  return process?.versions?.node === undefined ? "unknown" : `node/${process.versions.node}`;
}
