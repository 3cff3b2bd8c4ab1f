/**
 * Translates the environment variables that the test harnesses of Restate's SDKs use to configure a server, where Holdfast
 * has an equivalent setting. The variables are read only if `restate.environment` is on. Otherwise they are assumed to be
 * meant for Restate's server.
 */

import type { SettingKey } from "./settings.ts";

type Values = ReadonlyArray<readonly [key: SettingKey, text: string]>;
/** Either the setting that takes the value unchanged, or a function that translates the value. */
type Translation = SettingKey | ((text: string) => Values);

const PREFIX = "RESTATE_";

const TRANSLATIONS = new Map<string, Translation>([
  ["RESTATE_BASE_DIR", "data"],
  ["RESTATE_INGRESS__BIND_ADDRESS", bindAddress("ingress.host", "ingress.port")],
  ["RESTATE_INGRESS__KAFKA_CLUSTERS", "kafka.clusters"],
  ["RESTATE_ADMIN__BIND_ADDRESS", bindAddress("admin.host", "admin.port")],
  ["RESTATE_WORKER__INVOKER__INACTIVITY_TIMEOUT", "session.inactivityTimeout"],
  ["RESTATE_WORKER__INVOKER__ABORT_TIMEOUT", "session.abortTimeout"],
  ["RESTATE_WORKER__CLEANUP_INTERVAL", "retention.interval"],
  ["RESTATE_DEFAULT_RETRY_POLICY__INITIAL_INTERVAL", "retry.initialInterval"],
  ["RESTATE_DEFAULT_RETRY_POLICY__EXPONENTIATION_FACTOR", "retry.factor"],
  ["RESTATE_DEFAULT_RETRY_POLICY__MAX_INTERVAL", "retry.maxInterval"],
  ["RESTATE_DEFAULT_RETRY_POLICY__MAX_ATTEMPTS", "retry.maxAttempts"],
  ["RESTATE_DEFAULT_RETRY_POLICY__ON_MAX_ATTEMPTS", "retry.onMaxAttempts"],
  ["RESTATE_REQUEST_IDENTITY_PRIVATE_KEY_PEM_FILE", "identity.keyFile"],
  ["RESTATE_TRACING_ENDPOINT", "tracing.endpoint"],
  ["RESTATE_EXPERIMENTAL_ENABLE_PROTOCOL_V7", newestProtocol],
]);

export type ParsedRestateEnvVars = {
  readonly found: ReadonlyArray<readonly [name: string, key: SettingKey, text: string]>;
  /** The names of the variables that have no equivalent. */
  readonly ignored: readonly string[];
};

export function readRestateEnvironment(
  environment: Readonly<Record<string, string | undefined>>,
): ParsedRestateEnvVars {
  const found: Array<readonly [string, SettingKey, string]> = [];
  const ignored: string[] = [];
  for (const [name, text] of Object.entries(environment)) {
    if (!name.startsWith(PREFIX) || text === undefined) continue;
    const translation = TRANSLATIONS.get(name);
    if (translation === undefined) ignored.push(name);
    else if (typeof translation === "string") found.push([name, translation, text]);
    else for (const [key, value] of translation(text)) found.push([name, key, value]);
  }
  return { found, ignored };
}

/**
 * Splits "0.0.0.0:8080" or "[::]:8080" into host and port. Any other string is assigned to the port setting, so that
 * validation rejects it.
 */
function bindAddress(host: SettingKey, port: SettingKey): (text: string) => Values {
  return (text) => {
    const [, ipv6, name, digits] = /^(?:\[([^\]]+)\]|([^:]+)):(\d+)$/.exec(text) ?? [];
    const address = ipv6 ?? name;
    if (address === undefined || digits === undefined) return [[port, text]];
    return [
      [host, address],
      [port, digits],
    ];
  };
}

function newestProtocol(text: string): Values {
  const version = text === "true" ? "7" : text === "false" ? "6" : text;
  return [["restate.protocolVersionMax", version]];
}
