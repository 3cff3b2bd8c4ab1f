/** The actions that an operator can take on a schedule. */
import type { ScheduleInfo } from "@holdfast/client";
import { counted, scheduleOutcomeText } from "@holdfast/protocol";
import { fieldOf, goTo, Question, shownCount } from "@holdfast/ui";
import type { JSX } from "preact";
import { useState } from "preact/hooks";

import { useSession, withReason } from "../frame/session.ts";
import { Problem, useWork } from "../parts/use-work.tsx";

type ActionsProps = { readonly info: ScheduleInfo; readonly onDone: () => void };

export function ScheduleActions({ info: { name, status, declared }, onDone }: ActionsProps): JSX.Element {
  const { admin } = useSession();
  const { isBusy, problem, perform } = useWork();
  const [open, setOpen] = useState<"pause" | "backfill" | "delete">();
  const [said, setSaid] = useState("");
  const act = (work: () => Promise<string>): void =>
    void perform(async () => {
      setSaid(await work());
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
      withReason(admin, reason)
        .schedules.pause(name)
        .then(() => ""),
    );
  const remove = (reason = ""): void =>
    void perform(() =>
      withReason(admin, reason)
        .schedules.delete(name)
        .then(() => goTo(["schedules"])),
    );
  return (
    <>
      <div class="actions">
        <button disabled={isBusy} onClick={() => act(run)}>
          Run now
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
        <span role="status">{said}</span>
      </div>
      <Problem text={problem} />
      {open === "backfill" && <BackfillForm name={name} onLeave={close} />}
      {open === "pause" && <Confirmation verb="Pause" onYes={pause} onEnd={close} />}
      {open === "delete" && <Confirmation verb="Delete" onYes={remove} onEnd={close} />}
    </>
  );
}

type ConfirmationProps = {
  readonly verb: "Pause" | "Delete";
  readonly onYes: (reason: string | undefined) => void;
  readonly onEnd: () => void;
};

function Confirmation({ verb, ...answers }: ConfirmationProps): JSX.Element {
  const isFinal = verb === "Delete";
  return (
    <Question
      title={`${verb} this schedule?`}
      yes={`${verb} schedule`}
      no="Cancel"
      isFinal={isFinal}
      takesReason
      {...answers}
    >
      <p>
        {isFinal ? "Its history is deleted too." : "Occurrences are skipped until the schedule is resumed."}{" "}
        Runs that have already started continue.
      </p>
    </Question>
  );
}

function BackfillForm({
  name,
  onLeave,
}: {
  readonly name: string;
  readonly onLeave: () => void;
}): JSX.Element {
  const { admin } = useSession();
  const { isBusy, problem, submitting } = useWork();
  const [said, setSaid] = useState("");
  const submit = submitting(async (event) => {
    const dryRun = event.submitter?.getAttribute("value") === "count";
    const [from, to] = [new Date(fieldOf(event, "from")), new Date(fieldOf(event, "to") || Date.now())];
    setSaid("");
    const { times, leftOut } = await admin.schedules.backfill(name, {
      from,
      to,
      again: fieldOf(event, "again") !== "",
      includeUnknown: fieldOf(event, "includeUnknown") !== "",
      dryRun,
    });
    const count = counted(times.length, "occurrence");
    setSaid(
      `${count} ${dryRun ? "would run" : "submitted"}; ${shownCount(leftOut)} skipped (already run or waiting).`,
    );
  });
  return (
    <form class="panel" aria-label="Backfill" onSubmit={submit}>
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
        <button value="count" disabled={isBusy}>
          Preview
        </button>
        <button class="main" disabled={isBusy}>
          Run sequentially
        </button>
        <button type="button" onClick={onLeave}>
          Close
        </button>
        <span role="status">{said}</span>
      </div>
      <Problem text={problem} />
    </form>
  );
}
