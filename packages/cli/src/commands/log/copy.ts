import { resolve } from "node:path";

import { shownAddress, shownLine } from "@holdfast/protocol";
import { copyToDirectory, copyToShared } from "@holdfast/server";

import { shellQuoted } from "../../calling/curl-line.ts";
import { CliError } from "../../cli-error.ts";
import { defineCommand, type Command } from "../../command.ts";
import { ExitCode } from "../../exit-code.ts";
import { startFailure } from "../../server/start-failure.ts";

const URL_FORM = /^[a-z]+:\/\//i;

export const copy: Command = defineCommand({
  description:
    "Work that is under way goes on at the new place, and the old one refuses to start. Stop the server of a directory before you copy " +
    "it. The servers of a shared log go on until the copy has everything, and stop then. docs/operations/high-availability.md says what to expect.",
  args: [
    { name: "from", help: "a data directory, or the address of a shared log" },
    { name: "to", help: "the other one of both" },
  ],
  options: {},
  examples: [
    {
      line: "holdfast log copy ./data postgres://db/holdfast",
      help: "into a log that several servers share",
    },
    { line: "holdfast log copy postgres://db/holdfast ./data", help: "back into a directory" },
  ],
  async run({ args, out, environment }) {
    const [from = "", to = ""] = args;
    if (URL_FORM.test(from) === URL_FORM.test(to)) {
      throw new CliError("usage", "One of both has to be a directory, and the other one an address", {
        exitCode: ExitCode.usage,
        hint: "holdfast log copy --help has examples.",
      });
    }
    const isToShared = URL_FORM.test(to);
    const directory = resolve(environment.directory, isToShared ? from : to);
    const options = {
      directory,
      url: isToShared ? to : from,
      onNotice: (message: string) => out.note(shownLine(message)),
    };
    try {
      const { position } = await (isToShared ? copyToShared(options) : copyToDirectory(options));
      out.result({ from: shownAddress(from), to: shownAddress(to), position }, () => {
        out.print("Everything is there.");
        const place = isToShared ? `--log ${shellQuoted(shownAddress(to))}` : `--data ${to}`;
        out.print(`Go on with: holdfast serve ${shownLine(place)}`);
      });
    } catch (error) {
      throw startFailure(error, directory);
    }
  },
});
