/** Ranks the ports in a patch and an image by how likely they are to serve the application's HTTP traffic. */

import { NON_HTTP_PORTS, COMMON_HTTP_PORTS } from "../image-ports.ts";
import { objectAtPath, objectsInArray, K8S_PROBE_FIELDS, type JsonRecord } from "./kubernetes-patch.ts";

export const TRAFFIC_PORT_NAMES: readonly unknown[] = ["http", "web"];
export const AUXILIARY_PORT_NAME = /metric|prom|admin|manage|debug|health|jmx/;
const HTTP_NAME = /(^|-)(https?|web|www|ui|api|rest|frontend)($|-)/;
const NON_HTTP_NAME =
  /(^|-)(ssh|s?ftp|smtps?|imaps?|pop3|dns|ldaps?|mysql|postgres(ql)?|redis|amqp|mqtt|gossip|raft)($|-)/;
const PORT_MAX = 65_535;

/** The ports of the application's container. Each list is in order of preference, and may repeat a port. */
export class PortCandidates {
  readonly declared: readonly number[];
  /** The ports that probes use. */
  readonly probed: readonly number[];
  /** The declared port with the name "http" or "web". */
  readonly named: number | undefined;
  readonly #entries: readonly JsonRecord[];
  readonly #servicePorts: readonly JsonRecord[];
  readonly #exposed: readonly number[];

  /** `exposed` is the result of `exposedPorts`. */
  constructor(apps: readonly JsonRecord[], servicePorts: readonly JsonRecord[], exposed: readonly number[]) {
    this.#entries = apps
      .flatMap(({ ports }) => objectsInArray(ports))
      .filter(({ protocol, containerPort }) => (protocol ?? "TCP") === "TCP" && isPort(containerPort));
    this.#servicePorts = servicePorts;
    this.#exposed = exposed;
    this.declared = this.#entries.map(({ containerPort }) => containerPort).filter(isPort);
    this.probed = portsUsedByProbes(apps)
      .map((port) => this.numberOf(port) ?? port)
      .filter(isPort);
    this.named = this.numberOf(this.#entries.find(({ name }) => TRAFFIC_PORT_NAMES.includes(name))?.["name"]);
  }

  /** Resolves a port name or number to a port number. Returns undefined if the container does not declare that port. */
  numberOf(port: unknown): number | undefined {
    if (port === undefined) return undefined;
    const entry = this.#entries.find(({ name, containerPort }) => name === port || containerPort === port);
    return entry?.["containerPort"] as number | undefined;
  }

  isAuxiliary(port: number): boolean {
    return this.#isNamed(port, AUXILIARY_PORT_NAME);
  }

  /** Removes the ports whose name or number indicates another purpose, and puts those with an HTTP name first. */
  likely(ports: readonly number[]): readonly number[] {
    const rest = ports.filter((port) => !this.isAuxiliary(port));
    return [
      ...rest.filter((port) => this.#isNamed(port, HTTP_NAME)),
      ...rest.filter((port) => !this.#isNamed(port, NON_HTTP_NAME) && !NON_HTTP_PORTS.includes(port)),
    ];
  }

  /**
   * The declared ports that are likely to serve HTTP, most likely first. An exposed port ranks highest if it is the image's
   * only exposed port or a common HTTP port. Probed ports come next, because a probe might use a management port.
   */
  get likelyDeclared(): readonly number[] {
    const exposed = this.#exposed;
    const convincing = exposed.filter((port) => exposed.length === 1 || COMMON_HTTP_PORTS.includes(port));
    const ranked = [...convincing, ...this.probed, ...exposed, ...this.declared];
    return this.likely(ranked.filter((port) => this.declared.includes(port)));
  }

  /**
   * The exposed ports that are likely to serve HTTP, best first. Probed ports rank first, because an image also exposes the
   * ports of its base image.
   */
  get likelyExposed(): readonly number[] {
    return this.likely([...this.probed.filter((port) => this.#exposed.includes(port)), ...this.#exposed]);
  }

  #isNamed(port: number, pattern: RegExp): boolean {
    const isTarget = ({ targetPort, port: own }: JsonRecord): boolean =>
      (this.numberOf(targetPort ?? own) ?? targetPort ?? own) === port;
    return [
      ...this.#entries.filter(({ containerPort }) => containerPort === port),
      ...this.#servicePorts.filter(isTarget),
    ].some(({ name }) => pattern.test(String(name)));
  }
}

export function portsUsedByProbes(apps: readonly JsonRecord[]): readonly unknown[] {
  return apps
    .flatMap((app) => K8S_PROBE_FIELDS.map((probe) => objectAtPath(app, probe)))
    .flatMap((probe) => ["httpGet", "tcpSocket", "grpc"].map((kind) => objectAtPath(probe, kind)["port"]))
    .filter((port) => port !== undefined);
}

export function isPort(value: unknown): value is number {
  return typeof value === "number" && Number.isInteger(value) && value > 0 && value <= PORT_MAX;
}
