/**
 * Creates and verifies stream tokens. A token has the form `hfs_EXPIRY.RIGHT.INVOCATION.SIGNATURE`. The signature also covers
 * the stream's name and scope, which the token does not contain.
 *
 * The signing secret is a document in the log, so it survives restarts, failovers and restores. No API returns it.
 */
import { createHmac, randomBytes, timingSafeEqual } from "node:crypto";

import { streamKey } from "@holdfast/engine";
import {
  HoldfastError,
  HOUR,
  MINUTE,
  parseDuration,
  streamNameProblem,
  durationOptionToString,
  type StreamRef,
  type StreamTokenOptions,
  type StreamTokenResponse,
} from "@holdfast/protocol";

import { invalidRequest } from "../../base/index.ts";
import { readDocument } from "./documents.ts";
import type { EngineAccess } from "./engine-access.ts";

/** The rights of a request on one stream. */
export type StreamGrant = {
  /** In epoch milliseconds. */
  readonly expiresAt: number;
  readonly mayCancel: boolean;
  /** The only invocation that the request may read or cancel, if it is restricted to one. */
  readonly invocationId: string | undefined;
};

export const FULL_STREAM_GRANT: StreamGrant = {
  expiresAt: Infinity,
  mayCancel: true,
  invocationId: undefined,
};
export const STREAM_TOKEN_PREFIX = "hfs_";

const SECRET = "stream-tokens/secret";
const [LIFETIME_MS, LIFETIME_MS_MAX] = [15 * MINUTE, 24 * HOUR];
const INVOCATION_ID = /^\w{1,100}$/;
const TOKEN = /^(hfs_(\d{1,16})\.(read|cancel)\.(\w{0,100}))\.([\w-]{43})$/;

/** The proposals of a first secret that are in flight. A second proposal would invalidate the tokens of the first. */
const creations = new WeakMap<EngineAccess, Promise<unknown>>();

/** Throws `request-invalid` if no handler could write to a stream with this name. */
export function requireStreamName(name: string): string {
  const reason = typeof name === "string" ? streamNameProblem(name) : "A stream name must be a string";
  if (reason === undefined) return name.toWellFormed();
  throw new HoldfastError("request-invalid", { reason }, { message: reason });
}

export async function issueStreamToken(
  engine: EngineAccess,
  stream: StreamRef,
  options: Omit<StreamTokenOptions, "expiresIn"> & { readonly expiresIn?: string | number | undefined },
): Promise<StreamTokenResponse> {
  const { expiresIn, cancel, invocationId } = options;
  const ms = parseDuration(durationOptionToString(expiresIn ?? LIFETIME_MS));
  if (ms === undefined || !(ms > 0 && ms <= LIFETIME_MS_MAX)) {
    throw invalidRequest(
      'the lifetime of a stream token must be a positive duration of at most 24 hours, such as "15m"',
    );
  }
  if (invocationId !== undefined && !INVOCATION_ID.test(invocationId))
    throw invalidRequest("the invocation of a stream token must be an ID");
  const secret = await durableSecret(engine);
  const expiresAt = Math.ceil(engine.now() + ms);
  const claims = `${STREAM_TOKEN_PREFIX}${expiresAt}.${cancel === true ? "cancel" : "read"}.${invocationId ?? ""}`;
  return { token: `${claims}.${sign(secret, stream, claims)}`, expiresAt: new Date(expiresAt).toISOString() };
}

/** Throws `stream-token-invalid`. The error never contains the token. */
export function verifyStreamToken(engine: EngineAccess, stream: StreamRef, token: string): StreamGrant {
  const [, claims, expiry, right, invocationId, signature = ""] = TOKEN.exec(token) ?? [];
  const secret = readDocument(engine.tables, SECRET);
  const isGenuine =
    claims !== undefined &&
    secret !== undefined &&
    timingSafeEqual(Buffer.from(signature), Buffer.from(sign(secret, stream, claims)));
  if (!isGenuine) throw new HoldfastError("stream-token-invalid", { reason: "is not valid for this stream" });
  const expiresAt = Number(expiry);
  if (expiresAt <= engine.now()) throw new HoldfastError("stream-token-invalid", { reason: "has expired" });
  return { expiresAt, mayCancel: right === "cancel", invocationId: invocationId || undefined };
}

/** Returns the invocation to which a request applies, if any. Throws `stream-token-insufficient`. */
export function grantedCallId(grant: StreamGrant, requested: string | undefined): string | undefined {
  const { invocationId = requested } = grant;
  if (requested === undefined || requested === invocationId) return invocationId;
  throw new HoldfastError("stream-token-insufficient", { action: "access to another invocation" });
}

async function durableSecret(engine: EngineAccess): Promise<string> {
  if (readDocument(engine.tables, SECRET) === undefined && !creations.has(engine)) {
    const document = { key: SECRET, text: randomBytes(32).toString("hex") };
    const creation = engine.propose({ kind: "keep-documents" }, [document]);
    creations.set(
      engine,
      creation.finally(() => creations.delete(engine)),
    );
  }
  await creations.get(engine);
  const secret = readDocument(engine.tables, SECRET);
  if (secret === undefined) throw new Error("The secret for stream tokens was not stored");
  return secret;
}

function sign(secret: string, stream: StreamRef, claims: string): string {
  // The claims cannot contain a line break, so the signed text is unambiguous.
  return createHmac("sha256", secret)
    .update(`${claims}\n${streamKey(stream)}`)
    .digest("base64url");
}
