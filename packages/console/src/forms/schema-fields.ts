/**
 * Derives form fields from a JSON Schema. A value that the schema does not describe, or that is nested too deeply, is
 * entered as JSON.
 */

export type FieldChoice = { readonly label: string; readonly value: unknown };

export type FieldSpec = { readonly hint: string } & (
  | { readonly kind: "text"; readonly limits: TextFieldConstraints; readonly isLong: boolean }
  | { readonly kind: "number"; readonly limits: NumberFieldConstraints; readonly isInteger: boolean }
  | { readonly kind: "choice"; readonly choices: readonly FieldChoice[] }
  | { readonly kind: "group"; readonly fields: readonly NamedFormField[] }
  | {
      readonly kind: "variants";
      readonly variants: ReadonlyArray<{ readonly label: string; readonly field: FieldSpec }>;
    }
  | { readonly kind: "json"; readonly example: string }
);

export type NamedFormField = {
  readonly name: string;
  readonly isRequired: boolean;
  readonly field: FieldSpec;
  readonly preset: unknown;
};

export type TextFieldConstraints = {
  readonly minLength?: number;
  readonly maxLength?: number;
  readonly pattern?: string;
  readonly format?: string;
};
export type NumberFieldConstraints = {
  readonly minimum?: number;
  readonly maximum?: number;
  readonly exclusiveMinimum?: number;
  readonly exclusiveMaximum?: number;
};

type Schema = TextFieldConstraints &
  NumberFieldConstraints & {
    readonly $ref?: unknown;
    readonly type?: unknown;
    readonly title?: unknown;
    readonly description?: unknown;
    readonly default?: unknown;
    readonly const?: unknown;
    readonly enum?: readonly unknown[];
    readonly anyOf?: readonly unknown[];
    readonly oneOf?: readonly unknown[];
    readonly properties?: Readonly<Record<string, unknown>>;
    readonly required?: readonly string[];
    readonly additionalProperties?: unknown;
  };

const DEPTH_MAX = 3;
/** The maximum number of fields in a group. An object with more fields is entered as JSON. */
const FIELDS_MAX = 40;
/** A string field gets a multiline input if its schema allows more than this many characters. */
const LINE_LENGTH = 200;
const REFERENCES_MAX = 10;

export function schemaToField(schema: unknown): FieldSpec {
  return read(schema, schema, 0);
}

function read(provided: unknown, root: unknown, depth: number): FieldSpec {
  const schema = resolveRef(provided, root);
  const { description, title } = schema;
  const hint = typeof description === "string" ? description : typeof title === "string" ? title : "";
  const json: FieldSpec = { kind: "json", hint, example: schemaExample(schema) };
  if ("const" in schema) return { kind: "choice", hint, choices: [toChoice(schema.const)] };
  if (Array.isArray(schema.enum)) return { kind: "choice", hint, choices: schema.enum.map(toChoice) };
  const branches = schema.anyOf ?? schema.oneOf ?? splitTypes(schema);
  if (Array.isArray(branches)) return variantsField(branches, hint, root, depth) ?? json;
  switch (schema.type) {
    case "string":
      return textField(schema, hint);
    case "number":
    case "integer":
      return { kind: "number", hint, limits: schema, isInteger: schema.type === "integer" };
    case "boolean":
      return { kind: "choice", hint, choices: [toChoice(true), toChoice(false)] };
    case "null":
      return { kind: "choice", hint, choices: [toChoice(null)] };
    case "object":
      return groupField(schema, hint, root, depth) ?? json;
    default:
      return json;
  }
}

function textField(limits: TextFieldConstraints, hint: string): FieldSpec {
  const { maxLength, pattern, format } = limits;
  const isLong =
    format === undefined && pattern === undefined && (maxLength ?? LINE_LENGTH + 1) > LINE_LENGTH;
  return { kind: "text", hint, limits, isLong };
}

function groupField(schema: Schema, hint: string, root: unknown, depth: number): FieldSpec | undefined {
  const properties = Object.entries(schema.properties ?? {});
  // An object without declared properties may have arbitrary keys.
  const isOpen = properties.length === 0 && schema.additionalProperties !== false;
  if (depth >= DEPTH_MAX || properties.length > FIELDS_MAX || isOpen) return undefined;
  const required = new Set(schema.required);
  return {
    kind: "group",
    hint,
    fields: properties.map(([name, property]) => ({
      name,
      isRequired: required.has(name),
      field: read(property, root, depth + 1),
      preset: resolveRef(property, root).default,
    })),
  };
}

/** Returns a single choice field if all branches are constants, and otherwise one variant per branch. */
function variantsField(
  branches: readonly unknown[],
  hint: string,
  root: unknown,
  depth: number,
): FieldSpec | undefined {
  if (depth >= DEPTH_MAX) return undefined;
  const variants = branches.map((branch, index) => {
    const field = read(branch, root, depth + 1);
    return { field, label: variantLabel(resolveRef(branch, root), field, index) };
  });
  const [first] = variants;
  if (first !== undefined && variants.length === 1) return first.field;
  const choices = variants.flatMap(({ field }) => (field.kind === "choice" ? field.choices : []));
  if (variants.every(({ field }) => field.kind === "choice")) return { kind: "choice", hint, choices };
  return { kind: "variants", hint, variants };
}

/** Returns a variant's label: its title, or the value that distinguishes it from the other variants. */
function variantLabel(schema: Schema, field: FieldSpec, index: number): string {
  if (typeof schema.title === "string") return schema.title;
  if (field.kind === "choice") return field.choices.map(({ label }) => label).join(" or ");
  for (const property of Object.values(schema.properties ?? {})) {
    const value = (property as Schema | undefined)?.const;
    if (value !== undefined) return toChoice(value).label;
  }
  return typeof schema.type === "string" ? schema.type : `variant ${index + 1}`;
}

function splitTypes(schema: Schema): readonly Schema[] | undefined {
  const { type } = schema;
  return Array.isArray(type)
    ? type.map((each: unknown) => ({ ...schema, type: each, title: undefined }))
    : undefined;
}

function toChoice(value: unknown): FieldChoice {
  return { label: typeof value === "string" && value !== "" ? value : JSON.stringify(value), value };
}

/** Resolves references such as "#/$defs/name" within the same schema. */
function resolveRef(provided: unknown, root: unknown): Schema {
  let schema = asSchema(provided);
  for (let steps = 0; typeof schema.$ref === "string" && steps < REFERENCES_MAX; steps++) {
    if (!schema.$ref.startsWith("#")) return {};
    const parts = schema.$ref.slice(1).split("/").slice(1);
    let found: unknown = root;
    for (const part of parts) {
      const name = decodeURIComponent(part).replaceAll("~1", "/").replaceAll("~0", "~");
      found = Object.hasOwn(asSchema(found), name) ? asSchema(found)[name as keyof Schema] : undefined;
    }
    const { $ref: _ref, ...rest } = schema;
    schema = { ...asSchema(found), ...rest };
  }
  return typeof schema.$ref === "string" ? {} : schema;
}

function asSchema(value: unknown): Schema {
  return typeof value === "object" && value !== null ? (value as Schema) : {};
}

/**
 * Returns an example value, as JSON, that contains the fields that a JSON Schema requires. Returns an empty string if the
 * schema does not specify a type.
 */
export function schemaExample(schema: unknown): string {
  const example = exampleValue(schema, 0);
  return example === undefined ? "" : JSON.stringify(example, null, 2);
}

const EXAMPLE_DEPTH_MAX = 5;

function exampleValue(provided: unknown, depth: number): unknown {
  if (typeof provided !== "object" || provided === null || depth > EXAMPLE_DEPTH_MAX) return undefined;
  const schema = provided as Schema;
  const fixed = schema.default ?? schema.const ?? schema.enum?.[0];
  if (fixed !== undefined) return fixed;
  switch (schema.type) {
    case "object": {
      const required = schema.required ?? [];
      return Object.fromEntries(
        required.map((name) => [name, exampleValue(schema.properties?.[name], depth + 1) ?? null]),
      );
    }
    case "boolean":
      return true;
    case "string":
      return "";
    case "number":
    case "integer":
      return schema.minimum ?? 0;
    case "array":
      return [];
    default:
      return undefined;
  }
}
