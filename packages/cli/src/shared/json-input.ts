/** Reads JSON from the command line, from a file, or from stdin. */
import { readFile } from "node:fs/promises";
import { resolve } from "node:path";
import { buffer } from "node:stream/consumers";

import { decodeTextFile, errorMessage, parseExactJson } from "@holdfast/protocol";

import { usageError } from "../cli-error.ts";
import type { CliEnv } from "../process-environment.ts";

export const JSON_INPUT_HELP = "JSON, @FILE to read it from a file, or - for stdin";

/** Reads a value in its stored form. Returns undefined if the input is missing or blank. */
export async function readJsonArg(
  provided: string | undefined,
  what: string,
  environment: CliEnv,
): Promise<unknown> {
  const text = await readText(provided, what, environment);
  return text === undefined ? undefined : parseJsonArgument(text, what);
}

/** Parses JSON that will be sent to the server as JSON. If it is invalid, throws a usage error that shows how to write it. */
export function parseJsonArgument(text: string, what: string): unknown {
  try {
    return parseExactJson(text);
  } catch (error) {
    // Suggested commands use VALUE as a placeholder. Skip the usual hint to quote it, which would lead the user to submit
    // the literal string "VALUE".
    if (text === "VALUE")
      throw usageError("VALUE is a placeholder", {
        hint: `Replace it with a JSON value, such as true or '"yes"'.`,
      });
    const isWord = /^[^\s{}[\]"]+$/.test(text);
    throw usageError(`The ${what} is not valid JSON: ${errorMessage(error)}`, {
      hint: isWord
        ? `A JSON string must include its double quotes: '"${text}"'. For a boolean, use true or false.`
        : `Wrap the JSON in single quotes so that the shell keeps the double quotes: '{"name":"Ada"}'.`,
    });
  }
}

async function readText(
  provided: string | undefined,
  what: string,
  environment: CliEnv,
): Promise<string | undefined> {
  if (provided === undefined) return undefined;
  const isInline = provided !== "-" && !provided.startsWith("@");
  const text = isInline ? provided : requireText(await readArgumentBytes(provided, what, environment), what);
  return text.trim() === "" ? undefined : text;
}

/** Returns the bytes of the argument itself, of the file for "@FILE", or of stdin for "-". */
export async function readArgumentBytes(
  provided: string | undefined,
  what: string,
  environment: CliEnv,
): Promise<Uint8Array> {
  if (provided === "-") return await buffer(environment.stdin);
  if (provided?.startsWith("@") !== true) return Buffer.from(provided ?? "");
  return await readFile(resolve(environment.directory, provided.slice(1))).catch((error: unknown) => {
    throw usageError(`The ${what} cannot be read: ${errorMessage(error)}`);
  });
}

function requireText(bytes: Uint8Array, what: string): string {
  const text = decodeTextFile(bytes);
  if (text !== undefined) return text;
  throw usageError(`The ${what} is not valid UTF-8 or UTF-16, so some characters would be lost`, {
    hint: "Save it as UTF-8, or convert it: iconv -f WINDOWS-1252 -t UTF-8 FILE",
  });
}
