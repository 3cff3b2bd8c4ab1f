/** The edge proxy's gRPC support: deadlines, statuses and message boundaries. */

import type { IncomingMessage } from "node:http";

import type { RelayFraming } from "./frame-aware-relay.ts";
import type { EdgeStatusPage } from "./render-status-page.ts";

export const GRPC_DEADLINE_EXCEEDED = 4;
const FAILED_PRECONDITION = 9;
const UNIMPLEMENTED = 12;
export const UNAVAILABLE = 14;
const UNKNOWN = 2;
const INTERNAL = 13;
const DATA_LOSS = 15;
const SERVER_ERRORS = new Set([
  UNKNOWN,
  GRPC_DEADLINE_EXCEEDED,
  UNIMPLEMENTED,
  INTERNAL,
  UNAVAILABLE,
  DATA_LOSS,
]);

/** The gRPC status for each edge page. All other pages map to UNAVAILABLE, which clients retry. */
const STATUSES: Partial<Record<EdgeStatusPage["code"], number>> = {
  unknown_host: UNIMPLEMENTED,
  index: UNIMPLEMENTED,
  https_required: FAILED_PRECONDITION,
  instance_timeout: GRPC_DEADLINE_EXCEEDED,
  upload_stalled: GRPC_DEADLINE_EXCEEDED,
};

/** Matches the gRPC content type, but not gRPC-Web, which is ordinary HTTP. */
const TYPE = /^application\/grpc($|[+;])/i;
const UNIT_MS: Readonly<Record<string, number>> = {
  H: 3_600_000,
  M: 60_000,
  S: 1_000,
  m: 1,
  u: 1e-3,
  n: 1e-6,
};
/** A gRPC timeout has at most eight digits. */
const TIMEOUT_MAX = 99_999_999;
/** The size of the prefix before each message: one flag byte and four length bytes. */
const PREFIX_BYTES = 5;

/** Returns the HTTP status with which a gRPC status is counted. A missing status counts as UNKNOWN. */
export function grpcToHttpStatus(status: unknown = UNKNOWN): number {
  const code = Number(status);
  if (code === 0) return 200;
  return SERVER_ERRORS.has(code) ? 500 : 400;
}

export function isGrpcType(type: string | undefined): boolean {
  return TYPE.test(type ?? "");
}

export function isGrpcCall({ httpVersionMajor, headers }: IncomingMessage): boolean {
  return httpVersionMajor === 2 && isGrpcType(headers["content-type"]);
}

/** Returns the client's timeout in milliseconds. Undefined if the grpc-timeout header is missing or malformed. */
export function parseGrpcTimeout({ headers }: IncomingMessage): number | undefined {
  const [, amount, unit = ""] = /^(\d{1,8})([HMSmun])$/.exec(String(headers["grpc-timeout"])) ?? [];
  return amount === undefined ? undefined : Number(amount) * (UNIT_MS[unit] ?? 0);
}

/** Formats a value for the grpc-timeout header. Rounds up, so that the instance never times out before the client. */
export function formatGrpcTimeout(ms: number): string {
  const unit = ["m", "S", "M"].find((each) => ms / (UNIT_MS[each] ?? 1) <= TIMEOUT_MAX) ?? "H";
  return `${Math.ceil(ms / (UNIT_MS[unit] ?? 1))}${unit}`;
}

export function grpcStatusTrailers(status: number, message: string): Record<string, string> {
  const escaped = message.toWellFormed().replaceAll(/[^\x20-\x24\x26-\x7E]+/g, encodeURIComponent);
  return { "grpc-status": String(status), "grpc-message": escaped };
}

/** Returns the headers of a response that has only a status. */
export function grpcStatusHeaders(status: number, message: string): Record<string, string> {
  return { "content-type": "application/grpc", ...grpcStatusTrailers(status, message) };
}

/** Converts an edge page to a gRPC status. */
export function statusPageToGrpcHeaders({ code, text, hint }: EdgeStatusPage): Record<string, string> {
  const own: Partial<Record<EdgeStatusPage["code"], string>> = {
    index:
      "The call does not specify an application. Set the authority to its host name, such as shop.localhost.",
    https_required: "This host name requires TLS.",
  };
  const message = own[code] ?? (hint === undefined ? text : `${text} ${hint}`);
  return {
    ...grpcStatusHeaders(STATUSES[code] ?? UNAVAILABLE, `Slipway: ${message}`),
    "x-slipway-error": code,
  };
}

/** Tracks the message boundaries in one direction of a call. */
export class GrpcMessageFraming implements RelayFraming {
  readonly #onEnd: () => void;
  /** The number of bytes read of the current prefix. */
  #prefix = 0;
  /** The number of bytes remaining in the current message, once its prefix is complete. */
  #left = 0;

  /** `onEnd` is called at the end of each message. */
  constructor(onEnd: () => void) {
    this.#onEnd = onEnd;
  }

  get isBetween(): boolean {
    return this.#prefix === 0;
  }

  read(data: Uint8Array, start: number): number {
    let at = start;
    for (; this.#prefix < PREFIX_BYTES; this.#prefix++, at++) {
      if (at === data.length) return at;
      if (this.#prefix > 0) this.#left = this.#left * 256 + (data[at] ?? 0);
    }
    const taken = Math.min(this.#left, data.length - at);
    this.#left -= taken;
    if (this.#left === 0) {
      this.#prefix = 0;
      this.#onEnd();
    }
    return at + taken;
  }
}
