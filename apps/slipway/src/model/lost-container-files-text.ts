const LISTED_MAX = 3;

/** Describes files that a container will lose. The result is the predicate of a sentence, starting with "wrote". */
export function lostContainerFilesText(paths: readonly string[]): string {
  return `wrote files that are lost when the container stops: ${formatPathList(paths)}. To keep data, copy it out of the running container, and write it to DATA_DIR or a VOLUME`;
}

/** Quotes the first few paths for a message. */
export function formatPathList(paths: readonly string[]): string {
  const formatted = paths.slice(0, LISTED_MAX).map((path) => JSON.stringify(path));
  return `${formatted.join(", ")}${paths.length > LISTED_MAX ? " and more" : ""}`;
}
