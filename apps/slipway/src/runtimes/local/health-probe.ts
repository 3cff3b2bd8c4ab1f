import { request } from "node:http";
import { connect } from "node:tls";

import { isHealthyHttpStatus } from "../../model/healthy-status.ts";
import type { HostPort } from "../../model/interfaces/region.ts";
import { HEADERS_BYTES_MAX } from "../../network/headers-limit.ts";
import {
  checkGrpcHealth,
  getWithHttp2,
  type GrpcHealthResponse,
  type Http2Request,
} from "../../network/http2-probe.ts";

const PROBE_TIMEOUT_MS = 2_000;
/** The statuses with which Django, Rails and others reject an unknown host name. */
const HOST_REJECTIONS = [400, 403, 421];
/** The statuses with which a gRPC-only server responds to a GET. They do not indicate its health. */
const GRPC_ONLY_STATUSES = [405, 415];
/** A server that listens on "localhost" may have bound either address. */
const LOOPBACKS = ["127.0.0.1", "::1"];
/** Hints for the errors caused by a mismatch between HTTP/1.1 and HTTP/2. */
const HINTS: Readonly<Record<string, string>> = {
  HPE_INVALID_CONSTANT: '. If it serves gRPC or HTTP/2, set "protocol": "h2c" in slipway.json',
  ECONNRESET: '. If it serves gRPC or HTTP/2, set "protocol": "h2c" in slipway.json',
  ERR_HTTP2_ERROR: '. slipway.json sets "protocol": "h2c", so the application must serve HTTP/2 without TLS',
};
/** The errors caused by a plaintext request to a TLS server. */
const TLS_ERRORS = new Set(["ECONNRESET", "HPE_INVALID_CONSTANT"]);
const BODY_CHARACTERS_MAX = 4_096;

export type ProbeResult =
  | { readonly kind: "healthy"; readonly address: HostPort }
  /** The instance responds, but not successfully. */
  | { readonly kind: "unhealthy"; readonly reason: string }
  | { readonly kind: "silent"; readonly code: string; readonly reason: string }
  /** Nothing is listening on the instance's port. */
  | { readonly kind: "absent" };

export interface ProbeTarget {
  readonly port: number;
  /** The value of the Host header. */
  readonly host: string;
  /** Defaults to /healthz, falling back to the root path if /healthz does not exist. */
  readonly path: string | undefined;
  readonly protocol?: HostPort["protocol"];
  /** Set until the instance has been healthy once. The check then also detects a server that requires TLS. */
  readonly isStarting?: boolean;
}

/** Runs one health check. Statuses 200 to 499 count as healthy, or only 200 to 399 if a path is configured. */
export async function probeHealth(
  { port, host: hostHeader, path, protocol, isStarting }: ProbeTarget,
  hosts: readonly string[] = LOOPBACKS,
): Promise<ProbeResult> {
  let result: ProbeResult = { kind: "absent" };
  for (const host of hosts) {
    const address = protocol === undefined ? { host, port } : { host, port, protocol };
    const status = await sendProbe(address, hostHeader, path);
    if (isStarting === true && (await requiresTls(address, hostHeader, status)))
      return {
        kind: "unhealthy",
        reason: `it requires TLS on port ${port}. Slipway terminates TLS at the edge proxy, so the application must serve plain HTTP`,
      };
    if (typeof status === "number" && status >= 200 && isHealthyHttpStatus(status, path)) {
      return { kind: "healthy", address };
    }
    if (typeof status === "number") {
      result = {
        kind: "unhealthy",
        reason: `its health check${path === undefined ? "" : ` ${path}`} returned ${status}${HOST_REJECTIONS.includes(status) ? `. If the application validates host names, it must allow ${hostHeader}` : ""}`,
      };
    } else if (status !== "ECONNREFUSED" && host === hosts[0]) {
      const hint = protocol === "h2c" && status === "ECONNRESET" ? "" : (HINTS[status] ?? "");
      result = {
        kind: "silent",
        code: status,
        reason: `it did not respond to its health check (${status})${hint}`,
      };
    }
  }
  return result;
}

/**
 * Returns whether the server requires TLS. Go, nginx, Apache and Tomcat respond to a plaintext request with a 400 that
 * mentions TLS. Other 400 responses are ignored, because they may come from a server that accepts both protocols.
 */
async function requiresTls(address: HostPort, hostHeader: string, status: number | string): Promise<boolean> {
  const isSuspect =
    status === 400
      ? /\b(HTTPS|TLS|SSL)\b/.test(await readBodyPrefix(address, hostHeader))
      : TLS_ERRORS.has(String(status));
  return isSuspect && acceptsTls(address);
}

function readBodyPrefix({ host, port }: HostPort, hostHeader: string): Promise<string> {
  const signal = AbortSignal.timeout(PROBE_TIMEOUT_MS);
  const outgoing = request({
    host,
    port,
    path: "/healthz",
    headers: { host: hostHeader },
    agent: false,
    signal,
  });
  let body = "";
  outgoing.on("error", () => undefined); // "close" follows.
  outgoing.once("response", (response) =>
    response
      .setEncoding("latin1")
      .on("error", () => undefined)
      .on("data", (text: string) => (body += text).length > BODY_CHARACTERS_MAX && outgoing.destroy()),
  );
  return new Promise((resolve) => outgoing.once("close", () => resolve(body)).end());
}

/** Attempts a TLS handshake. No data is sent, so the certificate does not matter. A TLS alert also identifies a TLS server. */
function acceptsTls({ host, port }: HostPort): Promise<boolean> {
  const socket = connect({ host, port, rejectUnauthorized: false });
  const timer = setTimeout(() => socket.destroy(), PROBE_TIMEOUT_MS);
  return new Promise<boolean>((resolve) => {
    socket.once("secureConnect", () => resolve(true)).once("close", () => resolve(false));
    socket.on("error", ({ code = "" }: NodeJS.ErrnoException) => resolve(/^ERR_SSL_.*_ALERT_/.test(code)));
  }).finally(() => {
    clearTimeout(timer);
    socket.destroy();
  });
}

async function sendProbe(
  address: HostPort,
  hostHeader: string,
  path: string | undefined,
): Promise<number | string> {
  if (path !== undefined) return get(address, path, hostHeader);
  const probeGrpc = (): Promise<GrpcHealthResponse | string | undefined> =>
    checkGrpcHealth(toHttp2Request(address, hostHeader)).catch(errorCode);
  let grpc = address.protocol === "h2c" ? await probeGrpc() : undefined;
  if (typeof grpc === "object" && grpc.isKnown) return grpc.status;
  const first = await get(address, "/healthz", hostHeader, true);
  const status = first === 404 ? await get(address, "/", hostHeader, true) : first;
  // A gRPC-only server may reset other requests. Use its response to the gRPC call.
  if (typeof status === "string") return typeof grpc === "object" ? grpc.status : status;
  // If the gRPC call failed, repeat it. The server might have started listening since then.
  if (typeof grpc === "string") grpc = await probeGrpc();
  if (typeof grpc === "string") return GRPC_ONLY_STATUSES.includes(status) ? grpc : status;
  return grpc?.isKnown === true ? grpc.status : status;
}

function toHttp2Request(address: HostPort, hostHeader: string): Http2Request {
  return { address, headers: { ":authority": hostHeader }, signal: AbortSignal.timeout(PROBE_TIMEOUT_MS) };
}

function errorCode({ name, code, message }: NodeJS.ErrnoException): string {
  if (name === "AbortError") return `timed out after ${PROBE_TIMEOUT_MS / 1_000} s`;
  return code ?? message;
}

/** Resolves with the status or the error code. With `mapsGrpcTo415`, a gRPC response counts as 415. */
function get(
  address: HostPort,
  path: string,
  hostHeader: string,
  mapsGrpcTo415 = false,
): Promise<number | string> {
  const { host, port, protocol } = address;
  if (protocol === "h2c")
    return getWithHttp2(toHttp2Request(address, hostHeader), path).then(
      // Some gRPC servers respond to every request with 200, and report the error in a header.
      ({ status, headers }) => (mapsGrpcTo415 && "grpc-status" in headers ? 415 : status),
      errorCode,
    );
  return new Promise((resolve) => {
    const outgoing = request({
      host,
      port,
      path,
      headers: { host: hostHeader },
      agent: false,
      maxHeaderSize: HEADERS_BYTES_MAX,
      signal: AbortSignal.timeout(PROBE_TIMEOUT_MS),
    });
    outgoing.once("error", (error) => resolve(errorCode(error)));
    outgoing.once("response", (response) => {
      response.on("error", () => undefined); // The status has arrived, and the body does not matter.
      response.resume();
      resolve(response.statusCode ?? 500);
    });
    // Neither an error nor a response arrived, for example because the server switched protocols.
    outgoing.once("close", () => resolve("connection closed"));
    outgoing.end();
  });
}
