/** The process configuration of an image, read from a Dockerfile in this repository. The image's files and users are ignored. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";

export type Image = {
  readonly environment: Readonly<Record<string, string>>;
  /** The program and its arguments. */
  readonly entrypoint: readonly string[];
  readonly command: readonly string[];
};

const NOTHING: Image = { environment: {}, entrypoint: [], command: [] };

/** Returns the configuration of the image that `docker build --target STAGE` would build. */
export function imageOf(dockerfile: string, stage: string): Image {
  const images = new Map<string, Image>();
  let name = "";
  const change = (part: Partial<Image>): void => {
    images.set(name, { ...(images.get(name) ?? NOTHING), ...part });
  };
  for (const line of readFileSync(dockerfile, "utf8").split("\n")) {
    const [, instruction, rest = ""] = /^([A-Z]+) (.*)$/.exec(line) ?? [];
    if (instruction === "FROM") {
      const [base = "", , own = ""] = rest.split(" ");
      name = own;
      change(images.get(base) ?? NOTHING);
    } else if (instruction === "ENV") {
      const [variable = "", value = ""] = rest.split(/=(.*)/);
      change({ environment: { ...images.get(name)?.environment, [variable]: value } });
    } else if (instruction === "ENTRYPOINT") change({ entrypoint: JSON.parse(rest) as string[] });
    else if (instruction === "CMD") change({ command: JSON.parse(rest) as string[] });
  }
  const image = images.get(stage);
  assert.ok(image, `${dockerfile} has no stage ${stage}`);
  return image;
}
