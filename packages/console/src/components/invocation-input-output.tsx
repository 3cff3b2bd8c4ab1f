/** Shows an invocation's input and result outside its journal. */
import type { InvocationDetail } from "@holdfast/client";
import { errorText } from "@holdfast/ui";
import type { JSX } from "preact";

import { useSession } from "../session/session.ts";
import { useFetch } from "../session/use-fetch.ts";
import { JournalValueView } from "./journal-value.tsx";
import { StoredValueView } from "./stored-value.tsx";

export function InvocationInputOutputView({ detail }: { readonly detail: InvocationDetail }): JSX.Element {
  const { id, value, journal, journalEntries, journalKept } = detail;
  const input = journal[0]?.value;
  const index = journal.findLast(({ type }) => type === "Output")?.index ?? journalEntries - 1;
  return (
    <div class="invocation-values">
      {input !== undefined && (
        <div>
          <JournalValueView label="Input" value={input} entry={{ id, index: 0 }} />
        </div>
      )}
      {value !== undefined && (
        <div>
          {journalKept ? (
            <JournalValueView label="Result" value={value} entry={{ id, index }} />
          ) : (
            <StoredValueView label="Result" value={value} />
          )}
        </div>
      )}
    </div>
  );
}

/** Loads and shows the input, for a decision that is made away from the top of the invocation's page. */
export function InvocationInputView({ id }: { readonly id: string }): JSX.Element {
  const { admin } = useSession();
  const { value: page, error } = useFetch(() => admin.invocations.journal(id, { from: 0, limit: 1 }), [id]);
  const input = page?.items[0]?.value;
  if (input === undefined)
    return <p class="lead">{error !== undefined && `Could not load the input: ${errorText(error)}`}</p>;
  return (
    <div class="invocation-values">
      <div>
        <JournalValueView label="Input" value={input} entry={{ id, index: 0 }} />
      </div>
    </div>
  );
}
