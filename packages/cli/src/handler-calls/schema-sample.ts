/** Generates a small value that satisfies a JSON Schema, as an example of a handler's input. */
import { sampleMatchingRegex } from "./regex-sample.ts";

type Schema = Readonly<Record<string, unknown>>;

const DEPTH_MAX = 6;
const ITEMS_MAX = 20;
const LENGTH_MAX = 300;

const FORMATS: Readonly<Record<string, string>> = {
  "date-time": "2030-01-01T12:00:00Z",
  date: "2030-01-01",
  time: "12:00:00Z",
  duration: "PT1H",
  email: "ada@example.com",
  uri: "https://example.com",
  url: "https://example.com",
  hostname: "example.com",
  ipv4: "192.0.2.1",
  ipv6: "2001:db8::1",
  uuid: "00000000-0000-4000-8000-000000000000",
};

/** Returns a sample value, or undefined if the schema allows no value. */
export function sampleOfSchema(schema: unknown): unknown {
  return new Sampler(schema).sample(schema, "", 0);
}

class Sampler {
  readonly #root: unknown;

  constructor(root: unknown) {
    this.#root = root;
  }

  /** @param name The property name, which is used as the sample for a string. */
  sample(schema: unknown, name: string, depth: number): unknown {
    if (!isSchema(schema)) return schema === false ? undefined : {};
    const provided = declaredValue(schema);
    if (provided !== undefined) return provided.value;
    if (typeof schema["$ref"] === "string") {
      const target = depth > DEPTH_MAX ? undefined : this.#resolve(schema["$ref"]);
      return target === undefined ? {} : this.sample(target, name, depth + 1);
    }
    const choices = asList(schema["anyOf"] ?? schema["oneOf"]);
    const choice = choices.find((each) => !isSchema(each) || each["type"] !== "null") ?? choices[0];
    // Keywords next to `anyOf` or `oneOf` apply to every alternative.
    const chosen = isSchema(choice) ? { ...schema, anyOf: undefined, oneOf: undefined, ...choice } : choice;
    if (chosen !== undefined) return this.sample(chosen, name, depth + 1);
    const parts = asList(schema["allOf"]);
    if (parts.length > 0) return this.#merged([...parts, { ...schema, allOf: undefined }], name, depth);
    return this.#byType(schema, name, depth);
  }

  #byType(schema: Schema, name: string, depth: number): unknown {
    switch (schemaType(schema)) {
      case "object":
        return this.#object(schema, depth);
      case "array":
        return this.#array(schema, name, depth);
      case "string":
        return sampleText(schema, name);
      case "integer":
      case "number":
        return sampleNumber(schema);
      case "boolean":
        return true;
      case "null":
        return null;
      default:
        return {};
    }
  }

  /** Returns an object with the required properties, or with all properties if none is required. */
  #object(schema: Schema, depth: number): unknown {
    const properties = isSchema(schema["properties"]) ? schema["properties"] : {};
    const required = asList(schema["required"]).map(String);
    const names = required.length === 0 ? Object.keys(properties) : required;
    if (depth > DEPTH_MAX) return {};
    const sample = (name: string): unknown =>
      this.sample(
        Object.hasOwn(properties, name) ? properties[name] : schema["additionalProperties"],
        name,
        depth + 1,
      );
    return Object.fromEntries(names.map((name) => [name, sample(name)]));
  }

  #array(schema: Schema, name: string, depth: number): unknown {
    const tuple = asList(schema["prefixItems"] ?? schema["items"]);
    if (tuple.length > 0) return tuple.map((item) => this.sample(item, name, depth + 1));
    if (depth > DEPTH_MAX) return [];
    const least = asNumber(schema["minItems"]) ?? 0;
    // An empty array terminates a recursive type.
    const target = Math.max(least, depth < DEPTH_MAX - 2 ? 1 : 0);
    // The sizes of nested arrays multiply, so keep the deeper ones short.
    const length = Math.min(target, asNumber(schema["maxItems"]) ?? target, depth < 3 ? ITEMS_MAX : 3);
    const item = this.sample(schema["items"] ?? {}, name.replace(/s$/, ""), depth + 1);
    return Array.from({ length }, () => item);
  }

  #merged(parts: readonly unknown[], name: string, depth: number): unknown {
    const samples = parts.map((part) => this.sample(part, name, depth + 1));
    const objects = samples.filter(isSchema);
    return objects.length === samples.length ? Object.assign({}, ...objects) : samples[0];
  }

  #resolve(reference: string): unknown {
    if (!reference.startsWith("#")) return undefined;
    let target = this.#root;
    for (const part of reference.slice(1).split("/").filter(Boolean)) {
      const name = decodeURIComponent(part).replaceAll("~1", "/").replaceAll("~0", "~");
      if (!isSchema(target)) return undefined;
      target = target[name];
    }
    return target;
  }
}

/** Returns a value given in the schema itself: a constant, example, default or enum member. */
function declaredValue(schema: Schema): { readonly value: unknown } | undefined {
  if (schema["const"] !== undefined) return { value: schema["const"] };
  const [example] = asList(schema["examples"]);
  if (example !== undefined) return { value: example };
  if (schema["default"] !== undefined) return { value: schema["default"] };
  const [first] = asList(schema["enum"]);
  return first === undefined ? undefined : { value: first };
}

function schemaType(schema: Schema): unknown {
  const type = schema["type"];
  if (Array.isArray(type)) return type.find((each) => each !== "null");
  if (type !== undefined) return type;
  if (schema["properties"] !== undefined) return "object";
  return schema["items"] === undefined && schema["prefixItems"] === undefined ? undefined : "array";
}

function sampleText(schema: Schema, name: string): string {
  const format = typeof schema["format"] === "string" ? FORMATS[schema["format"]] : undefined;
  if (format !== undefined) return format;
  if (schema["contentEncoding"] === "base64" || schema["format"] === "byte") return "dGV4dA==";
  const least = Math.min(asNumber(schema["minLength"]) ?? 0, LENGTH_MAX);
  const most = Math.max(asNumber(schema["maxLength"]) ?? Number.POSITIVE_INFINITY, 0);
  const text = (name === "" ? "text" : name).padEnd(least, "x").slice(0, most);
  const { pattern } = schema;
  if (typeof pattern !== "string") return text;
  try {
    const expression = new RegExp(pattern, /\\[pPu]\{/.test(pattern) ? "u" : "");
    const made = [1, 0, least].map((repeats) => sampleMatchingRegex(pattern, repeats));
    const fits = (each: string): boolean =>
      each.length >= least && each.length <= most && expression.test(each);
    return [text, ...made].find(fits) ?? text;
  } catch {
    return text; // The pattern uses another language's regex syntax.
  }
}

/** Returns the first valid candidate among 1, the integers or multiples nearest the bounds, and the midpoint of the bounds. */
function sampleNumber(schema: Schema): number {
  const above = asNumber(schema["exclusiveMinimum"]) ?? Number.NEGATIVE_INFINITY;
  const below = asNumber(schema["exclusiveMaximum"]) ?? Number.POSITIVE_INFINITY;
  const least = Math.max(asNumber(schema["minimum"]) ?? above, above);
  const most = Math.min(asNumber(schema["maximum"]) ?? below, below);
  const step = asNumber(schema["multipleOf"]) || 1;
  const [first, last] = [Math.ceil(Math.max(least, 1) / step), Math.floor(most / step)];
  const multiples = [first, first + 1, last, last - 1].map((count) => count * step);
  const fits = (each: number): boolean => each >= least && each <= most && each > above && each < below;
  return [...multiples, (least + most) / 2].find(fits) ?? 1;
}

function isSchema(value: unknown): value is Schema {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}

function asList(value: unknown): readonly unknown[] {
  return Array.isArray(value) ? (value as readonly unknown[]) : [];
}

function asNumber(value: unknown): number | undefined {
  return typeof value === "number" && Number.isFinite(value) ? value : undefined;
}
