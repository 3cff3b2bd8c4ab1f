import { createHash } from "node:crypto";

/** The maximum length of a DNS label. */
export const DNS_LABEL_LENGTH_MAX = 63;
const HASH_CHARACTERS = 6;

/** Converts a name to a DNS label. Names that differ only in the truncated part get different labels. */
export function toDnsLabel(name: string, charactersMax = DNS_LABEL_LENGTH_MAX): string {
  const label = name
    .normalize("NFKD")
    .replaceAll(/\p{M}/gu, "") // NFKD has split "ü" into "u" and a combining mark.
    .toLowerCase()
    .replaceAll(/[^a-z0-9]+/g, "-")
    .replaceAll(/^-+|-+$/g, "");
  if (label.length > 0 && label.length <= charactersMax) return label;
  const hash = createHash("sha256").update(name).digest("hex").slice(0, HASH_CHARACTERS);
  const retained = label.slice(0, charactersMax - HASH_CHARACTERS - 1).replaceAll(/-+$/g, "");
  return retained === "" ? `app-${hash}` : `${retained}-${hash}`;
}
