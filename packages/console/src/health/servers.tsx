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
          <StateMark mark="fail" tone="stop" /> No other server follows, so nobody takes over when this one
          dies.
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
        {isLeading && <StateMark mark="run" tone="run" />} {isLeading ? "Leads" : "Follows"} since{" "}
        <Moment at={since} now={now} />
      </span>
      <span>
        {!isLeading && (behind === 0 ? "Has read everything" : `${shownCount(behind)} entries behind`)}
      </span>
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
        next === leading ? `No other server has taken over: ${leading} leads again.` : `${next} leads now.`,
      );
      onDone();
    });
  return (
    <>
      <div class="actions">
        <button disabled={isBusy} onClick={() => setIsAsked(true)}>
          Let another server lead…
        </button>
        <span role="status">{isBusy ? "Handing over…" : said}</span>
      </div>
      <Problem text={problem} />
      {isAsked && (
        <Question
          title="Let another server lead?"
          yes="Hand over"
          no="Leave it"
          takesReason
          onYes={(reason) => void handOver(reason)}
          onEnd={() => setIsAsked(false)}
        >
          <p>
            {leading} finishes what it has accepted, and another server goes on with all work. No request
            fails; some take a little longer.
          </p>
        </Question>
      )}
    </>
  );
}
