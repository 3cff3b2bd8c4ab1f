/** One server with a local log, or two with a shared log. A server keeps its ports across restarts, so that clients can reconnect. */
import { connect, type Client } from "@holdfast/client";
import { freePort, HoldfastProcess, until, type TemporaryDirectory } from "@holdfast/testkit";

const SETTINGS = {
  // Small segments and frequent checkpoints, so that even a short-lived process rolls the log and writes the store.
  "log.segmentBytes": 262_144,
  "checkpoint.interval": 200,
  "checkpoint.dirtyRows": 500,
  // The kills and failures are injected, so they must not pause an invocation or delay it for long.
  "retry.crashesMax": 1_000_000,
  "retry.maxAttempts": 1_000_000,
  "retry.initialInterval": 10,
  "retry.maxInterval": 200,
};

export class Server {
  readonly name: string;
  readonly url: string;
  readonly adminUrl: string;
  readonly #args: readonly string[];
  #process: HoldfastProcess | undefined;

  constructor(name: string, ports: readonly [ingress: number, admin: number], args: readonly string[]) {
    this.name = name;
    this.url = `http://127.0.0.1:${ports[0]}`;
    this.adminUrl = `http://127.0.0.1:${ports[1]}`;
    this.#args = [...args, "--ingress-port", String(ports[0]), "--admin-port", String(ports[1])];
  }

  async start(): Promise<void> {
    this.#process = new HoldfastProcess(["serve", "--json", ...this.#args]);
    await this.#process.event("ready");
  }

  /** Throws if the server has exited without being killed. */
  assertAlive(): void {
    if (this.#process?.exit !== undefined) throw this.#process.failure(`${this.name} exited`);
  }

  async kill(): Promise<void> {
    const process = this.#process;
    this.#process = undefined;
    await process?.kill();
  }
}

export class Servers implements AsyncDisposable {
  readonly all: readonly Server[];
  #clients = 0;

  private constructor(all: readonly Server[]) {
    this.all = all;
  }

  /** Prepares the servers without starting them. */
  static async create(directory: TemporaryDirectory, logUrl: string | undefined): Promise<Servers> {
    const all: Server[] = [];
    for (const name of logUrl === undefined ? ["one"] : ["one", "two"]) {
      const settings = { ...SETTINGS, ...(logUrl && { "log.url": logUrl, "cluster.name": name }) };
      const sets = Object.entries(settings).flatMap(([key, value]) => ["--set", `${key}=${value}`]);
      const args = ["--data", directory.file(name), ...sets];
      all.push(new Server(name, [await freePort(), await freePort()], args));
    }
    return new Servers(all);
  }

  /** Returns a new client. Successive clients prefer different servers, so that some requests pass through a follower. */
  connect(): Client {
    const order = this.#clients++ % 2 === 0 ? this.all : this.all.toReversed();
    return connect({ url: order.map(({ url }) => url), adminUrl: order.map(({ adminUrl }) => adminUrl) });
  }

  async leader(): Promise<Server> {
    const [only, other] = this.all;
    if (only !== undefined && other === undefined) return only;
    const { admin } = this.connect();
    return until(async () => {
      const { servers } = await admin.cluster();
      const leading = servers.find(({ role }) => role === "leading");
      // A server appends a suffix to its configured name.
      return this.all.find(({ name }) => leading?.name.startsWith(`${name}-`) === true);
    }, "a leader");
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.all.map((server) => server.kill()));
  }
}
