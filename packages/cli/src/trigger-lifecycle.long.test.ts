/** Takes each kind of trigger through its lifecycle. `kafka-lifecycle.long.test.ts` has the kind that needs a broker. */
import assert from "node:assert/strict";

import { event } from "@holdfast/sdk";

import type { TriggerKind, TriggerHarness } from "./testing/trigger-harness.ts";
import { triggerLifecycle } from "./trigger-lifecycle.contract.ts";

const TIMING = { every: "1s", overlap: "allow", catchUp: "1h" } as const;
const paid = event("paid");

async function post({ server }: TriggerHarness, path: string, item: number): Promise<void> {
  const headers = { "content-type": "application/json", "x-delivery": String(item) };
  const response = await fetch(server.ingressUrl + path, { method: "POST", headers, body: String(item) });
  assert.ok(response.ok, await response.text());
}

const emit = (world: TriggerHarness, item: number) => post(world, "/restate/events/paid", item);

const KINDS: Readonly<Record<string, TriggerKind>> = {
  "a declared schedule": { kind: "schedule", options: { schedule: TIMING } },
  "a run-time schedule": {
    kind: "schedule",
    options: {},
    isStored: true,
    setUp: ({ cli }) =>
      cli.text(
        "schedules",
        "create",
        "tick",
        "mail/send",
        "--every",
        "1s",
        "--overlap",
        "allow",
        "--catch-up",
        "1h",
      ),
  },
  "an event subscription": { kind: "event", options: { on: paid }, send: emit },
  "a batch": { kind: "event", options: { on: paid, batch: { size: 100, within: "1s" } }, send: emit },
  "a webhook": {
    kind: "webhook",
    options: { verify: () => ({ ok: true }), idempotencyHeader: "x-delivery" },
    send: (world, item) => post(world, "/mail/send/send", item),
  },
};

for (const [name, kind] of Object.entries(KINDS)) triggerLifecycle(name, kind);
