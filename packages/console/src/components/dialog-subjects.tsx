/** The line below a confirmation's heading that names the affected invocations. */
import type { InvocationSummary, RepairSelection } from "@holdfast/client";
import { formatTagFilter, type CallFilterName, type InvocationFilter, type Tags } from "@holdfast/protocol";
import { formatCount, formatTime, SafeText } from "@holdfast/ui";
import type { JSX } from "preact";

import { FILTER_LABELS } from "./filter-labels.ts";
import { ScopeLabel, TargetLabel } from "./inline-labels.tsx";

const IDS_LISTED = 3;

export type NamedInvocation = Pick<InvocationSummary, "id" | "service" | "key" | "handler" | "scope">;

export function InvocationSubject({ of }: { readonly of: NamedInvocation }): JSX.Element {
  return (
    <p class="subject">
      <TargetLabel of={of} />
      <ScopeLabel scope={of.scope} /> <code>{of.id}</code>
    </p>
  );
}

export function FilterSubject({ filter }: { readonly filter: InvocationFilter }): JSX.Element {
  const { ids, ...others } = filter;
  const conditions = Object.entries(others).flatMap(([name, value]) =>
    value === undefined ? [] : [`${FILTER_LABELS[name as CallFilterName]}: ${formatCondition(value)}`],
  );
  return (
    <p class="subject">
      <SafeText>{ids === undefined ? conditions.join(" · ") || "All invocations" : formatIds(ids)}</SafeText>
    </p>
  );
}

export function RepairSubject({ selection }: { readonly selection: RepairSelection }): JSX.Element {
  const { ids, incident, service, handler, key, since, until } = selection;
  const time = (at: string | undefined): string | undefined => at && formatTime(Date.parse(at), Date.now());
  const conditions = Object.entries({
    Invocations: ids && formatIds(ids),
    Incident: incident,
    Service: service,
    Handler: handler,
    Key: key,
    Since: time(since),
    Until: time(until),
  }).flatMap(([label, value]) => (value === undefined ? [] : [`${label}: ${value}`]));
  return (
    <p class="subject">
      <SafeText>{conditions.join(" · ")}</SafeText>
    </p>
  );
}

function formatCondition(value: string | readonly string[] | Tags): string {
  if (typeof value === "string") return value;
  return Array.isArray(value) ? value.join(", ") : formatTagFilter(value as Tags);
}

function formatIds(ids: readonly string[]): string {
  const more = ids.length > IDS_LISTED ? ` and ${formatCount(ids.length - IDS_LISTED)} more` : "";
  return ids.slice(0, IDS_LISTED).join(", ") + more;
}
