import { once } from "node:events";
import { connect, createServer, type AddressInfo, type Server, type Socket } from "node:net";
import { pipeline } from "node:stream";

const LINK = /^(\w+_URL)=http:\/\/127\.0\.0\.1:(\d+)$/;

/**
 * Lets a container with a network of its own reach other projects. Their links lead to the loopback of this machine, which it cannot
 * see. So each link gets a port at the container's gateway, for this container alone.
 */
export class LinkRelays {
  readonly #gateway: string;
  readonly #servers: Server[] = [];
  readonly #guests = new Set<Socket>();
  readonly #addresses = Promise.withResolvers<readonly string[]>();

  constructor(gateway: string) {
    this.#gateway = gateway;
  }

  /** Takes variables as "NAME=value", and returns them as the container has to have them. */
  open(variables: readonly string[]): Promise<readonly string[]> {
    return Promise.all(
      variables.map(async (variable) => {
        const [, name, port] = LINK.exec(variable) ?? [];
        if (port === undefined) return variable;
        return `${name}=http://${this.#gateway}:${await this.#listen(Number(port))}`;
      }),
    );
  }

  /** Its addresses are known only when it has started. Connections wait until then. */
  admit(addresses: readonly string[]): void {
    this.#addresses.resolve(addresses);
  }

  close(): void {
    for (const server of this.#servers) server.close();
    for (const guest of this.#guests) guest.destroy();
  }

  async #listen(port: number): Promise<number> {
    const server = createServer({ allowHalfOpen: true, noDelay: true }, (guest) => {
      void this.#relay(guest, port); // It handles its errors.
    });
    this.#servers.push(server);
    try {
      await once(server.listen(0, this.#gateway), "listening");
    } catch {
      // podman makes its bridge only when the first container starts.
      await once(server.listen(0, "0.0.0.0"), "listening");
    }
    server.on("error", () => undefined); // Too many open files, for example. The guest notices.
    return (server.address() as AddressInfo).port;
  }

  async #relay(guest: Socket, port: number): Promise<void> {
    this.#guests.add(guest);
    guest.on("error", () => undefined).once("close", () => this.#guests.delete(guest));
    if (!(await this.#addresses.promise).includes(guest.remoteAddress ?? "")) {
      guest.destroy();
      return;
    }
    const link = connect({ host: "127.0.0.1", port, allowHalfOpen: true, noDelay: true });
    pipeline(guest, link, guest, () => undefined); // An error on one side has closed the other.
  }
}
