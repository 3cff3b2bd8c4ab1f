import type { ScheduleInfo } from "@holdfast/client";
import { countNoun, scheduleOutcomeText } from "@holdfast/protocol";
import { formValue, Form, navigate, ConfirmDialog, formatCount, useConfirmation } from "@holdfast/ui";
import type { JSX } from "preact";
import { useState } from "preact/hooks";

import { ErrorAlert, useAsyncAction } from "../components/use-async-action.tsx";
import { useSession, withAuditReason } from "../session/session.ts";

type ActionsProps = { readonly info: ScheduleInfo; readonly onDone: () => void };

export function ScheduleActions({ info: { name, status, declared }, onDone }: ActionsProps): JSX.Element {
  const { admin } = useSession();
  const { isBusy, problem, perform } = useAsyncAction();
  const [open, setOpen] = useState<"run" | "pause" | "backfill" | "delete">();
  const [message, setMessage] = useState("");
  const act = (work: () => Promise<string>): void =>
    void perform(async () => {
      setMessage(await work());
      onDone();
    });
  const close = (): void => setOpen(undefined);
  const run = async (): Promise<string> => {
    const time = await admin.schedules.run(name);
    return time.outcome === "ran" ? "Run started." : `Not started: ${scheduleOutcomeText(time)}.`;
  };
  const resume = (): Promise<string> => admin.schedules.resume(name).then(() => "");
  const pause = (reason = ""): void =>
    act(() =>
      withAuditReason(admin, reason)
        .schedules.pause(name)
        .then(() => ""),
    );
  const remove = (reason = ""): void =>
    void perform(() =>
      withAuditReason(admin, reason)
        .schedules.delete(name)
        .then(() => navigate(["schedules"])),
    );
  return (
    <>
      <div class="actions">
        <button disabled={isBusy} onClick={() => setOpen("run")}>
          Run now…
        </button>
        {status === "active" && <button onClick={() => setOpen("pause")}>Pause…</button>}
        {status === "paused" && (
          <button disabled={isBusy} onClick={() => act(resume)}>
            Resume
          </button>
        )}
        <button onClick={() => setOpen("backfill")}>Backfill…</button>
        {(!declared || status === "ended") && (
          <button class="final" onClick={() => setOpen("delete")}>
            Delete…
          </button>
        )}
        <span role="status">{message}</span>
      </div>
      <ErrorAlert text={problem} />
      {open === "run" && (
        <ConfirmDialog
          title={`Run the schedule ${name} now?`}
          yes="Run now"
          isFinal
          onYes={() => act(run)}
          onEnd={close}
        >
          <p>This starts an additional run. The regular occurrences are not affected.</p>
        </ConfirmDialog>
      )}
      {open === "backfill" && <BackfillForm name={name} onCancel={close} />}
      {open === "pause" && <Confirmation name={name} verb="Pause" onYes={pause} onEnd={close} />}
      {open === "delete" && <Confirmation name={name} verb="Delete" onYes={remove} onEnd={close} />}
    </>
  );
}

type ConfirmationProps = {
  readonly name: string;
  readonly verb: "Pause" | "Delete";
  readonly onYes: (reason: string | undefined) => void;
  readonly onEnd: () => void;
};

function Confirmation({ name, verb, ...answers }: ConfirmationProps): JSX.Element {
  const isFinal = verb === "Delete";
  return (
    <ConfirmDialog
      title={`${verb} the schedule ${name}?`}
      yes={`${verb} schedule`}
      isFinal={isFinal}
      takesReason
      {...answers}
    >
      <p>
        {isFinal ? "Its history is deleted too." : "Occurrences are skipped until the schedule is resumed."}{" "}
        Runs that have already started continue.
      </p>
    </ConfirmDialog>
  );
}

type Backfill = { readonly times: readonly unknown[]; readonly leftOut: number };

function backfillText({ times, leftOut }: Backfill, verb: string): string {
  return `${countNoun(times.length, "occurrence")} ${verb}; ${formatCount(leftOut)} skipped (already run or waiting).`;
}

type BackfillFormProps = { readonly name: string; readonly onCancel: () => void };

function BackfillForm({ name, onCancel }: BackfillFormProps): JSX.Element {
  const { admin } = useSession();
  const { isBusy, problem, perform, submitting } = useAsyncAction();
  const { ask, dialog } = useConfirmation();
  const [message, setMessage] = useState("");
  const submit = submitting(async (event) => {
    const [from, to] = [new Date(formValue(event, "from")), new Date(formValue(event, "to") || Date.now())];
    setMessage("");
    const options = {
      from,
      to,
      again: formValue(event, "again") !== "",
      includeUnknown: formValue(event, "includeUnknown") !== "",
    };
    const plan = await admin.schedules.backfill(name, { ...options, dryRun: true });
    const text = backfillText(plan, "would run");
    const run = async (): Promise<void> =>
      setMessage(backfillText(await admin.schedules.backfill(name, options), "submitted"));
    if (plan.times.length === 0) setMessage(text);
    else
      ask({
        title: `Backfill the schedule ${name}?`,
        text,
        yes: "Run sequentially",
        onYes: () => void perform(run),
      });
  });
  return (
    <>
      <Form class="panel" aria-label="Backfill" onSubmit={submit}>
        <div class="schedule-fields">
          <label>
            From <span>inclusive</span>
            <input type="datetime-local" name="from" required />
          </label>
          <label>
            Until <span>inclusive; defaults to now</span>
            <input type="datetime-local" name="to" />
          </label>
          <label class="check">
            <input type="checkbox" name="again" value="yes" /> Include occurrences that already ran
          </label>
          <label class="check">
            <input type="checkbox" name="includeUnknown" value="yes" /> Include unknown occurrences, which may
            already have run
          </label>
        </div>
        <div class="actions">
          <button class="main" disabled={isBusy}>
            Preview…
          </button>
          <button type="button" onClick={onCancel}>
            Close
          </button>
          <span role="status">{message}</span>
        </div>
        <ErrorAlert text={problem} />
      </Form>
      {dialog}
    </>
  );
}
