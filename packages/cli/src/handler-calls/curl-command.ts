/** Builds the curl command that calls a handler. */
import type { HandlerInfo, ServiceInfo } from "@holdfast/protocol";

import { sampleOfSchema } from "./schema-sample.ts";

const KEY = "some-key";
const TAKES_JSON = /^(?:\*\/\*|application\/(?:\*|json))\s*(?:;|$)/i;

/** Returns a command that is ready to paste. The body matches the handler's input schema, if it has one. */
export function curlCommand(
  ingressUrl: string,
  service: Pick<ServiceInfo, "name" | "kind">,
  handler: Pick<HandlerInfo, "name" | "inputSchema" | "inputContentType" | "raw">,
): string {
  const key = service.kind === "service" ? [] : [KEY];
  const path = [service.name, ...key, handler.name].map(encodeURIComponent).join("/");
  const url = `${ingressUrl}/${path}`;
  if (handler.raw === true) return `curl ${url} --data-binary @FILE`;
  const body = handler.inputSchema === undefined ? "{}" : JSON.stringify(sampleOfSchema(handler.inputSchema));
  if (body === undefined) return `curl -X POST ${url}`;
  const type = handler.inputContentType ?? "application/json";
  if (TAKES_JSON.test(type)) return `curl ${url} --json ${shellQuote(body)}`;
  const header = shellQuote(`content-type: ${type.replace("*", "octet-stream")}`);
  return `curl ${url} -H ${header} --data-binary ${/\+json\b/i.test(type) ? shellQuote(body) : "@FILE"}`;
}

/** Quotes a string so that a POSIX shell treats it as one argument. */
export function shellQuote(text: string): string {
  return `'${text.replaceAll("'", String.raw`'\''`)}'`;
}
