/** Lists the marks of expected failures, and confirms the mark that an incident's suggested action links to. */
import { describeFailureKind, type FailureKind } from "@holdfast/protocol";
import { ConfirmDialog, errorText, hrefTo, SafeText, Section, type UiRoute } from "@holdfast/ui";
import type { JSX } from "preact";

import { TimestampLabel } from "../components/inline-labels.tsx";
import { ErrorAlert, useAsyncAction } from "../components/use-async-action.tsx";
import { useHasMinRole, useSession, withAuditReason } from "../session/session.ts";
import { useFetch } from "../session/use-fetch.ts";

const EVERY_MS = 5_000;

function kindIn({ service, handler, step, code }: UiRoute["query"]): FailureKind | undefined {
  return service && handler && code ? { service, handler, code, ...(step && { step }) } : undefined;
}

export function ExpectedFailures({ query }: { readonly query: UiRoute["query"] }): JSX.Element {
  const { admin } = useSession();
  const isAllowed = useHasMinRole("operator");
  const {
    value: marks = [],
    error,
    at = 0,
    refetch,
  } = useFetch(() => admin.expectedFailures.list(), [], EVERY_MS);
  const { isBusy, problem, perform } = useAsyncAction();
  const send = (request: () => Promise<unknown>): void => void perform(() => request().then(() => refetch()));
  const proposed = kindIn(query);
  return (
    <>
      <ErrorAlert text={problem ?? (error === undefined ? undefined : errorText(error))} />
      {marks.length > 0 && (
        <Section title="Expected failures" note={marks.length}>
          <ul class="lines incident-actions" aria-label="Expected failures">
            {marks.map((mark) => (
              <li key={mark.id}>
                <span>
                  <SafeText>{describeFailureKind(mark)}</SafeText>{" "}
                  <small>
                    <TimestampLabel at={mark.markedAt} now={at} />
                    {mark.markedBy !== undefined && <SafeText>{` · ${mark.markedBy}`}</SafeText>}
                  </small>
                </span>
                {isAllowed && (
                  <button
                    disabled={isBusy}
                    onClick={() => send(() => admin.expectedFailures.delete(mark.id))}
                  >
                    Remove mark
                  </button>
                )}
              </li>
            ))}
          </ul>
        </Section>
      )}
      {proposed !== undefined && (
        <ConfirmDialog
          title="Mark this failure as expected?"
          subject={
            <p class="subject">
              <SafeText>{describeFailureKind(proposed)}</SafeText>
            </p>
          }
          yes="Mark as expected"
          isPossible={isAllowed}
          takesReason
          onYes={(reason) => send(() => withAuditReason(admin, reason ?? "").expectedFailures.add(proposed))}
          onEnd={() => location.replace(hrefTo(["incidents"]))}
        >
          <p>
            {isAllowed
              ? "Such failures then send an alert only if the handler's failure rate rises."
              : "Only an operator can mark a failure as expected."}
          </p>
        </ConfirmDialog>
      )}
    </>
  );
}
