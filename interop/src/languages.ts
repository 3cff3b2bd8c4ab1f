/** The programs in other languages, and those that bring their own packages: where they are, how they are built, and how they are run. */
import { createHash } from "node:crypto";
import { existsSync, globSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { delimiter, join } from "node:path";
import { fileURLToPath } from "node:url";

const FOLDER = fileURLToPath(new URL("../languages/", import.meta.url));
/** What is built lies here, out of git. */
const BUILT: string = join(FOLDER, ".built");

/** A program that is tried when it has been built. */
export type Program = {
  readonly name: string;
  /** What it needs on the machine, in words. Whether that is there is found out by the first command of `build`. */
  readonly tool: string;
  /** Commands that build it, run one after the other in `folder`. */
  readonly build: ReadonlyArray<readonly [command: string, ...args: string[]]>;
  readonly folder: string;
  /** Made by the last of them. */
  readonly product: string;
};

export type Language = Program & {
  /** The SDK and its version, under the name that its package manager uses. */
  readonly sdk: string;
  /** Serves the program; the port and the folder of its ledger and gates follow. */
  readonly run: readonly [command: string, ...args: string[]];
  /** Cases of Restate's conformance suite that need features that the SDK does not have: beginnings of their names. */
  readonly lacks: readonly string[];
};

const rustFolder = join(BUILT, "rust");
const rustProgram = join(rustFolder, "debug", "program");
const typescriptProgram = fileURLToPath(new URL("conformance/program.ts", import.meta.url));

const python = join(BUILT, "python");
const pythonFolder = join(FOLDER, "python");
const goProgram = join(BUILT, "go", "program");

/** What Maven builds in the folder of this name. The SDKs for Java and Kotlin have one core, so they lack the same. */
function onJvm(folder: string, main: string): Omit<Language, "name" | "sdk"> {
  const built = join(BUILT, folder);
  const product = join(built, "program.jar");
  const classPath = product + delimiter + join(built, "lib", "*");
  return {
    tool: "Maven and a JDK of 17 or newer",
    folder: join(FOLDER, folder),
    // Anew: a library of an earlier build would hide that one is missing.
    build: [["mvn", "--batch-mode", "--quiet", "clean", "package"]],
    product,
    // It runs for seconds: to start quickly is worth more than to run quickly.
    run: ["java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-cp", classPath, main],
    lacks: [
      "UserErrors.withMetadata",
      "Signals.",
      "Combinators.signal",
      "Combinators.mixed",
      "ServiceToServiceScopeConcurrency.",
    ],
  };
}

export const LANGUAGES: readonly Language[] = [
  {
    name: "TypeScript",
    sdk: "@restatedev/restate-sdk 1.17.2",
    tool: "Node",
    folder: FOLDER,
    build: [],
    product: typescriptProgram,
    run: [process.execPath, typescriptProgram],
    lacks: [],
  },
  {
    name: "Go",
    sdk: "github.com/restatedev/sdk-go 1.2.0",
    tool: "Go 1.25 or newer",
    folder: join(FOLDER, "go"),
    build: [["go", "build", "-o", goProgram, "."]],
    product: goProgram,
    run: [goProgram],
    lacks: [],
  },
  {
    name: "Python",
    sdk: "restate-sdk 1.3.0",
    tool: "Python 3.11 or newer with venv",
    folder: pythonFolder,
    build: [
      ["python3", "-m", "venv", python],
      [join(python, "bin", "pip"), "install", "--quiet", "--requirement", "requirements.txt"],
    ],
    product: join(python, "bin", "hypercorn"),
    // What Python compiles would lie beside its sources, and count as one of them.
    run: [join(python, "bin", "python"), "-B", join(pythonFolder, "program.py")],
    lacks: [],
  },
  {
    name: "Java",
    sdk: "dev.restate:sdk-api 2.4.1",
    ...onJvm("java", "interop.Program"),
  },
  {
    name: "Kotlin",
    sdk: "dev.restate:sdk-kotlin-http 2.4.0",
    ...onJvm("kotlin", "interop.ProgramKt"),
  },
  {
    name: "Rust",
    sdk: "restate-sdk 0.13.0",
    tool: "Cargo 1.90 or newer",
    folder: join(FOLDER, "rust"),
    build: [["cargo", "build", "--locked", "--quiet", "--target-dir", rustFolder]],
    product: rustProgram,
    run: [rustProgram],
    lacks: ["UserErrors.withMetadata", "Combinators.firstSuccessfulCompletedAwakeable", "Combinators.mixed"],
  },
];

const harnessFolder = join(FOLDER, "typescript");

/** A program in the test harness of the SDK for TypeScript, which brings packages that nothing else here needs. */
export const TYPESCRIPT_HARNESS: Program = {
  name: "TypeScript (harness)",
  tool: "npm",
  folder: harnessFolder,
  build: [["npm", "ci", "--ignore-scripts"]],
  product: join(harnessFolder, "node_modules", "testcontainers"),
};

export function languageNamed(name: string): Language {
  const language = LANGUAGES.find((one) => one.name === name);
  if (language === undefined) throw new Error(`There is no program in ${name}.`);
  return language;
}

/** Whether the product is that of the sources as they are now. */
export function isBuilt(program: Program): boolean {
  if (program.build.length === 0) return true;
  const stamp = stampOf(program);
  return existsSync(program.product) && existsSync(stamp) && readFileSync(stamp, "utf8") === hashOf(program);
}

/** To be called when the product was made. */
export function markBuilt(program: Program): void {
  mkdirSync(BUILT, { recursive: true });
  writeFileSync(stampOf(program), hashOf(program));
}

function stampOf({ name }: Program): string {
  return join(BUILT, `${name}.sources`);
}

function hashOf({ folder }: Program): string {
  const hash = createHash("sha256");
  const files = globSync("**", {
    cwd: folder,
    withFileTypes: true,
    exclude: ({ name }) => name === "node_modules",
  }).filter((entry) => entry.isFile());
  for (const path of files.map((file) => join(file.parentPath, file.name)).toSorted()) {
    hash.update(`${path}\0`).update(readFileSync(path));
  }
  return hash.digest("hex");
}

/** True if the language's SDK has what the case needs. */
export function canTry({ lacks }: Language, name: string): boolean {
  return !lacks.some((beginning) => name.startsWith(beginning));
}

/** How the names of a language's conformance tests begin. The table of docs/compatibility.md finds its column by that. */
export function suiteTitle({ name }: Language): string {
  return `Restate's SDK for ${name}, `;
}
