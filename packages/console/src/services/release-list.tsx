/**
 * Shows the release history of a service, with the health of each release and a rollback button for those that are still
 * registered.
 */
import type { ReleaseCause, ReleaseHealth, ReleaseInfo } from "@holdfast/protocol";
import { Name, shownMoment, StateMark, type State } from "@holdfast/ui";
import type { JSX } from "preact";

import { useSession } from "../frame/session.ts";
import { useAnswer } from "../frame/use-answer.ts";
import { RollBackButton } from "./ways-out.tsx";

const EVERY_MS = 5_000;
/** The number of releases shown. Older releases are collapsed. */
const SHOWN = 5;

const MARKS: Readonly<Record<ReleaseHealth, Pick<State, "mark" | "tone">>> = {
  healthy: { mark: "done", tone: "calm" },
  failing: { mark: "fail", tone: "stop" },
  "rolled-back": { mark: "fail", tone: "calm" },
  unproven: { mark: "ask", tone: "calm" },
};

const CAUSES: Readonly<Record<ReleaseCause, string>> = {
  registration: "Registered",
  replacement: "Replaced the code at the same address",
  activation: "Activated",
  rollback: "Restored by a rollback",
  removal: "Restored after a later release was removed",
  reconstructed: "Reconstructed from a deployment registered",
};

export function ReleaseList({ service }: { readonly service: string }): JSX.Element | null {
  const { admin } = useSession();
  const { value } = useAnswer(() => admin.services.releases(service), [service], EVERY_MS);
  if (value === undefined) return null;
  const lines = value.releases.map((release) => {
    const events = value.changes
      .filter((change) => change.release === release.id)
      .toReversed()
      .map(({ at, cause }) => `${CAUSES[cause]} ${shownMoment(Date.parse(at), Date.now())}.`);
    return <ReleaseLine key={release.id} service={service} release={release} events={events} />;
  });
  return (
    <section aria-label="Releases">
      <h2>Releases</h2>
      <ul class="lines">{lines.slice(0, SHOWN)}</ul>
      {lines.length > SHOWN && (
        <details>
          <summary>{lines.length - SHOWN} older</summary>
          <ul class="lines">{lines.slice(SHOWN)}</ul>
        </details>
      )}
    </section>
  );
}

type LineProps = {
  readonly service: string;
  readonly release: ReleaseInfo;
  readonly events: readonly string[];
};

function ReleaseLine({ service, release, events }: LineProps): JSX.Element {
  const { id, name, status, health, healthReason, deployment, url } = release;
  return (
    <li>
      <StateMark {...MARKS[health]} /> <Name>{name}</Name> ({status}) is {health}: {healthReason}.
      <span class="more">
        {events.join(" ")} <code>{deployment}</code>
      </span>
      {status === "standby" && url !== undefined && (
        <div class="actions">
          <RollBackButton service={service} to={id}>
            Switch to {name}…
          </RollBackButton>
        </div>
      )}
    </li>
  );
}
