/** Identifies the sender of an admin API request by its token, if the server has tokens, and reads the stated reason. */

import { hash } from "node:crypto";

import {
  HoldfastError,
  isRole,
  REASON_HEADER,
  REASON_LENGTH_MAX,
  ROLES,
  type Identity,
  type Role,
} from "@holdfast/protocol";

import { decodeUtf8 } from "../base/strict-json.ts";
import type { HttpRequest } from "../http/exchange.ts";
import { invalid } from "../http/json-request.ts";
import { readTokenLine, tokenMatching, type StaticToken } from "../ingress/auth/static-tokens.ts";

export type Operator = Identity & {
  /** The client's address. Absent for requests from the server's own process. */
  readonly from?: string;
  /** The reason for the change, if the client gave one. */
  readonly reason?: string;
};

export type AdminToken = StaticToken & { readonly role: Role };

const KEY = "admin.tokens";
const FORM = `NAME:ROLE=SHA256`;
const BEARER = /^Bearer /i;

/** Each line has the form "name:role=sha256", with the hash in hex. Throws `config-invalid`. */
export function readAdminTokens(lines: readonly string[]): readonly AdminToken[] {
  return lines.map((line) => {
    const { name: both, digest } = readTokenLine(line, KEY, FORM);
    const at = both.lastIndexOf(":");
    const name = both.slice(0, at);
    const role = both.slice(at + 1);
    if (at > 0 && isRole(role)) return { name, role, digest };
    const reason = `the entry "${both.slice(0, 100)}" must have the form ${FORM}, where ROLE is one of ${ROLES.join(", ")}`;
    throw new HoldfastError("config-invalid", { key: KEY, reason });
  });
}

/** `token` is the value of `admin.token`, which has no name. If no tokens are configured, every client is an admin. */
export function identifier(
  token: string | undefined,
  named: readonly AdminToken[],
): (authorization: string | undefined) => Identity | undefined {
  const nameless: readonly AdminToken[] =
    token === undefined ? [] : [{ name: "", role: "admin", digest: hash("sha256", token, "buffer") }];
  const tokens = [...named, ...nameless];
  if (tokens.length === 0) return () => ({ role: "admin" });
  return (authorization = "") => {
    const found = tokenMatching(tokens, authorization.replace(BEARER, ""));
    if (found === undefined || !BEARER.test(authorization)) return undefined;
    const { name, role } = found;
    return name === "" ? { role } : { name, role };
  };
}

export function addressOf({ socket, forwarded }: HttpRequest): Pick<Operator, "from"> {
  const from = forwarded === undefined ? socket.remoteAddress : forwarded.client;
  return from === undefined ? {} : { from };
}

/** Throws `request-invalid` for a reason that cannot be stored. */
export function reasonOf({ headers }: HttpRequest): Pick<Operator, "reason"> {
  const given = headers[REASON_HEADER];
  if (given === undefined) return {};
  const reason = decodeUtf8(Buffer.from(String(given), "latin1"))?.trim();
  if (reason === undefined) throw invalid(`the header ${REASON_HEADER} is not valid UTF-8`);
  if (reason.length > REASON_LENGTH_MAX)
    throw invalid(`the header ${REASON_HEADER} is longer than ${REASON_LENGTH_MAX} characters`);
  return reason === "" ? {} : { reason };
}
