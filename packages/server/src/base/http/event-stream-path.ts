import { splitTarget } from "./request-path.ts";

const STREAM_PATH = /^\/+restate\/(?:scope\/[^/?]+\/)?streams\//;

/** Returns true if the response may be server-sent events, which neither a plain connection nor a call link can carry. */
export function isEventStreamRequest(method: string | undefined, target = ""): boolean {
  return method === "GET" && STREAM_PATH.test(splitTarget(target).url);
}
