// Sends the newsletters of many tenants through one provider that allows 100 requests per second. mail.test.ts sets the rules.

import { handler, service } from "@holdfast/sdk/v1";
import { z } from "zod";

const Letter = z.object({ from: z.string(), to: z.string() });

/** A fake provider that collects the delivered letters. */
export const delivered: Array<z.infer<typeof Letter>> = [];

// A rule counts attempts, so each request to the provider is a separate invocation.
export const mail = service("mail", {
  send: handler({ input: Letter }, (ctx, letter) => ctx.run("deliver", () => void delivered.push(letter))),
});

export const newsletters = service("newsletters", {
  publish: handler(
    { input: z.object({ tenant: z.string(), readers: z.array(z.string()) }) },
    async (ctx, { tenant, readers }) => {
      for (const to of readers) {
        const letter = { from: tenant, to };
        // The tenant's other mail has priority. A newsletter expires if it has not started within six hours.
        await ctx.send(mail.send, letter, { scope: tenant, priority: -5, expireAfter: "6h" });
      }
    },
  ),
});
