/** Helpers shared by the commands that change state. */
import { escapeLine, type StateChangeRequest, type StateChangeResponse } from "@holdfast/protocol";

import { type CliOptionSpecs, stringFlag } from "../command.ts";
import { ExitCode } from "../exit-code.ts";
import type { CliOutput } from "../output/output.ts";
import type { ObjectAddress } from "./object-address.ts";
import { parseNonNegative } from "./option-parsers.ts";

export const stateVersionOption = {
  "expect-version": stringFlag(
    "N",
    "fail with exit code 4 unless the state has this version (see state get)",
  ),
} as const satisfies CliOptionSpecs;

export function parseExpectVersion(text: string | undefined): Pick<StateChangeRequest, "expectedVersion"> {
  const version = parseNonNegative(text, "--expect-version");
  return version === undefined ? {} : { expectedVersion: version };
}

export function printStateEditResult(
  address: ObjectAddress,
  response: StateChangeResponse,
  out: CliOutput,
): ExitCode {
  const { service, key } = address;
  out.result({ service, key, ...response }, () =>
    out.print(`${escapeLine(`${service}/${key}`)} is now at version ${response.version}`),
  );
  return ExitCode.ok;
}
