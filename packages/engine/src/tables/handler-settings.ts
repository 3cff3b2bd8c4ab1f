/** Combines the options of a handler and its service with the server's defaults. */
import { mapEachDurationOption, mapBooleanOptions, type HandlerOptions } from "@holdfast/protocol";

import type { HandlerSettings } from "../rows.ts";
import { defaultApplySettings, RETENTION_NAMES, type ApplySettings } from "../settings.ts";

export function resolveHandlerSettings(
  handler: HandlerOptions,
  service: HandlerOptions,
  defaults: ApplySettings,
): HandlerSettings {
  const abortTimeoutMs = handler.abortTimeoutMs ?? service.abortTimeoutMs;
  return {
    retryPolicy: {
      ...defaults.retryPolicy,
      ...definedOptions(service.retryPolicy ?? {}),
      ...definedOptions(handler.retryPolicy ?? {}),
    },
    ...mapEachDurationOption(({ field }) => handler[field] ?? service[field] ?? defaults[field]),
    ...mapBooleanOptions((name) => handler[name] ?? service[name] ?? false),
    defaultRetentions: RETENTION_NAMES.filter(
      (name) =>
        (handler[name] ?? service[name] ?? undefined) === undefined &&
        defaults[name] === defaultApplySettings[name] &&
        defaults.explicitRetentions?.includes(name) !== true,
    ),
    isAbortDefault:
      abortTimeoutMs === undefined && defaults.abortTimeoutMs === defaultApplySettings.abortTimeoutMs,
    isInactivityDefault:
      (handler.inactivityTimeoutMs ?? service.inactivityTimeoutMs) === undefined &&
      defaults.inactivityTimeoutMs === defaultApplySettings.inactivityTimeoutMs,
  };
}

/** Omits undefined and null values. JSON serializes an infinite number as null. */
function definedOptions<T extends object>(options: T): Partial<T> {
  const entries = Object.entries(options).filter(([, value]) => value !== undefined && value !== null);
  return Object.fromEntries(entries) as Partial<T>;
}
