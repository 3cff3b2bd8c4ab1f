/**
 * Validates the body of a call before an invocation is created. It checks the content type, JSON syntax and depth, and
 * rejects values that the handler's schema would definitely reject. The handler checks the rest.
 */

import { Validator, type OutputUnit, type Schema, type SchemaDraft } from "@cfworker/json-schema";
import { HoldfastError, type ServerSideSchema } from "@holdfast/protocol";

import { isJsonType, jsonErrorReason } from "../http/json-request.ts";
import { isCertainlyJson } from "../json-scan.ts";
import { countJsonValues, tryDecodeUtf8, exceededJsonLimit, JSON_KEYS_MAX } from "../strict-json.ts";
import { conclusiveErrorTest } from "./conclusive-errors.ts";
import { parseJsonLazily } from "./lazy-json.ts";

export type InputCheckSpec = {
  /** The handler, promise or awakeable that the body is for, for error messages. */
  readonly what: {
    readonly service: string;
    readonly handler: string;
    readonly promise?: string;
    readonly awakeable?: string;
  };
  /** The part of the schema that can be checked here. If undefined, any value is accepted. */
  readonly certain: ServerSideSchema | undefined;
};

/** `at` is a JSON pointer. It is "" for the whole value. */
export type SchemaProblem = { readonly at: string; readonly message: string };

/** `redacted` is the same problem without any part of the value. */
type FoundProblem = SchemaProblem & { readonly redacted?: SchemaProblem };

const PROBLEMS_MAX = 20;
/** Validation of a longer text stops at the first mismatch, because a list of millions of mismatches would exhaust memory. */
const FULL_REPORT_LENGTH_MAX = 128 * 1024;
/** The same applies to a text with more keys and values, because each "{}" has one mismatch per required field. */
const FULL_REPORT_VALUES_MAX = 5_000;
/** Keywords whose errors only report that a nested value does not match. */
const SUMMARIES = new Set(["properties", "items", "prefixItems", "$ref", "allOf", "additionalProperties"]);
/** Keywords whose errors quote only the schema. Others can quote the value, or one of its keys. */
const QUOTE_ONLY_SCHEMA = new Set("type required enum const anyOf oneOf pattern format false".split(" "));
const DRAFTS: ReadonlyArray<readonly [RegExp, SchemaDraft]> = [
  [/draft-0?4/, "4"],
  [/draft-0?7/, "7"],
  [/2019-09/, "2019-09"],
];

type Validators = {
  readonly stopsEarly: Validator;
  readonly reportsAll: Validator;
  /** The schema as JSON. */
  readonly schemaText: string;
};

/** The cached validators of each schema. They are undefined if the library cannot use the schema. */
const validators = new WeakMap<object, Validators | undefined>();

/**
 * Validates a body. Throws `content-type-mismatch`, `body-invalid-json` or `input-invalid`. An empty body means that there
 * is no input.
 */
export function checkInput(
  body: Uint8Array,
  contentType: string | undefined,
  input: InputCheckSpec,
  depthMax: number,
): void {
  if (body.length === 0) {
    if (input.certain?.isRequired === true)
      throw inputInvalid(input, [{ at: "", message: "A value is required." }]);
    return;
  }
  if (contentType !== undefined && !isJsonType(contentType)) {
    throw contentTypeMismatch(input, contentType);
  }
  const isJson = isCertainlyJson(body, depthMax);
  const schema = input.certain?.schema;
  if (isJson && schema === undefined) return;
  const text = tryDecodeUtf8(body);
  if (text === undefined) throw new HoldfastError("body-invalid-json", { reason: "it is not valid UTF-8" });
  if (!isJson) checkJsonLimits(text, depthMax);
  let value: unknown;
  try {
    value = isJson ? parseJsonLazily(text) : JSON.parse(text);
  } catch (error) {
    throw new HoldfastError("body-invalid-json", { reason: jsonErrorReason(error) });
  }
  checkSchema(text, value, input);
}

function checkSchema(text: string, value: unknown, input: InputCheckSpec): void {
  const problems = schemaProblems(input.certain?.schema, value, text);
  if (problems.length === 0) return;
  // A custom codec can put a value into any envelope, so none of the errors proves a mismatch.
  if (input.certain?.usesDefaultCodec !== true && text.includes('"$')) return;
  throw inputInvalid(input, problems);
}

/** Like `checkInput`, for a value that this process has encoded. Throws `input-invalid`. */
export function checkEncodedInput(value: Uint8Array, input: InputCheckSpec): void {
  if (input.certain === undefined) return;
  const text = new TextDecoder().decode(value);
  if (text === "") checkInput(value, undefined, input, 0);
  else checkSchema(text, parseJsonLazily(text), input);
}

function checkJsonLimits(text: string, depthMax: number): void {
  const excess = exceededJsonLimit(text, depthMax);
  if (excess === "depth") {
    const name = "ingress.jsonDepthMax";
    const reason = `its nesting exceeds the limit ${name} of ${depthMax} levels`;
    throw new HoldfastError("body-invalid-json", { reason, name, limit: depthMax });
  }
  if (excess === "keys") {
    const reason = `its objects have more than ${JSON_KEYS_MAX} keys in total`;
    throw new HoldfastError("body-invalid-json", { reason, limit: JSON_KEYS_MAX });
  }
}

function schemaProblems(schema: unknown, value: unknown, text: string): readonly FoundProblem[] {
  if (typeof schema !== "object" || schema === null) return [];
  if (!validators.has(schema)) validators.set(schema, createValidators(schema));
  const { stopsEarly, reportsAll, schemaText = "" } = validators.get(schema) ?? {};
  const first = errorsOf(stopsEarly, value);
  if (first.length === 0) return [];
  const isSmall =
    text.length <= FULL_REPORT_LENGTH_MAX && countJsonValues(text, "").values <= FULL_REPORT_VALUES_MAX;
  const all = isSmall ? errorsOf(reportsAll, value) : [];
  const errors = all.length > 0 ? all : first;
  const specific = innermostErrors(errors);
  const isConclusive = conclusiveErrorTest(errors, value, text);
  if (isConclusive !== undefined) return describe(specific.filter(isConclusive), schemaText);
  return describe(specific.length > 0 ? specific : errors, schemaText);
}

function errorsOf(validator: Validator | undefined, value: unknown): readonly OutputUnit[] {
  try {
    return validator?.validate(value).errors ?? [];
  } catch {
    // The schema has a dangling reference, or this value has more errors than fit on the stack. The handler runs its own check.
    return [];
  }
}

function createValidators(schema: object): Validators | undefined {
  const dialect = "$schema" in schema && typeof schema.$schema === "string" ? schema.$schema : "";
  const draft = DRAFTS.find(([pattern]) => pattern.test(dialect))?.[1] ?? "2020-12";
  try {
    return {
      stopsEarly: new Validator(schema as Schema, draft, true),
      reportsAll: new Validator(schema as Schema, draft, false),
      schemaText: JSON.stringify(schema),
    };
  } catch {
    return undefined;
  }
}

function innermostErrors(errors: readonly OutputUnit[]): readonly OutputUnit[] {
  const innermost = errors.filter(({ keyword }) => !SUMMARIES.has(keyword) && keyword !== "false");
  return [...innermost, ...unknownFields(errors)];
}

function describe(errors: readonly OutputUnit[], schemaText: string): readonly FoundProblem[] {
  return errors.slice(0, PROBLEMS_MAX).map((unit, index) => {
    const problem = { at: unit.instanceLocation.replace(/^#/, ""), message: unit.error };
    // Only the first problem appears in the error's message.
    return index === 0 ? { ...problem, redacted: redactProblem(problem, unit.keyword, schemaText) } : problem;
  });
}

/** Keeps the names that the schema declares, and the name of an unknown field. Any other segment can be the key of a map. */
function redactProblem({ at, message }: SchemaProblem, keyword: string, schemaText: string): SchemaProblem {
  const segments = at.split("/").map((segment, index, { length }) => {
    const isName = (keyword === "false" && index === length - 1) || schemaText.includes(`"${segment}":`);
    return index === 0 || isName ? segment : "*";
  });
  return {
    at: segments.join("/"),
    message: QUOTE_ONLY_SCHEMA.has(keyword) ? message : `The value violates "${keyword}".`,
  };
}

/** The library also reports a declared field as additional if its value is invalid. That field then has an error of its own. */
function unknownFields(errors: readonly OutputUnit[]): readonly OutputUnit[] {
  const invalid = new Set(
    errors.filter(({ keyword }) => keyword !== "false").map((unit) => unit.instanceLocation),
  );
  return errors
    .filter(
      ({ keyword }, index) => keyword === "false" && errors[index - 1]?.keyword === "additionalProperties",
    )
    .filter(({ instanceLocation }) => !invalid.has(instanceLocation))
    .map((unit) => ({ ...unit, error: "Unknown field. Check its spelling and case." }));
}

function contentTypeMismatch({ what }: InputCheckSpec, contentType: string): HoldfastError {
  const { service, promise, awakeable } = what;
  const details = { ...what, contentType };
  if (promise === undefined && awakeable === undefined)
    return new HoldfastError("content-type-mismatch", details);
  const subject = awakeable === undefined ? `Promise "${promise}" of "${service}"` : `Awakeable ${awakeable}`;
  return new HoldfastError("content-type-mismatch", details, {
    message: `${subject} does not accept content type "${contentType}"`,
    hint: "Send the value as JSON, with the header Content-Type: application/json.",
  });
}

function inputInvalid({ what }: InputCheckSpec, found: readonly FoundProblem[]): HoldfastError {
  const more = found.length > 1 ? ` (and ${found.length - 1} more)` : "";
  const reasonOf = ({ at, message }: SchemaProblem): string =>
    `${at === "" ? "" : `at ${at}: `}${message}${more}`;
  const [first = { at: "", message: "the value is invalid" }] = found;
  const { service, handler, promise, awakeable } = what;
  const isInput = promise === undefined && awakeable === undefined;
  const [kind, name] =
    awakeable === undefined ? ["promise", `"${promise}" of "${service}"`] : ["awakeable", awakeable];
  const subject = isInput ? `The input of "${service}/${handler}"` : `The value for ${kind} ${name}`;
  const problems = found.map(({ at, message }) => ({ at, message }));
  return new HoldfastError(
    "input-invalid",
    { ...what, reason: reasonOf(first), problems },
    {
      message: `${subject} does not match its schema: ${reasonOf(first)}`,
      redactedMessage: `${subject} does not match its schema: ${reasonOf(first.redacted ?? first)}`,
      ...(!isInput && { hint: `The error details list every mismatch. The ${kind} was not changed.` }),
    },
  );
}
