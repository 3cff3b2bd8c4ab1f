/** The CLI's entry points, for programs that embed it. */
export { processEnvironment, type Environment } from "./environment.ts";
export { ExitCode } from "./exit-code.ts";
export { runCommandLine } from "./run-command-line.ts";
