import { ApiError } from "./problem-details.ts";

/** The header with the pid of the intended Slipway process. It is optional, to allow handwritten requests. */
const PID_HEADER = "x-slipway-pid";
const STATUS_SOMEBODY_ELSE = 421;

/**
 * Rejects requests from cross-origin web pages. A page in the user's browser can reach this machine, but cannot hide its
 * origin.
 *
 * `port` is the loopback port. It is set only if the API is not exposed to other machines. In that case, the host name is
 * also checked, to prevent DNS rebinding.
 */
export function rejectCrossOrigin(headers: Headers, port: number | undefined): void {
  rejectUnknownHost(headers, port);
  const host = headers.get("host") ?? "";
  const origin = headers.get("origin");
  const isFromHere =
    (origin === null || originHost(origin) === host) &&
    ["same-origin", "none"].includes(headers.get("sec-fetch-site") ?? "none");
  if (!isFromHere) throw new ApiError(403, "foreign_page", "Cross-origin requests are not allowed.");
}

/** Rejects requests with an unexpected host name. Dashboard pages get only this check, because other sites may link to them. */
export function rejectUnknownHost(headers: Headers, port: number | undefined): void {
  if (port === undefined) return;
  const names = [`127.0.0.1:${port}`, `localhost:${port}`, `[::1]:${port}`];
  if (names.includes(headers.get("host") ?? "")) return;
  throw new ApiError(
    403,
    "foreign_name",
    `This server accepts only local host names. Use http://127.0.0.1:${port}`,
  );
}

export function rejectOtherProcess(headers: Headers): void {
  const pid = headers.get(PID_HEADER);
  if (pid === null || pid === String(process.pid)) return;
  throw new ApiError(
    STATUS_SOMEBODY_ELSE,
    "other_process",
    `The request is for Slipway process ${pid}, but this is process ${process.pid}.`,
  );
}

function originHost(origin: string): string | undefined {
  return URL.canParse(origin) ? new URL(origin).host : undefined;
}
