/** `holdfast cluster remove`. The servers do the work, so the command only starts it and watches. */

import { setTimeout as sleep } from "node:timers/promises";

import { type AdminClient, HoldfastClientError } from "@holdfast/client";
import {
  type ClusterInfo,
  escapeLine,
  HoldfastError,
  MINUTE,
  partitionsDelayingRemoval,
} from "@holdfast/protocol";

import { type CliCommand, defineCommand, mutationFlags } from "../command.ts";
import type { CliOutput } from "../output/output.ts";

const POLL_MS = 500;
/** How long the command keeps polling while the cluster does not respond, which is normal during a failover. */
const OUTAGE_MS = MINUTE;

export const remove: CliCommand = defineCommand({
  description:
    "Moves the server's leadership and copies to the other servers, and waits until every partition has all of its copies there. " +
    "You can then stop the server, and the cluster forgets it. The server may also be down already. " +
    "The removal continues if you interrupt the command. Repeat the command to wait again.",
  args: [{ name: "NAME", help: "the server's full name, from holdfast cluster list" }],
  options: {
    cancel: { type: "boolean", help: "cancel the removal, so that the server gets partitions again" },
    ...mutationFlags,
  },
  examples: [
    { line: "holdfast cluster remove web3-5f1c09ab", help: "prepare a server to be stopped permanently" },
  ],
  async run({ args: [name = ""], options, out, admin }) {
    if ((await admin.cluster()).format === undefined) {
      const hint = "Upgrade all servers first.";
      throw new HoldfastError(
        "removal-blocked",
        { name, reason: "the leader runs an older version" },
        { hint },
      );
    }
    if (options.cancel) {
      const info = await admin.cancelServerRemoval(name);
      return out.result(info, () => out.print(escapeLine(`${name} stays in the cluster`)));
    }
    const info = await waitForRemoval(await admin.removeServer(name), name, admin, out);
    const isRunning = info.members?.some((member) => member.name === name) === true;
    const outcome = isRunning ? `${name} can be stopped now` : `${name} is down, and has been removed`;
    const copies = `Every partition has ${info.replicas} copies on other servers`;
    out.result(info, () => out.print(escapeLine(`${outcome}. ${copies}`)));
  },
});

async function waitForRemoval(
  first: ClusterInfo,
  name: string,
  admin: AdminClient,
  out: CliOutput,
): Promise<ClusterInfo> {
  let printed = "";
  for (let info = first; ; info = await nextClusterInfo(admin)) {
    if (info.members?.some((member) => member.name === name && member.isLeaving !== true) !== false) {
      const reason = "its removal was cancelled by another command, or by the start of an older version";
      const hint =
        "Do not stop the server. Check holdfast cluster list and holdfast audit, and repeat the command.";
      throw new HoldfastError("removal-blocked", { name, reason }, { hint });
    }
    const partitions = partitionsDelayingRemoval(info, name);
    if (partitions.length === 0) return info;
    const text = `Waiting for ${partitionsText(partitions)}${blockerText(info)}${stepsText(info, name)}`;
    if (text !== printed) out.note(escapeLine(text));
    printed = text;
  }
}

function partitionsText(ids: readonly number[]): string {
  return `${ids.length === 1 ? "partition" : "partitions"} ${ids.join(", ")}`;
}

/** Names the partitions that wait for steps, as a suffix. It suggests a stop only if that leaves all copies in place. */
function stepsText({ partitions = [] }: ClusterInfo, name: string): string {
  const ids = partitions
    .filter(({ servers, isWaitingForSteps }) => isWaitingForSteps === true && servers[0]?.name === name)
    .map(({ id }) => id);
  if (ids.length === 0) return "";
  const reason = `. A move would interrupt running steps in ${partitionsText(ids)}`;
  return partitions.every(
    ({ isReplicated, holders = [] }) => isReplicated === true && !holders.includes(name),
  )
    ? `${reason}. To force it, stop ${name} with SIGTERM. Steps that outlast session.drainTimeout then run again`
    : reason;
}

/** Returns the reason why a removal needs more than time, as a suffix. */
function blockerText({ members = [], partitions = [], replicas = 0 }: ClusterInfo): string {
  const staying = members.filter(({ isLeaving }) => isLeaving !== true);
  const down = staying.filter(({ status }) => status === "down").map(({ name }) => name);
  if (staying.length - down.length < replicas) return ". Too few servers are running: start another one";
  if (down.length > 0) return `. Start or remove the servers that are down: ${down.join(", ")}`;
  const server = partitions.flatMap(({ servers }) => servers).find(({ unfit }) => unfit !== undefined);
  return server === undefined ? "" : `. ${server.name} is unfit to lead: ${server.unfit}`;
}

async function nextClusterInfo(admin: AdminClient): Promise<ClusterInfo> {
  for (const deadline = performance.now() + OUTAGE_MS; ;) {
    await sleep(POLL_MS);
    try {
      return await admin.cluster();
    } catch (error) {
      const isTemporary = error instanceof HoldfastClientError && (error.status === 0 || error.status >= 500);
      if (!isTemporary || performance.now() > deadline) throw error;
    }
  }
}
