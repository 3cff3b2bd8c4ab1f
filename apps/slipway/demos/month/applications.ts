/** The month's eight applications. They need nothing but Node. */

import { copyFileSync, mkdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";

/** What is special about a version. Only with a slow migration does it go live all the same. */
export type Flaw = "build" | "migration" | "start" | "front page" | "slow migration" | "hanging migration";

export interface Version {
  /** No two versions of the month have the same, not even those of two applications. */
  readonly number: number;
  readonly flaw?: Flaw;
  /** The file in which its programs note what they do. */
  readonly diary: string;
}

export interface Application {
  /** What visitors ask for, in turns. */
  readonly pages: readonly string[];
  /** What visitors keep open all the time. "long": a download, a slow request or a slow upload, one after the other. */
  readonly open: readonly ("events" | "socket" | "long")[];
  /** Bytes of each row, upload or order that visitors leave there. Such an application keeps files. */
  readonly itemBytes?: number;
  /** From the folder `programs`. */
  readonly programs: readonly string[];
  /** All other files, by their paths. An object is written as JSON. */
  readonly files: (version: number) => Readonly<Record<string, string | object>>;
}

export const APPLICATIONS = {
  handbook: {
    pages: ["/", "/about", "/guide/"],
    open: [],
    programs: [],
    files: (version) => {
      const page = `<!doctype html><title>version ${version}\n</title>`;
      return { "index.html": page, "about.html": page, "guide/index.html": page };
    },
  },
  board: {
    pages: ["/", "/cards/7", "/assets/app.js"],
    open: [],
    programs: ["build.mjs"],
    files: () => ({
      "package.json": { scripts: { build: "node build.mjs" } },
      "slipway.json": { instances: 2 },
    }),
  },
  api: server("plain.mjs", ["long"], { "slipway.json": { regions: ["fra", "iad"] } }),
  ticker: server("plain.mjs", ["events"]),
  chat: server("chat.mjs", ["socket", "long"], { "slipway.json": { keepsFiles: false } }),
  ledger: {
    ...server(
      "ledger.mjs",
      ["events", "long"],
      { "slipway.json": { release: "node migrate.mjs" } },
      "migrate.mjs",
      "seed.mjs",
    ),
    itemBytes: 100,
  },
  gallery: { ...server("gallery.mjs", ["socket", "long"]), itemBytes: 20_000 },
  orders: {
    ...server(
      "orders.mjs",
      ["events"],
      { Procfile: "web: node orders.mjs\nworker: node worker.mjs\n" },
      "worker.mjs",
    ),
    itemBytes: 100,
  },
} as const satisfies Record<string, Application>;

export type Name = keyof typeof APPLICATIONS;
export const NAMES = Object.keys(APPLICATIONS) as readonly Name[];

function server(
  main: string,
  open: Application["open"],
  files: ReturnType<Application["files"]> = {},
  ...others: readonly string[]
): Application {
  return {
    pages: ["/"],
    open,
    programs: [main, "serve.mjs", ...others],
    files: () => ({ "package.json": { scripts: { start: `node ${main}` } }, ...files }),
  };
}

export function writeVersion(folder: string, { programs, files }: Application, version: Version): void {
  for (const [path, content] of Object.entries({ ...files(version.number), "version.json": version })) {
    mkdirSync(dirname(join(folder, path)), { recursive: true });
    writeFileSync(join(folder, path), typeof content === "string" ? content : JSON.stringify(content));
  }
  if (programs.length === 0) return;
  for (const name of [...programs, "version.mjs"])
    copyFileSync(new URL(`programs/${name}`, import.meta.url), join(folder, name));
}
