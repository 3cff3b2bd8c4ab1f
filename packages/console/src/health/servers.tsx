/** Lists the servers that share a log, with the leader, each follower's lag, and a handover button. */
import type { ClusterInfo, ClusterServerInfo } from "@holdfast/client";
import { Name, Question, shownCount, StateMark } from "@holdfast/ui";
import type { JSX } from "preact";
import { useState } from "preact/hooks";

import { useMay, useSession, withReason } from "../frame/session.ts";
import { Moment } from "../parts/names.tsx";
import { Problem, useWork } from "../parts/use-work.tsx";

type ServersProps = {
  readonly cluster: ClusterInfo;
  readonly now: number;
  readonly onDone: () => void;
};

export function Servers({ cluster, now, onDone }: ServersProps): JSX.Element {
  const { servers } = cluster;
  return (
    <>
      <h2>
        Servers <span>{servers.length}</span>
      </h2>
      <ul class="lines servers">
        {servers.map((server) => (
          <li key={server.name}>
            <Server server={server} now={now} />
          </li>
        ))}
      </ul>
      {servers.length === 1 ? (
        <p class="lead">
          <StateMark mark="fail" /> There are no followers, so no server can take over if this one fails.
        </p>
      ) : (
        <HandOver leading={servers[0]?.name ?? ""} onDone={onDone} />
      )}
    </>
  );
}

function Server({
  server: { name, role, since, behind, version, address },
  now,
}: {
  readonly server: ClusterServerInfo;
  readonly now: number;
}): JSX.Element {
  const isLeading = role === "leading";
  return (
    <>
      <strong>
        <Name>{name}</Name>
      </strong>
      <span>
        {isLeading && <StateMark mark="run" />} {isLeading ? "Leader" : "Follower"} since{" "}
        <Moment at={since} now={now} />
      </span>
      <span>{!isLeading && (behind === 0 ? "Up to date" : `${shownCount(behind)} entries behind`)}</span>
      <span class="more">
        {version} at {address}
      </span>
    </>
  );
}

function HandOver({
  leading,
  onDone,
}: {
  readonly leading: string;
  readonly onDone: () => void;
}): JSX.Element | null {
  const { admin } = useSession();
  const [isAsked, setIsAsked] = useState(false);
  const [said, setSaid] = useState("");
  const { isBusy, problem, perform } = useWork();
  if (!useMay("operator")) return null;
  const handOver = (reason = ""): Promise<void> =>
    perform(async () => {
      setSaid("");
      const next = (await withReason(admin, reason).handOver()).servers[0]?.name ?? "";
      setSaid(
        next === leading
          ? `No other server took over. ${leading} is still the leader.`
          : `${next} is now the leader.`,
      );
      onDone();
    });
  return (
    <>
      <div class="actions">
        <button disabled={isBusy} onClick={() => setIsAsked(true)}>
          Hand over leadership…
        </button>
        <span role="status">{isBusy ? "Handing over…" : said}</span>
      </div>
      <Problem text={problem} />
      {isAsked && (
        <Question
          title="Hand over leadership?"
          yes="Hand over"
          no="Cancel"
          takesReason
          onYes={(reason) => void handOver(reason)}
          onEnd={() => setIsAsked(false)}
        >
          <p>
            {leading} finishes the requests that it has accepted, and another server takes over all work. No
            requests fail, but some may be briefly delayed.
          </p>
        </Question>
      )}
    </>
  );
}
