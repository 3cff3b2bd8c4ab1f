/**
 * Flips one bit in one file of a killed server's data directory. Either the server must detect the corruption and exit with
 * an error, or the bit must be irrelevant. The server must never serve data that differs from what it acknowledged.
 */
import { cpSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";

import { EngineProcess, EngineStartError } from "@holdfast/testkit";

import {
  byLength,
  vacuous,
  withEngine,
  type Experiment,
  type Finding,
  type RunContext,
} from "../experiment.ts";
import { get, inParallel } from "../workload/http.ts";
import { between, oneOf, type Random } from "../workload/random.ts";
import { Testbed } from "../workload/testbed.ts";
import type { Violation } from "../workload/violation.ts";

const SEGMENTS = { "log.segmentBytes": 131_072 };
/** Checkpoints are frequent, so most of the data is in the store. */
const STORE_HEAVY = { ...SEGMENTS, "checkpoint.interval": 100, "checkpoint.dirtyRows": 50 };
/** No checkpoint is taken, so all new data is in log segments. */
const LOG_HEAVY = { ...SEGMENTS, "checkpoint.interval": "1h", "checkpoint.dirtyRows": 1_000_000 };
/**
 * The exit codes in docs/reference/cli.md for an unusable setting (the key file), corrupt data, an unknown format and an engine
 * failure.
 */
const CLEAR_EXITS: readonly (number | null)[] = [2, 12, 13, 70];
const WIDTH = 16;
const INTERNAL_ERROR = 500;

export const bitFlips: Experiment = {
  name: "bit-flip",
  tries:
    "Flips one bit in a log segment, the spare segment, the store, its write-ahead log or the lock files",
  minutes: 1.5,
  needs: [],
  run,
};

type Tally = {
  detected: number;
  harmless: number;
  files: Map<string, number>;
  verified: number;
  readonly violations: Violation[];
};

async function run(scope: RunContext): Promise<Finding> {
  const { random, directory, say } = scope;
  const flips = byLength(scope, { short: 14, long: 150 });
  await using testbed = await Testbed.begin({ directory, random });
  await withEngine({ data: testbed.data, settings: STORE_HEAVY }, (engine) => testbed.register(engine));
  const templates = [
    await makeTemplate(scope, testbed, "store"),
    await makeTemplate(scope, testbed, "log"),
  ] as const;
  const tally: Tally = {
    detected: 0,
    harmless: 0,
    files: new Map(),
    verified: 0,
    violations: [...testbed.verifier.violations],
  };
  for (let flip = 0; flip < flips; flip++) {
    const template = oneOf(random, templates);
    const data = directory.file("flipped");
    cpSync(template.path, data, { recursive: true });
    const { file, what } = flipIn(data, flip, random);
    tally.files.set(kindOf(file), (tally.files.get(kindOf(file)) ?? 0) + 1);
    await serveFrom(data, template, what, tally);
    rmSync(data, { recursive: true });
    if (flip % 50 === 49) say(`${flip + 1} flips, ${tally.detected} detected`);
  }
  return {
    rounds: flips,
    faults: tally.detected,
    verified: tally.verified,
    violations: tally.violations,
    notes: [
      [...tally.files].map(([file, count]) => `${count} × ${file}`).join(", "),
      `${tally.detected} × detected, ${tally.harmless} × harmless`,
    ],
    vacuous: vacuous(
      [tally.detected > 0, "no bit flip was detected, because all were harmless"],
      [tally.files.size >= 5, `only ${tally.files.size} kinds of files were corrupted`],
    ),
  };
}

type Template = { readonly path: string; readonly outcomes: ReadonlyMap<string, string> };

async function makeTemplate(scope: RunContext, testbed: Testbed, kind: "store" | "log"): Promise<Template> {
  const settings = kind === "store" ? STORE_HEAVY : LOG_HEAVY;
  await withEngine({ data: testbed.data, settings }, async (engine) => {
    const load = testbed.load(engine, { clients: 4, pauseMsMax: 20 });
    await load.waitInFlight(byLength(scope, { short: 700, long: 1_000 }));
    await load.stop(2_000);
    await testbed.verifier.settle(engine.ingressUrl);
  });
  const path = scope.directory.file(`template-${kind}`);
  cpSync(testbed.data, path, { recursive: true });
  return { path, outcomes: new Map(testbed.verifier.outcomes) };
}

/** Flips a bit. Cycles through the kinds of file regardless of their size, and prefers nonzero bytes within a file. */
function flipIn(
  data: string,
  turn: number,
  random: Random,
): { readonly file: string; readonly what: string } {
  const files = readdirSync(data, { recursive: true, encoding: "utf8" }).filter((name) => {
    const { size } = statSync(join(data, name));
    return size > 0 && !statSync(join(data, name)).isDirectory();
  });
  const kinds = Map.groupBy(files.toSorted(), kindOf);
  const [, [firstFile = ""] = []] = [...kinds][turn % kinds.size] ?? [];
  const ofKind = kinds.get(kindOf(firstFile)) ?? [];
  const file = ofKind[between(random, 0, ofKind.length - 1)] ?? firstFile;
  const bytes = readFileSync(join(data, file));
  let offset = between(random, 0, bytes.length - 1);
  if (random() < 0.8) while (offset > 0 && bytes[offset] === 0) offset -= 1;
  const bit = between(random, 0, 7);
  bytes[offset] = (bytes[offset] ?? 0) ^ (1 << bit);
  writeFileSync(join(data, file), bytes);
  return { file, what: `bit ${bit} of byte ${offset} of ${file} (${bytes.length} bytes)` };
}

function kindOf(file: string): string {
  return file.endsWith(".segment") ? "segment" : file.endsWith(".spare") ? "spare segment" : file;
}

async function serveFrom(data: string, { outcomes }: Template, what: string, tally: Tally): Promise<void> {
  let engine: EngineProcess;
  try {
    engine = await EngineProcess.start({ data, settings: LOG_HEAVY });
  } catch (error) {
    if (!(error instanceof EngineStartError)) throw error;
    const code = error.exit?.code ?? null;
    if (CLEAR_EXITS.includes(code)) tally.detected += 1;
    else tally.violations.push({ kind: "stuck", text: `${what}: exit code ${code}: ${error.message}` });
    return;
  }
  try {
    let wrong: string | undefined;
    let refused = 0;
    await inParallel(outcomes, WIDTH, async ([id, outcome]) => {
      const response = await get(`${engine.ingressUrl}/restate/invocation/${id}/output`).catch(
        () => undefined,
      );
      if (response === undefined || response.status === INTERNAL_ERROR || response.status === 503)
        refused += 1;
      else if (response.text === outcome) tally.verified += 1;
      else wrong ??= `the outcome of ${id} changed from ${outcome} to ${response.status} ${response.text}`;
    });
    if (wrong !== undefined) tally.violations.push({ kind: "wrong", text: `${what}: ${wrong}` });
    else if (refused > 0) tally.detected += 1;
    else tally.harmless += 1;
  } finally {
    await engine.kill();
  }
}
