/** The address that always leads to the primary of a MySQL pair, as a virtual IP address does. */

import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { pipeline } from "node:stream";

import type { MysqlPair } from "@holdfast/testkit/mysql-pair";

import { HOST_ADDRESS } from "../../servers/network-namespace.ts";

export interface ProxiedSession {
  readonly clientAddress: string;
  /** The port in the column `host` of MySQL's process list. */
  readonly port: number;
}

export class PrimaryProxy {
  /** If set, every response waits for it. The responses are encrypted, so only the database can tell what they confirm. */
  beforeResponse: ((session: ProxiedSession) => Promise<void>) | undefined = undefined;
  readonly #server = createServer({ noDelay: true }, (client) => this.#forward(client));
  readonly #pair: MysqlPair;

  private constructor(pair: MysqlPair) {
    this.#pair = pair;
  }

  static async start(pair: MysqlPair): Promise<PrimaryProxy> {
    const proxy = new PrimaryProxy(pair);
    await once(proxy.#server.listen(0, HOST_ADDRESS).unref(), "listening");
    return proxy;
  }

  get address(): string {
    return `${HOST_ADDRESS}:${(this.#server.address() as AddressInfo).port}`;
  }

  #forward(client: Socket): void {
    const database = connect({ host: "127.0.0.1", port: this.#pair.primary.port, noDelay: true });
    // A pod on a lost node never closes its connection.
    pipeline(
      client.unref(),
      database,
      (responses: AsyncIterable<Buffer>) => this.#delayed(responses, client, database),
      client,
      () => undefined,
    );
  }

  async *#delayed(
    responses: AsyncIterable<Buffer>,
    client: Socket,
    database: Socket,
  ): AsyncGenerator<Buffer> {
    for await (const response of responses) {
      await this.beforeResponse?.({
        clientAddress: client.remoteAddress ?? "",
        port: database.localPort ?? 0,
      });
      yield response;
    }
  }
}
