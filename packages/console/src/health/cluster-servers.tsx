/** Lists the servers that share a log, with the leader, each follower's lag, and a handover button. */
import type { ClusterInfo, ClusterPartitionInfo, ClusterServerInfo } from "@holdfast/client";
import { clusterFormatText } from "@holdfast/protocol";
import { SafeText, ConfirmDialog, formatCount, StatusIcon } from "@holdfast/ui";
import type { JSX } from "preact";
import { useState } from "preact/hooks";

import { TimestampLabel } from "../components/inline-labels.tsx";
import { ErrorAlert, useAsyncAction } from "../components/use-async-action.tsx";
import { useHasMinRole, useSession, withAuditReason } from "../session/session.ts";

type ServersProps = {
  readonly cluster: ClusterInfo;
  readonly now: number;
  readonly onDone: () => void;
};

export function ClusterServersPanel({ cluster, now, onDone }: ServersProps): JSX.Element {
  const { servers, partitions, members = [] } = cluster;
  const all = [servers, ...(partitions ?? []).map((each) => each.servers)].flat();
  const distinct = [...new Map(all.map((server) => [server.name, server])).values()];
  const withoutCopies = members.filter(({ name }) => !all.some((server) => server.name === name));
  const format = clusterFormatText(cluster);
  const count = distinct.length + withoutCopies.length;
  return (
    <>
      <h2>
        Servers <span>{count}</span>
      </h2>
      <ul class="lines servers">
        {distinct.map((server) => (
          <li key={server.name}>
            {partitions === undefined ? (
              <Server server={server} now={now} />
            ) : (
              <PartitionedServer server={server} partitions={partitions} />
            )}
          </li>
        ))}
        {withoutCopies.map(({ name, status }) => (
          <li key={name}>
            <strong>
              <SafeText>{name}</SafeText>
            </strong>
            <span>
              {status === "down" && <StatusIcon mark="fail" />}{" "}
              {status === "down" ? "Down" : "Runs no partitions"}
            </span>
          </li>
        ))}
      </ul>
      {partitions?.map((partition) => {
        const warning = partitionWarning(partition, distinct.length);
        return warning === undefined ? null : (
          <p class="lead" key={partition.id}>
            <StatusIcon mark="fail" /> {warning}
          </p>
        );
      })}
      {format !== undefined && (
        <p class="lead">
          <SafeText>{format}</SafeText>
        </p>
      )}
      {distinct.length === 1 ? (
        <p class="lead">
          <StatusIcon mark="fail" /> There are no followers, so no server can take over if this one fails.
        </p>
      ) : (
        <HandOver leading={servers[0]?.name ?? ""} hasPartitions={partitions !== undefined} onDone={onDone} />
      )}
    </>
  );
}

function partitionWarning(
  { id, servers, holders = [] }: ClusterPartitionInfo,
  serverCount: number,
): string | undefined {
  if (servers.length === 0) return `The leader of partition ${id} did not respond.`;
  if (servers[0]?.isTermExpired === true)
    return `The term of the leader of partition ${id} has expired, because it cannot write to the shared log.`;
  // The panel has one warning for a server that is alone.
  if (serverCount === 1) return undefined;
  if (servers.length === 1)
    return `Partition ${id} has no followers, so no server can take over immediately if its leader fails.`;
  return servers.length < holders.length
    ? `Partition ${id} has only ${servers.length} of ${holders.length} copies.`
    : undefined;
}

/** Omits the address, because a server has a different one for each partition. */
function PartitionedServer({
  server: { name, version },
  partitions,
}: {
  readonly server: ClusterServerInfo;
  readonly partitions: readonly ClusterPartitionInfo[];
}): JSX.Element {
  const roles = partitions.flatMap(({ id, servers }) =>
    servers
      .filter((each) => each.name === name && each.isTermExpired !== true)
      .map(({ role, behind }) => ({ id, role, behind })),
  );
  const led = roles.filter(({ role }) => role === "leading");
  const followed = roles.filter(({ role }) => role === "following");
  const behind = followed.reduce((sum, each) => sum + each.behind, 0);
  return (
    <>
      <strong>
        <SafeText>{name}</SafeText>
      </strong>
      <span>
        {led.length > 0 && <StatusIcon mark="run" />} Leads {partitionsText(led)}
      </span>
      <span>
        {followed.length > 0 &&
          `Follows ${partitionsText(followed)} (${behind === 0 ? "up to date" : `${formatCount(behind)} entries behind`})`}
      </span>
      <span class="more">{version}</span>
    </>
  );
}

function partitionsText(partitions: ReadonlyArray<{ readonly id: number }>): string {
  if (partitions.length === 0) return "no partitions";
  return `${partitions.length === 1 ? "partition" : "partitions"} ${partitions.map(({ id }) => id).join(", ")}`;
}

type ServerProps = { readonly server: ClusterServerInfo; readonly now: number };

function Server({ server, now }: ServerProps): JSX.Element {
  const { name, role, isTermExpired = false, since, behind, version, address } = server;
  const isLeading = role === "leading";
  return (
    <>
      <strong>
        <SafeText>{name}</SafeText>
      </strong>
      {isTermExpired ? (
        <span>
          <StatusIcon mark="fail" /> Term expired: it cannot write to the shared log
        </span>
      ) : (
        <span>
          {isLeading && <StatusIcon mark="run" />} {isLeading ? "Leader" : "Follower"} since{" "}
          <TimestampLabel at={since} now={now} />
        </span>
      )}
      <span>
        {!isLeading &&
          !isTermExpired &&
          (behind === 0 ? "Up to date" : `${formatCount(behind)} entries behind`)}
      </span>
      <span class="more">
        {version} at {address}
      </span>
    </>
  );
}

function HandOver({
  leading,
  hasPartitions,
  onDone,
}: {
  readonly leading: string;
  readonly hasPartitions: boolean;
  readonly onDone: () => void;
}): JSX.Element | null {
  const { admin } = useSession();
  const [isConfirming, setIsConfirming] = useState(false);
  const [message, setMessage] = useState("");
  const { isBusy, problem, perform } = useAsyncAction();
  if (!useHasMinRole("operator")) return null;
  const role = hasPartitions ? "the leader of partition 0" : "the leader";
  const takeOver = hasPartitions
    ? "the other servers take over all of its partitions"
    : "another server takes over all work";
  const handOver = (reason = ""): Promise<void> =>
    perform(async () => {
      setMessage("");
      const next = (await withAuditReason(admin, reason).handOver()).servers[0]?.name ?? "";
      setMessage(
        next === leading
          ? `No other server took over. ${leading} is still ${role}.`
          : `${next} is now ${role}.`,
      );
      onDone();
    });
  return (
    <>
      <div class="actions">
        <button disabled={isBusy} onClick={() => setIsConfirming(true)}>
          Hand over leadership…
        </button>
        <span role="status">{isBusy ? "Handing over…" : message}</span>
      </div>
      <ErrorAlert text={problem} />
      {isConfirming && (
        <ConfirmDialog
          title={`Hand over leadership from ${leading}?`}
          yes="Hand over"
          takesReason
          onYes={(reason) => void handOver(reason)}
          onEnd={() => setIsConfirming(false)}
        >
          <p>
            {leading} finishes the requests that it has accepted, and {takeOver}. No requests fail, but some
            may be briefly delayed.
          </p>
        </ConfirmDialog>
      )}
    </>
  );
}
