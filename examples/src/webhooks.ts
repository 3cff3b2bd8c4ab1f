// Receives webhooks from Stripe, GitLab and a provider that has its own signature scheme, and accepts a form post.

import { createHash, timingSafeEqual } from "node:crypto";

import {
  handler,
  hmacMatches,
  object,
  raw,
  service,
  verifier,
  verifyStripe,
  type Verifier,
} from "@holdfast/sdk/v1";
import { z } from "zod";

export const accounts = object("accounts", {
  credit: async (ctx, cents: number) => {
    const balance = ((await ctx.state.get<number>("balance")) ?? 0) + cents;
    ctx.state.set("balance", balance);
    return balance;
  },
});

const StripeEvent = z.object({ type: z.string(), data: z.object({ object: z.unknown() }) });
const Invoice = z.object({ customer: z.string(), amount_paid: z.number() });

export const hooks = service("hooks", {
  stripe: handler(
    { input: raw, verify: verifyStripe({ secret: () => process.env["STRIPE_WEBHOOK_SECRET"] }) },
    async (ctx, body) => {
      const event = StripeEvent.parse(JSON.parse(new TextDecoder().decode(body)));
      if (event.type !== "invoice.paid") return;
      const invoice = Invoice.parse(event.data.object);
      await ctx.call(accounts.credit, invoice.customer, invoice.amount_paid);
    },
  ),
});

export const forms = service("forms", {
  subscribe: handler({ input: raw }, async (_ctx, body) => {
    const form = new URLSearchParams(new TextDecoder().decode(body));
    return `Subscribed ${form.get("email")}`;
  }),
});

const verifyCarrier: Verifier = async ({ body, headers, receivedAt }) => {
  const [id, sentAt] = [headers.get("x-carrier-id"), headers.get("x-carrier-time")];
  const matches = await hmacMatches({
    secret: process.env["CARRIER_SECRET"],
    content: [`${id}\n${sentAt}\n`, body],
    signature: headers.get("x-carrier-signature"),
    encoding: "hex",
  });
  if (!matches) return { ok: false, reason: "the signature does not match" };
  const isRecent = Math.abs(receivedAt - Number(sentAt)) <= 300_000;
  return isRecent ? { ok: true, id } : { ok: false, reason: "the request is too old" };
};

export const parcels = service("parcels", {
  scanned: handler({ input: raw, verify: verifyCarrier }, async (_ctx, label) => label.length),
});

const sha256 = (text: string): Buffer => createHash("sha256").update(text).digest();

const verifyGitLab = verifier({ secretHeaders: ["x-gitlab-token"] }, ({ headers }) => {
  const token = process.env["GITLAB_TOKEN"];
  if (!token) throw new Error("GITLAB_TOKEN is not set");
  const matches = timingSafeEqual(sha256(token), sha256(headers.get("x-gitlab-token") ?? ""));
  return matches ? { ok: true } : { ok: false, reason: "the token does not match" };
});

export const repositories = service("repositories", {
  pushed: handler({ verify: verifyGitLab }, async (ctx) => [...ctx.headers.keys()]),
});
