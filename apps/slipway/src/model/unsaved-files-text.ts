const SHOWN_MAX = 3;

/** Completes a sentence whose subject has written these files in a container. */
export function unsavedFilesText(paths: readonly string[]): string {
  const shown = paths.slice(0, SHOWN_MAX).map((path) => JSON.stringify(path));
  const list = `${shown.join(", ")}${paths.length > SHOWN_MAX ? " and more" : ""}`;
  return `wrote files that are lost when the container stops: ${list}. To keep data, write it to DATA_DIR or a VOLUME`;
}
