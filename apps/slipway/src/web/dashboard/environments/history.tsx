/** Lists an environment's traffic switches: who switched to which version, when and why. */
import { EmptyState, errorText, linkTo, Name } from "@holdfast/ui";
import type { JSX } from "preact";

import type { ActivationKind } from "../../../model/activation.ts";
import { useHistory } from "../frame/session.ts";
import { At } from "../parts/times.tsx";

const VERBS: Readonly<Record<ActivationKind, string>> = {
  deploy: "",
  promote: "Promoted",
  rollback: "Rolled back to",
  wake: "Started",
};

export function History({
  project,
  environment,
}: {
  readonly project: string;
  readonly environment: string;
}): JSX.Element {
  const { value: history, error } = useHistory(project, environment);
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
          <At time={at} />
          <span>
            {VERBS[kind]}{" "}
            <a href={linkTo(["deployments", toId])}>
              <Name>{nameOf(toId, toNumber)}</Name>
            </a>
            {/* A deployment goes live automatically, so no actor is shown. */}
            {kind === "deploy" ? " went live" : <Name>{` (by ${actor})`}</Name>}
            <span class="more">
              {fromId !== null && fromId !== toId && (
                <>
                  Previous: <Name>{nameOf(fromId, fromNumber)}</Name>.{" "}
                </>
              )}
              {reason !== null && <Name>{reason}</Name>}
            </span>
          </span>
        </li>
      ))}
    </ol>
  );
}

function nameOf(id: string, number: number | undefined): string {
  return number === undefined ? id : `#${number}`;
}
