import type { UIMessage } from "ai";
import { asError, type KalamError } from "../errors.js";
import { callSafely } from "../listeners.js";
import { warn } from "../warn.js";
import { ChatFiles, hashesIn, isInaccessible, linkSeconds } from "./files.js";
import { isEmptyAnswer, messageOf, unsentMessages } from "./messages.js";
import type { Progress } from "./read.js";
import { unwrapped, visibleRows } from "./regenerate.js";
import { withToolResults, type AnswerStatus } from "./state.js";
import { errorTextOf, inChatOrder, type ChatTable, type MessageRow } from "./table.js";
import { Watchdog } from "./watchdog.js";

/** How long the live query may lag behind an answer's own subscription before it starts over. */
const catchUpMs = 2000;
/** How often a chat with files is checked for links to renew. One long timer would be late after a device's sleep. */
const linkCheckMs = 30_000;

/** Updates a chat's messages, like `setMessages` from `useChat`. */
export type SetMessages<M extends UIMessage = UIMessage> = (update: (current: M[]) => M[]) => void;

/** Options for `watch`. */
export interface WatchOptions {
  /** Called after each update, with the state of the chat's last answer. An empty chat is "done". */
  onStatus?: (status: AnswerStatus, errorText: string | undefined) => void;
  /** Called if the updates end permanently. Without a handler, the error is thrown as uncaught. */
  onError?: (error: KalamError) => void;
}

/** A row and its message, which stays the same object for React until the row changes. */
interface ParsedRow<M> {
  row: MessageRow;
  message: M;
  /** When its links must be renewed. */
  staleAt: number;
}

/**
 * Copies the stored messages of a chat into its local state, and keeps them up to date.
 *
 * While the device sends or streams, the live query goes on but nothing is copied. Afterwards, the
 * rows are shown only once they have as much of the answer as the device has streamed.
 */
export class ChatWatcher<M extends UIMessage> {
  private readonly files: ChatFiles;
  private stopQuery = (): void => undefined;
  private rows: MessageRow[] | undefined;
  /** The author of this device's rows, until another user signs in. */
  private caller: { generation: number; id: Promise<string | undefined> } | undefined;
  /** The ids of all messages that were ever stored, which tell a deleted message from an unsent one. */
  private readonly storedIds = new Set<string>();
  /** By row id. */
  private parsed = new Map<string, ParsedRow<M>>();
  /** The answer that the rows must catch up with. */
  private expected: Progress | undefined;
  /** The last expected answer that the rows have had. If it is missing from later rows, those are newer. */
  private seenRowId: string | undefined;
  private timer: ReturnType<typeof setTimeout> | undefined;
  private linkTimer: ReturnType<typeof setInterval> | undefined;
  private paused = false;
  /** Increases with each pause, which outdates the rows that are being parsed. */
  private version = 0;
  private showing = false;
  private changed = false;
  private closed = false;

  constructor(
    readonly table: ChatTable,
    private readonly setMessages: SetMessages<M>,
    private readonly options: WatchOptions,
  ) {
    this.files = new ChatFiles(table);
    this.startQuery();
  }

  /** Records messages that the route has accepted, which another device may delete before they are shown here. */
  markStored(ids: string[]): void {
    for (const id of ids) this.storedIds.add(id);
  }

  /** Records an answer that the device shows by itself. The caller keeps `progress` up to date. */
  expectAnswer(progress: Progress): void {
    this.expected = progress;
    this.noteExpectedRow();
  }

  pause(): void {
    this.paused = true;
    this.version++;
    clearTimeout(this.timer);
  }

  resume(): void {
    if (this.closed) return;
    clearTimeout(this.timer);
    // The chat first has to apply the last chunks of its stream.
    this.timer = setTimeout(() => {
      this.paused = false;
      this.timer = setTimeout(() => this.expected && this.startQuery(), catchUpMs);
      void this.update();
    }, 0);
  }

  close(): void {
    this.closed = true;
    this.pause();
    this.stopQuery();
    clearInterval(this.linkTimer);
  }

  /** Starts with a new snapshot, which is never older than what the device has already shown. */
  private startQuery(): void {
    const { table } = this;
    this.stopQuery();
    this.rows = this.expected = undefined;
    const onError = (error: unknown): void => this.stopWith(asError(error));
    const onRows = (rows: MessageRow[]): void => {
      this.rows = rows;
      this.noteExpectedRow();
      watchdog.observe(rows.at(-1));
      void this.update();
    };
    const stop = table.db.live<MessageRow>(table.select, (unordered) => onRows(inChatOrder(unordered)),
      { ...table.options, params: [table.chatId], onError });
    const watchdog = new Watchdog(table,
      () => onRows([...this.rows!.slice(0, -1), { ...this.rows!.at(-1)!, status: "error" }]), onError);
    this.stopQuery = () => {
      stop();
      watchdog.close();
    };
  }

  private noteExpectedRow(): MessageRow | undefined {
    const row = this.expected && this.rows?.find(({ id }) => id === this.expected!.rowId);
    if (row) this.seenRowId = row.id;
    return row;
  }

  private hasCaughtUp(): boolean {
    const { expected } = this;
    if (!expected) return true;
    const row = this.noteExpectedRow();
    if (!row) return this.seenRowId === expected.rowId;
    return row.chunks.length >= expected.length && (row.status !== "streaming" || !expected.ended);
  }

  /** Shows the latest rows. Changes that arrive meanwhile are shown together afterwards. */
  private async update(): Promise<void> {
    this.changed = true;
    if (this.showing) return;
    this.showing = true;
    try {
      while (this.changed && this.rows && !this.paused && this.hasCaughtUp()) {
        this.changed = false;
        this.expected = undefined;
        await this.show(this.rows);
      }
    } catch (error) {
      this.stopWith(asError(error));
    }
    this.showing = false;
  }

  private async show(rows: MessageRow[]): Promise<void> {
    const { version, table } = this;
    const { generation } = table.db;
    if (this.caller?.generation !== generation) this.caller = { generation, id: table.caller() };
    const caller = await this.caller.id;
    const visible = await visibleRows(rows);
    // Hidden messages are parsed too, because their files go only when their rows do.
    const all = await this.parse(rows.map(unwrapped));
    if (version !== this.version) return;
    this.markStored(all.map((m) => m.id));
    const stored = visible.map(({ id }) => this.parsed.get(id)!.message);
    const last = rows.at(-1);
    callSafely(() => this.setMessages((current) => {
      // Unsent results stay only where the route would accept them.
      const merged = stored.map((m, i) =>
        visible[i] === last && last!.author === caller ? withToolResults(m, current.find(({ id }) => id === m.id)) : m);
      return [...merged.filter((m) => !isEmptyAnswer(m)), ...unsentMessages(current, this.storedIds)];
    }));
    callSafely(() => this.options.onStatus?.(last?.status ?? "done", last?.status === "error" ? errorTextOf(last) : undefined));
  }

  /** Returns the messages of the rows, with links to their files. */
  private async parse(rows: MessageRow[]): Promise<M[]> {
    const previous = this.parsed;
    const now = Date.now();
    const outdated = rows.filter((row) => {
      const known = previous.get(row.id);
      return !known || known.staleAt <= now || !hasSameMessage(known.row, row);
    });
    let messages = await Promise.all(outdated.map((row) => messageOf(row))) as M[];
    let staleAt = now + linkSeconds * 1000 / 2;
    try {
      messages = await this.files.withLinks(messages);
    } catch (error) {
      if (!asError(error).retryable) throw error;
      staleAt = now + linkCheckMs;
    }
    const renewed = new Map(outdated.map((row, i) =>
      [row.id, { row, message: messages[i]!, staleAt: hashesIn([messages[i]!]).length > 0 ? staleAt : Infinity }]));
    this.parsed = new Map(rows.map(({ id }) => [id, renewed.get(id) ?? previous.get(id)!]));
    const stored = [...this.parsed.values()].map(({ message }) => message);
    this.manageFiles(hashesIn([...previous.values()].map(({ message }) => message)), new Set(hashesIn(stored)));
    return stored;
  }

  /** Keeps the links of the chat's files valid, and deletes the files whose messages are gone. */
  private manageFiles(before: string[], current: Set<string>): void {
    if (this.closed) return;
    if (current.size > 0) {
      this.linkTimer ??= setInterval(() => {
        if ([...this.parsed.values()].some(({ staleAt }) => staleAt <= Date.now())) void this.update();
      }, linkCheckMs);
    }
    this.files.deleteUnused(before.filter((hash) => !current.has(hash))).catch((error: unknown) => {
      if (!isInaccessible(error)) warn(`the files of deleted messages stay until a later turn: ${asError(error).message}`);
    });
  }

  private stopWith(error: KalamError): void {
    if (this.closed) return;
    this.close();
    callSafely(() => {
      if (!this.options.onError) throw error;
      this.options.onError(error);
    });
  }
}

function hasSameMessage(a: MessageRow, b: MessageRow): boolean {
  return a.message === b.message && a.status === b.status && a.followed === b.followed && a.author === b.author &&
    (a.message !== null || (a.base === b.base && a.chunks === b.chunks));
}
