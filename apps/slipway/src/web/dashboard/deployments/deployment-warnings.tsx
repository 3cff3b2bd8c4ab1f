/** The notices about a deployment's regions, files, request and variables. */
import { SafeText } from "@holdfast/ui";
import type { JSX } from "preact";

import { sourceWarnings } from "../../../model/deployment-source.ts";
import type { DeploymentDetail } from "../../../operations/views.ts";
import { OutdatedVariablesNotice } from "../artifacts/apply-variables.tsx";
import { isDeploying } from "../components/deployment-badge.ts";
import { OutdatedVariablesText } from "../components/outdated-variables.tsx";
import { useEnvironment, useProject } from "../session/session.ts";

type Props = { readonly deployment: DeploymentDetail };

/** The steps whose warnings concern the user's request. They are easy to miss in the timeline. */
const REQUEST_STEPS = new Set(["environment", "skip release"]);

export function DeploymentWarnings({ deployment }: Props): JSX.Element {
  const { notes = [], filesWarning = [], steps } = deployment;
  // `withWarningLines` defines the format of a step's note. A retried step repeats its warnings.
  const warnings = steps
    .filter(({ name }) => REQUEST_STEPS.has(name))
    .flatMap(({ note = "" }) => note.split("Warning: ").slice(1))
    .map((warning) => warning.trimEnd());
  return (
    <>
      {[notes, filesWarning].flat().map((note) => (
        <p key={note} class="notice">
          <SafeText>{note}</SafeText>
        </p>
      ))}
      {[...new Set([...warnings, ...sourceWarnings(deployment.source)])].map((warning) => (
        <p key={warning} class="notice retry" role="note">
          <SafeText>{warning}</SafeText>
        </p>
      ))}
      <VariablesNotice deployment={deployment} />
    </>
  );
}

function VariablesNotice({ deployment }: Props): JSX.Element | null {
  const { id, project, actions, outdatedVariables } = deployment;
  const environment = useEnvironment(project, deployment.environment);
  const isDeleted = useProject(project)?.deletion !== undefined;
  if (environment === undefined || isDeleted) return null;
  if (environment.live === id) return <OutdatedVariablesNotice project={project} environment={environment} />;
  const canGoLive = isDeploying(deployment) || actions.includes("promote");
  if (outdatedVariables === undefined || !canGoLive) return null;
  return (
    <p class="notice">
      <OutdatedVariablesText version="This version" names={outdatedVariables} />
    </p>
  );
}
