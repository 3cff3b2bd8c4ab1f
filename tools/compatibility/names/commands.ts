// Lists the commands and flags of both CLIs, including aliases and short flags.

import { readBinding } from "./product-modules.ts";

type Flags = Readonly<Record<string, { readonly short?: string; readonly alias?: string }>>;
type HoldfastCommand = { readonly name: string } & (
  | { readonly load: () => Promise<{ readonly options: Flags }> }
  | { readonly subcommands: readonly HoldfastCommand[] }
);

interface SlipwayCommand {
  readonly commands: readonly SlipwayCommand[];
  readonly options: readonly { readonly long?: string; readonly short?: string }[];
  name(): string;
  aliases(): string[];
}

/** Only the CLI itself starts these commands. Other hidden commands count, because a deprecated alias may be hidden. */
const INTERNAL_COMMANDS = new Set([
  "analyze-sources",
  "check-services",
  "dev-services",
  "partition-process",
  "query-process",
]);

export async function commands(): Promise<string[]> {
  const table = await readBinding<HoldfastCommand[]>("packages/cli/src/command-table.ts", "cliCommandTable");
  const createProgram = await readBinding<(run: unknown, caller: object) => SlipwayCommand>(
    "apps/slipway/src/cli/program.ts",
    "createSlipwayCliProgram",
  );
  return [
    ...holdfastFlags("holdfast", await readBinding<Flags>("packages/cli/src/command.ts", "globalCliFlags")),
    ...(await holdfastCommands("holdfast", table)),
    ...slipwayCommands(
      "slipway",
      createProgram(() => () => undefined, { program: "slipway" }),
    ),
  ];
}

async function holdfastCommands(parent: string, entries: readonly HoldfastCommand[]): Promise<string[]> {
  const names: string[] = [];
  for (const entry of entries.filter(({ name }) => !INTERNAL_COMMANDS.has(name))) {
    const path = `${parent} ${entry.name}`;
    if ("load" in entry) names.push(path, ...holdfastFlags(path, (await entry.load()).options));
    else names.push(path, ...(await holdfastCommands(path, entry.subcommands)));
  }
  return names;
}

function holdfastFlags(path: string, flags: Flags): string[] {
  return Object.entries(flags).flatMap(([name, { short, alias }]) => [
    `${path} --${name}`,
    ...(alias === undefined ? [] : [`${path} --${alias}`]),
    ...(short === undefined ? [] : [`${path} -${short}`]),
  ]);
}

function slipwayCommands(path: string, command: SlipwayCommand): string[] {
  const flags = command.options
    .flatMap(({ long, short }) => [long, short])
    .filter((flag) => flag !== undefined);
  return [
    path,
    ...flags.map((flag) => `${path} ${flag}`),
    ...command.commands.flatMap((child) =>
      [child.name(), ...child.aliases()].flatMap((name) => slipwayCommands(`${path} ${name}`, child)),
    ),
  ];
}
