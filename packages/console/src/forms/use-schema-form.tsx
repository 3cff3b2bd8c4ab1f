/** A form for entering a value, either through the named fields of its schema or as JSON. */
import { HoldfastClientError, type AdminClient } from "@holdfast/client";
import {
  escapeLine,
  unsafeJsonNumbers,
  precisionLossMessage,
  serviceTakesLargeNumbers,
} from "@holdfast/protocol";
import { VERBATIM_TEXTAREA_PROPS } from "@holdfast/ui";
import type { ComponentChildren, JSX } from "preact";
import { useId, useMemo, useState } from "preact/hooks";

import { formatJson } from "../components/format-value.ts";
import {
  newFormDraft,
  EMPTY_FORM_DRAFT,
  fieldJsonPointer,
  parseFormDraft,
  type FormDraft,
  type FieldErrors,
} from "./draft.ts";
import { schemaExample, schemaToField, type FieldSpec, type NamedFormField } from "./schema-fields.ts";

/** The maximum number of choices that are shown as radio buttons. Longer lists use a dropdown. */
const RADIOS_MAX = 4;
const NO_PROBLEMS: FieldErrors = new Map();

type EnteredValue = { readonly value: unknown; readonly text: string };

export type SchemaFormHandle = {
  readonly fields: JSX.Element;
  /**
   * Returns the value in its stored JSON form. If the value is invalid, shows the errors next to the fields and returns
   * undefined.
   */
  readonly read: () => EnteredValue | undefined;
  /** Shows the server's validation errors next to the fields. Returns false if `error` contains no validation errors. */
  readonly showErrors: (error: unknown) => boolean;
};

/**
 * Creates the form. `label` is used for a value that has no name of its own. If `schema` is undefined, any value is accepted.
 * A JSON value is optional, unless `omitLabel` is set: the user must then enter a value or select the checkbox with that label.
 */
export function useSchemaForm(schema: unknown, label: string, omitLabel?: string): SchemaFormHandle {
  const field = useMemo(() => schemaToField(schema), [JSON.stringify(schema)]);
  const [draft, setDraft] = useState(() => newFormDraft(field));
  const [json, setJson] = useState<string>();
  const [problems, setProblems] = useState(NO_PROBLEMS);
  const [isOmitted, setIsOmitted] = useState(false);
  const canOmit = field.kind === "json" && omitLabel !== undefined;
  const isRequired = field.kind !== "json" || canOmit;
  const hasValue = !(canOmit && isOmitted);
  const asJson: FieldSpec = { kind: "json", hint: field.hint, example: "" };
  const shownField = json === undefined ? field : asJson;
  const shownDraft = json === undefined ? draft : { text: json, parts: {} };

  const read = (): EnteredValue | undefined => {
    const found = parseFormDraft(
      shownField,
      hasValue ? shownDraft : EMPTY_FORM_DRAFT,
      hasValue && isRequired && json === undefined,
    );
    setProblems(found.problems);
    if (found.problems.size > 0) return undefined;
    return { value: found.value, text: formatJson(found.value) };
  };
  const showErrors = (error: unknown): boolean => {
    const found = toFieldErrors(error);
    if (found.size > 0) setProblems(found);
    return found.size > 0;
  };
  const omit = (isChecked: boolean): void => {
    setProblems(NO_PROBLEMS);
    setIsOmitted(isChecked);
  };
  const switchForm = (): void => {
    setProblems(NO_PROBLEMS);
    if (json !== undefined) {
      setJson(undefined);
      return;
    }
    const { value, problems: open } = parseFormDraft(field, draft);
    setJson(value === undefined || open.size > 0 ? schemaExample(schema) : formatJson(value));
  };
  return {
    read,
    showErrors,
    fields: (
      <div class="value-form">
        {hasValue && (
          <FieldInput
            field={shownField}
            name={shownField.kind === "group" ? undefined : label}
            isRequired={isRequired}
            draft={shownDraft}
            at=""
            problems={problems}
            onChange={(next) => (json === undefined ? setDraft(next) : setJson(next.text))}
          />
        )}
        {canOmit && <Checkbox label={omitLabel} isChecked={isOmitted} onChange={omit} />}
        <OtherErrors problems={problems} field={hasValue ? shownField : undefined} />
        {field.kind !== "json" && field.kind !== "choice" && (
          <button type="button" class="plain quiet" onClick={switchForm}>
            {json === undefined ? "Edit as JSON" : "Edit as form"}
          </button>
        )}
      </div>
    ),
  };
}

function toFieldErrors(error: unknown): FieldErrors {
  const found = error instanceof HoldfastClientError ? error.details["problems"] : undefined;
  if (!Array.isArray(found)) return NO_PROBLEMS;
  const provided = found as ReadonlyArray<{ readonly at: string; readonly message: string }>;
  return new Map(provided.map(({ at, message }) => [at, message]));
}

type CheckboxProps = {
  readonly label: string;
  readonly isChecked: boolean;
  readonly onChange: (isChecked: boolean) => void;
};

function Checkbox({ label, isChecked, onChange }: CheckboxProps): JSX.Element {
  return (
    <div class="choices quiet">
      <label>
        <input type="checkbox" checked={isChecked} onChange={() => onChange(!isChecked)} />
        {label}
      </label>
    </div>
  );
}

type InputProps = {
  readonly field: FieldSpec;
  /** The field's label. Undefined for the top-level value if it consists of named fields. */
  readonly name: string | undefined;
  readonly isRequired: boolean;
  readonly draft: FormDraft;
  readonly at: string;
  readonly problems: FieldErrors;
  readonly onChange: (draft: FormDraft) => void;
};

function FieldInput(props: InputProps): JSX.Element {
  const { field, draft, onChange } = props;
  switch (field.kind) {
    case "group":
      return <Group {...props} fields={field.fields} />;
    case "variants": {
      const labels = field.variants.map(({ label }) => label);
      const chosen = field.variants[draft.text === "" ? -1 : Number(draft.text)];
      // Validation errors for the selected variant are shown next to the variant's field, not next to the selector.
      const isAtField =
        chosen !== undefined && chosen.field.kind !== "group" && chosen.field.kind !== "choice";
      return (
        <>
          <Choices {...props} labels={labels} problems={isAtField ? NO_PROBLEMS : props.problems} />
          {chosen !== undefined && (
            <FieldInput
              {...props}
              field={chosen.field}
              name={chosen.field.kind === "group" ? undefined : chosen.label}
              isRequired
              draft={draft.parts[draft.text] ?? EMPTY_FORM_DRAFT}
              onChange={(part) => onChange({ ...draft, parts: { ...draft.parts, [draft.text]: part } })}
            />
          )}
        </>
      );
    }
    case "choice":
      return <Choices {...props} labels={field.choices.map(({ label }) => label)} />;
    case "text":
    case "number":
    case "json":
      return <LineInput {...props} />;
  }
}

function Group(props: InputProps & { readonly fields: readonly NamedFormField[] }): JSX.Element {
  const { fields, name, field, draft, at, problems, onChange } = props;
  const inside = (
    <>
      {fields.map((each) => (
        <FieldInput
          key={each.name}
          field={each.field}
          name={each.name}
          isRequired={each.isRequired}
          draft={draft.parts[each.name] ?? EMPTY_FORM_DRAFT}
          at={fieldJsonPointer(at, each.name)}
          problems={problems}
          onChange={(part) => onChange({ ...draft, parts: { ...draft.parts, [each.name]: part } })}
        />
      ))}
    </>
  );
  if (name === undefined) return inside;
  return (
    <fieldset>
      <legend>
        <Label {...props} />
      </legend>
      {field.hint !== "" && <p class="hint">{escapeLine(field.hint)}</p>}
      {inside}
    </fieldset>
  );
}

/** Shows the choices as radio buttons, or as a dropdown if there are many. */
function Choices(props: InputProps & { readonly labels: readonly string[] }): JSX.Element | null {
  const { labels, isRequired, draft, onChange, field } = props;
  const id = useId();
  const choose = (text: string): void => onChange({ ...draft, text });
  // There is nothing to choose, because the only possible value is preselected.
  if (labels.length === 1 && isRequired && field.kind === "choice") return null;
  if (labels.length > RADIOS_MAX) {
    return (
      <Labelled {...props} id={id}>
        <select
          id={id}
          value={draft.text}
          {...ariaProps(props, id)}
          onChange={({ currentTarget }) => choose(currentTarget.value)}
        >
          <option value="">{isRequired ? "Select…" : "None"}</option>
          {labels.map((label, index) => (
            <option key={label} value={String(index)}>
              {escapeLine(label)}
            </option>
          ))}
        </select>
      </Labelled>
    );
  }
  const options = [
    ...labels.map((label, index) => ({ label, text: String(index) })),
    ...(isRequired ? [] : [{ label: "none", text: "" }]),
  ];
  return (
    <fieldset class="choices" role="radiogroup" {...ariaProps(props, id)}>
      <legend>
        <Label {...props} />
      </legend>
      {options.map(({ label, text }) => (
        <label key={text}>
          <input type="radio" name={id} checked={draft.text === text} onChange={() => choose(text)} />
          <bdi>{escapeLine(label)}</bdi>
        </label>
      ))}
      <Notes {...props} id={id} />
    </fieldset>
  );
}

function LineInput(props: InputProps): JSX.Element {
  const { field, draft, onChange } = props;
  const id = useId();
  const change = ({ currentTarget }: { readonly currentTarget: { readonly value: string } }): void =>
    onChange({ ...draft, text: currentTarget.value });
  const common = { id, value: draft.text, spellcheck: false, onInput: change, ...ariaProps(props, id) };
  const isLong = field.kind === "json" || (field.kind === "text" && field.isLong);
  return (
    <Labelled {...props} id={id}>
      {isLong ? (
        <textarea
          {...common}
          {...(field.kind === "text" && VERBATIM_TEXTAREA_PROPS)}
          class={field.kind}
          rows={field.kind === "json" ? 4 : 2}
        />
      ) : (
        <input {...common} autocomplete="off" inputMode={field.kind === "number" ? "decimal" : "text"} />
      )}
    </Labelled>
  );
}

function Labelled(
  props: InputProps & { readonly id: string; readonly children: ComponentChildren },
): JSX.Element {
  const { id, children } = props;
  return (
    <div class="field">
      <label for={id}>
        <Label {...props} />
      </label>
      {children}
      <Notes {...props} />
    </div>
  );
}

function Label({ name = "", field, isRequired }: InputProps): JSX.Element {
  const notes = [field.kind === "json" ? "as JSON" : "", isRequired ? "" : "optional"].filter(Boolean);
  return (
    <>
      <bdi>{escapeLine(name)}</bdi> {notes.length > 0 && <span>{notes.join(", ")}</span>}
    </>
  );
}

function Notes({ field, id, at, problems }: InputProps & { readonly id: string }): JSX.Element {
  const problem = problems.get(at);
  const hint = [field.hint, limitsText(field)].filter(Boolean).join(". ");
  return (
    <>
      {hint !== "" && (
        <p class="hint" id={`${id}-hint`}>
          {escapeLine(hint)}
        </p>
      )}
      {problem !== undefined && (
        <p class="problem" id={`${id}-problem`} role="alert">
          {escapeLine(problem)}
        </p>
      )}
    </>
  );
}

type AriaProps = { readonly "aria-invalid"?: "true"; readonly "aria-describedby"?: string };

function ariaProps({ field, at, problems }: InputProps, id: string): AriaProps {
  const isWrong = problems.has(at);
  const notes = [
    ...(isWrong ? [`${id}-problem`] : []),
    ...(field.hint === "" && limitsText(field) === "" ? [] : [`${id}-hint`]),
  ];
  return {
    ...(isWrong ? { "aria-invalid": "true" } : {}),
    ...(notes.length === 0 ? {} : { "aria-describedby": notes.join(" ") }),
  };
}

function limitsText(field: FieldSpec): string {
  if (field.kind === "number") {
    const { minimum, maximum } = field.limits;
    const [least, most] = [minimum, maximum].map((limit) =>
      limit === undefined || Math.abs(limit) >= Number.MAX_SAFE_INTEGER ? undefined : limit,
    );
    if (least !== undefined && most !== undefined) return `${least} to ${most}`;
    return least === undefined ? (most === undefined ? "" : `Up to ${most}`) : `At least ${least}`;
  }
  if (field.kind !== "text") return "";
  const { format, maxLength } = field.limits;
  if (format === "date-time") return "A timestamp, such as 2030-01-31T09:00:00Z";
  if (format !== undefined) return `Format: ${format}`;
  return maxLength === undefined ? "" : `Up to ${maxLength} characters`;
}

type OtherErrorsProps = { readonly problems: FieldErrors; readonly field: FieldSpec | undefined };

function OtherErrors({ problems, field }: OtherErrorsProps): JSX.Element | null {
  const pointers = new Set(field && fieldPointers(field, ""));
  const others = [...problems].filter(([at]) => !pointers.has(at));
  if (others.length === 0) return null;
  return (
    <ul role="alert">
      {others.map(([at, message]) => (
        <li key={at} class="problem">
          {at !== "" && <code>{escapeLine(at.slice(1))}</code>} {escapeLine(message)}
        </li>
      ))}
    </ul>
  );
}

function fieldPointers(field: FieldSpec, at: string): readonly string[] {
  if (field.kind === "variants") return field.variants.flatMap((each) => fieldPointers(each.field, at));
  if (field.kind !== "group") return [at];
  return field.fields.flatMap(({ name, field: part }) => fieldPointers(part, fieldJsonPointer(at, name)));
}

/** Throws if a JavaScript handler of the service would round a number in `json`, which the server stores without reading it. */
export async function requireSafeNumbers(
  admin: AdminClient,
  service: string,
  json: string,
  handler?: string,
): Promise<void> {
  const [number] = unsafeJsonNumbers(json);
  if (number !== undefined && !serviceTakesLargeNumbers(await admin.services.get(service), handler))
    throw new Error(precisionLossMessage("This value", number));
}
