import { z } from "zod";

import type { StartedCommand, CommandExit } from "../../operations/one-off-commands.ts";
import { sseResponse } from "./event-stream.ts";
import {
  type ApiBackend,
  type ApiRoute,
  ENVIRONMENT_API_PATH,
  resolveEnvironmentId,
  apiRoute,
} from "./route.ts";
import { requireHostExec } from "./token-scope-checks.ts";

/** The maximum command size. Linux limits the shell's command argument to 128 kB, and quoting can expand one byte to four. */
const COMMAND_BYTES_MAX = 30_000;

/** The events that a command emits, listed in the order in which they occur. `data` is Base64-encoded. */
export type OneOffRunEvent =
  | {
      readonly kind: "begun";
      readonly id: string;
      readonly deployment: string;
      readonly outputWarning?: string | undefined;
    }
  | { readonly kind: "stdout" | "stderr"; readonly data: string }
  | ({ readonly kind: "ended" } & CommandExit);

const command = z
  .array(z.string().refine((word) => !word.includes("\0"), "Arguments must not contain a null byte."))
  .refine(([program = ""]) => program !== "", "The first element must be a program name.")
  .refine(
    (args) => Buffer.byteLength(args.join(" ")) <= COMMAND_BYTES_MAX,
    `The command must not exceed ${COMMAND_BYTES_MAX} bytes.`,
  )
  .describe("A program and its arguments. They are not interpreted by a shell.");

/** Routes for one-off commands, which run alongside the live version. */
export function oneOffCommandRoutes({ views, commands }: ApiBackend): readonly ApiRoute[] {
  return [
    apiRoute("POST", `${ENVIRONMENT_API_PATH}/commands`, {
      summary:
        "Runs a command alongside the live deployment until it exits or the connection closes. Streams server-sent events whose `kind` is " +
        "`begun` (`id`, `deployment`, optionally `outputWarning`), `stdout` or `stderr` (`data` in Base64), or `ended` (`code`, `isCutOff`).",
      role: "deploy",
      scope: "project",
      body: z.strictObject({
        command,
        hasInput: z
          .boolean()
          .default(false)
          .describe("Keeps the command's standard input open. Default: false."),
      }),
      handle: async (request) => {
        const { params, body, actor, scope, signal } = request;
        const environmentId = await resolveEnvironmentId(views, params, scope);
        const started = await commands.begin(environmentId, body.command, actor, () =>
          requireHostExec(request),
        );
        if (signal.aborted) started.abandon();
        else signal.addEventListener("abort", () => started.abandon(), { once: true });
        // The write fails if the command has already exited.
        if (!body.hasInput)
          await commands.write(started.id, actor, new Uint8Array(), true).catch(() => undefined);
        return sseResponse((gone) => {
          gone.addEventListener("abort", () => started.abandon(), { once: true });
          return commandEvents(started);
        });
      },
    }),
    apiRoute("POST", "/v1/commands/{command}/input", {
      summary:
        "Writes to the standard input of a command that you started. If `isTaken` is false in the response, send the same data again.",
      role: "deploy",
      scope: "command",
      body: z.strictObject({
        data: z.base64().default(""),
        isLast: z.boolean().default(false).describe("Closes standard input. Default: false."),
      }),
      handle: async ({ params, body, actor }) => ({
        isTaken: await commands.write(params.command, actor, Buffer.from(body.data, "base64"), body.isLast),
      }),
    }),
    apiRoute("DELETE", "/v1/commands/{command}", {
      summary: "Signals a command that you started to stop. Its event stream continues until it exits.",
      role: "deploy",
      scope: "command",
      handle: ({ params, actor }) => Promise.resolve(commands.stop(params.command, actor)),
    }),
  ];
}

async function* commandEvents(started: StartedCommand): AsyncGenerator<{ readonly data: OneOffRunEvent }> {
  const { id, deployment, output, outputWarning, ended } = started;
  yield { data: { kind: "begun", id, deployment, outputWarning } };
  for await (const { kind, data } of output)
    yield { data: { kind, data: Buffer.from(data).toString("base64") } };
  yield { data: { kind: "ended", ...(await ended) } };
}
