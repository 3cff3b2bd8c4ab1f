import { until } from "./until.ts";

/**
 * Returns true if the server rejected a request because its shared log is slow, as on a busy disk. Such a request starts no
 * work. Only the message of the server's processor.ts distinguishes it from other rejections with the code `not-ready`.
 */
export function isSlowLogRejection(error: string): boolean {
  return error.includes("not accepting writes: it has not responded");
}

/** Repeats a request while the shared log is slow. Every other response is returned. */
export function fetchWhenWritable(url: string, request: RequestInit): Promise<Response> {
  const attempt = async (): Promise<Response | false> => {
    const response = await fetch(url, request);
    const isSlow = response.status === 503 && isSlowLogRejection(await response.clone().text());
    return !isSlow && response;
  };
  return until(attempt, `the shared log responds to ${url}`, { pauseMs: 100 });
}
