/** Precomputes request strings so that only the key has to be inserted for each request. */
import type { Address } from "./connection.ts";

export interface RequestShape {
  readonly method: "GET" | "POST";
  /** `{key}` is a placeholder for the key. */
  readonly path: string;
  /** ASCII-only JSON, which may also contain `{key}`. Omit it to send no body. */
  readonly body?: string;
}

const PLACEHOLDER = "{key}";

/**
 * Returns a function that renders the request for a key. All keys must have the same length, so that the content length is
 * constant.
 */
export function requestTemplate(
  shape: RequestShape,
  { host, port }: Address,
  keyLength: number,
): (key: string) => string {
  const body = shape.body ?? "";
  const places = body.split(PLACEHOLDER).length - 1;
  const length = body.length + places * (keyLength - PLACEHOLDER.length);
  const lines = [`${shape.method} ${shape.path} HTTP/1.1`, `host: ${host}:${port}`];
  if (shape.body !== undefined) lines.push("content-type: application/json");
  if (shape.method === "POST") lines.push(`content-length: ${length}`);
  const parts = `${lines.join("\r\n")}\r\n\r\n${body}`.split(PLACEHOLDER);
  const [first = "", second, ...more] = parts;
  if (second === undefined) return () => first;
  if (more.length === 0) return (key) => first + key + second;
  return (key) => parts.join(key);
}
