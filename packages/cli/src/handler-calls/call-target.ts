/** Parses the address of a handler. */
import type { HandlerRef } from "@holdfast/protocol";

import { usageError } from "../cli-error.ts";

export const CALL_TARGET_HELP = "service/handler, or service/key/handler for objects and workflows";

export type CliCallTarget = {
  readonly ref: HandlerRef<readonly unknown[], unknown>;
  /**
   * The key as a one-element array, or an empty array. Pass it to the client's `call` or `send` between the reference and
   * the input.
   */
  readonly keyArgs: readonly string[];
  /** The address as the user wrote it. */
  readonly text: string;
};

/** Parses a target. The first segment is the service and the last is the handler, so the key may contain slashes. */
export function parseCallTarget(text: string, keyOption: string | undefined): CliCallTarget {
  const parts = text.split("/");
  const [service = ""] = parts;
  const handler = parts.at(-1) ?? "";
  if (parts.length < 2 || service === "" || handler === "") {
    throw usageError(`"${text}" is not a valid handler address`, { hint: `Use ${CALL_TARGET_HELP}.` });
  }
  if (keyOption !== undefined && parts.length > 2) {
    throw usageError(`The address "${text}" already contains a key, so --key cannot be used`, {
      hint: "With --key, use the form service/handler.",
    });
  }
  const key = keyOption ?? (parts.length > 2 ? parts.slice(1, -1).join("/") : undefined);
  // The server knows the kind of the handler. The client only needs to know whether the address has a key.
  const kind = key === undefined ? "plain" : "exclusive";
  const ref = { service, handler, kind } as HandlerRef<readonly unknown[], unknown>;
  return { ref, keyArgs: key === undefined ? [] : [key], text };
}
