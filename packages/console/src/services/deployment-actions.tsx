/** The actions on a deployment. A destructive action explains its consequences and asks for confirmation. */
import { HoldfastClientError, type AdminClient, type DeploymentInfo } from "@holdfast/client";
import { useConfirmation } from "@holdfast/ui";
import type { JSX } from "preact";
import { useState } from "preact/hooks";

import { ErrorMessage, useAsyncAction } from "../components/use-async-action.tsx";
import { RollbackButton } from "../remediation/remediation-buttons.tsx";
import { useHasRole, useSession } from "../session/session.ts";
import { DeploymentConfirm, type DeploymentPrompt } from "./deployment-confirm.tsx";

type DeploymentActionsProps = {
  readonly deployment: DeploymentInfo;
  /** The services of this deployment whose new calls are routed to another deployment. */
  readonly replaced: readonly string[];
  readonly onDone: (message: string) => void;
};

export function DeploymentActions({
  deployment,
  replaced,
  onDone,
}: DeploymentActionsProps): JSX.Element | null {
  const { admin } = useSession();
  const { id, url, release } = deployment;
  const [question, setQuestion] = useState<DeploymentPrompt>();
  const { isBusy, problem, perform } = useAsyncAction();
  const { ask, dialog } = useConfirmation();
  if (!useHasRole("operator")) return null;

  /** Runs an action. The action returns either a result message or a confirmation prompt to show first. */
  const go = (work: () => Promise<string | DeploymentPrompt>): Promise<void> =>
    perform(async () => {
      const response = await work();
      setQuestion(typeof response === "string" ? undefined : response);
      if (typeof response === "string") onDone(response);
    });
  const confirmRemoval = (): void =>
    ask({
      title: `Remove deployment ${release ?? id}?`,
      text: "You can no longer roll back to a removed deployment. If it is still in use, you are asked again.",
      yes: "Remove",
      onYes: () => void go(() => remove(admin, id)),
    });
  return (
    <>
      <div class="actions">
        {replaced[0] !== undefined && url !== undefined && (
          <RollbackButton service={replaced[0]} to={id}>
            Roll back to this deployment…
          </RollbackButton>
        )}
        {url !== undefined && (
          <button disabled={isBusy} onClick={() => setQuestion({ kind: "move" })}>
            Change address…
          </button>
        )}
        <button disabled={isBusy} onClick={confirmRemoval}>
          Remove…
        </button>
      </div>
      {question !== undefined && (
        <DeploymentConfirm
          question={question}
          deployment={deployment}
          isBusy={isBusy}
          onCancel={() => setQuestion(undefined)}
          onAnswer={(work) => void go(work)}
        />
      )}
      <ErrorMessage text={problem} />
      {dialog}
    </>
  );
}

async function remove({ deployments }: AdminClient, id: string): Promise<string | DeploymentPrompt> {
  try {
    await deployments.remove(id);
    return `Removed ${id}.`;
  } catch (error) {
    if (error instanceof HoldfastClientError && error.code === "deployment-in-use")
      return { kind: "remove", losses: error.message };
    throw error;
  }
}
