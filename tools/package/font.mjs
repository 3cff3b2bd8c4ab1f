// Reduces the variable font of the pages to the weights that their styles use, which makes each page 14 kB smaller.

import { readFile } from "node:fs/promises";
import { createRequire } from "node:module";

/** The range that `theme.css` declares. */
const [WEIGHT_MIN, WEIGHT_MAX] = [400, 700];
const WEIGHT_AXIS = Buffer.from("wght").readUInt32BE();
const WRITABLE = 2;

/** @type {Map<string, Promise<Uint8Array>>} */
const reduced = new Map();

/** @type {import("esbuild").Plugin} */
export const reduceFont = {
  name: "reduce-font",
  setup({ onLoad }) {
    onLoad({ filter: /\.woff2$/ }, async ({ path }) => {
      const contents = reduced.get(path) ?? withUsedWeights(path);
      reduced.set(path, contents);
      return { contents: await contents, loader: "dataurl" };
    });
  },
};

/** @param {string} path */
async function withUsedWeights(path) {
  const { compress, decompress } = await import("woff2-encoder");
  const font = await decompress(await readFile(path));
  const program = createRequire(import.meta.url).resolve("harfbuzzjs/dist/harfbuzz-subset.wasm");
  // Node's type declarations lack this global.
  const { instance } = await Reflect.get(globalThis, "WebAssembly").instantiate(await readFile(program));
  const harfbuzz = instance.exports;
  const start = harfbuzz.malloc(font.length);
  new Uint8Array(harfbuzz.memory.buffer).set(font, start);
  const face = harfbuzz.hb_face_create(harfbuzz.hb_blob_create(start, font.length, WRITABLE, 0, 0), 0);
  const input = harfbuzz.hb_subset_input_create_or_fail();
  harfbuzz.hb_subset_input_keep_everything(input);
  harfbuzz.hb_subset_input_set_axis_range(input, face, WEIGHT_AXIS, WEIGHT_MIN, WEIGHT_MAX, WEIGHT_MIN);
  const subset = harfbuzz.hb_subset_or_fail(face, input);
  if (subset === 0) throw new Error(`The weights of ${path} cannot be reduced`);
  const blob = harfbuzz.hb_face_reference_blob(subset);
  const [at, length] = [harfbuzz.hb_blob_get_data(blob, 0), harfbuzz.hb_blob_get_length(blob)];
  return compress(new Uint8Array(harfbuzz.memory.buffer).slice(at, at + length));
}
