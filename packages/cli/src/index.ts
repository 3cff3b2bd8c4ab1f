/** The CLI's entry points, for programs that embed it. */
export { processCliEnvironment, type CliEnv } from "./process-environment.ts";
export { ExitCode } from "./exit-code.ts";
export { runHoldfastCli } from "./run-command-line.ts";
