/** One file of a log. `id` identifies it in the cursors of readers, on every replica. */
export interface LogSegment {
  readonly id: string;
  readonly path: string;
}

/**
 * Keeps deployment logs across a failover. Writers append to local files, which are empty when a replica starts to lead.
 * Readers see the output of earlier leaders first. `path` is always the path of such a file.
 */
export interface LogArchive {
  /**
   * Records how far `writer`, such as a pod UID, has been copied. Call it in the same tick as the write. The position is
   * stored atomically with the output, so a successor that resumes from it neither skips nor repeats a line.
   */
  setPosition(path: string, writer: string, position: string): void;
  /** Returns the last position of `writer`, which may be from an earlier leader. */
  position(path: string, writer: string): Promise<string | undefined>;
  /** Stores the new output of the log's deployment now. Never rejects, and does not wait out a store outage. */
  flush(path: string): Promise<void>;
  /** Returns the log's files, newest first. Those of earlier leaders are downloaded by `position`. */
  segments(path: string): readonly LogSegment[];
}
