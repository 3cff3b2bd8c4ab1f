import { get } from "./http.ts";

/** Longest time for an answer of the operators' API. Generous: the machine is busy with more than this. */
export const ADMIN_MS_MAX = 60_000;

/** The status that the operators' API shows. "silent" when it does not answer. */
export async function healthOf(adminUrl: string): Promise<string> {
  try {
    const { text } = await get(`${adminUrl}/health`, AbortSignal.timeout(ADMIN_MS_MAX));
    return (JSON.parse(text) as { readonly status: string }).status;
  } catch {
    return "silent";
  }
}
