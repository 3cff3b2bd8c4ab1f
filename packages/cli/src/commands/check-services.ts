import { setImmediate as nextTurn } from "node:timers/promises";

import {
  decodeValue,
  encodeValue,
  runInProcessReplayCheck,
  type HandlerEndpoint,
  type JournalExportLine,
  type JournalMessage,
  type StartMessage,
  type ReplayFinding,
  type Verdict,
} from "@holdfast/protocol";
import type { ValueCodec } from "@holdfast/sdk";

import { defineCommand, type CliCommand } from "../command.ts";
import { importFileExports, loadServices, ImportedSdkLocator } from "../dev/load-services.ts";
import { toServicesLoadError } from "../dev/services-load-error.ts";
import type { ReplayCheckerMessage } from "../replay-check/checker-process.ts";
import { enclosingCatchOrFinally } from "../replay-check/find-enclosing-catch.ts";
import { parseExportedJournal } from "../replay-check/journal-source.ts";
import {
  trapRedactedFieldReads,
  hasRedactedFields,
  hasRedactionMarker,
  watchRedactedFieldReads,
} from "../replay-check/redacted-fields.ts";

const NO_KEY = {
  kind: "cannot-tell",
  cause: "unreadable",
  edit: "Export the codec and its keys from the file as `codec`, or check a running deployment: holdfast deployments register URL --dry-run",
} as const;

const LEFT_OUT: Verdict = {
  kind: "cannot-tell",
  cause: "left-out",
  reason: "the replay reads a field that was omitted from the export",
  edit: "Check against the server, or read the field only inside steps",
};

const SDK_TOO_OLD: ReplayFinding = {
  kind: "stops",
  cause: "sdk",
  reason: "the invocation uses strict cancellation, and the SDK of the new code is too old to support it",
  edit: "Upgrade the SDK that the new code uses",
};

/** An internal command that `check` starts in a child process with an IPC channel. The child exits when `check` exits. */
export const checkServices: CliCommand = defineCommand({
  args: [{ name: "file", help: "the services file" }],
  async run({ args: [file = ""], environment }) {
    const sendToParent = (message: ReplayCheckerMessage): void => void process.send?.(message);
    process.on("disconnect", () => process.exit());
    try {
      const sdk = new ImportedSdkLocator();
      const files = new Set<string>();
      const services = await loadServices(file, (loaded) => void files.add(loaded));
      const { codec: own } = (await importFileExports(file)) as { readonly codec?: ValueCodec };
      const { inProcessEndpoint } = await sdk.load();
      const endpoint = inProcessEndpoint(
        services,
        {
          codec: guarded(own ?? { encode: encodeValue, decode: decodeValue }),
        },
        { errorBlockOf: enclosingCatchOrFinally, isRedacted: hasRedactedFields },
      );
      let queue: Promise<unknown> = Promise.resolve();
      process.on("message", (line: JournalExportLine) => {
        // Start replays one at a time, so that `check` knows which one blocks the event loop.
        queue = queue.then(() => {
          sendToParent({ kind: "begins", id: line.id });
          void checkJournal(endpoint, line, own !== undefined).then((verdict) =>
            sendToParent({ kind: "verdict", id: line.id, verdict }),
          );
          return nextTurn();
        });
      });
      sendToParent({ kind: "ready", manifest: endpoint.manifest, files: [...files] });
    } catch (error) {
      sendToParent({ kind: "failed", error: toServicesLoadError(error, environment.directory) });
    }
    return await new Promise<never>(() => undefined);
  },
});

function guarded(codec: ValueCodec): ValueCodec {
  return {
    encode: (value, root, location) => codec.encode(value, root, location),
    decode: (bytes, location) => trapRedactedFieldReads(codec.decode(bytes, location), bytes),
    isRandomized: codec.isRandomized === true,
  };
}

async function checkJournal(
  endpoint: HandlerEndpoint,
  line: JournalExportLine,
  hasCodec: boolean,
): Promise<Verdict> {
  const bytes = Buffer.from(line.frames, "base64");
  if (!hasCodec && bytes.includes('["$encrypted",'))
    return { ...NO_KEY, reason: "the journal values are encrypted" };
  const [start, ...journal] = parseExportedJournal(line);
  const seen = { mark: false };
  if (hasRedactionMarker(bytes)) watchRedactedFieldReads([start, ...journal], () => (seen.mark = true));
  // Add a default `lookAhead`, because journals from an older server have neither that field nor the stored data for a
  // look-ahead.
  const check = { lookAhead: { now: Date.now() }, ...(start as StartMessage) };
  if (check.isStrict === true && endpoint.manifest.takesFailures !== true) return SDK_TOO_OLD;
  if (check.newSeeds !== undefined && endpoint.manifest.takesNewSeeds !== true)
    return {
      ...SDK_TOO_OLD,
      reason: "the SDK of the new code is too old for the new random values of a restart",
    };
  const verdict = await runInProcessReplayCheck(endpoint, check, journal as JournalMessage[]);
  if (seen.mark || (verdict.kind === "stops" && hasRedactionMarker(verdict.detail))) return LEFT_OUT;
  // Report an unreadable value as unknown, because the production environment may have different encryption keys.
  return verdict.kind !== "goes-on" && verdict.cause === "unreadable" ? { ...verdict, ...NO_KEY } : verdict;
}
