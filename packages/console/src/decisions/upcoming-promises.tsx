/**
 * Lists the promises that a workflow is not yet waiting for. If one is settled in advance, the workflow continues
 * immediately when it reaches that promise.
 */
import type { InvocationDetail } from "@holdfast/client";
import { errorText, SafeText } from "@holdfast/ui";
import type { JSX } from "preact";
import { useState } from "preact/hooks";

import { InvocationInputView } from "../components/invocation-input-output.tsx";
import { useHasMinRole, useSession } from "../session/session.ts";
import { useFetch } from "../session/use-fetch.ts";
import { SettlePromiseForm } from "./settle-promise-form.tsx";

type UpcomingProps = { readonly detail: InvocationDetail; readonly onDone: () => void };

export function UpcomingPromisesPanel({ detail, onDone }: UpcomingProps): JSX.Element | null {
  const [isOpen, setIsOpen] = useState(false);
  if (!useHasMinRole("operator")) return null;
  return (
    <details class="ahead" onToggle={({ currentTarget: { open } }) => setIsOpen(open)}>
      <summary>Resolve or reject a promise in advance</summary>
      {isOpen && <UpcomingList detail={detail} onDone={onDone} />}
    </details>
  );
}

function UpcomingList({ detail, onDone }: UpcomingProps): JSX.Element {
  const { admin } = useSession();
  const { service, key = "", scope, decisions = [] } = detail;
  const { value, error, refetch } = useFetch(async () => {
    const [promises, { handlers }] = await Promise.all([
      admin.promises(service, key, scope === undefined ? {} : { scope }),
      admin.services.get(service),
    ]);
    return { promises, schemas: handlers.find(({ kind }) => kind === "run")?.promises ?? {} };
  }, [service, key, scope]);
  const [chosen, setChosen] = useState<string>();
  const [message, setMessage] = useState("");
  if (value === undefined) return <p class="lead">{error !== undefined && errorText(error)}</p>;
  const waited = new Set(decisions.map(({ promise }) => promise));
  const open = value.promises.filter(({ name, status }) => status === "pending" && !waited.has(name));
  return (
    <>
      <p role="status">{message}</p>
      {open.length === 0 && <p class="lead">There are no other pending promises.</p>}
      <div class="actions">
        {open.map(({ name }) => (
          <button key={name} aria-pressed={name === chosen} onClick={() => setChosen(name)}>
            <SafeText>{name}</SafeText>
          </button>
        ))}
      </div>
      {chosen !== undefined && <InvocationInputView id={detail.id} />}
      {chosen !== undefined && (
        <SettlePromiseForm
          key={chosen}
          decision={{ promise: chosen, schema: value.schemas[chosen] }}
          workflow={detail}
          onDone={(text) => {
            setMessage(text);
            setChosen(undefined);
            refetch();
            onDone();
          }}
        />
      )}
    </>
  );
}
