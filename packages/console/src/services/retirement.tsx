/** Retires and reinstates services, and lists the retired ones. */

import { hrefTo, SafeText, Section, useConfirmation } from "@holdfast/ui";
import type { JSX } from "preact";

import { TimestampLabel } from "../components/inline-labels.tsx";
import { ErrorAlert, useAsyncAction } from "../components/use-async-action.tsx";
import { useHasMinRole, useSession } from "../session/session.ts";
import { useFetch } from "../session/use-fetch.ts";

const EVERY_MS = 5_000;

type RetirementButtonProps = {
  readonly service: string;
  readonly isRetired: boolean;
  readonly onDone: () => void;
};

/** Shows the server's plan, and asks for confirmation. */
export function RetirementButton({ service, isRetired, onDone }: RetirementButtonProps): JSX.Element | null {
  const { admin } = useSession();
  const { isBusy, problem, perform } = useAsyncAction();
  const { ask, dialog } = useConfirmation();
  if (!useHasMinRole("operator")) return null;
  const action = isRetired ? "reinstate" : "retire";
  const verb = isRetired ? "Reinstate" : "Retire";
  const apply = async (): Promise<void> => {
    await admin.services[action](service);
    onDone();
  };
  const confirm = async (): Promise<void> => {
    const { notes } = await admin.services[action](service, { dryRun: true });
    const text = notes.map((note) => (note.endsWith(".") ? note : `${note}.`)).join(" ");
    ask({ title: `${verb} ${service}?`, text, yes: verb, onYes: () => void perform(apply) });
  };
  return (
    <>
      <button disabled={isBusy} onClick={() => void perform(confirm)}>
        {verb}…
      </button>
      <ErrorAlert text={problem} />
      {dialog}
    </>
  );
}

export function RetiredServiceList({ onChange }: { readonly onChange: () => void }): JSX.Element | null {
  const { admin } = useSession();
  const { value = [], at = 0, refetch } = useFetch(() => admin.services.retired(), [], EVERY_MS);
  if (value.length === 0) return null;
  const onDone = (): void => {
    refetch();
    onChange();
  };
  return (
    <Section title="Retired services" note={value.length}>
      <ul class="lines">
        {value.map(({ name, retiredAt }) => (
          <li key={name}>
            <b>
              <SafeText>{name}</SafeText>
            </b>
            <span class="more">
              Retired <TimestampLabel at={retiredAt} now={at} />
            </span>
            <div class="actions">
              <a class="button" href={hrefTo(["invocations"], { service: name })}>
                View invocations
              </a>
              <RetirementButton service={name} isRetired onDone={onDone} />
            </div>
          </li>
        ))}
      </ul>
    </Section>
  );
}
