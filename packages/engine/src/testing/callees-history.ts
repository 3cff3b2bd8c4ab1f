/** Extends random histories with calls that have a cancellation rule, and with the commands that cancel them. */
import { MessageType, type SdkMessage } from "@holdfast/protocol";

import type { Invocation } from "../rows.ts";
import { sessionMessage } from "./attempt.ts";
import type { Draws, HistoryTheme } from "./history-theme.ts";
import { parseAddress } from "./manifest-builders.ts";
import type { World } from "./test-world.ts";

const LIVE_MAX = 16;
const TARGETS = ["mail/send", "mail/send", "hasty/go", "cart/ada/add", "cart/bo/add"];

export const calleesHistory: HistoryTheme = {
  step(world, draws) {
    const live = [...world.tables.invocations.all()]
      .flatMap(([, row]) => (row.status === "completed" ? [] : row))
      .toSorted((a, b) => (a.id < b.id ? -1 : 1));
    const running = live.filter(({ status, restateVersion }) => status === "running" && restateVersion === 0);
    if (running.length === 0) return;
    const row = draws.oneOf(running);
    const kind = draws.below(12);
    if (kind < 6) {
      if (live.length < LIVE_MAX) call(world, draws, row);
    } else if (kind < 7)
      send(draws, row, { type: MessageType.EndCalls, completionId: world.takeCompletionId(row.id) });
    else if (kind < 8)
      send(draws, row, { type: MessageType.CancelCalls, call: draws.oneOf([0, ...row.open.keys()]) });
    else if (kind < 9) draws.apply({ kind: "cancel", id: row.id });
    else if (kind < 11) world.fireDue();
  },
  end: (world) => world.finishSlices(),
};

function call(world: World, draws: Draws, row: Readonly<Invocation>): void {
  const target = parseAddress(draws.oneOf(TARGETS));
  const idempotencyKey = draws.oneOf([undefined, undefined, "shared"]);
  const command = {
    type: MessageType.Call,
    ...target,
    ...(idempotencyKey !== undefined && { idempotencyKey }),
    ...draws.oneOf([{}, {}, { isCleanup: true }] as const),
    cancellation: "strict",
    cancelsBefore: draws.below(3),
    parameter: new Uint8Array(0),
    headers: [],
    invocationIdCompletionId: world.takeCompletionId(row.id),
    completionId: world.takeCompletionId(row.id),
  } as const;
  send(draws, row, command, [world.idOf(target, idempotencyKey, row.id)]);
}

function send(
  draws: Draws,
  { id, attempt }: Readonly<Invocation>,
  message: SdkMessage,
  childIds: string[] = [],
): void {
  draws.apply({ kind: "attempt-messages", id, attempt, messages: [sessionMessage(message)], childIds });
}
