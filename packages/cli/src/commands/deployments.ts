/** The commands for deployments. */

import {
  HoldfastClientError,
  type Client,
  type AdminClient,
  type RegisterDeploymentRequest,
} from "@holdfast/client";
import {
  countNoun,
  type DeploymentInfo,
  escapeLine,
  formatSinceNameUsage,
  type RegisterDeploymentResponse,
  type SinceName,
  unservedHeadline,
  triggerWarnings,
  type ServiceChange,
  hasVerdicts,
  mayAffectInFlight,
  describeInFlightImpact,
  withoutOtherServices,
  type CompatibilityReport,
} from "@holdfast/protocol";

import {
  mutationFlags,
  type CliCommand,
  yesFlag,
  connectFlags,
  defineCommand,
  stringFlag,
  listOption,
} from "../command.ts";
import { ExitCode } from "../exit-code.ts";
import { relativeTime, formatTimeWithRelative } from "../output/format-time.ts";
import type { CliListColumn, CliOutput } from "../output/output.ts";
import type { CliCell } from "../output/table.ts";
import { parseHeaderFlags, parseKeyValues } from "../shared/option-parsers.ts";
import { printIncompatibleGroups, printCompatibilityReport } from "../shared/replay-check-view.ts";
import { showTriggerChanges } from "../shared/trigger-changes-view.ts";

const RELEASE_COLUMN: CliListColumn<DeploymentInfo> = ["RELEASE", ({ release }) => release ?? ""];

const UNREPAIRED_COLUMN: CliListColumn<DeploymentInfo> = ["UNREPAIRED", unrepairedCountText, "right"];

export const list: CliCommand = defineCommand({
  options: connectFlags,
  examples: [
    { line: "holdfast deployments list", help: "list all deployments" },
    {
      line: `holdfast deployments list --json | jq -r '.[] | select(.status == "drained") | .id'`,
      help: "list the deployments that can be removed",
    },
  ],
  async run({ out, admin }) {
    const deployments = await admin.deployments.list();
    const none = "No deployments found. To register one: holdfast deployments register http://localhost:9080";
    const columns: ReadonlyArray<CliListColumn<DeploymentInfo>> = [
      ["ID", ({ id }) => id],
      ["STATUS", deploymentStatusCell],
      ["ACTIVE", ({ activeInvocations }) => activeInvocations, "right"],
      ["CREATED", ({ createdAt }) => relativeTime(createdAt, out.now)],
      ...(deployments.some(({ release }) => release !== undefined) ? [RELEASE_COLUMN] : []),
      ["URL", ({ url }) => url ?? "(in-process)", "shrinks"],
      [
        "SERVICES",
        ({ services }) => services.map((each) => `${each.name} r${each.revision}`).join(", "),
        "shrinks",
      ],
      ["SDK", ({ sdk }) => sdk.replace(/^holdfast-sdk-/, "")],
      ...(deployments.some((each) => unrepairedCountText(each) !== "0") ? [UNREPAIRED_COLUMN] : []),
    ];
    out.result(deployments, () => {
      out.list(deployments, columns, none);
      for (const { id, status, activeInvocations: open, waitingCalls } of deployments)
        if (status === "draining" && open === 0)
          out.note(
            `${id} is draining: ${countNoun(waitingCalls ?? 0, "waiting call or open batch needs", "waiting calls or open batches need")} it.`,
          );
        else if (status === "draining")
          out.note(
            `${id} is draining: ${open} in-flight ${open === 1 ? "invocation still uses" : "invocations still use"} it.`,
          );
      for (const deployment of deployments)
        if (deployment.status !== "active" && deployment.unrepairedFailures !== undefined)
          out.note(unrepairedWarning(deployment));
    });
  },
});

const CODE_NOTE =
  "The server compares handlers and their options, not code. Any new code at this URL is already in use, including by " +
  "in-flight invocations. To keep them on the old code, give each version its own URL.";

export const register: CliCommand = defineCommand({
  description:
    "Discovers the services at the URL and replays in-flight invocations against their code. New invocations of these services are routed " +
    'to the URL. In-flight invocations stay on their deployment, unless they are compatible and their handler has versioning "newest". Registering the same ' +
    "URL again has no effect, so it is safe in a startup script. To return to an older deployment, use deployments activate.",
  args: [{ name: "url", help: "URL on which the handlers are served, e.g. http://localhost:9080" }],
  options: {
    release: stringFlag("NAME", "name of the release, such as a version or Git commit"),
    force: { type: "boolean", short: "f", help: "replace the existing registration for this URL" },
    activate: {
      type: "boolean",
      help: "route new calls to the URL even if a newer deployment has replaced it",
    },
    breaking: { type: "boolean", help: "allow removing handlers and changing the kind of a service" },
    "dry-run": { type: "boolean", help: "show the changes without applying them" },
    header: listOption("NAME:VALUE", "send this header with every request to the deployment"),
    metadata: listOption("NAME=VALUE", "metadata to store with the deployment"),
    "no-check": { type: "boolean", help: "skip the replay check of in-flight invocations" },
    ...mutationFlags,
  },
  examples: [
    { line: "holdfast deployments register http://localhost:9080", help: "register a local service" },
    { line: "holdfast deployments register http://shop-v43:9080 --dry-run", help: "preview the changes" },
    {
      line: "holdfast deployments register https://shop-v43.internal --release v43",
      help: "use a separate URL for each version",
    },
  ],
  async run({ args, options, out, admin }) {
    const headers = parseHeaderFlags(options.header);
    const metadata = parseKeyValues(options.metadata, "--metadata");
    const request = {
      url: args[0] ?? "",
      ...(options.release === undefined ? {} : { release: options.release }),
      ...(options.force ? { force: true } : {}),
      ...(options.breaking ? { breaking: true } : {}),
      ...(options["dry-run"] ? { dryRun: true } : {}),
      ...(options.header.length > 0 ? { additionalHeaders: headers } : {}),
      ...(options.metadata.length > 0 ? { metadata } : {}),
    };
    const registered = await (options["no-check"]
      ? admin.deployments.register(request)
      : checkAndRegister(admin, request, out));
    const response = options.activate
      ? await activateStandby(admin, registered, options.breaking)
      : registered;
    out.result(response, () => showRegistration(response, args[0] ?? "", out));
  },
});

async function activateStandby(
  { deployments }: AdminClient,
  { standby, ...registered }: RegisterDeploymentResponse,
  breaking: boolean,
): Promise<RegisterDeploymentResponse> {
  const { deployment, dryRun } = registered;
  // An older server does not report `standby`.
  const isStandby = standby !== undefined || (!dryRun && deployment?.status !== "active");
  if (deployment === undefined || !isStandby) return registered;
  return { ...registered, ...(await deployments.activate(deployment.id, { breaking, dryRun })) };
}

function showRegistration(response: RegisterDeploymentResponse, url: string, out: CliOutput): void {
  const { deployment, created, replaced, dryRun, changes, standby } = response;
  const isSame = !created && replaced !== true && changes.every(({ change }) => change === "unchanged");
  const what = isSame ? "Already registered" : dryRun ? "Would register" : "Registered";
  const id = deployment === undefined ? "" : ` as ${deployment.id}`;
  out.print(`${what}: ${escapeLine(url)}${id}${standby === undefined ? "" : " (on standby)"}`);
  if (!dryRun && deployment?.release !== undefined) out.print(`Release: ${deployment.release}`);
  showServiceChanges(response, out);
  if (standby !== undefined && (replaced === true || dryRun))
    out.warnings([
      `New calls to ${standby.join(", ")} do not go to this address. To route them to it, repeat the command with --activate.`,
    ]);
  if (isSame && changes.every(({ warnings }) => warnings.length === 0)) out.print(CODE_NOTE);
}

export const describe: CliCommand = defineCommand({
  args: [{ name: "deployment", help: "deployment ID or ID prefix (dp_1…)" }],
  options: connectFlags,
  examples: [
    {
      line: "holdfast deployments describe dp_1cPQ",
      help: "show its services and the number of invocations that still use it",
    },
  ],
  async run({ args, out, admin }) {
    const deployment = await admin.deployments.get(args[0] ?? "");
    out.result(deployment, () => showDeployment(deployment, out));
  },
});

export const activate: CliCommand = defineCommand({
  description:
    "Routes new calls back to this deployment, for example because a newer one is broken. The deployment must be reachable. In-flight invocations " +
    'move only if they are compatible and their handler has versioning "newest" in this deployment. To move the others too, use services rollback.',
  args: [{ name: "deployment", help: "deployment ID or ID prefix (dp_1…)" }],
  options: {
    breaking: { type: "boolean", help: "allow removing handlers that exist only in the newer deployment" },
    "dry-run": { type: "boolean", help: "show the changes without applying them" },
    ...mutationFlags,
  },
  examples: [{ line: "holdfast deployments activate dp_1cPQ", help: "switch back to an earlier version" }],
  async run({ args, options, out, admin }) {
    const response = await admin.deployments.activate(args[0] ?? "", {
      ...(options.breaking ? { breaking: true } : {}),
      ...(options["dry-run"] ? { dryRun: true } : {}),
    });
    out.result(response, () => {
      const { deployment, dryRun } = response;
      out.print(`New calls ${dryRun ? "would be" : "are now"} routed to ${deployment?.id ?? args[0]}`);
      showServiceChanges(response, out);
    });
  },
});

export const unserved: CliCommand = defineCommand({
  description:
    "An invocation is listed if its deployment was removed or is unreachable, its handler no longer exists, or the code is incompatible with its journal. " +
    "No progress is lost.",
  options: connectFlags,
  examples: [
    { line: "holdfast deployments unserved", help: "group by cause, with suggested fixes" },
    {
      line: "holdfast deployments unserved --json | jq -r '.groups[].invocations[].id'",
      help: "print only the invocation IDs",
    },
  ],
  async run({ out, admin }) {
    const report = await admin.deployments.unserved();
    out.result(report, () => {
      out.print(`${unservedHeadline(report.total)}.`);
      printIncompatibleGroups(out, report.groups);
    });
  },
});

export const since: CliCommand = defineCommand({
  description:
    "Replays in-flight invocations against the newest code, and counts those for which each since guard returns false. When the count is zero, delete " +
    "the guard and keep the new branch. A guard outside the handler's own function is listed only if an in-flight invocation has reached it.",
  options: connectFlags,
  examples: [
    { line: "holdfast deployments since", help: "list all names and their status" },
    {
      line: "holdfast deployments since --json | jq -r '.[] | select(.neededBy + .cannotTell == 0) | .name'",
      help: "list only the names that can be deleted",
    },
  ],
  async run({ out, admin }) {
    const names = await admin.deployments.since();
    out.listResult(
      names,
      [
        ["NAME", ({ name }) => name],
        ["STATE", stateCell],
        ["HANDLERS", ({ handlers }) => handlers.join(", "), "shrinks"],
        ["EXAMPLE", ({ examples }) => examples[0]],
      ],
      "No in-flight invocation has reached a since guard.",
    );
  },
});

function stateCell(name: SinceName): CliCell {
  return {
    text: formatSinceNameUsage(name),
    style: name.neededBy + name.cannotTell === 0 ? "green" : "yellow",
  };
}

export const move: CliCommand = defineCommand({
  description:
    "Use this when invocations cannot continue at the old URL. The new URL must serve the same handlers. " +
    "Register a different version as a separate deployment instead.",
  args: [
    { name: "deployment", help: "deployment ID or ID prefix (dp_1…)" },
    { name: "url", help: "the new URL" },
  ],
  options: {
    "dry-run": { type: "boolean", help: "check the new URL without changing the deployment" },
    ...mutationFlags,
  },
  examples: [
    { line: "holdfast deployments move dp_1cPQ http://shop-v42.new:9080", help: "move to another host" },
  ],
  async run({ args, options, out, admin }) {
    const { deployments } = admin;
    const isDryRun = options["dry-run"];
    const moved = await deployments.move(args[0] ?? "", args[1] ?? "", isDryRun ? { dryRun: true } : {});
    out.result(moved, () =>
      out.print(`${moved.id} ${isDryRun ? "can be moved" : "moved"} to ${escapeLine(moved.url ?? "")}`),
    );
  },
});

export const remove: CliCommand = defineCommand({
  description:
    "Fails with exit code 4 unless the deployment is drained. With --force, new calls and triggers go to an older deployment " +
    "that has the service, if there is one. To prevent this, use services retire first. " +
    "Pinned invocations pause at their next attempt. Resume them on another deployment. " +
    "If the deployment has unrepaired failures, the command warns first, and asks for confirmation in a terminal.",
  args: [{ name: "deployment", help: "deployment ID or ID prefix (dp_1…)" }],
  options: {
    force: {
      type: "boolean",
      short: "f",
      help: "remove the deployment even if it is in use, after confirmation",
    },
    ...yesFlag,
    ...mutationFlags,
  },
  examples: [
    { line: "holdfast deployments remove dp_1cPQ", help: "remove a drained deployment" },
    {
      line: "holdfast deployments remove dp_1cPQ --force -y",
      help: "remove a deployment that is permanently offline",
    },
  ],
  async run({ args, options, out, admin }) {
    const { deployments } = admin;
    const deployment = await deployments.get(args[0] ?? "");
    const { id, activeInvocations, unrepairedFailures, hasUncountedFailures } = deployment;
    if (unrepairedFailures !== undefined || hasUncountedFailures === true) {
      out.note(unrepairedWarning(deployment));
      const asks = out.isInteractive && !options.yes && (options.force || deployment.status === "drained");
      if (asks && !(await out.confirm("Remove it before they are repaired?"))) return ExitCode.failed;
    }
    // Scripts need --yes if invocations are still pinned to the deployment. If the deployment is in use only because it
    // receives new calls, --force is enough.
    const prompts = options.force && !options.yes && (activeInvocations > 0 || out.isInteractive);
    const inUse = prompts ? await removeUnforced(deployments, id) : undefined;
    if (inUse !== undefined && !(await out.confirm(`${escapeLine(inUse)}. Remove it anyway?`)))
      return ExitCode.failed;
    if (!prompts || inUse !== undefined) await deployments.remove(id, options.force ? { force: true } : {});
    out.result({ id, removed: true, invocationsLeft: activeInvocations }, () => out.print(`${id} removed`));
    return ExitCode.ok;
  },
});

/**
 * Tries to remove the deployment without force. Returns the server's error message if the deployment is in use, or
 * `undefined` if it was removed.
 */
async function removeUnforced(
  deployments: Client["admin"]["deployments"],
  id: string,
): Promise<string | undefined> {
  try {
    await deployments.remove(id);
    return undefined;
  } catch (error) {
    if (error instanceof HoldfastClientError && error.code === "deployment-in-use") return error.message;
    throw error;
  }
}

function unrepairedCountText({ unrepairedFailures = 0, hasUncountedFailures }: DeploymentInfo): string {
  return `${unrepairedFailures}${hasUncountedFailures === true ? "+" : ""}`;
}

function unrepairedWarning({ id, unrepairedFailures = 0, hasUncountedFailures }: DeploymentInfo): string {
  const count = `${hasUncountedFailures === true ? "at least " : ""}${countNoun(unrepairedFailures, "unrepaired failure")}`;
  const fact = unrepairedFailures === 0 ? "may have unrepaired failures" : `has ${count}`;
  return `${id} ${fact}. A restart needs this deployment if newer code cannot replay the failed invocation.`;
}

function deploymentStatusCell({ status, reachability }: DeploymentInfo): CliCell {
  if (reachability.status === "unreachable") return { text: `${status}, unreachable`, style: "red" };
  if (status === "active") return { text: status, style: "green" };
  return { text: status, style: status === "draining" ? "yellow" : "dim" };
}

function showDeployment(deployment: DeploymentInfo, out: CliOutput): void {
  const { id, url, wire, sdk, runtime, createdAt, activeInvocations, reachability } = deployment;
  out.fields([
    ["ID", id],
    ["URL", url ?? "(in-process)"],
    ["Status", deploymentStatusCell(deployment)],
    ["Active invocations", String(activeInvocations)],
    ["Waiting calls and batches", deployment.waitingCalls?.toString()],
    [
      "Unrepaired failures",
      unrepairedCountText(deployment) === "0" ? undefined : unrepairedCountText(deployment),
    ],
    ["Last error", reachability.lastError],
    ["Release", deployment.release],
    ["Created", formatTimeWithRelative(createdAt, out.now)],
    ["Transport", wire],
    ["SDK", `${sdk} on ${runtime}`],
    ["Request headers", deployment.additionalHeaders?.join(", ")],
    ...Object.entries(deployment.metadata ?? {}).map(([name, value]) => [`Metadata ${name}`, value] as const),
  ]);
  out.heading("Services");
  out.list(deployment.services, [
    ["NAME", ({ name }) => name],
    ["REVISION", ({ revision }) => revision, "right"],
    ["HANDLERS", ({ handlers }) => handlers.join(", "), "shrinks"],
  ]);
}

const CHANGE_STYLES = { added: "green", updated: "yellow", unchanged: "dim", removed: "red" } as const;

/** Prints what a registration changed, with one row per service. */
function showServiceChanges(
  { changes, triggers, declarations = [] }: RegisterDeploymentResponse,
  out: CliOutput,
): void {
  const warnings = [...triggerWarnings(triggers), ...declarations.map(({ warning }) => warning)];
  out.list(changes, [
    [
      "CHANGE",
      ({ change }) => ({
        text: change === "unchanged" ? "same handlers" : change,
        style: CHANGE_STYLES[change],
      }),
    ],
    ["SERVICE", ({ service }) => service],
    ["", ({ change, revision }) => (change === "unchanged" ? "" : `revision ${revision}`)],
    [
      "",
      (change) =>
        changeDetails({ ...change, warnings: change.warnings.filter((each) => !warnings.includes(each)) }),
    ],
  ]);
  showTriggerChanges(triggers, out);
  for (const warning of warnings) out.print(out.paint("yellow", escapeLine(warning)));
  out.warnings(changes.flatMap(({ scheduleWarnings = [] }) => scheduleWarnings));
}

function changeDetails({ change, handlersAdded, handlersRemoved, warnings }: ServiceChange): string {
  return [
    ...(handlersAdded.length > 0 && change !== "added" ? [`added: ${handlersAdded.join(", ")}`] : []),
    ...(handlersRemoved.length > 0 ? [`removed: ${handlersRemoved.join(", ")}`] : []),
    ...warnings,
  ].join("; ");
}

/**
 * Runs the replay check and then registers the deployment. Throws before the check if a dry run shows that the server would
 * reject the registration. If the check cannot run, the registration continues.
 */
async function checkAndRegister(
  { deployments }: AdminClient,
  request: RegisterDeploymentRequest,
  out: CliOutput,
): Promise<RegisterDeploymentResponse & { readonly check?: CompatibilityReport }> {
  const planned = await deployments.register({ ...request, dryRun: true });
  const check = mayAffectInFlight(planned, request.force === true)
    ? await checked(deployments, request, out)
    : undefined;
  if (check !== undefined && hasVerdicts(check) && !out.isJson) {
    out.print("Replay check of in-flight invocations against this code:");
    printCompatibilityReport(out, withoutOtherServices(check));
    for (const sentence of describeInFlightImpact(planned, check)) out.print(escapeLine(sentence));
    out.print();
  }
  const response = request.dryRun === true ? planned : await registerWithCallChecks(deployments, request);
  return check === undefined ? response : { ...response, check };
}

async function registerWithCallChecks(
  deployments: AdminClient["deployments"],
  request: RegisterDeploymentRequest,
): Promise<RegisterDeploymentResponse> {
  try {
    return await deployments.register({ ...request, checkCalls: true });
  } catch (error) {
    // An older server rejects the field before it changes anything.
    if (!(error instanceof HoldfastClientError) || error.details["field"] !== "checkCalls") throw error;
    return await deployments.register(request);
  }
}

async function checked(
  deployments: AdminClient["deployments"],
  { url, additionalHeaders }: RegisterDeploymentRequest,
  out: CliOutput,
): Promise<CompatibilityReport | undefined> {
  out.progress("Replaying in-flight invocations…");
  try {
    return await deployments.check({
      url,
      ...(additionalHeaders === undefined ? {} : { additionalHeaders }),
    });
  } catch (error) {
    if (!(error instanceof HoldfastClientError)) throw error;
    out.note(`In-flight invocations were not checked: ${escapeLine(error.message)}`);
    return undefined;
  } finally {
    out.endProgress();
  }
}
