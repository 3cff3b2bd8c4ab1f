/**
 * Moves the downloads of one call into its model steps.
 *
 * The AI SDK downloads the files of a prompt before it calls the model. Outside a step, the duration of that download would
 * decide the order of concurrent steps, and every replay would need the file again.
 */
import { createDownload, type Experimental_DownloadFunction as Download } from "ai";

import type { ModelParams } from "./model-call.ts";
import { mapAiSdkError } from "./provider-error.ts";

type Requests = Parameters<Download>[0];
type Prompt = ModelParams["prompt"];
type Part = Exclude<Prompt[number]["content"], string>[number];
type FilePart = Pick<Extract<Part, { type: "file" }>, "data" | "mediaType">;
type Files = ReadonlyMap<string, Awaited<ReturnType<Download>>[number] | undefined>;

/** The first bytes of each image format, as Latin-1. As in the AI SDK, they take precedence over a declared media type. */
const IMAGE_SIGNATURES = {
  "image/gif": /^GIF8[79]a/,
  "image/png": /^\x89PNG/,
  "image/jpeg": /^\xff\xd8/,
  "image/webp": /^RIFF.{4}WEBP/s,
  "image/bmp": /^BM.{4}\0{4}/s,
  "image/tiff": /^(II\*\0|MM\0\*)/,
  "image/avif": /^.{4}ftypavif/s,
  "image/heic": /^.{4}ftypheic/s,
} as const;
const SIGNATURE_BYTES = 12;

export class PromptFileDownloads {
  readonly #custom: Download | undefined;
  readonly #download: Download;
  readonly #mayDefer: () => boolean;
  /** The URLs of the files that the model has generated. The AI SDK needs their data after the step. */
  readonly #generated = new WeakSet<URL>();
  #deferred: Requests = [];

  constructor(custom: Download | undefined, mayDefer: () => boolean) {
    this.#custom = custom;
    this.#download = custom ?? createDownload();
    this.#mayDefer = mayDefer;
  }

  /** The AI SDK's download function. A null result leaves the URL in the prompt. */
  readonly defer: Download = (requests) => {
    const hasNoWork = this.#custom === undefined && requests.every((each) => each.isUrlSupportedByModel);
    if (hasNoWork || requests.some(({ url }) => this.#generated.has(url)) || !this.#mayDefer())
      return this.#download(requests);
    this.#deferred = requests;
    return Promise.resolve(requests.map(() => null));
  };

  /** Returns the function with which the next model step completes its request. */
  take(
    params: ModelParams,
  ): (abortSignal: AbortSignal) => Promise<ModelParams & { abortSignal: AbortSignal }> {
    const requests = this.#deferred;
    this.#deferred = [];
    return async (abortSignal) => {
      if (requests.length === 0) return { ...params, abortSignal };
      try {
        const results = await this.#download(requests.map((request) => ({ ...request, abortSignal })));
        const files = new Map(requests.map(({ url }, index) => [url.href, results[index]]));
        return { ...params, prompt: withFiles(params.prompt, files), abortSignal };
      } catch (error) {
        throw abortSignal.aborted ? error : mapAiSdkError(error);
      }
    };
  }

  /** Call with the parts of a response, before the AI SDK receives them. */
  addGenerated(parts: ReadonlyArray<{ readonly type: string }>): void {
    for (const part of parts) {
      if (part.type !== "file" && part.type !== "reasoning-file") continue;
      const { data } = part as typeof part & FilePart;
      if (data.type === "url") this.#generated.add(data.url);
    }
  }
}

function withFiles(prompt: Prompt, files: Files): Prompt {
  const convert = (part: Part, role: string): Part => {
    if (part.type === "file" && role === "user") return withFile(part, files);
    if (part.type !== "tool-result" || part.output.type !== "content") return part;
    const value = part.output.value.map((item) => (item.type === "file" ? withFile(item, files) : item));
    return { ...part, output: { ...part.output, value } };
  };
  return prompt.map((message) => {
    if (message.role === "system") return message;
    return { ...message, content: message.content.map((part) => convert(part, message.role)) };
  }) as Prompt;
}

function withFile<File extends FilePart>(part: File, files: Files): File {
  const file = part.data.type === "url" ? files.get(part.data.url.href) : undefined;
  if (file === undefined || file === null) return part;
  const head = String.fromCodePoint(...file.data.subarray(0, SIGNATURE_BYTES));
  const detected = Object.entries(IMAGE_SIGNATURES).find(([, signature]) => signature.test(head))?.[0];
  const hasSubtype = /\/[^*]/.test(part.mediaType);
  const mediaType = detected ?? (hasSubtype ? undefined : file.mediaType) ?? part.mediaType;
  return { ...part, data: { type: "data", data: file.data }, mediaType };
}
