// Stores the files of messages by reference. See docs/format/ai-sdk.md.
import type { FileUIPart, UIMessage } from "ai";
import { KalamError } from "../errors.js";
import type { Files } from "../files.js";
import { quoted } from "../names.js";
import type { Statement } from "../requests.js";
import { ByteCache } from "./cache.js";
import { Refusal } from "./plan.js";
import type { ChatTable } from "./table.js";

const scheme = "kalamdb-file:";
const referencePattern = `${scheme}[0-9a-f]{64}`;
/** Matches a reference, and a link that was made for one. */
const referenceUrl = new RegExp(`(?:^|#)(${referencePattern})$`);
/** A shorter data: URL stays in its message. */
const maxInlineLength = 4096;
/** How long a link lasts. */
export const linkSeconds = 86_400;
/** How old a file must be to count as unused, and how often a process looks for such files. */
const sweepSeconds = 600;
/** The time of the last sweep, by owner. */
const sweeps = new ByteCache();
const maxSweepsBytes = 1 << 20;

type Part = UIMessage["parts"][number];

/** A stored file. */
export interface ChatFile {
  id: string;
  size: number;
  /** A path on the server that needs no credentials. */
  link: string;
}

export function fileParts(messages: UIMessage[]): FileUIPart[] {
  return messages.flatMap((m) => m.parts).filter((part): part is FileUIPart => part.type === "file" && typeof part.url === "string");
}

/** Replaces the file parts of a message. Returns `message` itself if none changes. */
export function mapFiles<M extends UIMessage>(message: M, change: (part: FileUIPart) => Part): M {
  const files = new Set<Part>(fileParts([message]));
  const parts = message.parts.map((part) => files.has(part) ? change(part as FileUIPart) : part);
  return parts.every((part, i) => part === message.parts[i]) ? message : { ...message, parts };
}

/** Returns the hash of the file to which a part refers. */
export function hashOf({ url }: FileUIPart): string | undefined {
  return url.startsWith("data:") ? undefined : referenceUrl.exec(url)?.[1]!.slice(scheme.length);
}

/** Returns the distinct hashes of the files to which messages refer. */
export function hashesIn(messages: UIMessage[]): string[] {
  return [...new Set(fileParts(messages).flatMap((part) => hashOf(part) ?? []))];
}

/** Returns the content of a base64 data: URL, still encoded. */
export function base64Of({ url }: FileUIPart): string | undefined {
  const header = /^data:[^,]*;base64,/.exec(url);
  return header ? url.slice(header[0].length) : undefined;
}

/** Returns a text to put in place of a file, such as "[The file a.png is no longer available.]". */
export function fileNote(part: FileUIPart, text: string): Part {
  return { type: "text", text: `[The file ${part.filename || part.mediaType} ${text}.]` };
}

/** Turns the links that a page has shown back into references. */
export function withoutLinks(message: UIMessage): UIMessage {
  return mapFiles(message, (part) => {
    const hash = hashOf(part);
    return hash ? { ...part, url: scheme + hash } : part;
  });
}

/** The files of a table's chats, for one owner. */
export class ChatFiles {
  private readonly files: Files;
  private readonly filesTable: string;
  private readonly folder: string;
  /** This request's uploads by data: URL, so that it transfers nothing twice. */
  private readonly uploaded = new Map<string, { hash: string; content: Uint8Array; part: FileUIPart }>();
  private uploadError: Error | undefined;

  constructor(private readonly table: ChatTable) {
    this.files = table.db.files(table.namespace, table.options);
    this.filesTable = `${quoted(table.namespace)}.user_files`;
    this.folder = `chat-files/${table.shortName}/`;
  }

  /**
   * Uploads a message's large files, and returns it with references, or itself if it has none.
   * After a failed upload, files stay in their messages.
   */
  async store(message: UIMessage, onError: (error: unknown) => void): Promise<UIMessage> {
    await this.uploadAll(fileParts([message]), onError);
    return mapFiles(message, (part) => this.uploaded.has(part.url) ? { ...part, url: scheme + this.uploaded.get(part.url)!.hash } : part);
  }

  /**
   * Returns statements that fail a transaction if one of this request's uploads is gone. Until
   * its reference is stored, a file is deleted together with any other message that has the same content.
   */
  failIfUploadsDeleted(): Statement[] {
    const paths = this.uploadedHashes().map((hash) => this.folder + hash);
    return paths.length === 0 ? [] : [{
      // This makes the commit fail after a deletion that the transaction's snapshot lacks.
      sql: `SELECT id FROM ${this.filesTable} WHERE path IN ($1) FOR UPDATE`, params: [paths],
    }, {
      sql: `INSERT INTO ${this.table.name} (chat_id, id, position) SELECT $1, '', 0 FROM (SELECT 1 UNION ALL SELECT 2) AS twice ` +
        `WHERE (SELECT COUNT(*) FROM ${this.filesTable} WHERE path IN ($2)) < $3`,
      params: [this.table.chatId, paths, paths.length],
    }];
  }

  /** Repeats those of this request's uploads that have been deleted. */
  async restoreUploads(onError: (error: unknown) => void): Promise<void> {
    const found = await this.find(this.uploadedHashes());
    const deleted = [...this.uploaded.values()].filter(({ hash }) => !found.has(hash)).map(({ part }) => part);
    for (const { url } of deleted) this.uploaded.delete(url);
    await this.uploadAll(deleted, onError);
  }

  /**
   * Handles a transaction that was refused for its size after a failed upload. It refuses the request
   * if its last message has such a file. A page sends that message again before its next one, so
   * earlier messages are returned with notes instead. Returns undefined for any other error.
   */
  withoutUnstorable(messages: UIMessage[], error: KalamError): UIMessage[] | undefined {
    if (!this.uploadError || !["PAYLOAD_TOO_LARGE", "QUOTA_EXCEEDED"].includes(error.code)) return undefined;
    const isUnstored = (part: FileUIPart): boolean => part.url.length > maxInlineLength && !!base64Of(part) && !this.uploaded.has(part.url);
    if (fileParts(messages.slice(0, -1)).some(isUnstored)) {
      this.uploadError = undefined; // the last message's files may still fit
      return messages.map((m) => m === messages.at(-1) ? m : mapFiles(m, (part) => isUnstored(part) ? fileNote(part, "could not be stored") : part));
    }
    const file = fileParts(messages).find(isUnstored);
    if (file) throw new Refusal(413, `the file ${file.filename || file.mediaType} could not be stored: ${this.uploadError.message}`);
    return undefined;
  }

  private uploadedHashes(): string[] {
    return [...new Set([...this.uploaded.values()].map(({ hash }) => hash))];
  }

  private async uploadAll(parts: FileUIPart[], onError: (error: unknown) => void): Promise<void> {
    for (const part of parts) {
      if (this.uploadError || part.url.length <= maxInlineLength || this.uploaded.has(part.url)) continue;
      const content = decodeBase64(base64Of(part));
      if (!content) continue;
      try {
        this.uploaded.set(part.url, { hash: await this.upload(content, part.mediaType), content, part });
      } catch (cause) {
        this.uploadError = cause as Error;
        onError(new Error(`a file stays in its message, because its upload failed: ${this.uploadError.message}; ` +
          "allow the upload, or set fileReferences to false", { cause }));
      }
    }
  }

  /** Stores a file, and returns its hash. */
  private async upload(content: Uint8Array<ArrayBuffer>, mediaType: string): Promise<string> {
    const digest = new Uint8Array(await crypto.subtle.digest("SHA-256", content));
    const hash = Array.from(digest, (byte) => byte.toString(16).padStart(2, "0")).join("");
    try {
      // This also renews the time of an existing file, so that no sweep takes it for unused.
      await this.files.put(this.folder + hash, content, mediaType || undefined);
    } catch (error) {
      // Another member of the group may have uploaded the same content.
      if (!isInaccessible(error) || (await this.find([hash])).size === 0) throw error;
    }
    return hash;
  }

  /** Returns, by hash, the files that the caller may read. One with other content counts as missing. */
  async find(hashes: string[]): Promise<Map<string, ChatFile>> {
    if (hashes.length === 0) return new Map();
    try {
      const { rows } = await this.table.db.query<ChatFile & { sha256: string }>(
        `SELECT sha256, id, size, FILE_URL(id, ${linkSeconds}) AS link FROM ${this.filesTable} WHERE path IN ($1) AND name = sha256`,
        [hashes.map((hash) => this.folder + hash)], this.table.options);
      return new Map(rows.map((file) => [file.sha256, { ...file, size: Number(file.size) }]));
    } catch (error) {
      if (isInaccessible(error)) return new Map();
      throw error;
    }
  }

  /** Returns a file's content in base64, or undefined if it was deleted or replaced since `find`. */
  async download(hash: string, { id }: ChatFile): Promise<string | undefined> {
    const upload = [...this.uploaded.values()].find((file) => file.hash === hash);
    if (upload) return encodeBase64(upload.content);
    try {
      const response = await this.files.get({ id });
      if (response.headers.get("ETag")?.includes(hash) !== false) return encodeBase64(new Uint8Array(await response.arrayBuffer()));
      await response.body?.cancel();
    } catch (error) {
      if (!(error instanceof KalamError && error.code === "FILE_NOT_FOUND")) throw error;
    }
    return undefined;
  }

  /** Returns the messages with links in place of references. A missing file keeps its reference. */
  async withLinks<M extends UIMessage>(messages: M[]): Promise<M[]> {
    const found = await this.find(hashesIn(messages));
    return messages.map((message) => mapFiles(message, (part) => {
      const hash = hashOf(part) ?? "";
      const file = found.get(hash);
      return file ? { ...part, url: `${this.table.db.settings.url}${file.link}#${scheme}${hash}` } : part;
    }));
  }

  /**
   * Deletes those of the files that no chat refers to, if they are at least `seconds` old. In a
   * table with a HISTORY, deleted rows count too, because an undo can bring them back.
   */
  async deleteUnused(hashes: string[], seconds = 0): Promise<void> {
    if (hashes.length === 0) return;
    const { db, name, namespace, shortName, options } = this.table;
    const { rowCount: hasHistory } = await db.query(
      "SELECT 1 FROM system.tables WHERE namespace = $1 AND name = $2 AND history IS NOT NULL", [namespace, shortName], options);
    const conditions = [
      "path IN ($1)",
      seconds > 0 && `updated_at < NOW() - INTERVAL ${seconds} SECOND`,
      // Another member's file would fail the whole statement.
      options.group && "(created_by = CURRENT_USER() OR COALESCE(GROUP_ROLE(), 'admin') = 'admin')",
      `NOT EXISTS (SELECT 1 FROM ${name} m WHERE LOCATE(user_files.name, CONCAT_WS(' ', m.message, m.base)) > 0` +
        `${hasHistory ? " AND m._deleted IS NOT NULL" : ""})`,
    ];
    await db.query(`DELETE FROM ${this.filesTable} WHERE ${conditions.filter(Boolean).join(" AND ")}`,
      [hashes.map((hash) => this.folder + hash)], options);
  }

  /** Deletes the files of messages that were removed by SQL, unless this process has just done so. */
  async sweep(user: string): Promise<void> {
    const { db, name, options } = this.table;
    const key = this.table.scope(user);
    if (Date.now() - (sweeps.get<number>(key) ?? 0) < sweepSeconds * 1000) return;
    sweeps.set(key, Date.now(), 0, maxSweepsBytes);
    const { rows: files } = await db.query<{ name: string }>(`SELECT name FROM ${this.filesTable} WHERE path = CONCAT($1, name)`,
      [this.folder], options).catch((error: unknown) => {
      if (isInaccessible(error)) return { rows: [] };
      throw error;
    });
    if (files.length === 0) return;
    // deleteUnused reads all messages for each file, so the used ones are ruled out in one pass.
    const { rows } = await db.query<{ used: string }>(
      `SELECT REGEXP_REPLACE(message, $1, $2) AS used FROM ${name} WHERE LOCATE($3, message) > 0`,
      [`(?s).*?(${referencePattern}|$)`, "$1", scheme], options);
    const used = new Set(rows.flatMap((row) => row.used.split(scheme)));
    await this.deleteUnused(files.map((file) => file.name).filter((hash) => !used.has(hash)), sweepSeconds);
  }
}

/** Reports whether an error means that the caller has no files in the namespace, or no right to them. */
export function isInaccessible(error: unknown): boolean {
  return error instanceof KalamError && ["PERMISSION_DENIED", "TABLE_NOT_FOUND"].includes(error.code);
}

/** Returns undefined unless the text is base64. */
function decodeBase64(text: string | undefined): Uint8Array<ArrayBuffer> | undefined {
  if (text === undefined || text.length % 4 !== 0 || /[^A-Za-z0-9+/]/.test(text.replace(/==?$/, ""))) return undefined;
  const binary = atob(text);
  const bytes = new Uint8Array(binary.length);
  for (let i = 0; i < bytes.length; i++) bytes[i] = binary.charCodeAt(i);
  return bytes;
}

function encodeBase64(bytes: Uint8Array): string {
  const pieces: string[] = [];
  for (let i = 0; i < bytes.length; i += 8192) pieces.push(String.fromCharCode(...bytes.subarray(i, i + 8192)));
  return btoa(pieces.join(""));
}
