/** Releases edited copies of the example with its pipeline script. */

import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";

import { until } from "@holdfast/testkit";

import { killHandlersAfterCommit } from "./faults.ts";
import { HANDLERS, type Stack } from "./stack.ts";
import type { Traffic } from "./traffic.ts";

export interface Edit {
  readonly file: string;
  readonly from: RegExp;
  readonly to: string;
}

export interface Removal {
  readonly edit: Edit;
  /** The trouble in which the removed part matters. Ordinary traffic already needs every undo function. */
  readonly cause?: (stack: Stack, traffic: Traffic) => Promise<void>;
  readonly finds: RegExp;
}

let lastVersion = 1;

/** The step comes before the wait for the upload, so the new code cannot replay a waiting workflow, nor the reverse. */
export const ADD_STEP: Edit = {
  file: "deploy.go",
  from: /\tchecksum, err := awaitUpload\(ctx\)/,
  to: `\tif err := hf.Do(ctx, "announce", func(ctx context.Context) error {
		return a.Platform.request(ctx, "PUT", "eu", "/announcements/"+image)
	}); err != nil {
		return "", err
	}
$&`,
};

/**
 * Every failure of the example undoes its build, so a repair must build again. This step fails for the images in the table
 * `blocked_images`, and keeps their builds.
 */
export const ADD_POLICY_CHECK: Edit = {
  file: "deploy.go",
  from: /\tif err := rollOut\(ctx, image\)/,
  to: `\tif err := hf.Do(ctx, "check policy", func(ctx context.Context) error {
		if blocked, err := exists(ctx, a.Pool, "blocked_images WHERE image = ?", image); err != nil || !blocked {
			return err
		}
		return hf.Terminal(fmt.Errorf("%s is blocked", image))
	}); err != nil {
		if err := hf.DiscardUndos(ctx); err != nil {
			return "", err
		}
		return "", err
	}
$&`,
};

/** Parts of the example without which the judge must object, and what it must then find. */
export const REMOVALS: Readonly<Record<string, Removal>> = {
  "build-undo": {
    edit: { file: "deploy.go", from: /, hf\.Undo\([^]*?\n\t\}\)/, to: "" },
    finds: /^eu\/images\/\S+ has "PUT" instead/,
  },
  "start-undo": {
    edit: { file: "region.go", from: /, hf\.Undo\([^]*?\n\t\}\)/, to: "" },
    finds: /^ap\/instances\/\S+13 has "PUT" instead/,
  },
  "region-undo": {
    edit: { file: "region.go", from: /, hf\.UndoCall\([^]*?\n\t\t\}\)/, to: "" },
    finds: /^us\/instances\/\S+ has "PUT" instead/,
  },
  "ready-undo": {
    edit: { file: "guards.go", from: /, hfsql\.Undo\([^]*?\n\t\}\)/, to: "" },
    finds: /is still marked as ready/,
  },
  transaction: {
    edit: {
      file: "domain.go",
      from: /hfsql\.Run\(ctx, a\.DB, "switch", func\(ctx context\.Context, tx hfsql\.Tx\) \(string, error\) \{([^]*?)\n\t\t\}\)/,
      to: `hf.Run(ctx, "switch", func(ctx context.Context) (string, error) {
        tx, err := a.Pool.BeginTx(ctx, nil)
        if err != nil { return "", err }
        defer tx.Rollback()
        replaced, err := func() (string, error) {$1
        }()
        if err != nil { return "", err }
        return replaced, tx.Commit()
      })`,
    },
    cause: killHandlersAfterCommit,
    finds: /-commit-1 is healthy and went live, but its result is superseded-release/,
  },
};

/** Leaves the project's files as they were. */
export async function releaseWith(stack: Stack, ...edits: readonly Edit[]): Promise<void> {
  using restoration = new DisposableStack();
  for (const { file, from, to } of edits) {
    const path = join(stack.project, file);
    const original = readFileSync(path, "utf8");
    const edited = original.replace(from, to);
    if (edited === original) throw new Error(`${file} does not contain ${from}`);
    restoration.defer(() => writeFileSync(path, original));
    writeFileSync(path, edited);
  }
  await stack.shell(`bash release.sh ${++lastVersion}`);
  // The script does not wait for the pods of the versions that it removes.
  const versions = (
    await stack.kubectl("get", "deployments", "--output=jsonpath={.items[*].metadata.name}")
  ).split(" ");
  const hasNoOthers = async () =>
    (await stack.pods(HANDLERS)).every(({ name }) => versions.some((each) => name.startsWith(each)));
  await until(hasNoOthers, "the pods of removed versions to end", { pauseMs: 250 });
}
