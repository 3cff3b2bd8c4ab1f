import { resolve } from "node:path";

import { redactUrl, escapeLine } from "@holdfast/protocol";
import { copyToDirectory, copyToShared } from "@holdfast/server";

import { usageError } from "../cli-error.ts";
import { type CliCommand, defineCommand, stringFlag } from "../command.ts";
import { shellQuote } from "../handler-calls/curl-command.ts";
import { toStartupError } from "../server/start-failure.ts";

const URL_FORM = /^[a-z]+:\/\//i;

export const copy: CliCommand = defineCommand({
  description:
    "In-flight invocations continue at the destination, and servers can no longer start from the source. If the source is a directory, stop its server " +
    "first. Servers on a shared log keep running until the copy is complete, and then stop. See docs/operations/high-availability.md.",
  args: [
    { name: "from", help: "source: a data directory or the URL of a shared log" },
    { name: "to", help: "destination: a shared log if the source is a directory, otherwise a directory" },
  ],
  options: {
    checkpoints: stringFlag(
      "URL",
      "the source's cluster.checkpoints: s3://bucket/prefix; uses the AWS_ variables",
    ),
    force: {
      type: "boolean",
      help: "copy a shared log again although it has moved; steps since the first copy run again",
    },
  },
  examples: [
    {
      line: "holdfast log copy ./data postgres://db/holdfast",
      help: "move a data directory to a shared log",
    },
    {
      line: "holdfast log copy postgres://db/holdfast ./data",
      help: "move a shared log to a data directory",
    },
  ],
  async run({ args, options: { force, checkpoints }, out, environment }) {
    const [from = "", to = ""] = args;
    if (URL_FORM.test(from) === URL_FORM.test(to)) {
      throw usageError("One argument must be a directory, and the other must be the URL of a shared log", {
        hint: "Run holdfast log copy --help for examples.",
      });
    }
    const isToShared = URL_FORM.test(to);
    const sourceOption = force === true ? "--force" : "--checkpoints";
    if (isToShared && (force === true || checkpoints !== undefined))
      throw usageError(`${sourceOption} applies only if the source is a shared log`, {
        hint: `Repeat the command without ${sourceOption}.`,
      });
    const directory = resolve(environment.directory, isToShared ? from : to);
    const options = {
      directory,
      url: isToShared ? to : from,
      force: force === true,
      checkpoints:
        checkpoints === undefined ? undefined : { address: checkpoints, environment: environment.variables },
      onNotice: (message: string) => out.note(escapeLine(message)),
    };
    try {
      const { position, partitions } = await (isToShared ? copyToShared(options) : copyToDirectory(options));
      out.result({ from: redactUrl(from), to: redactUrl(to), position, partitions }, () => {
        out.print("Copy complete.");
        const location = isToShared ? `--log ${shellQuote(redactUrl(to))}` : `--data ${to}`;
        const count = isToShared && partitions !== undefined ? ` --partitions ${partitions}` : "";
        if (isToShared && partitions === undefined)
          out.print("For an embedded engine, set cluster.log to this URL instead of starting a server.");
        out.print(`To start the server: holdfast serve ${escapeLine(location)}${count}`);
      });
    } catch (error) {
      throw toStartupError(error, directory);
    }
  },
});
