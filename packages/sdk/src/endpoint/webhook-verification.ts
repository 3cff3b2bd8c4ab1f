/** Runs a handler's verifier for the server, and keeps unverified inputs away from the handler. */
import {
  MessageType,
  WEBHOOK_RECEIVED_AT_HEADER,
  WEBHOOK_URL_HEADER,
  WEBHOOK_VERIFY_SUFFIX,
  encodeWebhookVerdict,
  toWebhookVerdict,
  type EngineSessionPort,
  type InputCommand,
  type SdkSessionPort,
  type StartMessage,
  type Verification,
} from "@holdfast/protocol";

import { isVerifiedWebhook } from "../context/stored-input.ts";
import type { Verifier } from "../definition/webhook-options.ts";
import { CancelledError, PauseError } from "../errors.ts";
import type { Environment } from "../replay/environment.ts";
import { AttemptOver, markCodeIncompatible, errorString } from "../replay/error-conversion.ts";
import type { HandlerSession } from "../replay/session.ts";

/** Opens the SDK side of a verification. `verify` is undefined if the handler no longer has a verifier. */
export function openWebhookVerification(
  start: StartMessage,
  engine: EngineSessionPort,
  { log }: Environment,
  verify: Verifier | undefined,
): SdkSessionPort {
  let isAborted = false;
  const respond = async (input: InputCommand): Promise<void> => {
    let verification: Verification | undefined;
    try {
      verification = await run(verify, start.key, input);
    } catch (error) {
      // The error is not sent to the server, because a custom verifier may have put a secret into it.
      const { invocationId, service, key, attempt } = start;
      const handler = start.handler.slice(0, -WEBHOOK_VERIFY_SUFFIX.length);
      const message = `the verifier failed, so the request was ${verify?.settings?.queue === true ? "not verified" : "rejected with 503"}: ${errorString(error)}`;
      log({ level: "error", message, fields: undefined, invocationId, service, handler, key, attempt });
    }
    if (!isAborted) engine.receive(encodeWebhookVerdict(verification));
  };
  return {
    receive(message): void {
      if (message.type === MessageType.Input) void respond(message);
    },
    abort(): void {
      isAborted = true;
    },
  };
}

async function run(verify: Verifier | undefined, key: string, input: InputCommand): Promise<Verification> {
  if (verify === undefined)
    throw new Error("the handler has no verify option. Register the deployment again.");
  const headers = new Map(input.headers);
  const receivedAt = Number(headers.get(WEBHOOK_RECEIVED_AT_HEADER));
  const url = headers.get(WEBHOOK_URL_HEADER) ?? "";
  // A server that sends no URL also ignores `secretHeaders`, and would store the secrets.
  if (url === "" && (verify.settings?.secretHeaders?.length ?? 0) > 0)
    throw new Error("the server does not support secretHeaders. Upgrade the server.");
  headers.delete(WEBHOOK_RECEIVED_AT_HEADER);
  headers.delete(WEBHOOK_URL_HEADER);
  const result = toWebhookVerdict(
    await verify({ body: new Uint8Array(input.value), url, headers, key, receivedAt }),
  );
  if (result !== undefined) return result;
  throw new Error(
    "it must return { ok: true, id? } or { ok: false, reason }, where id is a non-empty string of printable characters.",
  );
}

/**
 * Pauses the invocation unless the server verified its request. The server skips verification if it is too old, or if the
 * registered manifest predates the verifier. An invocation that was already running when the verifier was added continues.
 */
export function requireVerifiedWebhook(session: HandlerSession, input: InputCommand): void {
  if (isVerifiedWebhook(input) || session.notes.isReplaying) return;
  if (session.lifecycle.isCancelAhead) throw new CancelledError();
  const message =
    "the handler has a verify option, but the server did not verify this call. Cancel the invocation. Then register the " +
    "deployment again on a server that supports webhooks, and call the handler only with signed requests.";
  session.failWith(markCodeIncompatible(new PauseError(message)));
  throw new AttemptOver();
}
