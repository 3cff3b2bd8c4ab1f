/** Each invoice is issued once with its amount, while a release changes the fields of the handlers' input. */
import { type Context, handler, service } from "@holdfast/sdk/v1";
import { z } from "zod";

import { Provider } from "../../provider.ts";
import type { Scenario } from "../../scenario.ts";
import { type Definitions, expectOnce, RECOMMENDED, tags } from "../application.ts";
import {
  type Changes,
  type ChangingApplication,
  LONG_WORK_MS,
  steadyTraffic,
  type Versions,
} from "./change.ts";

type Invoice = { subject: string; cents?: number; amount?: number };
type Code = z.ZodType<Invoice, Invoice>;

const CENTS = 500;
const plain = z.object({ subject: z.string(), cents: z.number() });
const withOptionalNote = plain.extend({ note: z.string().optional() });
const withRequiredNote = plain.extend({ note: z.string() });

export const FIELD_CHANGES: Changes<Code> = {
  "add-optional": [plain, withOptionalNote],
  "add-required": [plain, withRequiredNote],
  "remove-optional": [withOptionalNote, plain],
  "remove-required": [withRequiredNote, plain],
  rename: [plain, z.object({ subject: z.string(), amount: z.number() })],
};

export function fields(scenario: Scenario, [v1, v2]: Versions<Code>): ChangingApplication {
  const books = new Provider(scenario, "invoices", "issue-invoice");
  const accepted: string[] = [];
  let current = v1;

  function define(input: Code) {
    const versioning = scenario.has("automatic-moves") ? "newest" : "pinned";
    const invoices = service(
      "invoices",
      { ...RECOMMENDED, versioning },
      {
        draft: handler({ tags, input }, async (ctx: Context, invoice: Invoice): Promise<void> => {
          await ctx.sleep(`${LONG_WORK_MS}ms`);
          await ctx.send(invoices.issue, invoice);
        }),
        issue: handler(
          { tags, input, output: z.string() },
          (ctx: Context, { subject, cents, amount }: Invoice) =>
            ctx.run(books.step, (step) => books.book(step, { subject, value: cents ?? amount ?? 0 }), {
              output: z.string(),
            }),
        ),
      },
    );
    return invoices;
  }

  return {
    providers: [books],
    definitions: (release): Definitions => [define(release === "v2" ? v2 : v1)],
    onRelease: (release) => void (current = release === "v2" ? v2 : v1),
    traffic: (client) =>
      steadyTraffic(scenario, "invoice", async (subject) => {
        // The client sends only the fields of the current release.
        const invoice = current.parse({ subject, cents: CENTS, amount: CENTS, note: "Thank you" });
        await client.send(define(current).draft, invoice);
        accepted.push(subject);
      }),
    *audit() {
      for (const subject of accepted) yield* expectOnce(books, subject);
      for (const { subject, value } of books.entries())
        if (value !== CENTS) yield { subject, problem: `the invoice is for ${value} cents` };
    },
  };
}
