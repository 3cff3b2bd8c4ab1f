/** Decides from a stack whether the application is responsible for a read. Loggers and tracers make harmless reads constantly. */
import { isLoggerFrame, type NondeterministicRead } from "@holdfast/protocol";

import { isApplicationFrame, type StackFrame } from "./call-site.ts";

export interface ReadOrigin {
  /** The application's innermost frame. A package can send a request from a stack that has none. */
  readonly frame: StackFrame | undefined;
  /** The package that the application called, if the application did not make the read itself. */
  readonly packageName?: string;
}

/** Packages that read the clock or randomness only to return the value to their caller. */
const VALUE_PACKAGES = new Set(["@paralleldrive/cuid2", "date-fns", "dayjs", "nanoid", "ulid", "uuid"]);

const PACKAGE_NAME = /.*node_modules\/((?:@[^/]+\/)?[^/]+)/;

/** Returns undefined if the read is probably harmless. */
export function findReadOrigin(
  { name, of }: NondeterministicRead,
  frames: readonly StackFrame[],
): ReadOrigin | undefined {
  // A logger can format a buffered entry later, when its caller is no longer on the stack.
  if (frames.some(({ file }) => isLoggerFrame(file))) return undefined;
  const index = frames.findIndex(isApplicationFrame);
  const frame = frames[index];
  const callees = frame === undefined ? frames : frames.slice(0, index);
  const packageName = callees.map(findPackageName).findLast(Boolean);
  if (of === "network" && packageName !== undefined) return { frame, packageName };
  if (frame === undefined || isPackageCallback(frames.slice(index))) return undefined;
  // `isMatch` creates a date only to validate a string.
  if (packageName === "date-fns" && name === "new Date()") return undefined;
  if (packageName !== undefined) return VALUE_PACKAGES.has(packageName) ? { frame, packageName } : undefined;
  // The remaining callees belong to the runtime, which reads the clock for its own purposes.
  return of === "network" || callees.length === 0 ? { frame } : undefined;
}

/** Returns true if the application called a package that called back, as a logger calls its timestamp function. */
function isPackageCallback(frames: readonly StackFrame[]): boolean {
  const outermost = frames.findLastIndex((frame) => !frame.isAsync && isApplicationFrame(frame));
  return frames
    .slice(0, outermost + 1)
    .some((frame) => (findPackageName(frame) ?? "holdfast") !== "holdfast");
}

function findPackageName({ file }: StackFrame): string | undefined {
  return PACKAGE_NAME.exec(file)?.[1];
}
