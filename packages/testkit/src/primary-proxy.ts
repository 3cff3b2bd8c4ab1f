/** One address for the current primary of a MySQL pair, like a virtual IP address. It can hold statements and responses. */
import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { pipeline } from "node:stream";

import type { MysqlPair } from "./mysql-pair.ts";

export interface ProxiedSession {
  readonly clientAddress: string;
  /** The port in the column `host` of MySQL's process list. */
  readonly port: number;
}

type Chunks = AsyncIterable<Buffer>;
type Connection = { readonly client: Socket; readonly database: Socket; dropsResponses: boolean };

export class PrimaryProxy implements AsyncDisposable {
  /**
   * Receives each packet from a client without TLS, and the connection's previous packets since its last COMMIT. If it returns a
   * promise, the packet is sent when that resolves, and the client receives no further response on that connection.
   */
  intercept: ((packet: string, previous: string) => Promise<void> | undefined) | undefined = undefined;
  /** If set, every response waits for it. With TLS, only the database can tell what a response confirms. */
  beforeResponse: ((session: ProxiedSession) => Promise<void>) | undefined = undefined;
  readonly #clients = new Set<Socket>();
  readonly #server = createServer({ noDelay: true }, (client) => this.#forward(client));
  readonly #pair: MysqlPair;

  private constructor(pair: MysqlPair) {
    this.#pair = pair;
  }

  static async start(pair: MysqlPair, host = "127.0.0.1"): Promise<PrimaryProxy> {
    const proxy = new PrimaryProxy(pair);
    await once(proxy.#server.listen(0, host), "listening");
    return proxy;
  }

  get address(): string {
    const { address, port } = this.#server.address() as AddressInfo;
    return `${address}:${port}`;
  }

  #forward(client: Socket): void {
    const { host, port } = this.#pair.primary;
    const database = connect({ host, port, noDelay: true });
    const connection = { client, database, dropsResponses: false };
    this.#clients.add(client.on("close", () => this.#clients.delete(client)));
    pipeline(
      client,
      (packets: Chunks) => this.#requests(packets, connection),
      database,
      (packets: Chunks) => this.#responses(packets, connection),
      client,
      () => undefined,
    );
  }

  async *#requests(packets: Chunks, connection: Connection): AsyncGenerator<Buffer> {
    let previous = "";
    for await (const data of packets) {
      if (this.intercept !== undefined) {
        const packet = data.toString("latin1");
        const held = this.intercept(packet, previous);
        previous = packet.includes("COMMIT") ? "" : previous + packet;
        connection.dropsResponses ||= held !== undefined;
        await held;
      }
      yield data;
    }
  }

  async *#responses(packets: Chunks, connection: Connection): AsyncGenerator<Buffer> {
    const { client, database } = connection;
    for await (const data of packets) {
      await this.beforeResponse?.({
        clientAddress: client.remoteAddress ?? "",
        port: database.localPort ?? 0,
      });
      if (!connection.dropsResponses) yield data;
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    // A client on a lost machine never closes its connection.
    for (const client of this.#clients) client.destroy();
    await this.#server[Symbol.asyncDispose]();
  }
}
