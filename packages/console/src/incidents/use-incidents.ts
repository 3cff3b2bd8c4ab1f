/** Fetches the server's incidents and keeps them up to date. */
import type { IncidentReport } from "@holdfast/protocol";
import { createContext, type Context } from "preact";
import { useContext, useEffect, useRef } from "preact/hooks";

import { useSession } from "../frame/session.ts";
import { useAnswer, type Answer } from "../frame/use-answer.ts";

const EVERY_MS = 2_000;

/**
 * Provides a callback that is called when the open incidents change. It refreshes the header, so that the header stays
 * consistent with the page.
 */
export const OnIncidentsChange: Context<() => void> = createContext<() => void>(() => {});

/**
 * Returns the incident report. The server caches its last incident scan for a few seconds, so a response can miss the change
 * that triggered the request. If a response repeats the previous scan, this hook fetches again.
 */
export function useIncidents(): Answer<IncidentReport> {
  const { admin } = useSession();
  const answer = useAnswer(() => admin.incidents(), [], EVERY_MS);
  const lookedAt = useRef<string | undefined>(undefined);
  useEffect(() => {
    const isRepeated = answer.value !== undefined && answer.value.at === lookedAt.current;
    lookedAt.current = answer.value?.at;
    const timer = isRepeated ? setTimeout(answer.askAgain, EVERY_MS) : undefined;
    return () => clearTimeout(timer);
  }, [answer.value]);
  const onChange = useContext(OnIncidentsChange);
  const open = answer.value?.open.map((one) => `${one.id} ${one.severity} ${one.acknowledged?.at}`).join();
  useEffect(() => {
    if (open !== undefined) onChange();
  }, [open]);
  return answer;
}
