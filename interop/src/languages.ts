/**
 * Describes where the test programs are and how to build and run them. These programs are in other languages or have their
 * own dependencies.
 */
import { createHash } from "node:crypto";
import { existsSync, globSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { delimiter, join } from "node:path";
import { fileURLToPath } from "node:url";

const FOLDER = fileURLToPath(new URL("../languages/", import.meta.url));
/** The directory for build output, which git ignores. */
const BUILT: string = join(FOLDER, ".built");

/** A test program. Its tests run only if it has been built. */
export type Program = {
  readonly name: string;
  /** A description of the required toolchain. The first `build` command detects whether it is installed. */
  readonly tool: string;
  /** The build commands, which run in order in `folder`. */
  readonly build: ReadonlyArray<readonly [command: string, ...args: string[]]>;
  readonly folder: string;
  /** The file that the last build command creates. */
  readonly product: string;
};

export type Language = Program & {
  /** The SDK's package name and version. */
  readonly sdk: string;
  /** The command that runs the program. The port and the directory for the ledger and gates are appended as arguments. */
  readonly run: readonly [command: string, ...args: string[]];
  /** The name prefixes of the conformance cases that need features missing from this SDK. */
  readonly lacks: readonly string[];
};

const rustFolder = join(BUILT, "rust");
const rustProgram = join(rustFolder, "debug", "program");
const typescriptProgram = fileURLToPath(new URL("conformance/program.ts", import.meta.url));

const python = join(BUILT, "python");
const pythonFolder = join(FOLDER, "python");
const goProgram = join(BUILT, "go", "program");

/** Describes the Maven project in `folder`. The Java and Kotlin SDKs share one core, so they lack the same features. */
function onJvm(folder: string, main: string): Omit<Language, "name" | "sdk"> {
  const built = join(BUILT, folder);
  const product = join(built, "program.jar");
  const classPath = product + delimiter + join(built, "lib", "*");
  return {
    tool: "Maven and JDK 17 or newer",
    folder: join(FOLDER, folder),
    // Always clean first. A library left from an earlier build could hide a missing dependency.
    build: [["mvn", "--batch-mode", "--quiet", "clean", "package"]],
    product,
    // The program runs for only seconds, so these flags favor startup time over peak speed.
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
    // `-B` prevents bytecode files, which would be written next to the sources and change their hash.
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

/** The program that uses the TypeScript SDK's test harness. It has dependencies that nothing else in the repository needs. */
export const TYPESCRIPT_HARNESS: Program = {
  name: "TypeScript (harness)",
  tool: "npm",
  folder: harnessFolder,
  build: [["npm", "ci", "--ignore-scripts"]],
  product: join(harnessFolder, "node_modules", "testcontainers"),
};

export function languageNamed(name: string): Language {
  const language = LANGUAGES.find((one) => one.name === name);
  if (language === undefined) throw new Error(`There is no test program for ${name}.`);
  return language;
}

/** Returns true if the build output is up to date with the sources. */
export function isBuilt(program: Program): boolean {
  if (program.build.length === 0) return true;
  const stamp = stampOf(program);
  return existsSync(program.product) && existsSync(stamp) && readFileSync(stamp, "utf8") === hashOf(program);
}

/** Records the hash of the sources after a successful build. */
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

/** Returns true if the language's SDK has the features that the case needs. */
export function canTry({ lacks }: Language, name: string): boolean {
  return !lacks.some((beginning) => name.startsWith(beginning));
}

/**
 * Returns the name prefix of a language's conformance tests. The table in docs/reference/restate-sdks.md uses it to assign tests to
 * columns.
 */
export function suiteTitle({ name }: Language): string {
  return `Restate's SDK for ${name}, `;
}
