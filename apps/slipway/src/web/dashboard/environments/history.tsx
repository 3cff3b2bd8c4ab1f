/** Lists an environment's traffic switches: who switched to which version, when and why. */
import { errorText, linkTo, Name } from "@holdfast/ui";
import type { JSX } from "preact";

import { didWords } from "../audit/deed-words.ts";
import { useAnswer } from "../frame/session.ts";
import { At } from "../parts/times.tsx";

export function History({
  project,
  environment,
}: {
  readonly project: string;
  readonly environment: string;
}): JSX.Element {
  const { value: history, error } = useAnswer(`history ${project} ${environment}`, (api) =>
    api.history({ project, environment }),
  );
  if (error !== undefined) return <p class="problem">{errorText(error)}</p>;
  if (history?.length === 0) return <p class="empty">No deployment has gone live yet.</p>;
  return (
    <ol class="lines">
      {history?.map(({ id, kind, fromId, toId, actor, reason, at }) => (
        <li key={id}>
          <At time={at} /> {/* A deployment goes live automatically, so no actor is shown. */}
          {kind !== "deploy" && (
            <>
              <Name>{actor}</Name> {didWords(kind)}{" "}
            </>
          )}
          <a href={linkTo(["deployments", toId])}>
            <Name>{toId}</Name>
          </a>
          {kind === "deploy" && " went live"}
          <span class="more">
            {fromId !== null && fromId !== toId && (
              <>
                Previous: <Name>{fromId}</Name>.{" "}
              </>
            )}
            {reason !== null && <Name>{reason}</Name>}
          </span>
        </li>
      ))}
    </ol>
  );
}
