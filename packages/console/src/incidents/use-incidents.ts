import type { IncidentReport } from "@holdfast/protocol";
import { createContext, type Context } from "preact";
import { useContext, useEffect, useRef } from "preact/hooks";

import { useSession } from "../session/session.ts";
import { useFetch, type FetchState } from "../session/use-fetch.ts";

const EVERY_MS = 2_000;

/**
 * Provides a callback that is called when the open incidents change. It refreshes the header, so that the header stays
 * consistent with the page.
 */
export const IncidentsChangeContext: Context<() => void> = createContext<() => void>(() => {});

/**
 * Returns the incident report. The server caches its last incident scan for a few seconds, so a response can miss the change
 * that triggered the request. If a response repeats the previous scan, this hook fetches again.
 */
export function useIncidents(): FetchState<IncidentReport> {
  const { admin } = useSession();
  const response = useFetch(() => admin.incidents(), [], EVERY_MS);
  const scannedAt = useRef<string | undefined>(undefined);
  useEffect(() => {
    const isRepeated = response.value !== undefined && response.value.at === scannedAt.current;
    scannedAt.current = response.value?.at;
    const timer = isRepeated ? setTimeout(response.refetch, EVERY_MS) : undefined;
    return () => clearTimeout(timer);
  }, [response.value]);
  const onChange = useContext(IncidentsChangeContext);
  const open = response.value?.open.map((one) => `${one.id} ${one.severity} ${one.acknowledged?.at}`).join();
  useEffect(() => {
    if (open !== undefined) onChange();
  }, [open]);
  return response;
}
