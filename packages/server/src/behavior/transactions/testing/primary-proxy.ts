/** One address for the current primary of a MySQL pair. It can hold statements and drop responses, if clients do not use TLS. */
import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";

import type { MysqlPair } from "@holdfast/testkit/mysql-pair";

export class PrimaryProxy implements AsyncDisposable {
  /**
   * Receives each packet from a client and the connection's previous packets since its last COMMIT. If it returns a promise, the
   * packet is sent when that resolves, and the client receives no further response on that connection.
   */
  intercept: (packet: string, previous: string) => Promise<void> | undefined = () => undefined;
  readonly #sockets = new Set<Socket>();
  readonly #server = createServer((client) => this.#forward(client));
  readonly #pair: MysqlPair;

  private constructor(pair: MysqlPair) {
    this.#pair = pair;
  }

  static async start(pair: MysqlPair): Promise<PrimaryProxy> {
    const proxy = new PrimaryProxy(pair);
    await once(proxy.#server.listen(0, "127.0.0.1"), "listening");
    return proxy;
  }

  get host(): string {
    return `127.0.0.1:${(this.#server.address() as AddressInfo).port}`;
  }

  #forward(client: Socket): void {
    const database = connect(this.#pair.primary.port, this.#pair.primary.host);
    for (const socket of [client, database]) {
      this.#sockets.add(socket.setNoDelay().on("error", () => {}));
      socket.on("close", () => {
        this.#sockets.delete(socket);
        for (const side of [client, database]) side.end();
      });
    }
    database.pipe(client);
    let previous = "";
    client.on("data", (data: Buffer) => {
      const packet = data.toString("latin1");
      const held = this.intercept(packet, previous);
      previous = packet.includes("COMMIT") ? "" : previous + packet;
      if (held === undefined) return void database.write(data);
      database.unpipe(client).resume();
      void held.then(() => database.write(data));
    });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const socket of this.#sockets) socket.destroy();
    await this.#server[Symbol.asyncDispose]();
  }
}
