/**
 * An abstract Unix socket for the links between the processes of one machine. It needs less CPU time than TCP with TLS, and
 * leaves no file behind after a crash. Only Linux has such sockets.
 *
 * Any local user can connect to the socket, and can take its name once its process has died. Both sides of a link therefore
 * prove that they know the peer secret before they exchange messages. A proof is valid only for one name, and each name is
 * random, so a proof that was sent to a dead process's name is useless.
 */

import { createHmac, randomUUID, timingSafeEqual } from "node:crypto";
import { once } from "node:events";
import { createServer, type IncomingHttpHeaders, type IncomingMessage, type Server } from "node:http";
import type { Socket } from "node:net";

import { OpenSockets } from "../base/index.ts";

export const PEER_AUTH_HEADER = "x-holdfast-proof";

/** `proof` is set on a local socket. The response must include it. */
export type PeerUpgradeRequest = IncomingMessage & { readonly proof?: string };
type Side = "client" | "server";

export function localSocketPath(name: string): string {
  return `\0${name}`;
}

export function peerAuthProof(secret: Uint8Array, name: string, side: Side): string {
  return createHmac("sha256", secret).update(`${side} ${name}`).digest("hex");
}

export function hasPeerAuth(headers: IncomingHttpHeaders, proof: string): boolean {
  const [given, expected] = [Buffer.from(String(headers[PEER_AUTH_HEADER])), Buffer.from(proof)];
  return given.length === expected.length && timingSafeEqual(given, expected);
}

export class LocalSocketServer {
  readonly name: string = `holdfast-${randomUUID()}`;
  readonly #server: Server = createServer((req) => req.socket.destroy());
  readonly #sockets = new OpenSockets();

  /** Returns undefined if the system has no abstract sockets, or does not allow them. */
  static async listen(
    secret: Uint8Array,
    onUpgrade: (req: PeerUpgradeRequest, socket: Socket, head: Buffer) => void,
  ): Promise<LocalSocketServer | undefined> {
    if (process.platform !== "linux") return undefined;
    const local = new LocalSocketServer();
    const [expected, proof] = [
      peerAuthProof(secret, local.name, "client"),
      peerAuthProof(secret, local.name, "server"),
    ];
    const server = local.#server;
    server.on("connection", (socket: Socket) => local.#sockets.add(socket));
    server.on("upgrade", (req, socket: Socket, head) => {
      socket.on("error", () => socket.destroy());
      if (hasPeerAuth(req.headers, expected)) onUpgrade(Object.assign(req, { proof }), socket, head);
      else socket.destroy();
    });
    server.listen(localSocketPath(local.name));
    return once(server, "listening").then(
      () => local,
      () => undefined,
    );
  }

  async close(): Promise<void> {
    const closed = once(this.#server.close(), "close");
    this.#sockets.destroy();
    await closed;
  }
}
