/** Converts the class instances in a tool's output, which a step cannot record, to the JSON that the model would receive. */

export function storable(output: unknown): unknown {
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
  if (typeof Reflect.get(value, "toJSON") === "function") return JSON.parse(JSON.stringify(value) ?? "null");
  if (Array.isArray(value)) return value.map(convert);
  if (Object.prototype.toString.call(value) !== "[object Object]") return value;
  const fields = Object.entries(value).filter(([, field]) => typeof field !== "function");
  return Object.fromEntries(fields.map(([name, field]) => [name, convert(field)]));
}
