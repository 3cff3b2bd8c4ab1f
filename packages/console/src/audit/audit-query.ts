/** The filters of the audit page, as stored in the URL. */

import { DAY, HOUR } from "@holdfast/protocol";

export type AuditQuery = {
  readonly name?: string;
  readonly action?: string;
  readonly contains?: string;
  /** One of `AUDIT_PERIODS`. */
  readonly since?: string;
};

/** The selectable periods. Each value is a duration that the CLI also accepts. */
export const AUDIT_PERIODS = [
  { value: "1h", text: "Last hour", ms: HOUR },
  { value: "1d", text: "Last 24 hours", ms: DAY },
  { value: "7d", text: "Last 7 days", ms: 7 * DAY },
] as const;

export function readAuditQuery({
  name,
  action,
  contains,
  since,
  cursor,
}: Readonly<Record<string, string>>): AuditQuery & { readonly cursor?: string } {
  return {
    ...(name === undefined ? {} : { name }),
    ...(action === undefined ? {} : { action }),
    ...(contains === undefined ? {} : { contains }),
    ...(AUDIT_PERIODS.some(({ value }) => value === since) && since !== undefined ? { since } : {}),
    ...(cursor === undefined ? {} : { cursor }),
  };
}

/** Returns the arguments of the equivalent `holdfast` command. */
export function auditCliArgs({ name, action, contains, since }: AuditQuery): readonly string[] {
  const options = [
    ...(name === undefined ? [] : [`--name=${name}`]),
    ...(action === undefined ? [] : [`--action=${action}`]),
    ...(since === undefined ? [] : [`--after=${since}`]),
  ];
  if (contains === undefined) return ["audit", ...options];
  return ["audit", ...options, ...(contains.startsWith("-") ? ["--"] : []), contains];
}
