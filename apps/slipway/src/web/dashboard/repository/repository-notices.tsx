/** Explains why a connected repository may not deploy, and what to do next. */
import { hrefTo, SafeText } from "@holdfast/ui";
import type { JSX } from "preact";

import { PRODUCTION } from "../../../model/environment-names.ts";
import type { ProjectView } from "../../../operations/views.ts";
import { DateTimeLabel } from "../components/time-labels.tsx";
import { AutomaticDeploymentNotice } from "./automatic-deployments.tsx";

type RepositoryNoticesProps = { readonly project: ProjectView };

export function RepositoryNotices({ project: { name, git } }: RepositoryNoticesProps): JSX.Element | null {
  if (git === undefined) return null;
  return (
    <>
      {git.isPaused && (
        <p class="notice retry">
          Deployments from the repository are paused. To resume them, start Slipway without{" "}
          <code>--pause-automation</code>.
        </p>
      )}
      <AutomaticDeploymentNotice project={name} git={git} />
      {git.problems.map(({ kind, message, action, since, retryAt }) => (
        <div key={`${kind} ${since} ${message}`} class="notice retry repository-problem" role="note">
          <p>
            <b>
              <SafeText>{message}</SafeText>
            </b>
          </p>
          <p>
            <SafeText>{action}</SafeText>
          </p>
          <small>
            Since <DateTimeLabel time={since} />.{" "}
            {retryAt !== undefined && (
              <>
                Next attempt: <DateTimeLabel time={retryAt} />.{" "}
              </>
            )}
            <a href={hrefTo(["projects", name, PRODUCTION, "settings"])}>Repository settings</a>
          </small>
        </div>
      ))}
    </>
  );
}
