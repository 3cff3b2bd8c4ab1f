/** What the edge knows of gRPC: its deadlines, its statuses, and where its messages end. */

import type { IncomingMessage } from "node:http";

import type { EdgePage } from "./edge-page.ts";
import type { Units } from "./relay.ts";

export const DEADLINE_EXCEEDED = 4;
const FAILED_PRECONDITION = 9;
const UNIMPLEMENTED = 12;
export const UNAVAILABLE = 14;

/** Clients try again after UNAVAILABLE, which all other pages become. */
const STATUSES: Partial<Record<EdgePage["code"], number>> = {
  unknown_host: UNIMPLEMENTED,
  index: UNIMPLEMENTED,
  https_required: FAILED_PRECONDITION,
  instance_timeout: DEADLINE_EXCEEDED,
  upload_stalled: DEADLINE_EXCEEDED,
};

/** Not gRPC-Web, which is ordinary HTTP. */
const TYPE = /^application\/grpc($|[+;])/i;
const UNIT_MS: Readonly<Record<string, number>> = {
  H: 3_600_000,
  M: 60_000,
  S: 1_000,
  m: 1,
  u: 1e-3,
  n: 1e-6,
};
/** A time-out has eight digits at most. */
const TIMEOUT_MAX = 99_999_999;
/** Before each message: one byte of flags, four of length. */
const PREFIX_BYTES = 5;

export function isGrpcType(type: string | undefined): boolean {
  return TYPE.test(type ?? "");
}

export function isGrpcCall({ httpVersionMajor, headers }: IncomingMessage): boolean {
  return httpVersionMajor === 2 && isGrpcType(headers["content-type"]);
}

/** How long the client waits, ms. Undefined if it does not say, or not in gRPC's way. */
export function timeoutOf({ headers }: IncomingMessage): number | undefined {
  const [, amount, unit = ""] = /^(\d{1,8})([HMSmun])$/.exec(String(headers["grpc-timeout"])) ?? [];
  return amount === undefined ? undefined : Number(amount) * (UNIT_MS[unit] ?? 0);
}

/** For the header grpc-timeout. It is rounded up: no instance gives up before the client. */
export function timeoutText(ms: number): string {
  const unit = ["m", "S", "M"].find((each) => ms / (UNIT_MS[each] ?? 1) <= TIMEOUT_MAX) ?? "H";
  return `${Math.ceil(ms / (UNIT_MS[unit] ?? 1))}${unit}`;
}

export function statusFields(status: number, message: string): Record<string, string> {
  const escaped = message.toWellFormed().replaceAll(/[^\x20-\x24\x26-\x7E]+/g, encodeURIComponent);
  return { "grpc-status": String(status), "grpc-message": escaped };
}

/** The headers of an answer that has nothing but a status. */
export function statusHeaders(status: number, message: string): Record<string, string> {
  return { "content-type": "application/grpc", ...statusFields(status, message) };
}

/** A page of the edge, for a gRPC client. */
export function pageAsStatus({ code, text, hint }: EdgePage): Record<string, string> {
  const own: Partial<Record<EdgePage["code"], string>> = {
    index: "The call names no application. Give its host name as the authority, such as shop.localhost.",
    https_required: "This host name is served with TLS only.",
  };
  const message = own[code] ?? (hint === undefined ? text : `${text} ${hint}`);
  return { ...statusHeaders(STATUSES[code] ?? UNAVAILABLE, `Slipway: ${message}`), "x-slipway-error": code };
}

/** The messages of one direction of a call. */
export class Messages implements Units {
  readonly #onEnd: () => void;
  /** Bytes of the present prefix that have been read. */
  #prefix = 0;
  /** Bytes that are left of the present message, once its prefix is whole. */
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
