/**
 * Receives the webhooks of Git hosts. A delivery is only a hint that something has changed, so the handler ignores the body, and
 * lost, repeated and reordered deliveries are harmless.
 */

import { createHash, timingSafeEqual } from "node:crypto";

import { object, raw, shared, verifier, verifyGitHub, type Verification } from "@holdfast/sdk/v1";

import { readGitConnection } from "../database/git-connections.ts";
import { gitSecretContext } from "../model/git-connection.ts";
import type { WorkflowDeps } from "./dependencies.ts";
import { SYNC_HINT_OPTIONS, syncRepositoryHandlerRef } from "./handler-references.ts";

/** The object's key is the connection ID, which selects the secret. */
export function defineGitWebhook({ database, secrets }: WorkflowDeps) {
  const verify = verifier({ secretHeaders: ["x-gitlab-token"] }, async (request) => {
    const connection = await readGitConnection(database.read, request.key);
    if (connection === undefined) return { ok: false, reason: "the repository is not connected" };
    const secret = secrets.open(connection.sealedSecret, gitSecretContext(connection.id, "secret"));
    // GitLab sends the secret itself. GitHub signs the body. Gitea signs the JSON, which a form carries in its field `payload`.
    if (connection.provider === "gitlab")
      return verifyToken(request.headers.get("x-gitlab-token") ?? "", secret);
    const verifyBody = verifyGitHub({ secret });
    const result = await verifyBody(request);
    if (result.ok || connection.provider !== "gitea") return result;
    const payload = new URLSearchParams(new TextDecoder().decode(request.body)).get("payload");
    return payload === null ? result : verifyBody({ ...request, body: new TextEncoder().encode(payload) });
  });

  // Without retention, a delivery's body is deleted when its invocation completes.
  return object(
    "gitWebhook",
    { journalRetention: "0s", idempotencyRetention: "0s" },
    {
      receive: shared({ input: raw, verify }, async (ctx): Promise<void> => {
        await ctx.send(syncRepositoryHandlerRef, ctx.key, undefined, SYNC_HINT_OPTIONS);
      }),
    },
  );
}

/** Compares hashes, because a constant-time comparison requires equal lengths. */
function verifyToken(token: string, secret: string): Verification {
  const sha256 = (text: string): Buffer => createHash("sha256").update(text).digest();
  return timingSafeEqual(sha256(token), sha256(secret))
    ? { ok: true }
    : { ok: false, reason: "the token does not match" };
}
