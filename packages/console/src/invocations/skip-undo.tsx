/** Skips the undo step that an invocation is stuck in, so that its remaining undos run. */
import type { AdminClient, InvocationDetail } from "@holdfast/client";
import { ConfirmDialog, errorText, SafeText } from "@holdfast/ui";
import type { JSX } from "preact";
import { useState } from "preact/hooks";

import { InvocationSubject } from "../components/dialog-subjects.tsx";
import { ErrorAlert, useAsyncAction } from "../components/use-async-action.tsx";
import { useHasMinRole, useSession, withAuditReason } from "../session/session.ts";

type PendingUndo = NonNullable<InvocationDetail["pendingUndo"]>;
type SkipUndoProps = { readonly detail: InvocationDetail; readonly onDone: () => void };

export function SkipUndoPanel({ detail, onDone }: SkipUndoProps): JSX.Element {
  const { admin } = useSession();
  const mayAct = useHasMinRole("operator");
  const { isBusy, problem, perform } = useAsyncAction();
  // The dialog keeps the undo that the operator saw, even if the invocation continues to another one.
  const [requested, setRequested] = useState<PendingUndo>();
  const { id, status, pendingUndo } = detail;
  const isStuck =
    pendingUndo !== undefined &&
    (pendingUndo.failures > 0 || status === "backing-off" || status === "paused");
  const skip = (undo: PendingUndo, reason = ""): void =>
    void perform(() => skipUndo(withAuditReason(admin, reason), id, undo)).then(onDone);
  return (
    <>
      {isStuck && (
        <section class="notice retry">
          <h2>An undo has not finished</h2>
          <p>
            The undos of earlier work wait for the step “<SafeText>{pendingUndo.name}</SafeText>”. Fix its
            cause, or skip it.
          </p>
          {mayAct && (
            <button disabled={isBusy} onClick={() => setRequested(pendingUndo)}>
              Skip this undo…
            </button>
          )}
        </section>
      )}
      {problem !== undefined && <ErrorAlert text={problem} />}
      {requested !== undefined && (
        <ConfirmDialog
          title={`Skip the step “${requested.name}”?`}
          subject={<InvocationSubject of={detail} />}
          yes="Skip undo"
          isFinal
          takesReason
          onYes={(reason) => skip(requested, reason)}
          onEnd={() => setRequested(undefined)}
        >
          <p>
            <b>The effect of the original step stays,</b> unless a failed attempt of this undo has reversed
            it. Check the external system, and reverse the step manually.
          </p>
          <p>
            The invocation resumes and runs its remaining undos. This undo is recorded as failed, which opens
            an incident. A restart does not repeat the original step without asking.
          </p>
        </ConfirmDialog>
      )}
    </>
  );
}

/** Only a paused invocation accepts a step's result. The request names the command, so it never affects another step. */
async function skipUndo({ invocations }: AdminClient, id: string, undo: PendingUndo): Promise<void> {
  // A pause interrupts the running step, so first check that the undo is still pending.
  const { status, pendingUndo } = await invocations.get(id);
  if (pendingUndo?.commandIndex !== undo.commandIndex)
    throw new Error("This undo has finished in the meantime. Nothing was changed.");
  // A pause whose response is lost may have taken effect.
  let mayHavePaused = status !== "paused";
  try {
    if (mayHavePaused) mayHavePaused = (await invocations.act(id, "pause")).outcome !== "unchanged";
    await invocations.act(id, "complete-step", { skipUndo: undo.commandIndex });
  } catch (error) {
    let recovery = "";
    try {
      if (mayHavePaused && (await invocations.get(id)).status === "paused")
        await invocations.act(id, "resume");
    } catch {
      recovery = "The invocation may still be paused. If it is, select Resume. ";
    }
    throw new Error(`${recovery}The request to skip the undo failed: ${errorText(error)}`, { cause: error });
  }
}
