import { usageError } from "../cli-error.ts";

export type ObjectAddress = { readonly service: string; readonly key: string };

export const OBJECT_ADDRESS_HELP = "service/key; everything after the first slash is the key";

export function parseObjectAddress(text: string): ObjectAddress {
  const slash = text.indexOf("/");
  const service = text.slice(0, Math.max(0, slash));
  const key = text.slice(slash + 1);
  if (service !== "" && key !== "") return { service, key };
  throw usageError(`"${text}" is not a valid object or workflow address`, {
    hint: "Use service/key, e.g. counter/visits.",
  });
}
