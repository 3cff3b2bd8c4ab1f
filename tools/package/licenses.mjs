// Collects the license texts of the third-party packages in a bundle. Their licenses require the text to accompany every copy.

import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";

export const LICENSES_FILE = "THIRD-PARTY-LICENSES.txt";

const PACKAGE_FOLDER = /^(?:.*\/)?node_modules\/(?:@[^/]+\/)?[^/]+(?=\/)/;
const LICENSE_NAME = /^(licen[cs]e|copying|notice|ThirdPartyNoticeText)\b/i;

/**
 * Returns one section for each package that `inputs` belong to. A package without a license file gets only a heading.
 *
 * @param {string} root
 * @param {Iterable<string>} inputs Paths relative to `root`, as in esbuild's metafile.
 * @returns {string}
 */
export function licensesOf(root, inputs) {
  const folders = new Set([...inputs].flatMap((path) => PACKAGE_FOLDER.exec(path) ?? []));
  return [...folders]
    .map((folder) => sectionOf(join(root, folder)))
    .toSorted()
    .join("\n");
}

/** @param {string} folder */
function sectionOf(folder) {
  const { name, version, license } = JSON.parse(readFileSync(join(folder, "package.json"), "utf8"));
  const texts = readdirSync(folder)
    .filter((file) => LICENSE_NAME.test(file))
    .toSorted()
    .map((file) => `\n${readFileSync(join(folder, file), "utf8").trim()}\n`);
  return `== ${name} ${version} (${license}) ==\n${texts.join("")}`;
}
