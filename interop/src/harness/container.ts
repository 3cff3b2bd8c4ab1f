/**
 * Runs `holdfast serve` as a stand-in for a container of our image. The process gets the image's environment and command,
 * the container's settings and a private /etc/hosts. It shares everything else with the host, so the published ports and the
 * data directory are passed as arguments.
 */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { writeFileSync } from "node:fs";

import { Child, freePort, HOLDFAST, TemporaryDirectory } from "@holdfast/testkit";

import type { Image } from "./image.ts";

/** The supported fields of a Docker client's request to create a container. */
export type ContainerRequest = {
  /** Entries of the form NAME=VALUE. */
  readonly Env?: readonly string[] | null;
  readonly Cmd?: readonly string[] | null;
  readonly Labels?: Readonly<Record<string, string>> | null;
  readonly HostConfig?: {
    /** Entries of the form NAME:ADDRESS. The address "host-gateway" means this machine. */
    readonly ExtraHosts?: readonly string[] | null;
  };
};

const INGRESS = "8080/tcp";
const ADMIN = "9070/tcp";
/** Mounts its first argument over /etc/hosts in the current mount namespace, then executes the remaining arguments. */
const WITH_HOSTS = 'mount --bind "$0" /etc/hosts && exec "$@"';
const NAMESPACE = ["unshare", "--mount", "--map-root-user"] as const;

/** Returns true if this machine allows a process to have a private /etc/hosts. */
export function canNameHosts(): boolean {
  const [command, ...args] = NAMESPACE;
  return spawnSync(command, [...args, "sh", "-c", WITH_HOSTS, "/etc/hosts", "true"]).status === 0;
}

export class ContainerProcess {
  /** Maps container ports to host ports. */
  readonly ports: Readonly<Record<string, number>>;
  readonly #directory = new TemporaryDirectory();
  readonly #process: Child;

  private constructor(image: Image, request: ContainerRequest, ports: Readonly<Record<string, number>>) {
    this.ports = ports;
    const hosts = this.#directory.file("hosts");
    writeFileSync(hosts, hostsFile(request.HostConfig?.ExtraHosts ?? []));
    assert.deepEqual(image.entrypoint, ["holdfast"]);
    const given = request.Cmd ?? [];
    const words = given.length > 0 ? given : image.command;
    const here = ["--data", this.#directory.file("data")];
    const listening = ["--ingress-port", String(ports[INGRESS]), "--admin-port", String(ports[ADMIN])];
    const program = [process.execPath, HOLDFAST, ...words, ...here, ...listening];
    const [command, ...args] = [...NAMESPACE, "sh", "-c", WITH_HOSTS, hosts, ...program];
    const variables = (request.Env ?? []).map((variable) => variable.split(/=(.*)/s).slice(0, 2));
    this.#process = new Child({
      command,
      args,
      environment: { ...image.environment, ...Object.fromEntries(variables) },
    });
  }

  static async start(image: Image, request: ContainerRequest): Promise<ContainerProcess> {
    return new ContainerProcess(image, request, { [INGRESS]: await freePort(), [ADMIN]: await freePort() });
  }

  get isRunning(): boolean {
    return this.#process.exit === undefined;
  }

  /** The tail of the process's output. */
  get output(): string {
    return this.#process.output;
  }

  async stop(): Promise<void> {
    await this.#process.stop();
    this.#directory[Symbol.dispose]();
  }
}

function hostsFile(extraHosts: readonly string[]): string {
  const lines = extraHosts.map((entry) => {
    const [name = "", address = ""] = entry.split(/:(.*)/s);
    return `${address === "host-gateway" ? "127.0.0.1" : address} ${name}`;
  });
  return ["127.0.0.1 localhost", ...lines, ""].join("\n");
}
