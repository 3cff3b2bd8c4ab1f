/** Decides which port gets the traffic, and checks the port names in probes and hooks. */

import { toPortGuess, type PortGuess } from "../image-ports.ts";
import {
  APP_CONTAINER_NAME,
  APP_PORT_NAME,
  containerPatches,
  selectPatches,
  objectAtPath,
  objectsInArray,
  K8S_PROBE_FIELDS,
  type JsonRecord,
  type K8sPatch,
} from "../patch/kubernetes-patch.ts";
import { isFullK8sManifest, mapObjects, type K8sPatchFindings } from "../patch/manifest-to-patch.ts";
import type { ParsedPatchDoc } from "../patch/parse-kubernetes-patch.ts";
import { AUXILIARY_PORT_NAME, isPort, PortCandidates, TRAFFIC_PORT_NAMES } from "../patch/port-ranking.ts";
import { selectorMatchesPatch } from "./assign-processes.ts";

/** These patterns match a port's name or `appProtocol`. A name may have a suffix, as in "https-api". */
const TLS = /^(https|tls|grpcs|kubernetes\.io\/wss)($|-)/i;
const H2C = /^(h2c|http2|grpc(?!-web)|kubernetes\.io\/h2c)($|-)/i;
const TLS_ADVICE =
  'Slipway terminates TLS at its edge proxy and sends plain HTTP to the application. Serve plain HTTP on that port, or set "port" in slipway.json to a port that does.';
const TO_CHANGE = 'To change that, set "port" in slipway.json.';

export interface DeclaredAppPorts {
  /** "port" in slipway.json. */
  readonly setting: number | undefined;
  /** The result of `exposedPorts`. */
  readonly exposed: readonly number[];
}

export interface TrafficPortChoice {
  /** The port, if the patch determines it. */
  readonly port: number | undefined;
  readonly guess: PortGuess | undefined;
  readonly warnings: readonly string[];
}

/**
 * Chooses the port that receives traffic. A partial patch determines the port only if neither slipway.json nor the image
 * specifies one. This preserves the behavior of earlier Slipway releases, which used the image's port.
 */
export function chooseAppPort(
  documents: readonly ParsedPatchDoc[],
  skipped: readonly JsonRecord[],
  { setting, exposed }: DeclaredAppPorts,
): TrafficPortChoice {
  const { web, server, servicePorts } = webDocuments(documents, skipped);
  const apps = containerPatches(web);
  const ports = new PortCandidates(apps, servicePorts, exposed);
  const { named, declared, likelyDeclared, likelyExposed } = ports;
  const [image] = exposed;
  const variable = readPortVariable(apps);
  const targets = servicePorts.map(({ targetPort, port }) => targetPort ?? port);
  const proxy = findProxySidecar(
    web,
    targets.length === 0 && named === undefined ? TRAFFIC_PORT_NAMES : targets,
  );
  const served = targets
    .map((target) => ports.numberOf(target) ?? (proxy === undefined ? target : undefined))
    .filter(isPort);
  const main = proxy === undefined ? [...new Set(ports.likely(served))] : [];
  const preferred = [variable, ...(main.some((each) => each === named) ? [] : main), named];
  const ofManifest = [...preferred, ...ports.likely(served), ...likelyDeclared, ...served].filter(isPort);
  const unlikely = image === undefined ? declared.filter((each) => !ports.isAuxiliary(each)) : [];
  const ofComplete = ofManifest.length > 0 ? ofManifest : [...likelyExposed, ...unlikely];
  const ofPartial = image === undefined && named !== undefined ? [named] : [];
  const candidates = server === undefined ? ofPartial : ofComplete;
  const isPlain = (each: unknown): boolean => portProtocol(each, web, servicePorts).tls === undefined;
  const stated = [isPort(variable) ? candidates[0] : candidates.find(isPlain), ...candidates].find(isPort);
  const probed =
    server !== undefined && (setting ?? stated ?? image) === undefined ? ports.probed[0] : undefined;
  const chosen = setting === undefined ? (stated ?? probed) : undefined;
  // If the chosen port comes only from the image, do not report it as determined by the patch.
  const port = chosen === image && ofManifest.length === 0 ? undefined : chosen;
  const used = setting ?? port ?? image;
  const isCertain = setting !== undefined || used === variable || used === named;
  const rivals = [main, likelyDeclared].find((list) => list.some((each) => each === used)) ?? [
    ...likelyDeclared,
    ...ports.likely(ports.probed),
    ...likelyExposed,
  ];
  const guess = isCertain ? undefined : toPortGuess(used, rivals.filter(isPlain));
  const skippedTls = stated === candidates[0] ? undefined : candidates[0];
  const selection = { port, used, probed, skippedTls, variable, main, proxy };
  return { port, guess, warnings: portWarnings(selection, ports, { setting, exposed }) };
}

interface Selection {
  /** See `TrafficPortChoice`. */
  readonly port: number | undefined;
  /** The port that receives traffic. Undefined if Slipway can choose any port. */
  readonly used: number | undefined;
  /** The selected port, if a probe is the only source that specifies it. */
  readonly probed: number | undefined;
  /** The port that would have been selected if it did not require TLS. */
  readonly skippedTls: number | undefined;
  /** See `readPortVariable`. */
  readonly variable: number;
  /** The Service target ports that may serve HTTP. */
  readonly main: readonly number[];
  /** See `findProxySidecar`. */
  readonly proxy: string | undefined;
}

function portWarnings(
  { port, used, probed, skippedTls, variable, main, proxy }: Selection,
  { named, declared }: PortCandidates,
  { setting, exposed }: DeclaredAppPorts,
): readonly string[] {
  const origin = setting === undefined ? "which the image exposes" : 'the "port" in slipway.json';
  const destination = used === undefined ? "the port that it passes in PORT" : `port ${used}, ${origin}`;
  const others = [...new Set([...declared, variable].filter(isPort))];
  const warnings: string[] = [];
  if (port !== undefined && exposed.length > 0 && !exposed.includes(port))
    warnings.push(
      `The patch declares port ${port}, but the image exposes port ${exposed.join(", ")}. Slipway sends traffic to port ${port} and passes it in PORT. If the application listens on another port, change containerPort.`,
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
  if (port !== undefined && skippedTls !== undefined)
    warnings.push(
      `Port ${skippedTls} appears to require TLS, so Slipway sends traffic to port ${port}. ${TO_CHANGE}`,
    );
  if (proxy !== undefined && setting === undefined)
    warnings.push(
      `The sidecar ${JSON.stringify(proxy)} appears to be in front of the application, but Slipway sends traffic directly to the application. To keep the sidecar in front, set "port" in slipway.json to the sidecar's port, and set PORT in the env of the application's container.`,
    );
  return warnings;
}

/** Returns the literal value of PORT in the containers' `env`, or NaN if there is none. */
function readPortVariable(apps: readonly JsonRecord[]): number {
  return Number(
    apps.flatMap(({ env }) => objectsInArray(env)).findLast(({ name }) => name === "PORT")?.["value"],
  );
}

/**
 * Returns the web process's documents and its complete manifest. Also returns the TCP ports of the Services in the patch
 * that select the web process.
 */
function webDocuments(documents: readonly ParsedPatchDoc[], skipped: readonly JsonRecord[]) {
  const web = selectPatches(
    documents.map(({ document }) => document),
    "Deployment",
    "web",
  );
  const complete = documents.filter(
    ({ source, document }) => web.includes(document) && isFullK8sManifest(source),
  );
  const servicePorts = skipped
    .map((each) => objectAtPath(each, "spec"))
    .filter((spec) => Object.keys(objectAtPath(spec, "selector")).length > 0)
    .filter((spec) =>
      complete.some(({ document }) => selectorMatchesPatch(objectAtPath(spec, "selector"), document)),
    )
    .flatMap(({ ports }) => objectsInArray(ports))
    .filter(({ name, protocol = "TCP" }) => protocol === "TCP" && !AUXILIARY_PORT_NAME.test(String(name)));
  return { web, server: complete[0], servicePorts };
}

/**
 * Checks the protocol of the traffic port. HTTPS is an error only in a complete manifest, because an earlier release
 * accepted it in partial patches.
 */
export function checkTrafficPortProtocol(
  documents: readonly ParsedPatchDoc[],
  skipped: readonly JsonRecord[],
  port: number | undefined,
  setting: string,
): K8sPatchFindings {
  if (port === undefined) return { problems: [], warnings: [] };
  const { web, server, servicePorts } = webDocuments(documents, skipped);
  const protocol = portProtocol(port, web, servicePorts);
  const message = protocolMismatch(port, protocol, setting);
  const messages = message === undefined ? [] : [message];
  return server !== undefined && protocol.tls === "probed"
    ? { problems: messages, warnings: [] }
    : { problems: [], warnings: messages };
}

/** The name of a sidecar that listens on one of the targets. */
function findProxySidecar(web: readonly K8sPatch[], targets: readonly unknown[]): string | undefined {
  const isTarget = ({ name, containerPort }: JsonRecord): boolean =>
    targets.some((target) => target !== undefined && (target === name || target === containerPort));
  return web
    .flatMap(({ spec }) => spec?.template?.spec?.containers ?? [])
    .find(({ name, ports }) => name !== APP_CONTAINER_NAME && objectsInArray(ports).some(isTarget))?.name;
}

/**
 * Resolves the port names in probes and hooks. The kubelet cannot run a probe or hook that uses a port name that the
 * container does not declare. In the web container, such a name is replaced with the application's port.
 */
export function resolvePortNames(read: ParsedPatchDoc, all: readonly ParsedPatchDoc[]): ParsedPatchDoc {
  const { document } = read;
  const pod = document.spec?.template?.spec;
  if (pod?.containers === undefined || document.kind !== "Deployment") return read;
  const process = document.metadata?.name ?? "web";
  const peers = selectPatches(
    all.map((each) => each.document),
    "Deployment",
    process,
  ).flatMap(({ spec }) => spec?.template?.spec?.containers ?? []);
  const warnings = new Set(read.warnings);
  const containers = pod.containers.map((container) => {
    const isServer = container.name === APP_CONTAINER_NAME && process === "web";
    const declared = peers
      .filter(({ name }) => name === container.name)
      .flatMap(({ ports }) => objectsInArray(ports));
    const names = new Set([...declared.map(({ name }) => name), ...(isServer ? [APP_PORT_NAME] : [])]);
    return mapObjects(container, (fields, holder) => {
      const { port } = fields;
      if ((holder !== "httpGet" && holder !== "tcpSocket") || typeof port !== "string") return fields;
      if (names.has(port) || /^\d+$/.test(port)) return fields;
      const effect = isServer
        ? "Slipway uses the application's port instead"
        : "The probe or hook cannot run";
      warnings.add(
        `A probe or hook of the container ${JSON.stringify(container.name)} uses the undeclared port ${JSON.stringify(port)}. ${effect}. Declare the name under "ports".`,
      );
      return isServer ? { ...fields, port: APP_PORT_NAME } : fields;
    }) as typeof container;
  });
  const template = { ...document.spec?.template, spec: { ...pod, containers } };
  return {
    ...read,
    warnings: [...warnings],
    document: { ...document, spec: { ...document.spec, template } },
  };
}

interface PortProtocol {
  /** "probed": a probe uses HTTPS. "declared": only a name or an `appProtocol` indicates TLS. */
  readonly tls: "probed" | "declared" | undefined;
  readonly isH2c: boolean;
}

/**
 * Returns the protocol that the patch indicates for a port. `servicePorts` are the ports of the Services that select the web
 * process.
 */
function portProtocol(
  port: unknown,
  web: readonly K8sPatch[],
  servicePorts: readonly JsonRecord[],
): PortProtocol {
  const containers = web.flatMap(({ spec }) => objectsInArray(spec?.template?.spec?.containers));
  const names = containers
    .flatMap(({ ports }) => objectsInArray(ports))
    .filter(({ containerPort }) => containerPort === port)
    .map(({ name }) => name);
  const isThisPort = (each: unknown): boolean => each !== undefined && [port, ...names].includes(each);
  const schemes = containers
    .flatMap((container) => K8S_PROBE_FIELDS.map((probe) => objectAtPath(container, probe, "httpGet")))
    .filter((request) => isThisPort(request["port"]))
    .map(({ scheme }) => scheme);
  // The name of a Service's port does not count, because a load balancer may terminate TLS.
  const labels = [
    ...names,
    ...servicePorts
      .filter((each) => isThisPort(each["targetPort"] ?? each["port"]))
      .map(({ appProtocol }) => appProtocol),
  ].map(String);
  const isH2c = labels.some((label) => H2C.test(label));
  if (schemes.some((scheme) => scheme !== "HTTPS")) return { tls: undefined, isH2c };
  if (schemes.length > 0) return { tls: "probed", isH2c };
  return { tls: labels.some((label) => TLS.test(label)) ? "declared" : undefined, isH2c };
}

/**
 * Returns a message that describes a protocol mismatch, or undefined if there is none. `setting` is the "protocol" value in
 * slipway.json.
 */
function protocolMismatch(port: number, { tls, isH2c }: PortProtocol, setting: string): string | undefined {
  if (tls === "probed") return `A probe shows that port ${port} serves HTTPS. ${TLS_ADVICE}`;
  if (tls === "declared") return `The name or appProtocol of port ${port} indicates TLS. ${TLS_ADVICE}`;
  return isH2c && setting !== "h2c"
    ? `The name or appProtocol of port ${port} indicates HTTP/2 or gRPC, but Slipway sends HTTP/1.1. To use HTTP/2, set "protocol": "h2c" in slipway.json.`
    : undefined;
}
