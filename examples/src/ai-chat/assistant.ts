/** A support chat with one tool that needs the user's approval. */
import { chat, stepOf } from "@holdfast/ai";
import { stepCountIs, tool } from "ai";
import { z } from "zod";

import { demoModel } from "./demo-model.ts";

const refund = tool({
  description: "Refunds an order",
  inputSchema: z.object({ order: z.string() }),
  execute: ({ order }, options) => {
    console.log(`refunding order ${order} with the key ${stepOf(options).idempotencyKey}`);
    return { refunded: order };
  },
});

export const assistant = chat(
  "assistant",
  {
    // To use a real model, set MODEL to a model ID of the AI Gateway, and set AI_GATEWAY_API_KEY.
    model: process.env["MODEL"] ?? demoModel,
    instructions: "You are the support assistant of a shop.",
    tools: { refund },
    toolApproval: { refund: "user-approval" },
    stopWhen: stepCountIs(10),
  },
  { rules: "v1" },
);
