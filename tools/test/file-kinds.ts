// The suffix of a test file determines when and how it runs:
//
//   *.test.ts           with `npm test`, in a process that it shares with other unit tests
//   *.process.test.ts   with `npm test`
//   *.slow.*test.ts     with `npm run test:slow`: unit and process tests that take several seconds
//   *.long.test.ts      with `npm run test:long`: tests that take longer or need other programs
//   *.build.test.ts     before the long tests: builds such a program

const OWN_PROCESS = ["process", "long", "build"] as const;

type TestFileKind = "unit" | (typeof OWN_PROCESS)[number];
export type TestPhase = TestFileKind | "slow";

export function kindOf(path: string): TestFileKind | undefined {
  if (!path.endsWith(".test.ts")) return undefined;
  return OWN_PROCESS.find((kind) => path.endsWith(`.${kind}.test.ts`)) ?? "unit";
}

export function phaseOf(path: string): TestPhase | undefined {
  return isQuick(path) && path.includes(".slow.") ? "slow" : kindOf(path);
}

export function isQuick(path: string): boolean {
  return kindOf(path) === "unit" || kindOf(path) === "process";
}
