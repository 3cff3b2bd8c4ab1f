/** Lists an environment's traffic switches: who switched to which version, when and why. */
import { EmptyState, errorText, linkTo, TextLink, UserText } from "@holdfast/ui";
import type { JSX } from "preact";

import type { ActivationKind } from "../../../model/activation.ts";
import { Timestamp } from "../components/times.tsx";
import { useSwitchHistory } from "../session/session.ts";

const VERBS: Readonly<Record<ActivationKind, string>> = {
  deploy: "",
  promote: "Promoted",
  rollback: "Rolled back to",
  wake: "Started",
};

type SwitchHistoryProps = { readonly project: string; readonly environment: string };

export function SwitchHistory({ project, environment }: SwitchHistoryProps): JSX.Element {
  const { value: history, error } = useSwitchHistory(project, environment);
  if (error !== undefined) return <p class="problem">{errorText(error)}</p>;
  if (history?.length === 0)
    return (
      <EmptyState icon="audit" title="No deployment has gone live yet">
        Each switch of the traffic appears here, including rollbacks.
      </EmptyState>
    );
  return (
    <ol class="lines switches">
      {history?.map(({ id, kind, fromId, fromNumber, toId, toNumber, actor, reason, at }) => (
        <li key={id}>
          <Timestamp time={at} />
          <span>
            {VERBS[kind]} <TextLink href={linkTo(["deployments", toId])} text={displayName(toId, toNumber)} />
            {/* A deployment goes live automatically, so no actor is shown. */}
            {kind === "deploy" ? " went live" : <UserText>{` (by ${actor})`}</UserText>}
            <span class="more">
              {fromId !== null && fromId !== toId && (
                <>
                  Previous: <UserText>{displayName(fromId, fromNumber)}</UserText>.{" "}
                </>
              )}
              {reason !== null && <UserText>{reason}</UserText>}
            </span>
          </span>
        </li>
      ))}
    </ol>
  );
}

function displayName(id: string, number: number | undefined): string {
  return number === undefined ? id : `#${number}`;
}
