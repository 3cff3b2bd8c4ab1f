/**
 * Connections between the servers of a cluster. They use TLS with a pre-shared key, which is stored with the shared log.
 * Both sides prove that they know the key, so no third party can send or read anything, and there are no certificates to
 * manage.
 */

import { once } from "node:events";
import {
  request as plainRequest,
  type ClientRequest,
  type IncomingHttpHeaders,
  type IncomingMessage,
  type OutgoingHttpHeaders,
  type RequestOptions,
  type Server,
  type ServerResponse,
} from "node:http";
import { Agent, createServer, request } from "node:https";
import type { AddressInfo, Socket } from "node:net";

import { OpenSockets } from "../base/index.ts";
import {
  hasPeerAuth,
  localSocketPath,
  PEER_AUTH_HEADER,
  peerAuthProof,
  type PeerUpgradeRequest,
} from "./local-socket.ts";
import type { ClusterNode } from "./node.ts";

const IDENTITY = "holdfast";
/** The key exchange provides forward secrecy: a leaked secret cannot decrypt previously recorded traffic. */
const CIPHERS = "ECDHE-PSK-CHACHA20-POLY1305";
const TLS = { ciphers: CIPHERS, minVersion: "TLSv1.2", maxVersion: "TLSv1.2" } as const;
/** The idle timeouts. The client's is shorter, so that the client closes an idle connection before the server does. */
const CLIENT_IDLE_MS = 20_000;
const SERVER_IDLE_MS = 60_000;
/** Larger than the headers that any server accepts from its clients. */
const HEADER_BYTES_MAX = 1024 * 1024;

/** The delay before reconnecting to an unreachable leader, in ms. */
export const LEADER_RECONNECT_MS = 50;
/** The status returned by a server that is not the leader. */
export const MISDIRECTED_STATUS = 421;
/** Names the partition that a request is meant for, because a port can be reused by another partition's process. */
export const PARTITION_HEADER = "x-holdfast-to-partition";

/** Names the server that a request is meant for, because a server on a copy of the log can reuse its address and has its key. */
const SERVER_HEADER = "x-holdfast-to-server";

/** `partition` is undefined if the server has only one. */
export function isForPartition(headers: IncomingHttpHeaders, partition: number | undefined): boolean {
  return (headers[PARTITION_HEADER] ?? "") === String(partition ?? "");
}

export type PeerHandler = (req: IncomingMessage, res: ServerResponse) => void;
export type PeerUpgradeHandler = (req: PeerUpgradeRequest, socket: Socket, head: Buffer) => void;

export class PeerServer {
  readonly #server: Server;
  readonly #sockets = new OpenSockets();

  private constructor(server: Server) {
    this.#server = server;
    server.on("connection", (socket: Socket) => this.#sockets.add(socket));
  }

  static async listen(
    options: {
      readonly host: string;
      readonly port: number;
      readonly secret: Uint8Array;
      readonly name?: string;
    },
    handler: PeerHandler,
    onUpgrade?: PeerUpgradeHandler,
  ): Promise<PeerServer> {
    const { host, port, secret, name } = options;
    const isForOther = ({ headers }: IncomingMessage): boolean => {
      // Older versions name no server.
      const to = headers[SERVER_HEADER] ?? name;
      delete headers[SERVER_HEADER];
      return name !== undefined && to !== name;
    };
    const server = createServer(
      {
        ...TLS,
        pskCallback: (_socket, identity) => (identity === IDENTITY ? secret : null),
        keepAliveTimeout: SERVER_IDLE_MS,
        // Disable the timeout. A call can take arbitrarily long, and the other server's clients may send slowly.
        requestTimeout: 0,
        requireHostHeader: false,
        maxHeaderSize: HEADER_BYTES_MAX,
      },
      (req, res) => (isForOther(req) ? void res.writeHead(MISDIRECTED_STATUS).end() : handler(req, res)),
    );
    server.maxHeadersCount = 0; // No limit.
    server.on("tlsClientError", (_error, socket) => socket.destroy());
    if (onUpgrade !== undefined) {
      server.on("upgrade", (req, socket: Socket, head) => {
        socket.on("error", () => socket.destroy());
        if (isForOther(req)) socket.destroy();
        else onUpgrade(req, socket, head);
      });
    }
    const made = new PeerServer(server);
    server.listen(port, host);
    await once(server, "listening");
    return made;
  }

  get port(): number {
    return (this.#server.address() as AddressInfo).port;
  }

  async close(): Promise<void> {
    const closed = new Promise<void>((resolve) => {
      this.#server.close(() => resolve());
    });
    this.#server.closeAllConnections();
    this.#sockets.destroy();
    await closed;
  }
}

export class PeerClient {
  readonly #secret: Uint8Array;
  readonly #agent: Agent;
  readonly #upgraded = new OpenSockets();

  constructor(secret: Uint8Array) {
    this.#secret = secret;
    this.#agent = new Agent({
      ...TLS,
      keepAlive: true,
      timeout: CLIENT_IDLE_MS,
      pskCallback: () => ({ identity: IDENTITY, psk: secret }),
      // The pre-shared key authenticates the server.
      checkServerIdentity: () => undefined,
    });
  }

  request(
    { name, host, port }: ClusterNode,
    options: Omit<RequestOptions, "headers"> & { readonly headers?: OutgoingHttpHeaders },
  ): ClientRequest {
    const headers = { ...options.headers, [SERVER_HEADER]: name };
    return request({ ...options, headers, host, port, agent: this.#agent, maxHeaderSize: HEADER_BYTES_MAX });
  }

  /** Requests an upgrade, over the node's local socket if it has one. Call `keep` before using the upgraded connection. */
  upgrade(node: ClusterNode, headers: OutgoingHttpHeaders): ClientRequest {
    const { socketName } = node;
    if (socketName === undefined) return this.request(node, { headers });
    return plainRequest({
      socketPath: localSocketPath(socketName),
      agent: false,
      headers: { ...headers, [PEER_AUTH_HEADER]: peerAuthProof(this.#secret, socketName, "client") },
    });
  }

  /** Tracks an upgraded connection, so that `close` also closes it. Returns false if the other side is not a peer. */
  keep({ socketName }: ClusterNode, { headers, socket }: IncomingMessage): boolean {
    this.#upgraded.add(socket);
    return (
      socketName === undefined || hasPeerAuth(headers, peerAuthProof(this.#secret, socketName, "server"))
    );
  }

  close(): void {
    this.#upgraded.destroy();
    this.#agent.destroy();
  }
}
