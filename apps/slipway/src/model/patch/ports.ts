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
import { protocolMismatch, protocolOf } from "./protocols.ts";
import type { ReadDocument } from "./read-patch.ts";
import { isCompleteDeployment, mapFields, type Findings } from "./translate.ts";

const TRAFFIC_NAMES: readonly unknown[] = ["http", "web"];
const OTHER_NAME = /metric|prom|admin|manage|debug|health|jmx/;
const TO_CHANGE = 'To change that, set "port" in slipway.json.';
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
  const { web, server, servicePorts } = webOf(documents, skipped);
  const apps = appContainersOf(web);
  const declared = tcpPortsOf(apps);
  const numberOf = (port: unknown): unknown =>
    declared.find(({ name, containerPort }) => name === port || containerPort === port)?.["containerPort"];
  const named = declared.find(({ name }) => TRAFFIC_NAMES.includes(name))?.["containerPort"];
  const variable = portVariableOf(apps);
  const isOther = (port: unknown): boolean =>
    declared.some(({ name, containerPort }) => containerPort === port && OTHER_NAME.test(String(name)));
  const targets = servicePorts.map(({ targetPort, port }) => targetPort ?? port);
  const proxy = proxyOf(web, targets.length === 0 && named === undefined ? TRAFFIC_NAMES : targets);
  const served = targets
    .map((target) => numberOf(target) ?? (proxy === undefined ? target : undefined))
    .filter(isPort);
  const main = proxy === undefined ? served.filter((each) => !isOther(each)) : [];
  const candidates =
    server === undefined
      ? [image === undefined ? named : undefined]
      : [
          variable,
          ...(main.some((each) => each === named) ? [] : main),
          named,
          ...served,
          numberOf(image ?? 0),
          ...declared.map(({ containerPort }) => containerPort).filter((each) => !isOther(each)),
        ].filter(isPort);
  const isPlain = (each: unknown): boolean => protocolOf(each, web, servicePorts).tls === undefined;
  const stated = [isPort(variable) ? candidates[0] : candidates.find(isPlain), ...candidates].find(isPort);
  const probed =
    server !== undefined && (setting ?? stated ?? image) === undefined
      ? probePortsOf(apps).find(isPort)
      : undefined;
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
      `Neither the patch nor the image declares a port, so Slipway sends traffic to the probe's port ${probed} and passes it in PORT. ${TO_CHANGE}`,
    );
  const isInDoubt = [named, variable].some((each) => isPort(each) && each !== used);
  if (port === undefined && others.length > 0 && (isInDoubt || used === undefined || !others.includes(used)))
    warnings.push(
      `The patch declares port ${others.join(", ")}, but Slipway sends traffic to ${destination}. ${TO_CHANGE}`,
    );
  if (port !== undefined && main.length > 0 && (!main.includes(port) || (named ?? port) !== port))
    warnings.push(
      `A Service targets port ${main.join(", ")}, but the container also declares port ${main.includes(port) ? String(named) : port}. Slipway sends traffic to port ${port}. ${TO_CHANGE}`,
    );
  if (port !== undefined && stated !== candidates[0])
    warnings.push(
      `Port ${String(candidates[0])} appears to require TLS, so Slipway sends traffic to port ${port}. ${TO_CHANGE}`,
    );
  if (proxy !== undefined && setting === undefined)
    warnings.push(
      `The sidecar ${JSON.stringify(proxy)} appears to be in front of the application, but Slipway sends traffic directly to the application. To keep the sidecar in front, set "port" in slipway.json to the sidecar's port, and set PORT in the env of the application's container.`,
    );
  return { port, warnings };
}

function tcpPortsOf(apps: readonly Fields[]): readonly Fields[] {
  return apps
    .flatMap(({ ports }) => itemsOf(ports))
    .filter(({ protocol, containerPort }) => (protocol ?? "TCP") === "TCP" && isPort(containerPort));
}

/** NaN unless `env` has a literal PORT. */
function portVariableOf(apps: readonly Fields[]): number {
  return Number(apps.flatMap(({ env }) => itemsOf(env)).findLast(({ name }) => name === "PORT")?.["value"]);
}

/** The numbers and names of the ports that the probes of containers use. */
export function probePortsOf(apps: readonly Fields[]): readonly unknown[] {
  return apps
    .flatMap((app) => PROBES.map((probe) => fieldsAt(app, probe)))
    .flatMap((probe) => ["httpGet", "tcpSocket", "grpc"].map((kind) => fieldsAt(probe, kind)["port"]))
    .filter((port) => port !== undefined);
}

function isPort(value: unknown): value is number {
  return typeof value === "number" && Number.isInteger(value) && value > 0 && value <= PORT_MAX;
}

/** The documents of the web process, its complete manifest, and the TCP ports of the Services in the file that select it. */
function webOf(documents: readonly ReadDocument[], skipped: readonly Fields[]) {
  const web = documentsFor(
    documents.map(({ document }) => document),
    "Deployment",
    "web",
  );
  const complete = documents.filter(
    ({ source, document }) => web.includes(document) && isCompleteDeployment(source),
  );
  const servicePorts = skipped
    .map((each) => fieldsAt(each, "spec"))
    .filter((spec) => Object.keys(fieldsAt(spec, "selector")).length > 0)
    .filter((spec) => complete.some(({ document }) => selects(fieldsAt(spec, "selector"), document)))
    .flatMap(({ ports }) => itemsOf(ports))
    .filter(({ name, protocol = "TCP" }) => protocol === "TCP" && !OTHER_NAME.test(String(name)));
  return { web, server: complete[0], servicePorts };
}

/** `port` gets the traffic. HTTPS is a problem only in a complete manifest, because an earlier release accepted partial patches. */
export function protocolFindings(
  documents: readonly ReadDocument[],
  skipped: readonly Fields[],
  port: number | undefined,
  setting: string,
): Findings {
  if (port === undefined) return { problems: [], warnings: [] };
  const { web, server, servicePorts } = webOf(documents, skipped);
  const protocol = protocolOf(port, web, servicePorts);
  const message = protocolMismatch(port, protocol, setting);
  const messages = message === undefined ? [] : [message];
  return server !== undefined && protocol.tls === "probed"
    ? { problems: messages, warnings: [] }
    : { problems: [], warnings: messages };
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
