import { get } from "./http.ts";

/** The timeout for admin API requests. It is generous because the machine is under load. */
export const ADMIN_MS_MAX = 60_000;

/** Returns the health status from the admin API, or "silent" if the API does not respond. */
export async function healthOf(adminUrl: string): Promise<string> {
  try {
    const { text } = await get(`${adminUrl}/health`, AbortSignal.timeout(ADMIN_MS_MAX));
    return (JSON.parse(text) as { readonly status: string }).status;
  } catch {
    return "silent";
  }
}
