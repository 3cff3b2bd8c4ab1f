/** A form that adds a variable, edits one, or imports a `.env` file. */
import { formValue, Form, useConfirmation, VERBATIM_TEXTAREA_PROPS } from "@holdfast/ui";
import type { JSX } from "preact";
import { useLayoutEffect, useRef, useState } from "preact/hooks";

import type { NewEnvVar, EnvVarView } from "../../../operations/variables.ts";

type VariableFormProps = {
  readonly variables: readonly EnvVarView[];
  readonly edited: EnvVarView | undefined;
  readonly isDisabled: boolean;
  /** If the name is empty, the value is a `.env` file. */
  readonly onSave: (variable: NewEnvVar, form: HTMLFormElement, onSaved: () => void) => void;
  readonly onCancel: () => void;
};

const ASSIGNED_NAME = /\b(?<=^\s*(?:export\s+)?)\w+(?=\s*[=:])/gm;
const PLAIN_TEXT = { autocomplete: "off", autocapitalize: "off", spellcheck: false, dir: "ltr" } as const;

export function VariableForm(props: VariableFormProps): JSX.Element {
  const { variables, edited, isDisabled, onSave, onCancel } = props;
  const { ask, dialog } = useConfirmation();
  const valueField = useRef<HTMLTextAreaElement>(null);
  const [names, setNames] = useState<readonly string[]>(edited === undefined ? [] : [edited.name]);
  /** The user's own choice. Without one, existing plain variables stay plain, and all others are secret. */
  const [secretChoice, setSecretChoice] = useState<boolean>();
  const replaced = variables.filter(({ name }) => names.includes(name));
  const arePlain = names.length > 0 && replaced.filter((each) => !each.isSecret).length === names.length;
  const isSecret = secretChoice ?? !arePlain;
  useLayoutEffect(() => edited && valueField.current?.focus(), []);
  const readNames = (event: Event): void => setNames(variableNames(event));

  const submit = (event: SubmitEvent): void => {
    const value = enteredValue(valueField.current?.value ?? "", edited?.value);
    const variable = { name: formValue(event, "name"), value, isSecret };
    // A choice applies to one save, so that the next secret is not stored as a plain variable by accident.
    const reset = (): void => {
      setSecretChoice(undefined);
      readNames(event);
    };
    const save = (): void => onSave(variable, event.target as HTMLFormElement, reset);
    const text = describeEffects(replaced, isSecret);
    if (text === "") save();
    else
      ask({
        title: `Replace ${replaced.length === 1 ? formatList(replaced) : `${replaced.length} variables`}?`,
        text,
        yes: "Replace",
        onYes: save,
      });
  };
  return (
    <>
      <Form class="card setting" onSubmit={submit}>
        <NameField fixed={edited?.name} onInput={readNames} />
        <label>
          Value
          <textarea
            name="value"
            rows={2}
            ref={valueField}
            defaultValue={edited?.value}
            required={edited?.isSecret}
            onInput={readNames}
            {...VERBATIM_TEXTAREA_PROPS}
            {...PLAIN_TEXT}
          />
        </label>
        <label class="choice">
          <input type="checkbox" checked={isSecret} onChange={() => setSecretChoice(!isSecret)} /> Secret
          (hidden after saving)
        </label>
        <button class="main" disabled={isDisabled}>
          Save
        </button>
        {edited === undefined ? (
          <p class="soft">To import a .env file, leave the name empty and paste the file as the value.</p>
        ) : (
          <button type="button" onClick={onCancel}>
            Cancel
          </button>
        )}
      </Form>
      {dialog}
    </>
  );
}

/** A textarea converts every line break to LF, so unchanged text stands for the original value. */
function enteredValue(text: string, original = ""): string {
  return text === original.replaceAll(/\r\n?/g, "\n") ? original : text;
}

type NameFieldProps = { readonly fixed: string | undefined; readonly onInput: (event: Event) => void };

function NameField({ fixed, onInput }: NameFieldProps): JSX.Element {
  return (
    <label>
      Name
      <input
        name="name"
        defaultValue={fixed}
        readOnly={fixed !== undefined}
        onInput={onInput}
        {...PLAIN_TEXT}
      />
    </label>
  );
}

/**
 * Returns the names of the variables that the form may set. The server parses a file, so a line inside a multiline value can add
 * a name here. That errs toward a secret and a confirmation.
 */
function variableNames(event: Event): readonly string[] {
  const name = formValue(event, "name");
  return name === "" ? [...new Set(formValue(event, "value").match(ASSIGNED_NAME))] : [name];
}

/** Describes the effects that cannot be undone. Returns an empty string if there are none. */
function describeEffects(replaced: readonly EnvVarView[], isSecret: boolean): string {
  const lost = formatList(replaced.filter((each) => each.isSecret && each.isInherited !== true));
  const converted = formatList(replaced.filter((each) => each.isSecret !== isSecret));
  return [
    lost && `You cannot recover the current secret value of ${lost}.`,
    converted && `${converted} will ${isSecret ? "become secret" : "no longer be secret"}.`,
  ]
    .join(" ")
    .trim();
}

function formatList(variables: readonly EnvVarView[]): string {
  return variables.map(({ name }) => name).join(", ");
}
