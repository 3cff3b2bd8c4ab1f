/** Terminates TLS for a listener. The HTTP server receives each connection once its handshake is complete. */

import type { Socket } from "node:net";
import { createServer, type SecureVersion, type Server, type TLSSocket } from "node:tls";

import type { TlsKeyPair } from "./tls-key-pair.ts";

export type ServerTlsOptions = {
  /** `current` may change at any time. New connections use the latest value. */
  readonly certificate: { readonly current: TlsKeyPair };
  readonly minVersion: SecureVersion;
};

export type TlsTerminatorOptions = ServerTlsOptions & {
  /** True if clients may choose HTTP/2. */
  readonly http2: boolean;
  readonly handshakeTimeoutMs: number;
  readonly serve: (socket: TLSSocket) => void;
  /** Creates the response for a client that speaks HTTP without TLS. */
  readonly refusal: () => string;
};

/** The first byte of every TLS connection. No HTTP request starts with it. */
const HANDSHAKE = 0x16;

export class TlsTerminator {
  readonly #options: TlsTerminatorOptions;
  readonly #server: Server;
  readonly #sockets = new Set<Socket>();
  #used: TlsKeyPair | undefined;

  constructor(options: TlsTerminatorOptions) {
    this.#options = options;
    const { http2, handshakeTimeoutMs, serve } = options;
    const ALPNProtocols = [...(http2 ? ["h2"] : []), "http/1.1"];
    this.#server = createServer({ ALPNProtocols, handshakeTimeout: handshakeTimeoutMs }, serve);
    this.#server.on("tlsClientError", (_error, socket) => socket.destroy());
  }

  take(socket: Socket): void {
    const { handshakeTimeoutMs, refusal } = this.#options;
    this.#sockets.add(socket);
    socket.once("close", () => this.#sockets.delete(socket));
    socket.on("error", () => {}); // A "close" event always follows an error.
    // With TLS, a client that has closed its sending side does not expect a response.
    socket.allowHalfOpen = false;
    socket.setTimeout(handshakeTimeoutMs, () => socket.destroy());
    socket.once("data", (first: Buffer) => {
      socket.setTimeout(0);
      if (first[0] !== HANDSHAKE) {
        socket.end(refusal(), () => socket.destroy());
        return;
      }
      // From here on, only the TLS server may read the socket, starting with these bytes.
      socket.pause();
      socket.unshift(first);
      this.#renew();
      this.#server.emit("connection", socket);
    });
  }

  /** Closes the connections that have not received any data. */
  endSoon(): void {
    for (const socket of this.#sockets) if (socket.bytesRead === 0) socket.destroy();
  }

  destroy(): void {
    for (const socket of this.#sockets) socket.destroy();
  }

  #renew(): void {
    const { certificate, minVersion } = this.#options;
    const { current } = certificate;
    if (current === this.#used) return;
    this.#server.setSecureContext({ cert: current.cert, key: current.key, minVersion });
    this.#used = current;
  }
}
