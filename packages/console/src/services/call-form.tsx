import {
  parseDuration,
  escapeLine,
  type Duration,
  type HandlerInfo,
  type ServiceInfo,
} from "@holdfast/protocol";
import { errorText, formValue, Form, hrefTo, StatusIcon, TextInput, useConfirmation } from "@holdfast/ui";
import type { JSX } from "preact";
import { useId, useState } from "preact/hooks";

import { FailurePanel } from "../components/failure-details-view.tsx";
import { invocationBadge, waitOrFailureText } from "../components/invocation-badges.ts";
import { StoredValueView } from "../components/stored-value.tsx";
import { ErrorAlert, useAsyncAction } from "../components/use-async-action.tsx";
import { requireSafeNumbers, useSchemaForm } from "../forms/use-schema-form.tsx";
import { useHasMinRole, useSession } from "../session/session.ts";
import { useFetch } from "../session/use-fetch.ts";

const EVERY_MS = 1_000;
const REPEAT = {
  text: "You have just sent this call. The handler will run a second time.",
  yes: "Call again",
};

type Sent = { readonly id: string; readonly isKnown: boolean; readonly fields: string };
type CallFormProps = { readonly service: ServiceInfo; readonly handler: HandlerInfo };

export function CallHandlerForm({ service, handler }: CallFormProps): JSX.Element {
  const { admin } = useSession();
  const input = useSchemaForm(handler.inputSchema, "Input");
  const { isBusy, problem, setProblem, perform } = useAsyncAction();
  const [sent, setSent] = useState<Sent>();
  const { ask, dialog } = useConfirmation();
  const isKeyed = service.kind !== "service";
  const mayCall = useHasMinRole("operator");

  const submit = (event: SubmitEvent): void => {
    const [key, delay, idempotencyKey] = ["key", "delay", "idempotencyKey"].map((name) =>
      formValue(event, name),
    );
    setProblem(undefined);
    if (delay && parseDuration(delay) === undefined) {
      setProblem(`"${delay}" is not a valid duration. Enter a value such as 10m, 2h or 3d.`);
      return;
    }
    const provided = input.read();
    if (provided === undefined) return;
    const fields = JSON.stringify([key, delay, idempotencyKey, provided.text]);
    const send = async (): Promise<void> => {
      try {
        await requireSafeNumbers(admin, service.name, provided.text, handler.name);
        const { invocationId, status } = await admin.services.send(service.name, handler.name, {
          ...(isKeyed ? { key: key ?? "" } : {}),
          ...(provided.value === undefined ? {} : { input: provided.value }),
          ...(delay ? { delay: delay as Duration } : {}),
          ...(idempotencyKey ? { idempotencyKey } : {}),
        });
        setSent({ id: invocationId, isKnown: status === "PreviouslyAccepted", fields });
      } catch (error) {
        if (!input.showErrors(error)) throw error;
      }
    };
    const isDuplicate = fields === sent?.fields && !idempotencyKey && handler.kind !== "run";
    const title = `Send the same call to ${[service.name, key, handler.name].filter(Boolean).join("/")} again?`;
    if (isDuplicate) ask({ ...REPEAT, title, onYes: () => void perform(send) });
    else void perform(send);
  };
  if (!mayCall) return <p class="lead">You need the operator role to call this handler.</p>;
  return (
    <>
      <Form class="call" aria-label={`Call ${escapeLine(handler.name)}`} onSubmit={submit}>
        {isKeyed && <Text name="key" label="Key" isRequired />}
        {input.fields}
        <Text name="delay" label="Delay" hint="optional, such as 10m, 2h or 3d" />
        {handler.kind !== "run" && (
          <Text name="idempotencyKey" label="Idempotency key" hint="optional, prevents duplicate calls" />
        )}
        <div class="actions">
          <button class="main" disabled={isBusy}>
            Call
          </button>
        </div>
        <ErrorAlert text={problem} />
      </Form>
      {dialog}
      {sent !== undefined && <Outcome key={sent.id} sent={sent} />}
    </>
  );
}

type TextProps = {
  readonly name: string;
  readonly label: string;
  readonly hint?: string;
  readonly isRequired?: boolean;
};

function Text({ name, label, hint, isRequired = false }: TextProps): JSX.Element {
  const id = useId();
  return (
    <div class="field">
      <label for={id}>
        {label} {hint !== undefined && <span>{hint}</span>}
      </label>
      <TextInput id={id} name={name} required={isRequired} />
    </div>
  );
}

/** Shows the invocation's progress until it completes, and then its outcome. */
function Outcome({ sent: { id, isKnown } }: { readonly sent: Sent }): JSX.Element {
  const { admin } = useSession();
  const [isOver, setIsOver] = useState(false);
  const { value, error } = useFetch(
    async () => {
      const detail = await admin.invocations.get(id);
      setIsOver(detail.status === "completed");
      return detail;
    },
    [id],
    isOver ? undefined : EVERY_MS,
  );
  const output = value?.value;
  const isDone = value?.status === "completed";
  return (
    <div role="status" class="outcome">
      <p>
        {value !== undefined && <StatusIcon {...invocationBadge(value)} />}{" "}
        {isKnown && "A call with the same key was already accepted. "}
        {value === undefined
          ? error !== undefined && errorText(error)
          : isDone
            ? `${invocationBadge(value).word}.`
            : waitOrFailureText(value) || "Running."}{" "}
        <a href={hrefTo(["invocations", id])}>View invocation</a>
      </p>
      {value?.failure !== undefined && value.endedBy === undefined && (
        <FailurePanel failure={value.failure} />
      )}
      {isDone && output !== undefined && <StoredValueView label="Result" value={output} />}
    </div>
  );
}
