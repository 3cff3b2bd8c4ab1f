import { delimiter, dirname, join, relative, sep } from "node:path";

import { OWNER_VARIABLE } from "./leftovers.ts";

/**
 * Variables of Slipway's own environment that its applications and their builds get as well: what describes the user, the machine and
 * the way to the network. Everything else may be a secret of the platform. Names come in any letter case, on Windows and for proxies.
 */
const SHARED = new RegExp(
  `^(${[
    "HOME|USER|LOGNAME|SHELL|LANG|LANGUAGE|LC_\\w+|TZ|TMPDIR|TMP|TEMP|XDG_\\w+",
    "https?_proxy|all_proxy|no_proxy|SSL_CERT_FILE|SSL_CERT_DIR|NODE_EXTRA_CA_CERTS",
    "SystemRoot|SystemDrive|windir|ComSpec|PATHEXT|OS|USERPROFILE|HOMEDRIVE|HOMEPATH|APPDATA|LOCALAPPDATA",
    "ProgramData|ProgramFiles(\\(x86\\))?|NUMBER_OF_PROCESSORS|PROCESSOR_ARCHITECTURE",
  ].join("|")})$`,
  "i",
);
/** npm puts the tools of its own package first on the path. They are Slipway's, and not the application's. */
const TOOLS_OF_OTHERS = /[\\/]node_modules[\\/](\.bin|.*node-gyp-bin)[\\/]?$/;

export interface ChildPlace {
  /** The folder in the data directory that the program belongs to. */
  readonly owner: string;
  /** Where it runs. */
  readonly directory: string;
  /** Where its application begins, if that is a folder above. Default: the directory. */
  readonly root?: string;
}

/** Environment for a program: what is meant for it, with its own tools first on the path. */
export function childEnvironment(
  ours: Readonly<Record<string, string | undefined>>,
  { owner, directory, root = directory }: ChildPlace,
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
  return { ...shared, PATH: path.join(delimiter), [OWNER_VARIABLE]: owner, ...additions };
}

/** As npm has them: those of the folder first, then those of the folders above it. */
function toolFolders(root: string, directory: string): readonly string[] {
  const steps = relative(root, directory)
    .split(sep)
    .filter((step) => step !== "");
  const folders = steps.map((_, index) => join(root, ...steps.slice(0, index + 1)));
  return [root, ...folders].toReversed().map((folder) => join(folder, "node_modules", ".bin"));
}
