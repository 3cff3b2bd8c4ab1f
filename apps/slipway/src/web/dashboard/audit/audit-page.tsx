/** The audit log page, newest entries first. */
import { EmptyState, errorText, linkTo, UserText, formatTime, type Route } from "@holdfast/ui";
import type { JSX } from "preact";

import { Page } from "../components/page.tsx";
import { Timestamp } from "../components/times.tsx";
import { useQuery } from "../session/session.ts";
import { formatAuditDetail, formatAuditAction } from "./audit-text.ts";

const PAGE_LENGTH = 100;

export function AuditPage({ query: { before } }: { readonly query: Route["query"] }): JSX.Element {
  const page = { limit: PAGE_LENGTH, ...(before === undefined ? {} : { before: Number(before) }) };
  const { value: entries, error } = useQuery(`audit ${before}`, (api) => api.audit(page));
  const last = entries?.at(-1);
  return (
    <Page title="Audit log" summary="Every change, with the user who made it." cli={["audit"]}>
      {error !== undefined && <p class="problem">{errorText(error)}</p>}
      {entries?.length === 0 && (
        <EmptyState icon="audit" title="No entries">
          Deployments, rollbacks and changes of settings appear here.
        </EmptyState>
      )}
      <ol class="lines deeds">
        {entries?.map(({ id, at, actor, action, target, detail }) => (
          <li key={id}>
            <Timestamp time={at} />
            <span>
              <UserText>{actor}</UserText>
            </span>
            <span>
              {formatAuditAction(action)} <UserText>{target}</UserText>
              <span class="more">
                <UserText>{formatAuditDetail(detail, (time) => formatTime(time, Date.now()))}</UserText>
              </span>
            </span>
          </li>
        ))}
      </ol>
      <p class="pages">
        {before !== undefined && <a href={linkTo(["audit"])}>Newest</a>}
        {entries?.length === PAGE_LENGTH && last !== undefined && (
          <a href={linkTo(["audit"], { before: String(last.at) })}>Older</a>
        )}
      </p>
    </Page>
  );
}
