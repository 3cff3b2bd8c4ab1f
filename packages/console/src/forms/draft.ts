/** Models the input that the user has entered so far, and converts it to a value. */
import { isSameJson } from "@holdfast/protocol";

import { parseJsonInput } from "../components/format-value.ts";
import type { FieldSpec, NamedFormField } from "./schema-fields.ts";

export type FormDraft = {
  /** The entered text for strings, numbers and JSON, or the selected index for choices. "" if nothing was entered. */
  readonly text: string;
  /** The nested drafts, keyed by name for groups and by index for variants. */
  readonly parts: Readonly<Record<string, FormDraft>>;
};

/** Validation messages by JSON pointer, as in the server's errors: "" for the whole value, "/to/name" for a field. */
export type FieldErrors = ReadonlyMap<string, string>;

export const EMPTY_FORM_DRAFT: FormDraft = { text: "", parts: {} };

/** The longest input that is quoted in a validation message. */
const SHOWN_MAX = 60;

export function fieldJsonPointer(at: string, name: string): string {
  return `${at}/${name.replaceAll("~", "~0").replaceAll("/", "~1")}`;
}

/** Returns the initial draft, filled with the schema's defaults and with examples for required JSON fields. */
export function newFormDraft(field: FieldSpec, isRequired = true, preset?: unknown): FormDraft {
  switch (field.kind) {
    case "group":
      return {
        text: "",
        parts: Object.fromEntries(
          field.fields.map((each) => [
            each.name,
            newFormDraft(each.field, isRequired && each.isRequired, fieldPreset(preset, each) ?? each.preset),
          ]),
        ),
      };
    case "choice": {
      const isFixed = field.choices.length === 1 && isRequired;
      const target = JSON.stringify(preset);
      const position = isFixed ? 0 : field.choices.findIndex(({ value }) => JSON.stringify(value) === target);
      return { text: position < 0 ? "" : String(position), parts: {} };
    }
    case "variants":
      return {
        // Preselect the non-null variant, because a nullable value is rarely null.
        text: isRequired && isNullable(field.variants) ? "0" : "",
        parts: Object.fromEntries(
          field.variants.map((each, position) => [position, newFormDraft(each.field)]),
        ),
      };
    case "json": {
      const example = isRequired ? field.example : "";
      return { text: preset === undefined ? example : JSON.stringify(preset, null, 2), parts: {} };
    }
    case "text":
    case "number":
      return { text: typeof preset === "string" || typeof preset === "number" ? `${preset}` : "", parts: {} };
  }
}

function isNullable(variants: ReadonlyArray<{ readonly field: FieldSpec }>): boolean {
  const last = variants[1]?.field;
  return (
    variants.length === 2 && last?.kind === "choice" && last.choices.every(({ value }) => value === null)
  );
}

function fieldPreset(preset: unknown, { name }: NamedFormField): unknown {
  return typeof preset === "object" && preset !== null && Object.hasOwn(preset, name)
    ? (preset as Readonly<Record<string, unknown>>)[name]
    : undefined;
}

/** Returns the draft's value and its validation problems. The value is `undefined` if nothing was entered. */
export function parseFormDraft(
  field: FieldSpec,
  draft: FormDraft,
  isRequired = true,
): { readonly value: unknown; readonly problems: FieldErrors } {
  const problems = new Map<string, string>();
  const value = read(field, draft, isRequired, "", problems);
  return { value, problems };
}

function read(
  field: FieldSpec,
  draft: FormDraft,
  isRequired: boolean,
  at: string,
  problems: Map<string, string>,
): unknown {
  const { text } = draft;
  if (field.kind === "group") return readGroup(field.fields, draft, isRequired, at, problems);
  const isMissing = field.kind === "text" ? text === "" : text.trim() === "";
  if (isMissing) {
    if (isRequired)
      problems.set(
        at,
        field.kind === "choice" || field.kind === "variants" ? "Select a value." : "This field is required.",
      );
    return undefined;
  }
  const problem = (message: string): undefined => {
    problems.set(at, message);
  };
  switch (field.kind) {
    case "choice":
      return field.choices[Number(text)]?.value;
    case "variants": {
      const chosen = field.variants[Number(text)];
      return chosen && read(chosen.field, draft.parts[text] ?? EMPTY_FORM_DRAFT, true, at, problems);
    }
    case "json":
      return readJson(text, problem);
    case "number":
      return readNumber(field, text, problem);
    case "text": {
      const { minLength = 0, maxLength = Infinity } = field.limits;
      // Validation libraries count a character beyond U+FFFF as either one or two characters, so accept both lengths.
      if (text.length < minLength) problem(`${formatText(text)} has fewer than ${minLength} characters.`);
      if (Array.from(text).length > maxLength)
        problem(`${formatText(text)} has more than ${maxLength} characters.`);
      return text;
    }
  }
}

function readGroup(
  fields: readonly NamedFormField[],
  { parts }: FormDraft,
  isRequired: boolean,
  at: string,
  problems: Map<string, string>,
): unknown {
  const found = new Map<string, string>();
  const entries = fields.flatMap(({ name, field, isRequired: isNeeded }) => {
    const position = fieldJsonPointer(at, name);
    const value = read(field, parts[name] ?? EMPTY_FORM_DRAFT, isNeeded, position, found);
    return value === undefined ? [] : [[name, value] as const];
  });
  // An optional group is omitted if nothing was entered in it. A field with only one possible value does not count as
  // entered.
  const isEntered = fields.some(
    ({ name, field }) =>
      entries.some(([each]) => each === name) && !(field.kind === "choice" && field.choices.length === 1),
  );
  if (!isRequired && !isEntered) return undefined;
  for (const [position, message] of found) problems.set(position, message);
  return Object.fromEntries(entries);
}

function readNumber(
  { limits, isInteger }: Extract<FieldSpec, { readonly kind: "number" }>,
  text: string,
  problem: (message: string) => undefined,
): unknown {
  const source = jsonNumber(text);
  const number = Number(source);
  const { minimum, maximum, exclusiveMinimum: above, exclusiveMaximum: below } = limits;
  if (source === undefined || !Number.isFinite(number))
    return problem(`${formatText(text)} is not a number.`);
  const exact = readJson(source, problem);
  const isSafeInteger = Number.isSafeInteger(number) && isSameJson(exact, number);
  if (isInteger && !isSafeInteger && !/^-?\d+$/.test(source))
    return problem(`${text.trim()} is not an integer.`);
  if (minimum !== undefined && number < minimum) return problem(`The value must be at least ${minimum}.`);
  if (maximum !== undefined && number > maximum) return problem(`The value must be at most ${maximum}.`);
  if (above !== undefined && number <= above) return problem(`The value must be greater than ${above}.`);
  if (below !== undefined && number >= below) return problem(`The value must be less than ${below}.`);
  return isSafeInteger ? number : exact;
}

/** Converts a decimal number such as "+.5" or "007" to JSON notation, without changing its significant digits. */
function jsonNumber(text: string): string | undefined {
  const match = /^(?:\+|(-))?(?=\.?\d)0*(\d*)(?:\.(\d*))?(e[+-]?\d+)?$/i.exec(text.trim());
  if (match === null) return undefined;
  const [, sign = "", integer = "", fraction = "", exponent = ""] = match;
  return `${sign}${integer || "0"}${fraction && `.${fraction}`}${exponent}`;
}

function readJson(text: string, problem: (message: string) => undefined): unknown {
  try {
    return parseJsonInput(text);
  } catch (error) {
    return problem((error as Error).message);
  }
}

function formatText(text: string): string {
  return text.length > SHOWN_MAX ? "The value" : `"${text.trim()}"`;
}
