/** Resolves an image's USER as Docker does, except that the result is never root. */

/** The ID used instead of root, a missing USER or an unknown name. Distroless images call this user "nonroot". */
export const FALLBACK_USER_ID = 65_532;
const ID_MAX = 2 ** 31 - 1;

export interface ImageUser {
  readonly uid: number;
  readonly gid: number;
  readonly groups: readonly number[];
  readonly home: string;
  /** How the account differs from the one that Docker would use. */
  readonly warnings: readonly string[];
}

/** The contents of the image's /etc/passwd and /etc/group. A missing file is empty. */
export interface PasswdFiles {
  readonly passwd: string;
  readonly group: string;
}

export function findImageUser(text: string, files: PasswdFiles): ImageUser {
  const [name = "", groupName = ""] = text.split(":");
  const warnings: string[] = [];
  const isRoot = name === "" || name === "root";
  const user = parseEntries(files.passwd).find((entry) => matchesEntry(entry, name));
  const ownUid = isRoot ? 0 : parseId(user?.[2] ?? name);
  const isSubstituted = ownUid === undefined || ownUid === 0;
  if (isSubstituted && name !== "") {
    const cause = ownUid === 0 ? "is root, which Slipway does not allow" : "is not in its /etc/passwd";
    warnings.push(`The image's USER "${name}" ${cause}. The program runs as user ${FALLBACK_USER_ID}.`);
  }
  const groups = parseEntries(files.group);
  // Docker assigns group 0 to a numeric user that has no /etc/passwd entry. Images built for OpenShift rely on this.
  const defaultGid = isSubstituted ? FALLBACK_USER_ID : (parseId(user?.[3] ?? "") ?? 0);
  const namedGid =
    groupName === "root"
      ? 0
      : parseId(groups.find((entry) => matchesEntry(entry, groupName))?.[2] ?? groupName);
  if (groupName !== "" && namedGid === undefined) {
    warnings.push(
      `The group "${groupName}" of the image's USER is not in its /etc/group. The program runs with group ${defaultGid}.`,
    );
  }
  const gid = namedGid === undefined || (isSubstituted && namedGid === 0) ? defaultGid : namedGid;
  if (isSubstituted) return { uid: FALLBACK_USER_ID, gid, groups: [], home: "/", warnings };
  // As under Docker, a USER that names a group has no supplementary groups.
  const memberships =
    groupName === "" && user !== undefined
      ? groups.filter(([, , , members = ""]) => members.split(",").includes(user[0] ?? ""))
      : [];
  const supplementary = memberships.flatMap(([, , id = ""]) => parseId(id) ?? []);
  return { uid: ownUid, gid, groups: supplementary, home: user?.[5] || "/", warnings };
}

/**
 * Returns the warning for an image without a USER. `forcedUid` is set if Slipway does not run as root. Every container then
 * runs as that user, regardless of USER.
 */
export function noImageUserWarning(forcedUid?: number): string {
  const remedy =
    forcedUid === undefined
      ? "add a USER that owns the folders that the application writes to"
      : "give that user write access to the folders that the application writes to. A USER has no effect, because Slipway does not run as root";
  return `The image has no USER, so it runs as user ${forcedUid ?? FALLBACK_USER_ID} instead of root. If it fails with "Permission denied", ${remedy}.`;
}

/**
 * Returns the substitute account for an image whose account files cannot be read. Undefined for a numeric user, which the
 * kubelet verifies.
 */
export function fallbackImageUser(text: string): ImageUser | undefined {
  const [name = ""] = text.split(":");
  if (!needsPasswdLookup(name)) return undefined;
  const warning =
    `Slipway could not read the image's /etc/passwd to verify that USER "${name}" is not root. ` +
    `The program runs as user ${FALLBACK_USER_ID}. Use a numeric USER.`;
  return { uid: FALLBACK_USER_ID, gid: FALLBACK_USER_ID, groups: [], home: "/", warnings: [warning] };
}

/** Whether USER has a name that only the image's files can resolve. */
export function needsPasswdLookup(text: string): boolean {
  return text.split(":").some((part) => !/^(\d*|root)$/.test(part));
}

function parseEntries(file: string): readonly (readonly string[])[] {
  return file
    .split("\n")
    .map((line) => line.trim().split(":"))
    .filter((entry) => entry.length > 2 && entry[0] !== "");
}

function matchesEntry([name, , id = ""]: readonly string[], requested: string): boolean {
  return parseId(requested) === undefined ? name === requested : parseId(id) === parseId(requested);
}

function parseId(text: string): number | undefined {
  return /^\+?\d+$/.test(text) && Number(text) <= ID_MAX ? Number(text) : undefined;
}
