// A handler that validates its input and its output.

import { handler, service } from "@holdfast/sdk/v1";
import { z } from "zod";

const Item = z.object({ name: z.string().trim().min(1), quantity: z.int().positive().default(1) });

export const labels = service("labels", {
  format: handler(
    { input: Item, output: z.string().max(80) },
    async (_ctx, item) => `${item.quantity} x ${item.name}`,
  ),
});
