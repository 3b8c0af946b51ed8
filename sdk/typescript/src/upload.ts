import { sleep } from "./backoff.js";
import { asError, KalamError, worthRetry } from "./errors.js";
import { attempts, type Call, type Epoch, type Http } from "./http.js";
import type { Settings } from "./options.js";
import { base64, utf8 } from "./values.js";

/** Options for `upload`. */
export interface UploadOptions {
  /** The path to store the file at, such as "folder/name.png". */
  path: string;
  /** The MIME type. Defaults to the file's `type`. */
  contentType?: string;
  /** Stored with the file, in the `metadata` column of the `user_files` table. */
  metadata?: Record<string, string>;
  /** Called with the number of bytes that the server has received, and the total size. */
  onProgress?: (sent: number, total: number) => void;
  /** Aborts the upload. To resume it, call `upload` again with the same File. */
  signal?: AbortSignal;
  /** Stores upload progress so that it survives a page reload. Defaults to `localStorage`. */
  storage?: Pick<Storage, "getItem" | "setItem" | "removeItem">;
}

/** Bytes of a piece: what may be sent again after a lost connection. They grow while that goes fast. */
const least = 2 ** 20;
const most = 2 ** 24;
const fastMs = 500;

/** One file that is sent by tus 1.0: https://tus.io/protocols/resumable-upload. */
export class Upload {
  private at = ""; // its path at the server
  /** The login that started the upload. */
  readonly epoch: Epoch;

  constructor(
    private readonly http: Http,
    private readonly settings: Settings,
    private readonly ownerHeaders: Record<string, string>,
    private readonly namespaceName: string,
    private readonly o: UploadOptions,
  ) {
    this.epoch = http.credentials.bind();
  }

  async run(file: Blob): Promise<void> {
    const { o } = this;
    const key = this.key(file);
    let sent = await this.resume(key) ?? await this.begin(file, key);
    let piece = least;
    for (let failures = 0; sent < file.size;) {
      o.onProgress?.(sent, file.size);
      const began = Date.now();
      try {
        sent = await this.sendPiece(sent, file.slice(sent, sent + piece));
        failures = 0;
        const took = Date.now() - began;
        if (took < fastMs) piece = Math.min(piece * 2, most);
        else if (took > 8 * fastMs) piece = Math.max(piece / 2, least);
      } catch (thrown) {
        const failure = asError(thrown);
        // Another request of the upload may not have ended yet, or its connection was lost.
        const mayGoOn = worthRetry(failure) || failure.code === "IN_USE" || failure.code === "INTERNAL";
        if (o.signal?.aborted || !mayGoOn) throw thrown;
        const came = await this.look();
        failures = came > sent ? 0 : failures + 1;
        if (failures === attempts) throw failure;
        sent = came;
        await sleep(this.settings.backoff.after(failures + 1), o.signal);
      }
    }
    o.onProgress?.(sent, file.size);
    this.keep(key);
  }

  /** Returns how much has come of an upload that was kept, undefined where there is none. */
  private async resume(key: string | undefined): Promise<number | undefined> {
    const at = key && this.stored((s) => s.getItem(key));
    if (!at) return undefined;
    this.at = at;
    try {
      return await this.look();
    } catch (thrown) {
      if (asError(thrown).code !== "NOT_FOUND") throw thrown;
      return undefined; // it has ended, or is another user's
    }
  }

  private async begin(file: Blob, key: string | undefined): Promise<number> {
    const { o } = this;
    const metadata = { ...o.metadata, namespace: this.namespaceName, path: o.path,
      filetype: o.contentType || file.type || "application/octet-stream" };
    this.at = await this.ask({
      method: "POST", path: "/v1/uploads", repeatable: true, headers: {
        "Upload-Length": String(file.size),
        "Upload-Metadata": Object.entries(metadata).map(([name, text]) => `${name} ${base64(utf8(text))}`).join(),
      },
    }, "Location");
    if (!this.at.startsWith("/v1/uploads/")) {
      throw new KalamError("INTERNAL", `the upload URL is not valid: ${this.at}`);
    }
    this.keep(key, this.at);
    return 0;
  }

  private async look(): Promise<number> {
    return Number(await this.ask({ method: "HEAD", path: this.at, repeatable: true }, "Upload-Offset"));
  }

  private async sendPiece(offset: number, piece: Blob): Promise<number> {
    return Number(await this.ask({
      method: "PATCH", path: this.at, body: piece, size: piece.size,
      repeatable: true, once: true, // waking replaces it; the server refuses an offset that it has passed
      headers: { "Upload-Offset": String(offset), "Content-Type": "application/offset+octet-stream" },
    }, "Upload-Offset"));
  }

  /** Returns a header of the answer. */
  private ask(call: Call, header: string): Promise<string> {
    return this.http.send({ ...call, signal: this.o.signal, epoch: this.epoch,
      headers: { ...this.ownerHeaders, "Tus-Resumable": "1.0.0", ...call.headers } }, (r) => {
      const text = r.headers.get(header);
      if (text) return text;
      throw new KalamError("INTERNAL", `the upload response has no ${header} header; check whether a proxy removes it`);
    });
  }

  /** Names the upload of a File, which is the same after a reload. What a program made is not known again. */
  private key({ name, lastModified, size }: Partial<File>): string | undefined {
    if (lastModified === undefined) return undefined;
    return `kalamdb upload ${JSON.stringify([this.settings.url, this.ownerHeaders, this.namespaceName, this.o.path, name,
      lastModified, size])}`;
  }

  /** Keeps the upload, or forgets it. */
  private keep(key: string | undefined, at?: string): void {
    if (key) this.stored((s) => (at ? s.setItem(key, at) : s.removeItem(key)));
  }

  /** Uses the storage. Without one, or with one that is full, uploads begin again after a reload. */
  private stored<T>(use: (storage: NonNullable<UploadOptions["storage"]>) => T): T | undefined {
    try {
      return use(this.o.storage ?? globalThis.localStorage);
    } catch {
      return undefined;
    }
  }
}
