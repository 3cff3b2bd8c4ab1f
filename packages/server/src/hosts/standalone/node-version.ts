/**
 * Lists the Node versions that a server must not use on a network. All client input passes through Node's HTTP parser and
 * core, where these versions have published vulnerabilities. The Node version that is bundled with Holdfast is not affected.
 */

import { HoldfastError } from "@holdfast/protocol";

type SecurityFix = {
  /** The first fixed version of each release line. Release lines that are not listed were never affected. */
  readonly since: readonly string[];
  readonly what: string;
};

const SECURITY_FIXES: readonly SecurityFix[] = [
  {
    since: ["24.13.0", "25.3.0"],
    what: "CVE-2025-59466: a stack overflow caused by a caller's input crashes the process even if it is caught",
  },
  {
    since: ["24.14.1", "25.8.2"],
    what: "CVE-2026-21710: a request with a header named __proto__ can crash the process",
  },
];
/** The oldest supported release line. Older ones lack features that the server needs and receive no fixes. */
const MAJOR_MIN = 24;

/** Throws `runtime-unsupported` for a version that is vulnerable or too old, such as "24.13.1". */
export function requireSafeNode(version: string): void {
  const [major = 0] = numbersOf(version);
  if (major < MAJOR_MIN) throw unsupported(version, `Node ${MAJOR_MIN} or newer is required`);
  // A pre-release or custom build is treated as the version in its name.
  const vulnerability = SECURITY_FIXES.findLast(({ since }) =>
    since.some((fixed) => numbersOf(fixed)[0] === major && isBefore(version, fixed)),
  );
  if (vulnerability !== undefined)
    throw unsupported(version, `this version has a known vulnerability (${vulnerability.what})`);
}

function isBefore(version: string, other: string): boolean {
  const [a, b] = [numbersOf(version), numbersOf(other)];
  const at = a.findIndex((number, index) => number !== b[index]);
  return at !== -1 && (a[at] ?? 0) < (b[at] ?? 0);
}

/** Returns the major, minor and patch numbers. */
function numbersOf(version: string): readonly number[] {
  return version.split("-", 1).join("").split(".").slice(0, 3).map(Number);
}

function unsupported(version: string, reason: string): HoldfastError {
  return new HoldfastError(
    "runtime-unsupported",
    { runtime: `node/${version}` },
    {
      message: `The server does not run on Node ${version}: ${reason}`,
      hint: "Upgrade to the latest release of this Node major version, or use the Node that is bundled with the package.",
    },
  );
}
