/** Implements `--watch`, which shows a result again whenever something changes. */
import { setTimeout as wait } from "node:timers/promises";

import { HoldfastClientError, type Client } from "@holdfast/client";

import type { CliOptionSpecs } from "../command.ts";
import type { CliOutput } from "../output/output.ts";

export const watchOption = {
  watch: { type: "boolean", short: "w", help: "refresh the output on every change, until Ctrl-C" },
} as const satisfies CliOptionSpecs;

const RETRY_MS = 1_000;

export type CliWatchContext = {
  readonly client: Client;
  readonly out: CliOutput;
  /** The id of the only invocation to watch. By default, any change triggers a refresh. */
  readonly invocation?: string;
};

/** Calls `show` after every change, or just once if `watch` is false. */
export async function printOnceOrWatch(
  watch: boolean,
  { client, out, invocation }: CliWatchContext,
  show: () => Promise<void>,
): Promise<void> {
  if (!watch) return show();
  let hasShown = false;
  for (;;) {
    try {
      const changes = client.admin.changes(invocation === undefined ? {} : { invocation });
      for await (const { isOfInvocation } of changes) {
        if (!isOfInvocation) continue;
        out.clear();
        await show();
        hasShown = true;
      }
    } catch (error) {
      const isUnreachable = error instanceof HoldfastClientError && error.code === "unreachable";
      if (!isUnreachable || !hasShown) throw error;
      out.progress(`${error.message}. Retrying`);
      await wait(RETRY_MS);
    }
  }
}
