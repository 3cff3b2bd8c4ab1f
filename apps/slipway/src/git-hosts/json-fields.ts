// Validates the fields of responses, and fits text into the fields of requests. A path such as `head.sha` names a nested field.

import { asRecord } from "../model/as-record.ts";

export function field(json: unknown, path: string): unknown {
  return path.split(".").reduce<unknown>((value, name) => asRecord(value)[name], json);
}

export function textField(json: unknown, path: string): string {
  const value = field(json, path);
  if (typeof value !== "string") throw new Error(`${path} is not a string`);
  return value.toWellFormed();
}

export function optionalTextField(json: unknown, path: string): string | undefined {
  return (field(json, path) ?? "") === "" ? undefined : textField(json, path);
}

export function idField(json: unknown, path: string): number {
  const value = field(json, path);
  if (typeof value !== "number" || !Number.isSafeInteger(value) || value < 1)
    throw new Error(`${path} is not a positive integer`);
  return value;
}

/** Commit IDs become arguments of Git, so only complete SHA-1 and SHA-256 hashes are accepted. */
export function commitField(json: unknown, path: string): string {
  const value = textField(json, path);
  if (!/^(?:[0-9a-f]{40}|[0-9a-f]{64})$/.test(value)) throw new Error(`${path} is not a commit ID`);
  return value;
}

export function optionalCommitField(json: unknown, path: string): string | undefined {
  const value = field(json, path);
  return value === null || value === "" ? undefined : commitField(json, path);
}

export function listItems(json: unknown): readonly unknown[] {
  if (!Array.isArray(json)) throw new Error("the response is not a list");
  return json;
}

/** Returns one line of at most `lengthMax` UTF-16 code units, without splitting a surrogate pair. */
export function shorten(text: string, lengthMax: number): string {
  const line = text.toWellFormed().replaceAll(/\p{Cc}/gu, " ");
  return line.length <= lengthMax ? line : `${line.slice(0, lengthMax - 1).replace(/\p{Cs}$/u, "")}…`;
}
