import { formatLine } from "@holdfast/protocol";

import { type Command, connectionOptions, defineCommand, stringOption } from "../../command.ts";
import { relativeTime } from "../../output/format-time.ts";
import { showBlockers } from "../../shared/blocker-view.ts";
import { connectClient } from "../../shared/connect-client.ts";
import { OBJECT_HELP, parseObjectAddress } from "../../shared/object-address.ts";

export const queue: Command = defineCommand({
  args: [{ name: "object", help: OBJECT_HELP }],
  options: {
    scope: stringOption("SCOPE", "scope of the key"),
    ...connectionOptions,
  },
  examples: [
    { line: "holdfast state queue cart/ada", help: "show the lock holder and what it is waiting for" },
  ],
  async run({ args, options, out, environment }) {
    const { service, key } = parseObjectAddress(args[0] ?? "");
    const scope = options.scope === undefined ? {} : { scope: options.scope };
    const found = await connectClient(options, environment).admin.state.queue(service, key, scope);
    out.result(found, () => {
      const { blockedBy, queued, queue: first } = found;
      const name = `\`${service}/${key}\``;
      out.print(formatLine(blockedBy?.text ?? `${name} is not locked`));
      if (blockedBy !== undefined) showBlockers(blockedBy, out);
      if (queued === 0) return;
      out.heading(`Queue (${queued})`);
      out.list(first, [
        ["ID", ({ id }) => id],
        ["HANDLER", ({ handler }) => handler],
        ["CREATED", ({ createdAt }) => relativeTime(createdAt, out.now)],
        ["CALLED BY", ({ invokedBy }) => (invokedBy?.kind === "invocation" ? invokedBy.id : "")],
      ]);
      if (first.length < queued) out.note(`and ${queued - first.length} more`);
    });
  },
});
