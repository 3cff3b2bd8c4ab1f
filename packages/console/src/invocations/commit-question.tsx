/** Shows a paused transaction next to each commit that a restore lost, and sends the operator's answer. */
import type { InvocationDetail, LostCommitInfo } from "@holdfast/client";
import {
  COMMIT_ANSWER_ALL_NEW,
  COMMIT_ANSWER_NEW,
  COMMIT_QUESTION_TEXT as TEXT,
  escapeLines,
  resolveCommitCommand,
} from "@holdfast/protocol";
import { ConfirmDialog, SafeText } from "@holdfast/ui";
import type { JSX } from "preact";
import { useState } from "preact/hooks";

import { InvocationSubject } from "../components/dialog-subjects.tsx";
import { TimestampLabel } from "../components/inline-labels.tsx";
import { ErrorAlert, useAsyncAction } from "../components/use-async-action.tsx";
import { useHasMinRole, useSession, withAuditReason } from "../session/session.ts";

type Answer = { readonly answer: string; readonly label: string; readonly text: string };

const NEW_WORK: readonly Answer[] = [
  { answer: COMMIT_ANSWER_NEW, label: "Commit as new work", text: TEXT.new },
  { answer: COMMIT_ANSWER_ALL_NEW, label: "Commit and stop asking", text: TEXT.allNew },
];

type PanelProps = { readonly detail: InvocationDetail; readonly now: number; readonly onDone: () => void };

export function CommitQuestionPanel({ detail, now, onDone }: PanelProps): JSX.Element | null {
  const { admin } = useSession();
  const mayAct = useHasMinRole("operator");
  const { isBusy, problem, perform } = useAsyncAction();
  // The attempt is fixed when the dialog opens, because another operator may answer in the meantime.
  const [chosen, setChosen] = useState<Answer & { readonly attempt: number }>();
  const { commitQuestion: question } = detail;
  if (question === undefined) return null;

  const send = async (answer: string, attempt: number, reason = ""): Promise<void> => {
    await withAuditReason(admin, reason).invocations.resolveCommit(detail.id, { answer, attempt });
    onDone();
  };
  const offer = (each: Answer): JSX.Element => (
    <div class="actions" key={each.answer}>
      {mayAct && (
        <button disabled={isBusy} onClick={() => setChosen({ ...each, attempt: detail.attempt })}>
          {each.label}…
        </button>
      )}
      <code>
        <SafeText>{resolveCommitCommand(detail, each.answer)}</SafeText>
      </code>
    </div>
  );
  return (
    <section class="card commit-question">
      <h2>Question about lost commits</h2>
      <p>{TEXT.question}</p>
      {question.lost.length === 0 && <Evidence title="Waiting transaction" of={question} />}
      {question.lost.map((commit) => (
        <div key={commit.id} class="lost-commit">
          <div class="invocation-values">
            <Evidence title="Waiting transaction" of={question} />
            <LostCommit commit={commit} now={now} />
          </div>
          {commit.isErased ? (
            <p>{TEXT.erased}</p>
          ) : (
            offer({ answer: commit.id, label: "Reuse this commit", text: TEXT.same })
          )}
        </div>
      ))}
      {(question.hasMore || question.lost.length === 0) && <p>{question.hasMore ? TEXT.more : TEXT.none}</p>}
      {NEW_WORK.map(offer)}
      <ErrorAlert text={problem} />
      {chosen !== undefined && (
        <ConfirmDialog
          title={`${chosen.label}?`}
          subject={<InvocationSubject of={detail} />}
          yes={chosen.label}
          isFinal
          takesReason
          onYes={(reason) => void perform(() => send(chosen.answer, chosen.attempt, reason))}
          onEnd={() => setChosen(undefined)}
        >
          <p>{chosen.text}</p>
        </ConfirmDialog>
      )}
    </section>
  );
}

type EvidenceProps = { readonly title: string; readonly of: Pick<LostCommitInfo, "step" | "evidence"> };

function Evidence({ title, of: { step, evidence = TEXT.hidden } }: EvidenceProps): JSX.Element {
  return (
    <div>
      <h3>
        {title}: <SafeText>{step}</SafeText>
      </h3>
      <pre tabIndex={0}>{escapeLines(evidence)}</pre>
    </div>
  );
}

function LostCommit({ commit, now }: { readonly commit: LostCommitInfo; readonly now: number }): JSX.Element {
  return (
    <div>
      <Evidence title="Lost commit" of={commit} />
      <p>
        Committed <TimestampLabel at={commit.committedAt} now={now} /> by{" "}
        <code>
          <SafeText>{commit.invocationId}</SafeText>
        </code>
        .{" "}
        {!commit.isErased && (
          <>
            Result:{" "}
            <code>
              <SafeText>{commit.result ?? TEXT.hidden}</SafeText>
            </code>
          </>
        )}
      </p>
    </div>
  );
}
