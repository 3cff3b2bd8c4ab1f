import { delimiter, dirname, join, relative, sep } from "node:path";

import { PROCESS_OWNER_ENV_VAR } from "./orphans.ts";

/**
 * Matches the variables that applications and builds inherit from Slipway's environment: user, machine and network settings.
 * Other variables are withheld because they may be platform secrets. Matching ignores case, because Windows and proxy
 * variable names vary in case.
 */
const SHARED = new RegExp(
  `^(${[
    "HOME|USER|LOGNAME|SHELL|LANG|LANGUAGE|LC_\\w+|TZ|TMPDIR|TMP|TEMP|XDG_\\w+",
    "https?_proxy|all_proxy|no_proxy|SSL_CERT_FILE|SSL_CERT_DIR|NODE_EXTRA_CA_CERTS",
    "SystemRoot|SystemDrive|windir|ComSpec|PATHEXT|OS|USERPROFILE|HOMEDRIVE|HOMEPATH|APPDATA|LOCALAPPDATA",
    "ProgramData|ProgramFiles(\\(x86\\))?|NUMBER_OF_PROCESSORS|PROCESSOR_ARCHITECTURE",
    "ProgramW6432|CommonProgramFiles(\\(x86\\))?|ALLUSERSPROFILE|COMPUTERNAME|USERNAME|USERDOMAIN",
  ].join("|")})$`,
  "i",
);
/** npm prepends its own package's tool directories to `PATH`. Those tools belong to Slipway, not to the application. */
const TOOLS_OF_OTHERS = /[\\/]node_modules[\\/](\.bin|.*node-gyp-bin)[\\/]?$/;

export interface ChildProcessDirectories {
  /** The directory that the program belongs to: the data directory or one of its subdirectories. */
  readonly owner: string;
  readonly directory: string;
  /** The application's root directory, if it is an ancestor of `directory`. Default: `directory`. */
  readonly root?: string;
}

/** Returns a program's environment: the inherited variables and `additions`, with its own tools first on `PATH`. */
export function childEnvironment(
  ours: Readonly<Record<string, string | undefined>>,
  { owner, directory, root = directory }: ChildProcessDirectories,
  additions: Readonly<Record<string, string>>,
): Readonly<Record<string, string>> {
  const shared: Record<string, string> = {};
  let machinePath = "";
  for (const [name, value] of Object.entries(ours)) {
    if (value === undefined) continue;
    if (name.toUpperCase() === "PATH") machinePath = value;
    else if (SHARED.test(name)) shared[name] = value;
  }
  const path = [
    ...toolFolders(root, directory),
    // Programs run with the same Node as Slipway, because the machine's own may be too old.
    dirname(process.execPath),
    ...machinePath.split(delimiter).filter((folder) => folder !== "" && !TOOLS_OF_OTHERS.test(folder)),
  ];
  return { ...shared, PATH: path.join(delimiter), [PROCESS_OWNER_ENV_VAR]: owner, ...additions };
}

/** Returns the `node_modules/.bin` directories in npm's order: the directory's own first, then those of its parents. */
function toolFolders(root: string, directory: string): readonly string[] {
  const steps = relative(root, directory)
    .split(sep)
    .filter((step) => step !== "");
  const folders = steps.map((_, index) => join(root, ...steps.slice(0, index + 1)));
  return [root, ...folders].toReversed().map((folder) => join(folder, "node_modules", ".bin"));
}
