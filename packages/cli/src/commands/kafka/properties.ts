import type { KafkaProperties } from "@holdfast/protocol";

import { usageError } from "../../cli-error.ts";

/** Parses NAME=VALUE pairs. The error does not quote the text, because it may be a credential. */
export function parseKafkaProperties(pairs: readonly string[]): KafkaProperties {
  return Object.fromEntries(
    pairs.map((pair, index) => {
      const at = pair.indexOf("=");
      if (at < 1) throw usageError(`Property ${index + 1} must have the form NAME=VALUE`);
      return [pair.slice(0, at).trim(), pair.slice(at + 1).trim()];
    }),
  );
}
