/** Runs a private NATS server or cluster for a test or harness. Writes are synced to disk before they are acknowledged. */

import { spawnSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";

import { Child } from "./child.ts";
import { freePort } from "./free-port.ts";
import { TemporaryDirectory } from "./temporary-directory.ts";
import { until } from "./until.ts";

/**
 * Finds `nats-server` in Go's install directory or on PATH. Returns undefined if it is not installed, or if it is older than
 * 2.15, because older versions can lose messages.
 */
export function natsProgram(): string | undefined {
  const go = spawnSync("go", ["env", "GOPATH"], { encoding: "utf8" }).stdout?.trim();
  const programs = [
    ...(go === undefined || go === "" ? [] : [join(go, "bin", "nats-server")]),
    "nats-server",
  ];
  return programs.find((program) => {
    const { stdout } = spawnSync(program, ["--version"], { encoding: "utf8" });
    const [, major, minor] = /v(\d+)\.(\d+)/.exec(stdout ?? "") ?? [];
    return Number(major) > 2 || (Number(major) === 2 && Number(minor) >= 15);
  });
}

export type NatsOptions = {
  /** Additional configuration lines for every server. */
  readonly settings?: readonly string[];
  readonly storage?: readonly string[];
  /** One entry per server. By default, all servers listen on 127.0.0.1. */
  readonly places?: readonly NatsHost[];
};

export type NatsHost = {
  /** The host to listen on. */
  readonly host: string;
  /** A command prefix for the server, such as one that enters a network namespace. */
  readonly wrapper: readonly string[];
};

const HERE: NatsHost = { host: "127.0.0.1", wrapper: [] };

type Ports = {
  readonly place: NatsHost;
  readonly client: number;
  readonly monitor: number;
  readonly route: number;
};

export class NatsServer {
  readonly name: string;
  /** The client address, as "host:port". */
  readonly address: string;
  readonly port: number;
  readonly #command: readonly string[];
  readonly #configuration: string;
  readonly #monitor: string;
  /** The data directory. */
  readonly folder: string;
  #process: Child | undefined;

  constructor(program: string, folder: string, own: Ports, all: readonly Ports[], options: NatsOptions) {
    const { host, wrapper } = own.place;
    this.#command = [...wrapper, program];
    this.name = `n${own.client}`;
    this.port = own.client;
    this.address = `${host}:${own.client}`;
    this.#monitor = `${host}:${own.monitor}`;
    this.folder = join(folder, this.name);
    this.#configuration = join(folder, `${this.name}.conf`);
    const urls = all.map(({ place, route }) => `nats://${place.host}:${route}`);
    const cluster = `cluster { name: test, listen: "${host}:${own.route}", routes: [${urls.join(", ")}] }`;
    const lines = [
      `server_name: ${this.name}`,
      `listen: "${this.address}"`,
      `http: "${this.#monitor}"`,
      "jetstream {",
      `  store_dir: "${this.folder}"`,
      "  sync_interval: always",
      ...(options.storage ?? []),
      "}",
      ...(all.length > 1 ? [cluster] : []),
      ...(options.settings ?? []),
    ];
    writeFileSync(this.#configuration, `${lines.join("\n")}\n`);
  }

  get pid(): number {
    return this.#process?.pid ?? 0;
  }

  async start(): Promise<void> {
    const [command, ...args] = [...this.#command, "-c", this.#configuration];
    this.#process = new Child({ command, args });
    await this.#process.says(/Server is ready/);
  }

  /** Waits until the server can handle JetStream requests. */
  async isHealthy(): Promise<void> {
    let said = "nothing";
    await until(
      async () => {
        const response = await fetch(`http://${this.#monitor}/healthz`).catch(() => undefined);
        said = (await response?.text()) ?? "nothing";
        return response?.ok;
      },
      () => `${this.name} to become healthy (last response: ${said})`,
      { pauseMs: 50 },
    );
  }

  /** Returns the path of a stream's first message file. */
  firstFileOf(stream: string): string {
    return join(this.folder, "jetstream", "$G", "streams", stream, "msgs", "1.blk");
  }

  signal(signal: NodeJS.Signals): void {
    this.#process?.signal(signal);
  }

  async kill(): Promise<void> {
    await this.#process?.kill();
  }

  async stop(): Promise<void> {
    await this.#process?.stop();
  }
}

export class NatsServers {
  readonly #folder = new TemporaryDirectory();
  readonly all: readonly NatsServer[];

  private constructor(ports: readonly Ports[], options: NatsOptions) {
    const program = natsProgram() ?? "";
    this.all = ports.map((each) => new NatsServer(program, this.#folder.path, each, ports, options));
  }

  static async start(count: number, options: NatsOptions = {}): Promise<NatsServers> {
    const ports: Ports[] = [];
    for (let server = 0; server < count; server++) {
      const place = options.places?.[server] ?? HERE;
      ports.push({ place, client: await freePort(), monitor: await freePort(), route: await freePort() });
    }
    const servers = new NatsServers(ports, options);
    await Promise.all(servers.all.map((server) => server.start()));
    await servers.areHealthy();
    return servers;
  }

  async areHealthy(): Promise<void> {
    await Promise.all(this.all.map((server) => server.isHealthy()));
  }

  get hosts(): readonly string[] {
    return this.all.map(({ address }) => address);
  }

  url(name: string): string {
    return `nats://${this.hosts.join(",")}/${name}`;
  }

  async stop(): Promise<void> {
    await Promise.all(this.all.map((server) => server.kill()));
    this.#folder[Symbol.dispose]();
  }
}
