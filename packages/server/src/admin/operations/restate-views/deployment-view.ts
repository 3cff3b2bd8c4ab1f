/** Converts a deployment to its representation in Restate's admin API. */

import type { DeploymentRow } from "@holdfast/engine";
import type { EndpointManifest } from "@holdfast/protocol";

import { toIso } from "../../../base/index.ts";

export type RestateDeployment = {
  /** "http" covers all deployments with an address, including serverless functions. */
  readonly type: "http";
  readonly id: string;
  readonly uri: string;
  readonly protocol_type: "BidiStream" | "RequestResponse";
  readonly http_version: string;
  readonly additional_headers?: Readonly<Record<string, string>>;
  readonly metadata?: Readonly<Record<string, string>>;
  readonly created_at: string;
  readonly min_protocol_version: number;
  readonly max_protocol_version: number;
  readonly sdk_version: string;
  readonly services: ReadonlyArray<{ readonly name: string; readonly revision: number }>;
};

/** Header values are hidden, because they may be credentials. */
const HIDDEN = "(hidden)";
/** The version of the native protocol, for deployments that use it. */
const NATIVE_VERSION = 1;

export function restateDeployment(row: Readonly<DeploymentRow>): RestateDeployment {
  const { manifest } = row;
  const isRequestResponse =
    manifest.restate?.mode === "request-response" || manifest.wires[0] === "request-response";
  const headers = Object.keys(row.headers).map((name) => [name, HIDDEN] as const);
  return {
    type: "http",
    id: row.id,
    uri: row.url,
    protocol_type: isRequestResponse ? "RequestResponse" : "BidiStream",
    http_version: (manifest.restate ?? manifest).http === "2" ? "HTTP/2.0" : "HTTP/1.1",
    ...(headers.length === 0 ? {} : { additional_headers: Object.fromEntries(headers) }),
    ...(Object.keys(row.metadata).length === 0 ? {} : { metadata: row.metadata }),
    created_at: withNanoseconds(toIso(row.createdAt)),
    ...protocolVersionRange(manifest),
    sdk_version: manifest.sdk,
    services: manifest.services.map(({ name }) => ({ name, revision: row.revisions[name] ?? 0 })),
  };
}

export function protocolVersionRange({
  restate,
}: EndpointManifest): Pick<RestateDeployment, "min_protocol_version" | "max_protocol_version"> {
  return {
    min_protocol_version: restate?.minProtocolVersion ?? NATIVE_VERSION,
    max_protocol_version: restate?.maxProtocolVersion ?? NATIVE_VERSION,
  };
}

function withNanoseconds(isoText: string): string {
  return isoText.replace(/Z$/, "000000Z");
}
