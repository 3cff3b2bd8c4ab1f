/**
 * Runs an ended invocation again: from its failed step, from its input, from a step, or with another result for a step. Before
 * something that has succeeded is repeated, this says so and asks.
 */
import type { InvocationActionResponse, InvocationDetail, RestartPlan, RestartStep } from "@holdfast/client";
import type { InvocationActionRequest } from "@holdfast/protocol";
import { shownLine } from "@holdfast/protocol";
import type { JSX } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";

import { goTo } from "../frame/place.ts";
import { errorText, useSession } from "../frame/session.ts";
import { fieldOf } from "../parts/form-field.ts";
import { shownCount } from "../parts/names.tsx";
import { REASON_FIELD, ReasonField, withReason } from "../parts/reason-field.tsx";
import { Problem } from "../parts/use-work.tsx";

export type Restart = {
  /** The question. */
  readonly title: string;
  readonly fromCommand: number | "failed";
  /** The result of that command as JSON, for an operator to change. */
  readonly result?: string;
  /** Asks only if something that has succeeded would be repeated. */
  readonly isDirect?: boolean;
};

type RestartOptions = Pick<InvocationActionRequest, "fromCommand" | "result">;

type RunAgainProps = {
  readonly detail: InvocationDetail;
  readonly asked: Restart;
  readonly onClose: () => void;
};

export function RunAgain({ detail: { id }, asked, onClose }: RunAgainProps): JSX.Element {
  const { admin } = useSession();
  const dialog = useRef<HTMLDialogElement>(null);
  const [plan, setPlan] = useState<InvocationActionResponse>();
  const [problem, setProblem] = useState<string>();
  const { title, fromCommand, result, isDirect = false } = asked;

  const restart = async (options: RestartOptions, reason = ""): Promise<void> => {
    try {
      const { newInvocationId = id } = await withReason(admin, reason).invocations.restart(id, options);
      onClose();
      goTo(["invocations", newInvocationId]);
    } catch (error) {
      setProblem(errorText(error));
      dialog.current?.showModal();
    }
  };
  useEffect(() => {
    if (!isDirect) dialog.current?.showModal();
    admin.invocations.restart(id, { fromCommand, dryRun: true }).then(
      (response) => {
        const isRepeated = response.plan?.again.some(({ succeeded }) => succeeded) ?? true;
        setPlan(response);
        if (!isDirect) return;
        if (isRepeated) dialog.current?.showModal();
        else void restart({ fromCommand });
      },
      (error: unknown) => {
        setProblem(errorText(error));
        dialog.current?.showModal();
      },
    );
  }, []);

  const submit = (event: SubmitEvent): void => {
    event.preventDefault();
    const reason = fieldOf(event, REASON_FIELD);
    if (result === undefined || typeof fromCommand !== "number") {
      void restart({ fromCommand }, reason);
      return;
    }
    try {
      const value = JSON.parse(fieldOf(event, "result")) as unknown;
      void restart({ result: { command: fromCommand, value } }, reason);
    } catch {
      setProblem('This is no JSON. A text needs quotation marks: "yes".');
    }
  };

  return (
    <dialog ref={dialog} aria-labelledby="run-again" onClose={onClose}>
      <form class="run-again" onSubmit={submit}>
        <h2 id="run-again">{title}</h2>
        <p>A new invocation does this on the newest deployment. This one stays as it is.</p>
        {plan?.reason !== undefined && <p>{sentenceFrom(shownLine(plan.reason))}</p>}
        {result !== undefined && <EditedResult before={result} />}
        <Plan plan={plan?.plan} />
        <ReasonField />
        <Problem text={problem} />
        <div class="actions">
          <button class="main">Run it again</button>
          <button type="button" onClick={() => dialog.current?.close()}>
            Leave it
          </button>
        </div>
      </form>
    </dialog>
  );
}

function sentenceFrom(reason: string): string {
  return `${reason.charAt(0).toUpperCase()}${reason.slice(1)}.`;
}

function EditedResult({ before }: { readonly before: string }): JSX.Element {
  return (
    <label>
      Result <span>as JSON</span>
      <textarea name="result" rows={6} spellcheck={false} defaultValue={before} />
    </label>
  );
}

function Plan({ plan }: { readonly plan: RestartPlan | undefined }): JSX.Element | null {
  if (plan === undefined) return null;
  return (
    <>
      <Steps title="Kept" steps={plan.kept} count={plan.keptCount} />
      <Steps title="Done again" steps={plan.again} count={plan.againCount} />
    </>
  );
}

const SHOWN_MAX = 8;

type StepsProps = { readonly title: string; readonly steps: readonly RestartStep[]; readonly count: number };

function Steps({ title, steps, count }: StepsProps): JSX.Element | null {
  if (count === 0) return null;
  const shown = steps.slice(0, SHOWN_MAX);
  return (
    <>
      <h3>
        {title} <span>{shownCount(count)}</span>
      </h3>
      <ul>
        {shown.map(({ commandIndex, type, name, detail, succeeded }) => (
          <li key={commandIndex}>
            {!succeeded && <span>not done: </span>}
            <bdi>{shownLine(name ?? detail ?? type)}</bdi>
          </li>
        ))}
        {count > shown.length && <li>and {shownCount(count - shown.length)} more</li>}
      </ul>
    </>
  );
}
