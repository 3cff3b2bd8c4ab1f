/** An environment's variables. Secret values can be set but never read. */
import { EmptyState, errorText, UserText, useConfirmation } from "@holdfast/ui";
import type { JSX } from "preact";
import { useState } from "preact/hooks";

import { ALL_PREVIEWS } from "../../../model/environment-names.ts";
import type { NewVariable, VariableView } from "../../../operations/variables.ts";
import { ActionStatus, isActionPending, submitAndClear } from "../components/action-status.tsx";
import { Timestamp } from "../components/times.tsx";
import { RequireRole, useQuery, useAction, type EnvironmentKey } from "../session/session.ts";
import { VariableForm } from "./variable-form.tsx";

export function VariableSettings({ project, environment }: EnvironmentKey): JSX.Element {
  const [isForPreviews, setForPreviews] = useState(false);
  const displayed = isForPreviews ? ALL_PREVIEWS : environment;
  return (
    <>
      <p class="lead">
        {isForPreviews && "Every preview inherits these variables unless it overrides them. "}Changes apply to
        the next deployment. Running deployments keep their current values.{" "}
        <button onClick={() => setForPreviews(!isForPreviews)}>
          Show variables for {isForPreviews ? environment : "all previews"}
        </button>
      </p>
      <Editor key={displayed} project={project} environment={displayed} />
    </>
  );
}

function Editor({ project, environment }: EnvironmentKey): JSX.Element {
  const target = { project, environment };
  const { value: variables, error } = useQuery(
    `variables ${project} ${environment}`,
    (api) => api.variables(target),
    ({ kind }) => kind === undefined || kind === "variable",
  );
  const { tracked, perform } = useAction(`variables ${project} ${environment}`);
  const [note, setNote] = useState("");
  const { ask, dialog } = useConfirmation();
  const guard = { ifUnchangedSince: Math.max(0, ...(variables ?? []).map(({ changedAt }) => changedAt)) };
  const [edited, setEdited] = useState<VariableView>();
  const save = ({ name, value, isSecret }: NewVariable, form: HTMLFormElement, onSaved: () => void): void => {
    setNote("");
    perform(name === "" ? "Importing variables" : `Setting ${name}`, async (api) => {
      // The list keeps updating during an edit, so an edit is guarded by the version that it started from.
      const seen = edited === undefined ? guard : { ifUnchangedSince: edited.changedAt };
      const request =
        name === ""
          ? api.importVariables(target, { file: value, isSecret }, seen)
          : api.setVariable(target, name, { value, isSecret }, seen);
      setNote((await submitAndClear(form, request)).note);
      onSaved();
      setEdited(undefined);
    });
  };
  const remove = ({ name, isSecret }: VariableView): void =>
    ask({
      title: `Remove ${name} from ${environment === ALL_PREVIEWS ? "all previews" : environment}?`,
      text: `The next deployment will not have this value. ${isSecret ? "You cannot recover a removed secret." : "You cannot undo this."}`,
      yes: "Remove",
      onYes: () =>
        perform(`Removing ${name}`, (api) => api.removeVariable(target, name, guard), {
          check: async (api) => (await api.variables(target)).every((each) => each.name !== name),
        }),
    });
  return (
    <>
      {error !== undefined && <p class="problem">{errorText(error)}</p>}
      <ul class="lines settings">
        {variables?.map((each) => (
          <Row
            key={each.name}
            variable={each}
            isDisabled={isActionPending(tracked)}
            onEdit={setEdited}
            onRemove={remove}
          />
        ))}
      </ul>
      {variables?.length === 0 && <NoVariables />}
      <RequireRole needs="deploy">
        <VariableForm
          key={`${edited?.name} ${edited?.changedAt}`}
          variables={variables ?? []}
          edited={edited}
          isDisabled={isActionPending(tracked)}
          onSave={save}
          onCancel={() => setEdited(undefined)}
        />
      </RequireRole>
      <ActionStatus tracked={tracked} />
      {note !== "" && <p class="soft">{note}</p>}
      {dialog}
    </>
  );
}

type RowProps = {
  readonly variable: VariableView;
  readonly isDisabled: boolean;
  readonly onEdit: (variable: VariableView) => void;
  readonly onRemove: (variable: VariableView) => void;
};

function Row({ variable, isDisabled, onEdit, onRemove }: RowProps): JSX.Element {
  const { name, value, isSecret, changedAt, isInherited = false } = variable;
  return (
    <li>
      <code>
        <UserText>{name}</UserText>
      </code>
      <span>
        {isSecret ? (
          <span class="soft">
            <span aria-hidden="true">•••••••• </span>(secret)
          </span>
        ) : (
          <UserText>{value ?? ""}</UserText>
        )}
      </span>
      <small>
        {isInherited && "for all previews, "}
        <Timestamp time={changedAt} />
      </small>
      <RequireRole needs="deploy">
        <div class="actions">
          <button
            disabled={isDisabled || isInherited}
            aria-label={`Edit ${name}`}
            onClick={() => onEdit(variable)}
          >
            Edit…
          </button>
          <button
            disabled={isDisabled || isInherited}
            aria-label={`Remove ${name}`}
            onClick={() => onRemove(variable)}
          >
            Remove…
          </button>
        </div>
      </RequireRole>
    </li>
  );
}

function NoVariables(): JSX.Element {
  return (
    <EmptyState icon="key" title="No variables">
      Add configuration and secrets below. They apply from the next deployment.
    </EmptyState>
  );
}
