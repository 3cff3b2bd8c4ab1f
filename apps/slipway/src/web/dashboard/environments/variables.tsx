/** An environment's variables. Secret values can be set but never read. */
import { EmptyState, errorText, fieldOf, Name } from "@holdfast/ui";
import type { JSX } from "preact";
import { useState } from "preact/hooks";

import { ALL_PREVIEWS } from "../../../model/production.ts";
import type { VariableView } from "../../../operations/variables.ts";
import { ForRole } from "../frame/role.tsx";
import { useAnswer, useDeed } from "../frame/session.ts";
import { Doing, isBusy } from "../parts/doing.tsx";
import { sendFrom } from "../parts/send-from.ts";
import { At } from "../parts/times.tsx";

type PlaceProps = { readonly project: string; readonly environment: string };

export function Variables({ project, environment }: PlaceProps): JSX.Element {
  const [isForPreviews, setForPreviews] = useState(false);
  const shown = isForPreviews ? ALL_PREVIEWS : environment;
  return (
    <>
      <p class="lead">
        {isForPreviews && "Every preview inherits these variables unless it overrides them. "}Changes apply to
        the next deployment. Running deployments keep their current values.{" "}
        <button onClick={() => setForPreviews(!isForPreviews)}>
          Show variables for {isForPreviews ? environment : "all previews"}
        </button>
      </p>
      <Editor key={shown} project={project} environment={shown} />
    </>
  );
}

function Editor({ project, environment }: PlaceProps): JSX.Element {
  const place = { project, environment };
  const { value: variables, error } = useAnswer(
    `variables ${project} ${environment}`,
    (api) => api.variables(place),
    ({ kind }) => kind === undefined || kind === "variable",
  );
  const { deed, perform } = useDeed(`variables ${project} ${environment}`);
  const [note, setNote] = useState("");
  const guard = { ifUnchangedSince: Math.max(0, ...(variables ?? []).map(({ changedAt }) => changedAt)) };
  const set = (event: SubmitEvent): void => {
    event.preventDefault();
    const form = event.target as HTMLFormElement;
    const name = fieldOf(event, "name");
    const fields = new FormData(form);
    const given = fields.get("value");
    const value = typeof given === "string" ? given : "";
    const isSecret = fields.has("secret");
    setNote("");
    perform(name === "" ? "Importing variables" : `Setting ${name}`, (api) =>
      sendFrom(
        form,
        name === ""
          ? api.importVariables(place, { file: value, isSecret }, guard)
          : api.setVariable(place, name, { value, isSecret }, guard),
      ).then((change) => setNote(change.note)),
    );
  };
  return (
    <>
      {error !== undefined && <p class="problem">{errorText(error)}</p>}
      <ul class="lines settings">
        {variables?.map((variable) => (
          <Row
            key={variable.name}
            variable={variable}
            isOff={isBusy(deed)}
            onRemove={() =>
              perform(`Removing ${variable.name}`, (api) => api.removeVariable(place, variable.name, guard), {
                check: async (api) =>
                  (await api.variables(place)).every(({ name }) => name !== variable.name),
              })
            }
          />
        ))}
      </ul>
      {variables?.length === 0 && <NoVariables />}
      <ForRole needs="deploy">
        <form class="card setting" onSubmit={set}>
          <NameField />
          <label>
            Value
            <textarea name="value" rows={2} autocomplete="off" spellcheck={false} dir="ltr" />
          </label>
          <label class="choice">
            <input type="checkbox" name="secret" defaultChecked /> Secret (hidden after saving)
          </label>
          <button class="main" disabled={isBusy(deed)}>
            Save
          </button>
          <p class="soft">To import a .env file, leave the name empty and paste the file as the value.</p>
        </form>
      </ForRole>
      <Doing deed={deed} />
      {note !== "" && <p class="soft">{note}</p>}
    </>
  );
}

function NameField(): JSX.Element {
  return (
    <label>
      Name
      <input name="name" autocomplete="off" autocapitalize="off" spellcheck={false} dir="ltr" />
    </label>
  );
}

type RowProps = {
  readonly variable: VariableView;
  readonly isOff: boolean;
  readonly onRemove: () => void;
};

function Row({ variable, isOff, onRemove }: RowProps): JSX.Element {
  const { name, value, isSecret, changedAt, isInherited = false } = variable;
  return (
    <li>
      <code>
        <Name>{name}</Name>
      </code>
      <span>
        {isSecret ? (
          <span class="soft">
            <span aria-hidden="true">•••••••• </span>(secret)
          </span>
        ) : (
          <Name>{value ?? ""}</Name>
        )}
      </span>
      <small>
        {isInherited && "for all previews, "}
        <At time={changedAt} />
      </small>
      <ForRole needs="deploy">
        <button disabled={isOff || isInherited} aria-label={`Remove ${name}`} onClick={onRemove}>
          Remove
        </button>
      </ForRole>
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
