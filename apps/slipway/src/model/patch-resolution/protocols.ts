/** Compares the protocol that a patch declares for the traffic port with the one that Slipway uses. */

import {
  objectAt,
  objectItems,
  PROBE_FIELDS,
  type JsonObject,
  type PatchDocument,
} from "../patch/cluster-patch.ts";

/** These patterns match a port's name or `appProtocol`. A name may have a suffix, as in "https-api". */
const TLS = /^(https|tls|grpcs|kubernetes\.io\/wss)($|-)/i;
const H2C = /^(h2c|http2|grpc(?!-web)|kubernetes\.io\/h2c)($|-)/i;
const TLS_ADVICE =
  'Slipway terminates TLS at its edge proxy and sends plain HTTP to the application. Serve plain HTTP on that port, or set "port" in slipway.json to a port that does.';

export interface PortProtocol {
  /** "probed": a probe uses HTTPS. "declared": only a name or an `appProtocol` indicates TLS. */
  readonly tls: "probed" | "declared" | undefined;
  readonly isH2c: boolean;
}

/**
 * Returns the protocol that the patch indicates for a port. `servicePorts` are the ports of the Services that select the web
 * process.
 */
export function portProtocol(
  port: unknown,
  web: readonly PatchDocument[],
  servicePorts: readonly JsonObject[],
): PortProtocol {
  const containers = web.flatMap(({ spec }) => objectItems(spec?.template?.spec?.containers));
  const names = containers
    .flatMap(({ ports }) => objectItems(ports))
    .filter(({ containerPort }) => containerPort === port)
    .map(({ name }) => name);
  const isThisPort = (each: unknown): boolean => each !== undefined && [port, ...names].includes(each);
  const schemes = containers
    .flatMap((container) => PROBE_FIELDS.map((probe) => objectAt(container, probe, "httpGet")))
    .filter((request) => isThisPort(request["port"]))
    .map(({ scheme }) => scheme);
  // The name of a Service's port does not count, because a load balancer may terminate TLS.
  const labels = [
    ...names,
    ...servicePorts
      .filter((each) => isThisPort(each["targetPort"] ?? each["port"]))
      .map(({ appProtocol }) => appProtocol),
  ].map(String);
  const isH2c = labels.some((label) => H2C.test(label));
  if (schemes.some((scheme) => scheme !== "HTTPS")) return { tls: undefined, isH2c };
  if (schemes.length > 0) return { tls: "probed", isH2c };
  return { tls: labels.some((label) => TLS.test(label)) ? "declared" : undefined, isH2c };
}

/**
 * Returns a message that describes a protocol mismatch, or undefined if there is none. `setting` is the "protocol" value in
 * slipway.json.
 */
export function protocolMismatch(
  port: number,
  { tls, isH2c }: PortProtocol,
  setting: string,
): string | undefined {
  if (tls === "probed") return `A probe shows that port ${port} serves HTTPS. ${TLS_ADVICE}`;
  if (tls === "declared") return `The name or appProtocol of port ${port} indicates TLS. ${TLS_ADVICE}`;
  return isH2c && setting !== "h2c"
    ? `The name or appProtocol of port ${port} indicates HTTP/2 or gRPC, but Slipway sends HTTP/1.1. To use HTTP/2, set "protocol": "h2c" in slipway.json.`
    : undefined;
}
