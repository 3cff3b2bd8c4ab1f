/** Converts the output of a tool to values that a step can record, and that a model and a browser can receive. */
import { UsageError } from "@holdfast/sdk";

/** Returns the JSON form of a value. A bigint becomes a decimal string, which loses no digits. */
export function toJsonValue(value: unknown): unknown {
  return JSON.parse(stringify(value).json);
}

/** Returns the output itself, unless the AI SDK would fail to convert it to JSON. */
export function withoutBigints(output: unknown): unknown {
  const { json, hasBigint } = stringify(output);
  return hasBigint ? JSON.parse(json) : output;
}

function stringify(value: unknown): { readonly json: string; readonly hasBigint: boolean } {
  let hasBigint = false;
  const replace = (_name: string, field: unknown): unknown => {
    if (typeof field !== "bigint") return field;
    hasBigint = true;
    return String(field);
  };
  try {
    const json = JSON.stringify(value, replace) ?? "null";
    return { json, hasBigint };
  } catch (cause) {
    throw new UsageError(
      "The input or output of a tool cannot be converted to JSON. Remove circular references and toJSON methods that throw.",
      { cause },
    );
  }
}

/** Converts class instances, which a step cannot record, to the JSON that the model would receive. */
export function toStorableToolOutput(output: unknown): unknown {
  try {
    return convert(output);
  } catch {
    // An error here would retry a tool that has completed. The step rejects the output instead, and pauses the invocation.
    return output;
  }
}

function convert(value: unknown): unknown {
  if (typeof value !== "object" || value === null) return value;
  if (value instanceof Date || value instanceof Error || ArrayBuffer.isView(value)) return value;
  if (typeof Reflect.get(value, "toJSON") === "function") return toJsonValue(value);
  if (Array.isArray(value)) return value.map(convert);
  if (Object.prototype.toString.call(value) !== "[object Object]") return value;
  const fields = Object.entries(value).filter(([, field]) => typeof field !== "function");
  return Object.fromEntries(fields.map(([name, field]) => [name, convert(field)]));
}
