/** Shows how this version differs from the live one. */
import { UserText } from "@holdfast/ui";
import type { JSX } from "preact";

import type { VersionDifference } from "../../../model/version-diff.ts";
import type { DeploymentDetail } from "../../../operations/views.ts";

export function VersionDiff({ deployment }: { readonly deployment: DeploymentDetail }): JSX.Element | null {
  const { againstLive } = deployment;
  if (againstLive === undefined) return null;
  return (
    <>
      <h2>Differences from the live version</h2>
      {againstLive.length === 0 ? (
        <p class="card soft">The source, settings and variables are identical.</p>
      ) : (
        <ul class="lines">
          {againstLive.map((difference) => (
            <li key={`${difference.kind} ${difference.name}`}>
              <Line difference={difference} />
            </li>
          ))}
        </ul>
      )}
    </>
  );
}

function Line({ difference }: { readonly difference: VersionDifference }): JSX.Element {
  const { kind, name = "", change, before, after } = difference;
  if (kind === "source") return <>Different source</>;
  return (
    <>
      {kind === "variable" && "Variable "}
      <code>
        <UserText>{name}</UserText>
      </code>
      {kind === "variable" && ` ${change === "changed" ? "has a different value" : `was ${change}`}`}
      {kind === "setting" && (
        <>
          : <UserText>{before ?? "not set"}</UserText> → <UserText>{after ?? "not set"}</UserText>
        </>
      )}
    </>
  );
}
