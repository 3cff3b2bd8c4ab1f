import type { RunningContender } from "../contenders/contender.ts";

/** Sends a single request that is not part of a measured load. Throws on an error response. */
export async function post(
  { ingress }: Pick<RunningContender, "ingress">,
  path: string,
  body?: string,
): Promise<string> {
  const response = await fetch(`http://${ingress.host}:${ingress.port}${path}`, {
    method: "POST",
    ...(body === undefined ? {} : { body, headers: { "content-type": "application/json" } }),
  });
  const text = await response.text();
  if (!response.ok) throw new Error(`${path} returned ${response.status}: ${text}`);
  return text;
}
