/**
 * Describes where the test programs are and how to build and run them. These programs are in other languages or have their
 * own dependencies.
 */
import { delimiter, join } from "node:path";
import { fileURLToPath } from "node:url";

const FOLDER = fileURLToPath(new URL("../languages/", import.meta.url));

export type Command = readonly [command: string, ...args: string[]];

export type Program = {
  readonly name: string;
  /** A description of the required toolchain. */
  readonly tool: string;
  /** Commands that print the version of each tool in their first line, and fail if it is missing. */
  readonly versionCommands: readonly Command[];
  /** The build commands, which run in order in a copy of `folder`. */
  readonly build: readonly Command[];
  readonly folder: string;
};

export type Language = Program & {
  /** The SDK's package name and version. */
  readonly sdk: string;
  /**
   * Returns the command that runs the program from its build directory. The port and the directory for the ledger and gates
   * are appended as arguments.
   */
  readonly run: (directory: string) => Command;
  /** The name prefixes of the conformance cases that need features missing from this SDK. */
  readonly lacks: readonly string[];
};

const typescriptProgram = fileURLToPath(new URL("conformance/program.ts", import.meta.url));

/** Returns the command that runs a script of the Python program. `-B` keeps it from writing to the build cache. */
export function pythonCommand(directory: string, script: string): Command {
  return [join(directory, "venv/bin/python"), "-B", join(directory, script)];
}

/** Describes the Maven project in `folder`. The Java and Kotlin SDKs share one core, so they lack the same features. */
function onJvm(folder: string, main: string): Omit<Language, "name" | "sdk"> {
  const classPath = (directory: string): string =>
    [join(directory, "target/program.jar"), join(directory, "target/lib/*")].join(delimiter);
  return {
    tool: "Maven 3.10 and JDK 25 or newer",
    folder: join(FOLDER, folder),
    versionCommands: [
      ["mvn", "--batch-mode", "--version"],
      ["javac", "--version"],
    ],
    build: [["mvn", "--batch-mode", "--quiet", "package"]],
    // The program runs for only seconds, so these flags favor startup time over peak speed.
    run: (directory) => [
      "java",
      "-XX:TieredStopAtLevel=1",
      "-XX:+UseSerialGC",
      "-cp",
      classPath(directory),
      main,
    ],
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
    sdk: "@restatedev/restate-sdk 1.18.4",
    tool: "Node",
    folder: FOLDER,
    versionCommands: [],
    build: [],
    run: () => [process.execPath, typescriptProgram],
    lacks: [],
  },
  {
    name: "Go",
    sdk: "github.com/restatedev/sdk-go 1.2.0",
    tool: "Go 1.27 or newer",
    folder: join(FOLDER, "go"),
    versionCommands: [["go", "version"]],
    build: [["go", "build", "-o", "program", "."]],
    run: (directory) => [join(directory, "program")],
    lacks: [],
  },
  {
    name: "Python",
    sdk: "restate-sdk 1.5.5",
    tool: "Python 3.15 or newer with venv",
    folder: join(FOLDER, "python"),
    // A virtual environment links to its interpreter, so the interpreter's location is also an input of the build.
    versionCommands: [["python3", "-c", "import ensurepip, sys; print(sys.executable, sys.version)"]],
    build: [
      ["python3", "-m", "venv", "venv"],
      ["venv/bin/pip", "install", "--quiet", "--requirement", "requirements.txt"],
    ],
    run: (directory) => pythonCommand(directory, "program.py"),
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
    tool: "Cargo 1.100 or newer and a C compiler",
    folder: join(FOLDER, "rust"),
    versionCommands: [
      ["cargo", "--version"],
      ["cc", "--version"],
    ],
    build: [["cargo", "build", "--locked", "--quiet", "--target-dir", "target"]],
    run: (directory) => [join(directory, "target/debug/program")],
    lacks: ["UserErrors.withMetadata", "Combinators.firstSuccessfulCompletedAwakeable", "Combinators.mixed"],
  },
];

/** The program that uses the TypeScript SDK's test harness. It has dependencies that nothing else in the repository needs. */
export const TYPESCRIPT_HARNESS: Program = {
  name: "TypeScript (harness)",
  tool: "npm",
  folder: join(FOLDER, "typescript"),
  versionCommands: [["npm", "--version"]],
  build: [["npm", "ci", "--ignore-scripts"]],
};

export function languageNamed(name: string): Language {
  const language = LANGUAGES.find((one) => one.name === name);
  if (language === undefined) throw new Error(`There is no test program for ${name}.`);
  return language;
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
