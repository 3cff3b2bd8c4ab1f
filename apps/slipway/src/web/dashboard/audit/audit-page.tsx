/** The audit log page, newest entries first. */
import { EmptyState, errorText, linkTo, Name, shownMoment, type Place } from "@holdfast/ui";
import type { JSX } from "preact";

import { Page } from "../frame/page.tsx";
import { useAnswer } from "../frame/session.ts";
import { At } from "../parts/times.tsx";
import { detailWords, didWords } from "./deed-words.ts";

const PAGE_LENGTH = 100;

export function AuditPage({ query: { before } }: { readonly query: Place["query"] }): JSX.Element {
  const page = { limit: PAGE_LENGTH, ...(before === undefined ? {} : { before: Number(before) }) };
  const { value: deeds, error } = useAnswer(`audit ${before}`, (api) => api.audit(page));
  const last = deeds?.at(-1);
  return (
    <Page title="Audit log" summary="Every change, with the user who made it." cli={["audit"]}>
      {error !== undefined && <p class="problem">{errorText(error)}</p>}
      {deeds?.length === 0 && (
        <EmptyState icon="audit" title="No entries">
          Deployments, rollbacks and changes of settings appear here.
        </EmptyState>
      )}
      <ol class="lines deeds">
        {deeds?.map(({ id, at, actor, action, target, detail }) => (
          <li key={id}>
            <At time={at} />
            <span>
              <Name>{actor}</Name>
            </span>
            <span>
              {didWords(action)} <Name>{target}</Name>
              <span class="more">
                <Name>{detailWords(detail, (time) => shownMoment(time, Date.now()))}</Name>
              </span>
            </span>
          </li>
        ))}
      </ol>
      <p class="pages">
        {before !== undefined && <a href={linkTo(["audit"])}>Newest</a>}
        {deeds?.length === PAGE_LENGTH && last !== undefined && (
          <a href={linkTo(["audit"], { before: String(last.at) })}>Older</a>
        )}
      </p>
    </Page>
  );
}
