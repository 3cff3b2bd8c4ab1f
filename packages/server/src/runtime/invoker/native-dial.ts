import { randomBytes } from "node:crypto";
import { request as httpRequest, type ClientRequest, type IncomingMessage } from "node:http";
import { request as httpsRequest } from "node:https";
import type { Socket } from "node:net";

import {
  KEY_EXCHANGE_HEADER,
  encodeBase64Url,
  errorMessage,
  HoldfastError,
  INSTANCE_ID_HEADER,
  NATIVE_TRANSPORT_PATH,
  NATIVE_UPGRADE_TOKEN,
  explainTlsError,
} from "@holdfast/protocol";

import type { ByteSocket } from "../../base/index.ts";
import type { EndpointResolver } from "./endpoint-address.ts";
import {
  hostHeaderFor,
  type ChannelSigner,
  type RequestSigner,
  type SignedUpgrade,
} from "./request-signer.ts";
import { explainSignatureProblem } from "./signature-problems.ts";

const CONNECT_TIMEOUT_MS = 10_000;
const OWN_INSTANCE = encodeBase64Url(randomBytes(16));
const INSTANCE = /^[A-Za-z0-9_-]{1,64}$/;

export type DialTarget = {
  readonly url: string;
  readonly headers: Readonly<Record<string, string>>;
};

export type DialResponse = {
  /** Bytes that arrived with the response. */
  readonly head: Uint8Array;
  /** The id of the process that responded. Undefined if its SDK sends none. */
  readonly instance?: string | undefined;
  /** Authenticates outgoing bytes, if the endpoint requires it. */
  readonly sealer?: ChannelSigner | undefined;
};

export type DialListener = {
  readonly opened: (socket: ByteSocket, response: DialResponse) => void;
  /** `isRejection` is true if the handler process is running but rejects this engine. */
  readonly failed: (reason: string, isRejection?: boolean) => void;
};

/**
 * Opens a connection and calls one of the listener's functions, always asynchronously. The returned function cancels the
 * connection attempt, but the listener may still be called afterwards.
 */
export type DialEndpoint = (target: DialTarget, listener: DialListener) => () => void;

export type DeploymentSigner = { readonly signer: RequestSigner; readonly deployment: string };

/**
 * Returns a `DialEndpoint` that checks the address on every connection, because a name can resolve to another address after
 * registration. If `identity` is given, the upgrade request is signed.
 */
export function dialOverHttp(addresses: EndpointResolver, identity?: DeploymentSigner): DialEndpoint {
  return (target, listener) => {
    const { url } = target;
    let request: ClientRequest;
    let signed: SignedUpgrade | undefined;
    try {
      signed = identity === undefined ? undefined : sign(target, identity);
      request = upgradeRequest(target, addresses, signed?.headers ?? {});
    } catch (error) {
      // A header or the address is invalid.
      queueMicrotask(() => listener.failed(`${url} is unreachable: ${errorMessage(error)}`));
      return () => {};
    }
    const fail = (reason: string, isRejection = false): void => {
      request.destroy();
      listener.failed(reason, isRejection);
    };
    request.on("upgrade", (response, socket, head) => {
      let sealer: ChannelSigner | undefined;
      try {
        sealer = sealerFor(signed, response);
      } catch (error) {
        socket.destroy();
        fail(`${url} sent an invalid handshake for the native transport: ${errorMessage(error)}`);
        return;
      }
      // The cast is safe: an HTTP/1.1 upgrade always provides a socket, with or without TLS.
      listener.opened(socket as Socket, { head, instance: readInstanceId(response), sealer });
    });
    request.on("response", ({ statusCode, headers }) => {
      const hint = hintFor(statusCode, headers);
      fail(
        `${url} returned status ${statusCode} instead of upgrading to the native transport${hint}`,
        hint !== "",
      );
    });
    request.on("timeout", () => fail(`${url} did not respond within ${CONNECT_TIMEOUT_MS} ms`));
    request.on("error", (error: NodeJS.ErrnoException) =>
      fail(`${url} is unreachable: ${connectionFault(error)}`),
    );
    request.end();
    return () => request.destroy();
  };
}

function sign({ url, headers }: DialTarget, { signer, deployment }: DeploymentSigner): SignedUpgrade {
  const base = new URL(url);
  const request = { method: "GET", authority: hostHeaderFor(base, headers), path: upgradePath(base) };
  return signer.signUpgrade(request, deployment);
}

function upgradeRequest(
  { url, headers }: DialTarget,
  addresses: EndpointResolver,
  signature: Readonly<Record<string, string>>,
): ClientRequest {
  const base = new URL(url);
  return (base.protocol === "https:" ? httpsRequest : httpRequest)({
    ...addresses.connectOptions(base),
    path: upgradePath(base),
    method: "GET",
    headers: {
      ...headers,
      ...signature,
      [INSTANCE_ID_HEADER]: OWN_INSTANCE,
      connection: "Upgrade",
      upgrade: NATIVE_UPGRADE_TOKEN,
    },
    timeout: CONNECT_TIMEOUT_MS,
  });
}

function upgradePath(base: URL): string {
  return base.pathname.replace(/\/$/, "") + NATIVE_TRANSPORT_PATH + base.search;
}

function sealerFor(signed: SignedUpgrade | undefined, response: IncomingMessage): ChannelSigner | undefined {
  const share = response.headers[KEY_EXCHANGE_HEADER];
  return signed === undefined || typeof share !== "string" ? undefined : signed.sealer(share);
}

function readInstanceId({ headers }: IncomingMessage): string | undefined {
  const instance = headers[INSTANCE_ID_HEADER];
  return typeof instance === "string" && INSTANCE.test(instance) ? instance : undefined;
}

function hintFor(status: number | undefined, headers: IncomingMessage["headers"]): string {
  if (status === 409)
    return ": another server is the leader of this log, or was before a backup was restored. If you restored a backup, restart the handlers";
  if (status !== 401) return "";
  const problem = explainSignatureProblem(headers);
  if (problem !== undefined) return `: ${problem}`;
  return ": add this server's key to the endpoint's identityKeys (`holdfast version --server` shows the key)";
}

function connectionFault(error: NodeJS.ErrnoException): string {
  if (error instanceof HoldfastError) return error.message;
  const { code = error.message } = error;
  const fault = explainTlsError(code);
  return fault === undefined ? code : `${fault.reason} (${code}). ${fault.hint}`;
}
