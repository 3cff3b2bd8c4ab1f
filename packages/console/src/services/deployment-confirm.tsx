/** The confirmation forms for actions on a deployment. */
import type { AdminClient, DeploymentInfo } from "@holdfast/client";
import { fieldValue, Form, REASON_FIELD, ReasonField, TextInput } from "@holdfast/ui";
import type { ComponentChildren, JSX } from "preact";

import { useHasRole, useSession, withReason } from "../session/session.ts";

export type DeploymentPrompt =
  | { readonly kind: "remove"; readonly losses: string }
  | { readonly kind: "move" };

type ConfirmProps = {
  readonly question: DeploymentPrompt;
  readonly deployment: DeploymentInfo;
  readonly isBusy: boolean;
  readonly onCancel: () => void;
  /** Called on confirmation. `work` performs the action and returns a result message. */
  readonly onAnswer: (work: () => Promise<string>) => void;
};

export function DeploymentConfirm(props: ConfirmProps): JSX.Element {
  const { question } = props;
  return question.kind === "remove" ? <Removal {...props} losses={question.losses} /> : <Move {...props} />;
}

function Removal({ losses, deployment, ...rest }: ConfirmProps & { readonly losses: string }): JSX.Element {
  const { id } = deployment;
  const remove: Action = async ({ deployments }) => {
    await deployments.remove(id, { force: true });
    return `Removed ${id}.`;
  };
  return (
    <Panel title={`Remove ${id}?`} work={remove} more={<p>{losses}.</p>} {...rest}>
      {useHasRole("admin") ? (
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
    const moved = await deployments.move(id, fieldValue(event, "url"));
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

type PanelProps = Pick<ConfirmProps, "onCancel" | "onAnswer"> & {
  readonly title: string;
  readonly work: Action;
  readonly more: ComponentChildren;
  readonly children: ComponentChildren;
};

function Panel({ title, work, more, children, onCancel, onAnswer }: PanelProps): JSX.Element {
  const { admin } = useSession();
  const submit = (event: SubmitEvent): void => {
    onAnswer(() => work(withReason(admin, fieldValue(event, REASON_FIELD)), event));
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
