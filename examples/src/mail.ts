// Newsletters of many tenants go to one provider, who allows 100 requests a second. The rules for that are in mail.test.ts.

import { handler, service } from "@holdfast/sdk";
import { z } from "zod";

const Letter = z.object({ from: z.string(), to: z.string() });

/** Stands for the provider. */
export const delivered: Array<z.infer<typeof Letter>> = [];

// A rule counts attempts, so each request to the provider is an invocation of its own.
export const mail = service("mail", {
  send: handler({ input: Letter }, (ctx, letter) => ctx.run("deliver", () => void delivered.push(letter))),
});

export const newsletters = service("newsletters", {
  publish: handler(
    { input: z.object({ tenant: z.string(), readers: z.array(z.string()) }) },
    async (ctx, { tenant, readers }) => {
      for (const to of readers) {
        const letter = { from: tenant, to };
        // The tenant's other mail goes first, and news that are six hours late are not sent.
        await ctx.send(mail.send, letter, { scope: tenant, priority: -5, expireAfter: "6h" });
      }
    },
  ),
});
