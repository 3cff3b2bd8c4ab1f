/**
 * Shows the release history of a service, with the health of each release and a rollback button for those that are still
 * registered.
 */
import {
  capitalize,
  type ReleaseSwitchCause,
  type ReleaseHealth,
  type ReleaseInfo,
} from "@holdfast/protocol";
import { Badge, SafeText, Section, formatTime, type BadgeState } from "@holdfast/ui";
import type { JSX } from "preact";

import { RollbackButton } from "../remediation/remediation-buttons.tsx";
import { useSession } from "../session/session.ts";
import { useFetch } from "../session/use-fetch.ts";

const EVERY_MS = 5_000;
/** The number of releases shown. Older releases are collapsed. */
const SHOWN = 5;

const STATES: Readonly<Record<ReleaseHealth, BadgeState>> = {
  healthy: { word: "Healthy", mark: "done" },
  failing: { word: "Failing", mark: "fail" },
  "rolled-back": { word: "Rolled back", mark: "cancelled" },
  unproven: { word: "Unproven", mark: "note" },
};

const CAUSES: Readonly<Record<ReleaseSwitchCause, string>> = {
  registration: "Registered",
  replacement: "Replaced the code at the same address",
  activation: "Activated",
  rollback: "Restored by a rollback",
  removal: "Restored after a later release was removed",
  reconstructed: "Reconstructed from a deployment registered",
};

export function ReleaseList({ service }: { readonly service: string }): JSX.Element | null {
  const { admin } = useSession();
  const { value } = useFetch(() => admin.services.releases(service), [service], EVERY_MS);
  if (value === undefined) return null;
  const lines = value.releases.map((release) => {
    const events = value.changes
      .filter((change) => change.release === release.id)
      .toReversed()
      .map(({ at, cause }) => `${CAUSES[cause]} ${formatTime(Date.parse(at), Date.now())}.`);
    return <ReleaseLine key={release.id} service={service} release={release} events={events} />;
  });
  return (
    <Section title="Releases">
      <ul class="lines deployments">{lines.slice(0, SHOWN)}</ul>
      {lines.length > SHOWN && (
        <details class="older">
          <summary>{lines.length - SHOWN} older</summary>
          <ul class="lines deployments">{lines.slice(SHOWN)}</ul>
        </details>
      )}
    </Section>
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
      <Badge {...STATES[health]} />
      <span>
        <b>
          <SafeText>{name}</SafeText>
        </b>{" "}
        <span class="soft">{status}</span>
      </span>
      <span class="more">{capitalize(healthReason)}.</span>
      <span class="more">
        {events.join(" ")} <code>{deployment}</code>
      </span>
      {status === "standby" && url !== undefined && (
        <div class="actions">
          <RollbackButton service={service} to={id}>
            Switch to {name}…
          </RollbackButton>
        </div>
      )}
    </li>
  );
}
