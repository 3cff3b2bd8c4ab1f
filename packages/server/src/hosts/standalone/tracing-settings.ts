/** Creates the span exporter from the configuration. Invalid settings fail at startup. */

import { validateHeaderName, validateHeaderValue } from "node:http";

import { HOLDFAST_VERSION } from "@holdfast/protocol";

import type { Clock } from "../../base/index.ts";
import { OtlpGrpcSender, OtlpHttpSender, SpanExporter, type SpanSender } from "../../runtime/index.ts";
import { invalidSetting, type Config } from "./config.ts";

const OVER_HTTP = /^otlp\+(?=https?:)/;
const PATH = "/v1/traces";

/** Returns undefined if tracing is off. Throws `config-invalid`. */
export function createSpanExporter(
  values: Config,
  clock: Clock,
  onWarning: (message: string) => void,
): SpanExporter | undefined {
  const endpoint = values["tracing.endpoint"];
  if (endpoint === "") return undefined;
  const sender = createSender(endpoint, headersOf(values["tracing.headers"]));
  const service = { name: values["tracing.serviceName"], version: HOLDFAST_VERSION };
  return new SpanExporter({ clock, service, sender, onWarning });
}

/** Uses HTTP if the address has a path or an `otlp+http(s)` scheme, and gRPC otherwise. */
function createSender(endpoint: string, headers: Readonly<Record<string, string>>): SpanSender {
  const url = URL.parse(endpoint.replace(OVER_HTTP, ""));
  if (url === null || !["http:", "https:"].includes(url.protocol))
    throw invalidSetting(
      "tracing.endpoint",
      "it must start with http://, https://, otlp+http:// or otlp+https://",
    );
  if (url.username !== "" || url.password !== "")
    throw invalidSetting(
      "tracing.endpoint",
      "it must not contain credentials, because operators can see it; use tracing.headers instead",
    );
  if (url.pathname !== "/") return new OtlpHttpSender(url, headers);
  if (!OVER_HTTP.test(endpoint)) return new OtlpGrpcSender(url, headers);
  url.pathname = PATH;
  return new OtlpHttpSender(url, headers);
}

function headersOf(entries: readonly string[]): Readonly<Record<string, string>> {
  return Object.fromEntries(
    entries.map((entry, index) => {
      const end = entry.indexOf("=");
      const [name, value] = [entry.slice(0, end).trim().toLowerCase(), entry.slice(end + 1).trim()];
      try {
        if (end < 0) throw new Error("no =");
        validateHeaderName(name);
        validateHeaderValue(name, value);
      } catch {
        // Do not quote the entry, because it may be a secret without a header name.
        throw invalidSetting("tracing.headers", `entry ${index + 1} does not have the form NAME=VALUE`);
      }
      return [name, value];
    }),
  );
}
