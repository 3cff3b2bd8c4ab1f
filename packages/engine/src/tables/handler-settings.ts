/** Combines the options of a handler and its service with the server's defaults. */
import { eachDuration, eachFlag, type HandlerOptions } from "@holdfast/protocol";

import { defaultFoldSettings, RETENTION_NAMES, type FoldSettings } from "../limits.ts";
import type { HandlerSettings } from "../rows.ts";

export function resolveSettings(
  handler: HandlerOptions,
  service: HandlerOptions,
  defaults: FoldSettings,
): HandlerSettings {
  const abortTimeoutMs = handler.abortTimeoutMs ?? service.abortTimeoutMs;
  return {
    retryPolicy: {
      ...defaults.retryPolicy,
      ...definedOptions(service.retryPolicy ?? {}),
      ...definedOptions(handler.retryPolicy ?? {}),
    },
    ...eachDuration(({ field }) => handler[field] ?? service[field] ?? defaults[field]),
    ...eachFlag((name) => handler[name] ?? service[name] ?? false),
    defaultRetentions: RETENTION_NAMES.filter(
      (name) =>
        (handler[name] ?? service[name] ?? undefined) === undefined &&
        defaults[name] === defaultFoldSettings[name] &&
        defaults.explicitRetentions?.includes(name) !== true,
    ),
    isAbortDefault:
      abortTimeoutMs === undefined && defaults.abortTimeoutMs === defaultFoldSettings.abortTimeoutMs,
  };
}

/** Omits undefined and null values. JSON serializes an infinite number as null. */
function definedOptions<T extends object>(options: T): Partial<T> {
  const entries = Object.entries(options).filter(([, value]) => value !== undefined && value !== null);
  return Object.fromEntries(entries) as Partial<T>;
}
