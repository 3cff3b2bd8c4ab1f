/** Helpers shared by the commands that change state. */
import { escapeLine, type StateChangeRequest, type StateChangeResponse } from "@holdfast/protocol";

import { type OptionSpecs, stringOption } from "../command.ts";
import { ExitCode } from "../exit-code.ts";
import type { Output } from "../output/output.ts";
import type { ObjectAddress } from "./object-address.ts";
import { readNonNegative } from "./option-parsers.ts";

export const stateVersionOption = {
  "expect-version": stringOption(
    "N",
    "fail with exit code 4 unless the state has this version (see state get)",
  ),
} as const satisfies OptionSpecs;

export function expectedVersion(text: string | undefined): Pick<StateChangeRequest, "expectedVersion"> {
  const version = readNonNegative(text, "--expect-version");
  return version === undefined ? {} : { expectedVersion: version };
}

export function reportStateChange(
  address: ObjectAddress,
  response: StateChangeResponse,
  out: Output,
): ExitCode {
  const { service, key } = address;
  out.result({ service, key, ...response }, () =>
    out.print(`${escapeLine(`${service}/${key}`)} is now at version ${response.version}`),
  );
  return ExitCode.ok;
}
