/** Decides which port gets the traffic, and checks the port names in probes and hooks. */

import {
  APP_CONTAINER,
  APP_PORT,
  appContainersOf,
  documentsFor,
  fieldsAt,
  itemsOf,
  PROBES,
  type Fields,
  type PatchDocument,
} from "../cluster-patch.ts";
import { selects } from "./processes.ts";
import type { ReadDocument } from "./read-patch.ts";
import { isCompleteDeployment, mapFields } from "./translate.ts";

const TRAFFIC_NAMES: readonly unknown[] = ["http", "web"];
const OTHER_NAME = /metric|prom|admin|manage|debug|health|jmx/;
const PORT_MAX = 65_535;

export interface KnownPorts {
  /** "port" in slipway.json. */
  readonly setting: number | undefined;
  readonly image: number | undefined;
}

/** `port` is set if the patch decides it. A partial document decides only if neither slipway.json nor the image has a port. */
export function choosePort(
  documents: readonly ReadDocument[],
  skipped: readonly Fields[],
  { setting, image }: KnownPorts,
): { readonly port: number | undefined; readonly warnings: readonly string[] } {
  const web = documentsFor(
    documents.map(({ document }) => document),
    "Deployment",
    "web",
  );
  const server = documents.find(
    ({ source, document }) => web.includes(document) && isCompleteDeployment(source),
  );
  const apps = appContainersOf(web);
  const declared = apps
    .flatMap(({ ports }) => itemsOf(ports))
    .filter(({ protocol, containerPort }) => (protocol ?? "TCP") === "TCP" && isPort(containerPort));
  const numberOf = (port: unknown): unknown =>
    declared.find(({ name, containerPort }) => name === port || containerPort === port)?.["containerPort"];
  const named = declared.find(({ name }) => TRAFFIC_NAMES.includes(name))?.["containerPort"];
  const variable = Number(
    apps.flatMap(({ env }) => itemsOf(env)).findLast(({ name }) => name === "PORT")?.["value"],
  );
  const targets = server === undefined ? [] : serviceTargets(skipped, server.document);
  const proxy = proxyOf(web, targets.length === 0 && named === undefined ? TRAFFIC_NAMES : targets);
  const candidates =
    server === undefined
      ? [image === undefined ? named : undefined]
      : [
          variable,
          named,
          ...targets.map((target) => numberOf(target) ?? (proxy === undefined ? target : undefined)),
          numberOf(image ?? 0),
          declared.find(({ name }) => !OTHER_NAME.test(String(name)))?.["containerPort"],
        ];
  const stated = candidates.find(isPort);
  const probed =
    server !== undefined && (setting ?? stated ?? image) === undefined ? probedPort(apps) : undefined;
  const port = setting === undefined ? (stated ?? probed) : undefined;
  const used = setting ?? port ?? image;
  const origin = setting === undefined ? "which the image exposes" : 'the "port" in slipway.json';
  const destination = used === undefined ? "the port that it passes in PORT" : `port ${used}, ${origin}`;
  const others = [...new Set([...declared.map((each) => each["containerPort"]), variable].filter(isPort))];
  const warnings: string[] = [];
  if (port !== undefined && image !== undefined && port !== image)
    warnings.push(
      `The patch declares port ${port}, but the image exposes port ${image}. Slipway sends traffic to port ${port} and passes it in PORT. If the application listens on port ${image}, change containerPort.`,
    );
  if (probed !== undefined)
    warnings.push(
      `Neither the patch nor the image declares a port, so Slipway sends traffic to the probe's port ${probed} and passes it in PORT. To change that, set "port" in slipway.json.`,
    );
  const isInDoubt = [named, variable].some((each) => isPort(each) && each !== used);
  if (port === undefined && others.length > 0 && (isInDoubt || used === undefined || !others.includes(used)))
    warnings.push(
      `The patch declares port ${others.join(", ")}, but Slipway sends traffic to ${destination}. To change that, set "port" in slipway.json.`,
    );
  if (proxy !== undefined && setting === undefined)
    warnings.push(
      `The sidecar ${JSON.stringify(proxy)} appears to be in front of the application, but Slipway sends traffic directly to the application. To keep the sidecar in front, set "port" in slipway.json to the sidecar's port, and set PORT in the env of the application's container.`,
    );
  return { port, warnings };
}

function probedPort(apps: readonly Fields[]): number | undefined {
  return apps
    .flatMap((app) => PROBES.map((probe) => fieldsAt(app, probe)))
    .flatMap((probe) => ["httpGet", "tcpSocket", "grpc"].map((kind) => fieldsAt(probe, kind)["port"]))
    .find(isPort);
}

function isPort(value: unknown): value is number {
  return typeof value === "number" && Number.isInteger(value) && value > 0 && value <= PORT_MAX;
}

/** Names and numbers of the ports that Services in the file send traffic to. */
function serviceTargets(skipped: readonly Fields[], server: PatchDocument): readonly unknown[] {
  return skipped
    .map((each) => fieldsAt(each, "spec"))
    .filter(
      (spec) =>
        Object.keys(fieldsAt(spec, "selector")).length > 0 && selects(fieldsAt(spec, "selector"), server),
    )
    .flatMap(({ ports }) => itemsOf(ports))
    .filter(({ name, protocol = "TCP" }) => protocol === "TCP" && !OTHER_NAME.test(String(name)))
    .map(({ targetPort, port }) => targetPort ?? port);
}

/** The name of a sidecar that listens on one of the targets. */
function proxyOf(web: readonly PatchDocument[], targets: readonly unknown[]): string | undefined {
  const isTarget = ({ name, containerPort }: Fields): boolean =>
    targets.some((target) => target !== undefined && (target === name || target === containerPort));
  return web
    .flatMap(({ spec }) => spec?.template?.spec?.containers ?? [])
    .find(({ name, ports }) => name !== APP_CONTAINER && itemsOf(ports).some(isTarget))?.name;
}

/**
 * The kubelet cannot run a probe or hook whose port name the container does not declare. For the server, such a name is replaced with
 * the application's port.
 */
export function resolvePortNames(read: ReadDocument, all: readonly ReadDocument[]): ReadDocument {
  const { document } = read;
  const pod = document.spec?.template?.spec;
  if (pod?.containers === undefined || document.kind !== "Deployment") return read;
  const process = document.metadata?.name ?? "web";
  const peers = documentsFor(
    all.map((each) => each.document),
    "Deployment",
    process,
  ).flatMap(({ spec }) => spec?.template?.spec?.containers ?? []);
  const warnings = new Set(read.warnings);
  const containers = pod.containers.map((container) => {
    const isServer = container.name === APP_CONTAINER && process === "web";
    const declared = peers
      .filter(({ name }) => name === container.name)
      .flatMap(({ ports }) => itemsOf(ports));
    const names = new Set([...declared.map(({ name }) => name), ...(isServer ? [APP_PORT] : [])]);
    return mapFields(container, (fields, holder) => {
      const { port } = fields;
      if ((holder !== "httpGet" && holder !== "tcpSocket") || typeof port !== "string") return fields;
      if (names.has(port) || /^\d+$/.test(port)) return fields;
      const effect = isServer
        ? "Slipway uses the application's port instead"
        : "The probe or hook cannot run";
      warnings.add(
        `A probe or hook of the container ${JSON.stringify(container.name)} uses the undeclared port ${JSON.stringify(port)}. ${effect}. Declare the name under "ports".`,
      );
      return isServer ? { ...fields, port: APP_PORT } : fields;
    }) as typeof container;
  });
  const template = { ...document.spec?.template, spec: { ...pod, containers } };
  return {
    ...read,
    warnings: [...warnings],
    document: { ...document, spec: { ...document.spec, template } },
  };
}
