import { once } from "node:events";
import { connect, createServer, type AddressInfo, type Server, type Socket } from "node:net";
import { pipeline } from "node:stream";

const LINK = /^(\w+_URL)=http:\/\/127\.0\.0\.1:(\d+)$/;

/**
 * Lets a container on its own network reach other projects. Links point to the host's loopback interface, which the
 * container cannot reach. Each link therefore gets a relay port on the container's gateway, which accepts only this
 * container.
 */
export class HostPortRelays {
  readonly #gateway: string;
  readonly #servers: Server[] = [];
  readonly #guests = new Set<Socket>();
  readonly #addresses = Promise.withResolvers<readonly string[]>();

  constructor(gateway: string) {
    this.#gateway = gateway;
  }

  /** Opens the relays. Takes variables as "NAME=value" and returns them with the link URLs rewritten for the container. */
  open(variables: readonly string[]): Promise<readonly string[]> {
    return Promise.all(
      variables.map(async (variable) => {
        const [, name, port] = LINK.exec(variable) ?? [];
        if (port === undefined) return variable;
        return `${name}=http://${this.#gateway}:${await this.#listen(Number(port))}`;
      }),
    );
  }

  /** Sets the container's addresses, which are known only after it starts. Connections wait until this is called. */
  admit(addresses: readonly string[]): void {
    this.#addresses.resolve(addresses);
  }

  close(): void {
    for (const server of this.#servers) server.close();
    for (const guest of this.#guests) guest.destroy();
  }

  async #listen(port: number): Promise<number> {
    const server = createServer({ allowHalfOpen: true, noDelay: true }, (guest) => {
      void this.#relay(guest, port); // `#relay` handles its own errors.
    });
    this.#servers.push(server);
    try {
      await once(server.listen(0, this.#gateway), "listening");
    } catch {
      // podman creates its bridge only when the first container starts.
      await once(server.listen(0, "0.0.0.0"), "listening");
    }
    server.on("error", () => undefined); // For example, too many open files. The client sees the failure.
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
    pipeline(guest, link, guest, () => undefined); // An error on either side closes both.
  }
}
