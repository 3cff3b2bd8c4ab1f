/** The audit log page, newest entries first. */
import { EmptyState, errorText, hrefTo, SafeText, formatTime, type UiRoute } from "@holdfast/ui";
import type { JSX } from "preact";

import { DashboardPage } from "../components/page.tsx";
import { DateTimeLabel } from "../components/time-labels.tsx";
import { useQuery } from "../session/session.ts";
import { formatAuditDetail, formatAuditAction } from "./audit-text.ts";

const PAGE_LENGTH = 100;

export function DashboardAuditPage({ query: { before } }: { readonly query: UiRoute["query"] }): JSX.Element {
  const page = { limit: PAGE_LENGTH, ...(before === undefined ? {} : { before: Number(before) }) };
  const { value: entries, error } = useQuery(`audit ${before}`, (api) => api.audit(page));
  const last = entries?.at(-1);
  return (
    <DashboardPage title="Audit log" summary="Every change, with the user who made it." cli={["audit"]}>
      {error !== undefined && <p class="problem">{errorText(error)}</p>}
      {entries?.length === 0 && (
        <EmptyState icon="audit" title="No entries">
          Deployments, rollbacks and changes of settings appear here.
        </EmptyState>
      )}
      <ol class="lines deeds">
        {entries?.map(({ id, at, actor, action, target, detail }) => (
          <li key={id}>
            <DateTimeLabel time={at} />
            <span>
              <SafeText>{actor}</SafeText>
            </span>
            <span>
              {formatAuditAction(action)} <SafeText>{target}</SafeText>
              <span class="more">
                <SafeText>{formatAuditDetail(detail, (time) => formatTime(time, Date.now()))}</SafeText>
              </span>
            </span>
          </li>
        ))}
      </ol>
      <p class="pages">
        {before !== undefined && <a href={hrefTo(["audit"])}>Newest</a>}
        {entries?.length === PAGE_LENGTH && last !== undefined && (
          <a href={hrefTo(["audit"], { before: String(last.at) })}>Older</a>
        )}
      </p>
    </DashboardPage>
  );
}
