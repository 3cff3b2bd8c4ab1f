import type { InvocationDetail, JournalEntryInfo } from "@holdfast/client";
import { useEffect, useRef, useState } from "preact/hooks";

import { useSession } from "../session/session.ts";

type Entries = { readonly entries: readonly JournalEntryInfo[]; readonly error: unknown };

/**
 * Fetches entries until there are `requested` of them. Entries that had no result are refetched when the journal grows. All entries
 * are refetched when the invocation completes or `edits` changes, because the outcomes of steps may then differ.
 */
export function useJournalEntries(
  { id, journal, journalEntries, status }: InvocationDetail,
  requested: number,
  edits = 0,
): Entries {
  const isCompleted = status === "completed";
  const version = useRef("");
  const { admin } = useSession();
  const [further, setFurther] = useState<readonly JournalEntryInfo[]>([]);
  const [error, setError] = useState<unknown>();
  useEffect(() => {
    let isLeft = false;
    const readOn = async (): Promise<void> => {
      const isStale = version.current !== `${isCompleted} ${edits}`;
      const open = isStale ? 0 : further.findIndex(({ completed }) => completed === false);
      let known = open < 0 ? further : further.slice(0, open);
      const end = Math.min(journalEntries, Math.max(requested, journal.length + further.length));
      while (journal.length + known.length < end) {
        const { items } = await admin.invocations.journal(id, { from: journal.length + known.length });
        if (isLeft || items.length === 0) return;
        known = [...known, ...items];
        // Keep the previously fetched later entries on the page until they have been refetched.
        setFurther([...known, ...further.slice(known.length)]);
      }
      version.current = `${isCompleted} ${edits}`;
      setError(undefined);
    };
    readOn().catch(setError);
    return () => {
      isLeft = true;
    };
  }, [id, journalEntries, requested, isCompleted, edits]);
  return { entries: [...journal, ...further], error };
}
