/** The actions that an operator can take on an invocation. Irreversible actions ask for confirmation. */
import type { InvocationAction, InvocationActionResponse, InvocationDetail } from "@holdfast/client";
import { CALL_ACTION_NAMES, callActionInfo, type ActionButtonSpec } from "@holdfast/protocol";
import { ConfirmDialog, errorText, TextInput } from "@holdfast/ui";
import type { JSX } from "preact";
import { useState } from "preact/hooks";

import { mayNeedRepair } from "../components/bulk-actions.ts";
import { DeploymentField } from "../components/deployment-field.tsx";
import { InvocationSubject } from "../components/dialog-subjects.tsx";
import { parseJsonInput, formatJson } from "../components/format-value.ts";
import { RepairButton } from "../remediation/remediation-buttons.tsx";
import { useAdminIdentity, useHasMinRole, useSession, withAuditReason } from "../session/session.ts";
import type { RestartDialogInput } from "./restart-dialog.tsx";

type ActionSpec = ActionButtonSpec & { readonly action: InvocationAction };

const OFFERS: readonly ActionSpec[] = CALL_ACTION_NAMES.flatMap((action) =>
  callActionInfo(action).offers.map((offer) => ({ ...offer, action })),
).toSorted((a, b) => sortRank(a) - sortRank(b));

/** Returns an action's sort position, from the most likely action to the last resort. */
function sortRank({ look, question }: ActionButtonSpec): number {
  if (look !== undefined) return look === "main" ? 0 : 4;
  return question === undefined ? 1 : question.inputs === undefined ? 3 : 2;
}

function resultText({ done }: ActionSpec, { outcome, reason }: InvocationActionResponse): string {
  if (outcome === "unchanged") return "No change was needed.";
  if (outcome === "requested") return "Requested. The action takes effect at the handler's next wait.";
  return reason === undefined ? done : `${done} (${reason})`;
}

/** Converts the inputs of a dialog to request fields. Empty inputs are omitted. */
function requestFields(
  { action }: ActionSpec,
  typed: Readonly<Record<string, string>>,
): Record<string, unknown> {
  const fields: Record<string, unknown> = {};
  for (const [name, text] of Object.entries(typed)) {
    const kind = callActionInfo(action).fields[name]?.kind;
    if (text !== "")
      fields[name] = kind === "value" || kind === "count" || kind === "flag" ? parseJsonField(text) : text;
  }
  return fields;
}

export function parseJsonField(text: string): unknown {
  try {
    JSON.parse(text);
  } catch {
    throw new Error(`${text} is not valid JSON. Strings need double quotes. Nothing was changed.`);
  }
  return parseJsonInput(text);
}

const FROM_FAILED: RestartDialogInput = { title: "Restart from the failed step?", fromCommand: "failed" };
const FROM_STOP: RestartDialogInput = {
  title: "Restart where the invocation stopped?",
  fromCommand: "failed",
};
const REREADING: RestartDialogInput = {
  title: "Restart with the current state?",
  fromCommand: "failed",
  choices: { rereadState: true },
};
const FROM_INPUT: RestartDialogInput = { title: "Restart from the beginning?", fromCommand: 0 };

type ActionsProps = {
  readonly detail: InvocationDetail;
  readonly onDone: () => void;
  readonly onRestart: (restart: RestartDialogInput) => void;
};

export function InvocationActions(props: ActionsProps): JSX.Element {
  const identity = useAdminIdentity();
  if (useHasMinRole("operator")) return <ActionButtons {...props} />;
  return <p class="lead">{identity !== undefined && `The ${identity.role} role has read-only access.`}</p>;
}

function ActionButtons({ detail, onDone, onRestart }: ActionsProps): JSX.Element {
  const { admin } = useSession();
  const [message, setMessage] = useState("");
  const [requested, setRequested] = useState<ActionSpec>();
  const [isBusy, setIsBusy] = useState(false);
  const [typed, setTyped] = useState<Readonly<Record<string, string>>>({});
  const isAdmin = useHasMinRole("admin");
  const offers = OFFERS.filter(
    ({ action, statuses, when }) =>
      statuses.includes(detail.status) &&
      when?.(detail) !== false &&
      (isAdmin || callActionInfo(action).role !== "admin"),
  );

  const perform = async (offer: ActionSpec, reason = ""): Promise<void> => {
    setIsBusy(true);
    try {
      const fields = requestFields(offer, typed);
      const response = await withAuditReason(admin, reason).invocations.act(detail.id, offer.action, fields);
      setMessage(resultText(offer, response));
    } catch (error) {
      setMessage(errorText(error));
    } finally {
      setIsBusy(false);
      onDone();
    }
  };
  return (
    <div class="actions">
      <Repair detail={detail} onDone={onDone} />
      {offers.map((offer) => (
        <button
          key={offer.name}
          class={offer.look}
          disabled={isBusy}
          onClick={() => (offer.question === undefined ? void perform(offer) : setRequested(offer))}
        >
          {offer.name}
        </button>
      ))}
      <Restarts detail={detail} onRestart={onRestart} />
      <span role="status">{message}</span>
      {requested?.question !== undefined && (
        <ConfirmDialog
          {...requested.question}
          subject={<InvocationSubject of={detail} />}
          isFinal
          takesReason
          onYes={(reason) => void perform(requested, reason)}
          onEnd={() => {
            setRequested(undefined);
            setTyped({});
          }}
        >
          <p>{requested.question.text}</p>
          <ActionInputs requested={requested} service={detail.service} typed={typed} onChange={setTyped} />
        </ConfirmDialog>
      )}
    </div>
  );
}

type InputsProps = {
  readonly requested: ActionSpec;
  readonly service: string;
  readonly typed: Readonly<Record<string, string>>;
  readonly onChange: (typed: Readonly<Record<string, string>>) => void;
};

function ActionInputs({ requested, service, typed, onChange }: InputsProps): JSX.Element {
  return (
    <>
      {Object.entries(requested.question?.inputs ?? {}).map(([name, label]) =>
        name === "deployment" ? (
          <DeploymentField
            key={name}
            action={requested.action}
            service={service}
            value={typed[name]}
            onChange={(deployment = "") => onChange({ ...typed, deployment })}
          />
        ) : (
          <label key={name} class="why-field">
            {label}
            <TextInput
              name={name}
              required={callActionInfo(requested.action).fields[name]?.isRequired === true}
              onInput={({ currentTarget }) => onChange({ ...typed, [name]: currentTarget.value })}
            />
          </label>
        ),
      )}
    </>
  );
}

function Repair({ detail, onDone }: Omit<ActionsProps, "onRestart">): JSX.Element | null {
  const { id, result, restartedAs, cancelRequested } = detail;
  if (!mayNeedRepair(detail)) return null;
  const isMain = result === "failure" && restartedAs === undefined && cancelRequested !== true;
  return (
    <RepairButton selection={{ ids: [id] }} isMain={isMain} onDone={onDone}>
      Repair…
    </RepairButton>
  );
}

function Restarts({
  detail: { status, result, journalKept, journal, endedBy, attempt, failure },
  onRestart,
}: Omit<ActionsProps, "onDone">): JSX.Element | null {
  if (status !== "completed" || !journalKept) return null;
  const json = journal[0]?.value?.json;
  const editing: RestartDialogInput = {
    title: "Restart with a different input?",
    fromCommand: result === "failure" ? "failed" : 0,
    input: formatJson(json),
  };
  return (
    <>
      {attempt === 0 && failure?.errorCode === "restart-unsafe" && (
        <button onClick={() => onRestart(REREADING)}>Reread state and restart…</button>
      )}
      {endedBy !== undefined && attempt > 0 && (
        <button onClick={() => onRestart(FROM_STOP)}>Restart where it stopped…</button>
      )}
      {result === "failure" && endedBy === undefined && (
        <button onClick={() => onRestart(FROM_FAILED)}>Restart from failed step…</button>
      )}
      <button onClick={() => onRestart(FROM_INPUT)}>Restart…</button>
      <button onClick={() => onRestart(editing)}>Edit input and restart…</button>
    </>
  );
}
