import { isCompilerOlderThan } from "./compiler-version.ts";
import type { ProjectInfo } from "./inspect-project.ts";

/** Says what the user must change if the installed compiler cannot build the sample. */
export function compilerWarning({ directory, compiler, isEmpty }: ProjectInfo): string | undefined {
  // `erasableSyntaxOnly` needs TypeScript 5.8.
  if (isEmpty && isCompilerOlderThan("5.8", directory))
    return "The installed TypeScript cannot read the new tsconfig.json: upgrade it to 5.9.";
  // The generic `Uint8Array` needs TypeScript 5.7.
  if (compiler?.checksLibraries === true && isCompilerOlderThan("5.7", directory))
    return `The installed TypeScript cannot check Holdfast's types: before you build, upgrade it to 5.9 or set "skipLibCheck": true in your tsconfig.`;
  return undefined;
}
