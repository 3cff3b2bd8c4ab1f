import {
  escapeLine,
  triggerWarnings,
  type DeploymentInfo,
  type RegisterDeploymentResponse,
  type ServiceChange,
} from "@holdfast/protocol";

import { fullTime } from "../output/format-time.ts";
import type { Output } from "../output/output.ts";
import type { Cell } from "../output/table.ts";
import { showTriggerChanges } from "./trigger-changes-view.ts";

export function deploymentStatusCell({ status, reachability }: DeploymentInfo): Cell {
  if (reachability.status === "unreachable") return { text: `${status}, unreachable`, style: "red" };
  if (status === "active") return { text: status, style: "green" };
  return { text: status, style: status === "draining" ? "yellow" : "dim" };
}

export function showDeployment(deployment: DeploymentInfo, out: Output): void {
  const { id, url, wire, sdk, runtime, createdAt, activeInvocations, reachability } = deployment;
  out.fields([
    ["ID", id],
    ["URL", url ?? "(in-process)"],
    ["Status", deploymentStatusCell(deployment)],
    ["Active invocations", String(activeInvocations)],
    ["Last error", reachability.lastError],
    ["Release", deployment.release],
    ["Created", fullTime(createdAt, out.now)],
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
export function showServiceChanges({ changes, triggers }: RegisterDeploymentResponse, out: Output): void {
  const warnings = triggerWarnings(triggers);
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
