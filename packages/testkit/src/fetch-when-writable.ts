import { until } from "./until.ts";

/**
 * Repeats a request while the server rejects it because its shared log is slow, as on a busy disk. Such a request starts no
 * work. Every other response is returned, including other rejections with the code `not-ready`. Only the message of the server's
 * processor.ts distinguishes them.
 */
export function fetchWhenWritable(url: string, request: RequestInit): Promise<Response> {
  const attempt = async (): Promise<Response | false> => {
    const response = await fetch(url, request);
    const isSlow =
      response.status === 503 &&
      (await response.clone().text()).includes("not accepting writes: it has not responded");
    return !isSlow && response;
  };
  return until(attempt, `the shared log responds to ${url}`, { pauseMs: 100 });
}
