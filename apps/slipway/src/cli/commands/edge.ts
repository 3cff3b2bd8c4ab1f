import { readFileSync } from "node:fs";
import { resolve } from "node:path";

import type { Command } from "commander";

import { readSlipwayConfig, SLIPWAY_SETTINGS, UsageError, type SettingFlags } from "../../platform/config.ts";
import type { EdgeReplicaOptions } from "../../proxy/replica/edge-replica.ts";
import { K8S_NAMESPACE_PATTERN, REGION_NAME_PATTERN } from "../../runtimes/kubernetes/cluster-settings.ts";
import { CliExitCode, type SlipwayCli, type CliActionWrapper } from "../command-context.ts";

const OWN_NAMESPACE = "/var/run/secrets/kubernetes.io/serviceaccount/namespace";
const PORT_MAX = 65_535;
const DELAY_S_MAX = 3_600;

interface EdgeOptions extends SettingFlags {
  readonly region: string;
  readonly namespace?: string;
  readonly kubeconfig?: string;
  readonly context?: string;
  readonly adminPort: string;
  readonly shutdownDelay: string;
}

/** Adds the `edge` command, which runs one edge replica. */
export function addEdgeCommand(program: Command, run: CliActionWrapper): void {
  program
    .command("edge")
    .summary("run an edge replica in a Kubernetes region")
    .description(
      "Run a stateless replica of the edge proxy in a Kubernetes region. Of the server options, it uses --host (default: 0.0.0.0), --edge-port, --trust-proxies and --trust-headers.",
    )
    .requiredOption("--region <name>", "name of the region in Slipway's configuration")
    .option("--namespace <name>", "namespace of the region; default: the pod's namespace")
    .option("--kubeconfig <file>", "credentials for the API server; default: the pod's service account")
    .option("--context <name>", "context in the kubeconfig")
    .option("--admin-port <n>", "port for probes, Slipway and the other replicas", "8001")
    .option("--shutdown-delay <seconds>", "how long to accept connections after SIGTERM", "10")
    .action(run(runReplica));
}

async function runReplica(context: SlipwayCli): Promise<CliExitCode> {
  const options = toReplicaOptions(context);
  const { EdgeReplica } = await import("../../proxy/replica/edge-replica.ts");
  const stop = new AbortController();
  for (const signal of ["SIGTERM", "SIGINT"] as const) process.on(signal, () => stop.abort());
  // An error in one request must not abort all the others.
  process.on("uncaughtException", (error) =>
    options.log(`The edge replica recovered from an internal error: ${error.stack ?? error.message}`),
  );
  return (await new EdgeReplica(options).run(stop.signal)) === "stopped"
    ? CliExitCode.ok
    : CliExitCode.failed;
}

function toReplicaOptions(command: SlipwayCli): EdgeReplicaOptions {
  const options = command.options as EdgeOptions;
  const { environment, folder } = command.caller;
  const { region: name, namespace = ownNamespace(), kubeconfig, context } = options;
  if (!REGION_NAME_PATTERN.test(name))
    throw new UsageError(`--region is "${name}", but must be a region name, such as "eu-1".`);
  if (!K8S_NAMESPACE_PATTERN.test(namespace))
    throw new UsageError(
      `--namespace is "${namespace}", but must consist of lowercase letters, digits and hyphens.`,
    );
  if (context !== undefined && kubeconfig === undefined)
    throw new UsageError("--context requires --kubeconfig.");
  const host = options.host ?? (environment[SLIPWAY_SETTINGS.host.variable] || "0.0.0.0");
  const { edge, edgePort } = readSlipwayConfig({ ...options, host }, environment, folder);
  return {
    cluster: {
      name,
      namespace,
      ...(kubeconfig !== undefined && { kubeconfig: resolve(folder, kubeconfig) }),
      ...(context !== undefined && { context }),
    },
    host: edge.host,
    trustedProxies: edge.trustedProxies,
    trustedHeaders: edge.trustedHeaders,
    port: parseInteger("--edge-port", String(edgePort), 1, PORT_MAX),
    adminPort: parseInteger("--admin-port", options.adminPort, 1, PORT_MAX),
    shutdownDelayMs: 1_000 * parseInteger("--shutdown-delay", options.shutdownDelay, 0, DELAY_S_MAX),
    environment,
    log: (message) => command.print(message),
  };
}

function ownNamespace(): string {
  try {
    return readFileSync(OWN_NAMESPACE, "utf8").trim();
  } catch {
    throw new UsageError("--namespace is required outside a pod that has a service account.");
  }
}

function parseInteger(flag: string, text: string, min: number, max: number): number {
  if (/^\d+$/.test(text) && Number(text) >= min && Number(text) <= max) return Number(text);
  throw new UsageError(`${flag} is "${text}", but must be a whole number from ${min} to ${max}.`);
}
