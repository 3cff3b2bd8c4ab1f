/** The actions on a deployment. A destructive action explains its consequences and asks for confirmation. */

import { type AdminClient, type DeploymentInfo, HoldfastClientError } from "@holdfast/client";
import { formValue, Form, REASON_KEY, ReasonField, TextInput, useConfirmation } from "@holdfast/ui";
import type { ComponentChildren, JSX } from "preact";
import { useState } from "preact/hooks";

import { ErrorAlert, useAsyncAction } from "../components/use-async-action.tsx";
import { RollbackButton } from "../remediation/remediation-buttons.tsx";
import { useHasMinRole, useSession, withAuditReason } from "../session/session.ts";
import { unrepairedFailuresText } from "./unrepaired-failures.ts";

type DeploymentActionsProps = {
  readonly deployment: DeploymentInfo;
  /** The services of this deployment whose new calls are routed to another deployment. */
  readonly replaced: readonly string[];
  readonly onDone: (message: string) => void;
};

export function EndpointActionButtons({
  deployment,
  replaced,
  onDone,
}: DeploymentActionsProps): JSX.Element | null {
  const { admin } = useSession();
  const { id, url, release } = deployment;
  const [prompt, setPrompt] = useState<DeploymentPrompt>();
  const { isBusy, problem, perform } = useAsyncAction();
  const { ask, dialog } = useConfirmation();
  if (!useHasMinRole("operator")) return null;

  /** Runs an action. The action returns either a result message or a confirmation prompt to show first. */
  const go = (work: () => Promise<string | DeploymentPrompt>): Promise<void> =>
    perform(async () => {
      const response = await work();
      setPrompt(typeof response === "string" ? undefined : response);
      if (typeof response === "string") onDone(response);
    });
  const unrepaired = unrepairedFailuresText(deployment);
  const confirmRemoval = (): void =>
    ask({
      title: `Remove deployment ${release ?? id}?`,
      text: "You can no longer roll back to a removed deployment. If it is still in use, you are asked again.",
      details: unrepaired !== undefined && (
        <p class="notice retry">
          This deployment has {unrepaired}. Run a repair first, because a restart needs this deployment if
          newer code cannot replay the failed invocation.
        </p>
      ),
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
          <button disabled={isBusy} onClick={() => setPrompt({ kind: "move" })}>
            Change address…
          </button>
        )}
        <button disabled={isBusy} onClick={confirmRemoval}>
          Remove…
        </button>
      </div>
      {prompt !== undefined && (
        <DeploymentConfirm
          prompt={prompt}
          deployment={deployment}
          isBusy={isBusy}
          onCancel={() => setPrompt(undefined)}
          onConfirm={(work) => void go(work)}
        />
      )}
      <ErrorAlert text={problem} />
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

type DeploymentPrompt = { readonly kind: "remove"; readonly losses: string } | { readonly kind: "move" };

type ConfirmProps = {
  readonly prompt: DeploymentPrompt;
  readonly deployment: DeploymentInfo;
  readonly isBusy: boolean;
  readonly onCancel: () => void;
  /** Called on confirmation. `work` performs the action and returns a result message. */
  readonly onConfirm: (work: () => Promise<string>) => void;
};

function DeploymentConfirm(props: ConfirmProps): JSX.Element {
  const { prompt } = props;
  return prompt.kind === "remove" ? <Removal {...props} losses={prompt.losses} /> : <Move {...props} />;
}

function Removal({ losses, deployment, ...rest }: ConfirmProps & { readonly losses: string }): JSX.Element {
  const { id } = deployment;
  const remove: Action = async ({ deployments }) => {
    await deployments.remove(id, { force: true });
    return `Removed ${id}.`;
  };
  return (
    <Panel title={`Remove ${id}?`} work={remove} more={<p>{losses}.</p>} {...rest}>
      {useHasMinRole("admin") ? (
        <button class="main final" disabled={rest.isBusy}>
          Remove anyway
        </button>
      ) : (
        <span>You need the admin role to remove a deployment that is in use.</span>
      )}
    </Panel>
  );
}

function Move({ deployment: { id, url }, ...rest }: ConfirmProps): JSX.Element {
  const move: Action = async ({ deployments }, event) => {
    const moved = await deployments.move(id, formValue(event, "url"));
    return `Changed the address of ${id} to ${moved.url}.`;
  };
  return (
    <Panel
      title={`Change the address of ${id}`}
      work={move}
      more={
        <label>
          New address <span>must serve the same handlers</span>
          <TextInput name="url" required defaultValue={url} />
        </label>
      }
      {...rest}
    >
      <button class="main" disabled={rest.isBusy}>
        Save
      </button>
    </Panel>
  );
}

/** Performs an action and returns a result message. `admin` sends the operator's reason with each request. */
type Action = (admin: AdminClient, event: SubmitEvent) => Promise<string>;

type PanelProps = Pick<ConfirmProps, "onCancel" | "onConfirm"> & {
  readonly title: string;
  readonly work: Action;
  readonly more: ComponentChildren;
  readonly children: ComponentChildren;
};

function Panel({ title, work, more, children, onCancel, onConfirm }: PanelProps): JSX.Element {
  const { admin } = useSession();
  const submit = (event: SubmitEvent): void => {
    onConfirm(() => work(withAuditReason(admin, formValue(event, REASON_KEY)), event));
  };
  return (
    <Form onSubmit={submit}>
      <section class="panel" aria-label={title}>
        <h3>{title}</h3>
        {more}
        <ReasonField />
        <div class="actions">
          {children}
          <button type="button" onClick={onCancel}>
            Cancel
          </button>
        </div>
      </section>
    </Form>
  );
}
