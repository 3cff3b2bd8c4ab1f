import { execFileSync } from "node:child_process";
import { join } from "node:path";

import { ROOT } from "../../source-files.ts";

/** Lists the exported identifiers of the Go module, with their methods and fields. */
export function goExports(): string[] {
  const options = {
    cwd: join(ROOT, "sdks/go"),
    env: { ...process.env, GOWORK: "off" },
    encoding: "utf8",
  } as const;
  const input = execFileSync(
    "go",
    ["list", "-export", "-f", "{{.ImportPath}} {{.Export}}", "./..."],
    options,
  );
  const program = join(import.meta.dirname, "go-exports.go");
  return execFileSync("go", ["run", program], { ...options, input })
    .trim()
    .split("\n");
}
