import { Awareness } from "y-protocols/awareness";
import * as Y from "yjs";
import type { Client } from "../client.js";
import { asError, KalamError } from "../errors.js";
import { anyTemporaryKey } from "../ids.js";
import { callSafely } from "../listeners.js";
import { base64 } from "../values.js";
import type { User } from "../wire.js";
import { Compactor } from "./compactor.js";
import { Cursors } from "./cursors.js";
import { UpdateLog } from "./log.js";
import { Reader } from "./reader.js";
import type { Location, Part } from "./table.js";
import { contains, merge } from "./updates.js";
import { Writer } from "./writer.js";

/** Options for {@link YjsProvider}. */
export interface ProviderOptions {
  /** The table of updates, such as `app.doc_updates`. */
  table: string;
  /** The group that owns the document, or "" for the user's own. */
  group: string;
  /** The STREAM table of cursors. Without it, awareness is not shared. */
  cursors?: string;
  /** An existing awareness to use. By default, the provider creates one. */
  awareness?: Awareness;
  /** With false, the provider does not load the document until `connect` is called. */
  connect?: boolean;
  /** How long edits are collected before they are sent. Defaults to 300. */
  batchMs?: number;
  /** The shortest time between two writes of the cursor. Defaults to 200. */
  cursorMs?: number;
  /** The least number of stored updates that starts a compaction. Defaults to 200; `Infinity` turns it off. */
  compactAfter?: number;
  /** The most bytes in one row. Larger updates are split. Defaults to 256 KiB. */
  partBytes?: number;
}

/** "connecting" also covers outages. "disconnected" lasts until `connect`, or for good after a fatal error. */
export type ProviderStatus = "connecting" | "connected" | "disconnected";

/** The provider's events, and the argument of each. */
export interface ProviderEvents {
  status: { status: ProviderStatus };
  /** `synced` has changed. */
  sync: boolean;
  /** The same as `sync`, as in y-websocket. */
  synced: boolean;
  /** `saved` has changed. */
  saved: boolean;
  /** Without a listener, errors go to the console. */
  error: KalamError;
}

/** Keeps a Yjs document in sync with a table. It is the origin of the transactions that it applies. */
export class YjsProvider {
  readonly awareness: Awareness;
  status: ProviderStatus = "disconnected";
  /** Whether the document has the server's content, and receives its changes. */
  synced = false;
  /** Whether the server has all local edits. */
  saved = true;

  private readonly at: Location;
  private readonly listeners = new Map<keyof ProviderEvents, Set<(value: never) => void>>();
  private readonly aborter = new AbortController();
  private readonly serverLog: UpdateLog;
  private readonly outboxLog: UpdateLog;
  private readonly writer: Writer;
  private readonly compactor: Compactor;
  private reader: Reader | undefined;
  private cursors: Cursors | undefined;
  private stopWatchingUser: (() => void) | undefined;
  private user: string | undefined;
  /** Whether rows have arrived, from the server or the device. */
  private loaded = false;
  /** The updates whose rows have gone since the last check. */
  private removed: Uint8Array[] = [];
  private stoppedBy: KalamError | undefined;
  private destroyed: Promise<void> | undefined;

  /** `name` identifies the document among those of its group or user. */
  constructor(db: Client, name: string, readonly doc: Y.Doc, private readonly options: ProviderOptions) {
    checkOptions(name, options);
    const { table, group, batchMs = 300, compactAfter = 200, partBytes = 256 << 10 } = options;
    const { signal } = this.aborter;
    this.at = { db, table, group, name };
    this.awareness = options.awareness ?? new Awareness(doc);
    this.serverLog = new UpdateLog(doc, this, this.report);
    this.outboxLog = new UpdateLog(doc, this, this.report);
    this.compactor = new Compactor(this.at, {
      compactAfter, partBytes, signal, gc: doc.gc, updates: () => this.serverLog.updates, user: () => this.user,
    });
    this.writer = new Writer(this.at, {
      batchMs, partBytes, signal, onError: this.report,
      onQueued: (rows) => this.outboxLog.setRows(rows),
      onChange: () => this.updateSaved(),
      onWritten: () => {
        if (this.synced && compactAfter < Infinity) this.compactor.compactIfDue().catch((error) => signal.aborted || this.report(error));
      },
    });
    const initial = Y.encodeStateAsUpdate(doc);
    if (initial.length > 2) this.writer.add(initial); // an empty update has two bytes
    this.checkKeys(initial);
    doc.on("update", this.onUpdate);
    doc.on("destroy", this.onDocDestroyed);
    globalThis.document?.addEventListener("visibilitychange", this.onPageHidden);
    this.stopWatchingUser = db.onAuth((user, error) => this.checkUser(user, error));
    // Later, so that the caller can add listeners and bind an editor first.
    queueMicrotask(() => this.stoppedBy ?? this.destroyed ?? this.writer.watchOutbox());
    if (options.connect !== false) this.connect();
  }

  on<E extends keyof ProviderEvents>(event: E, listener: (value: ProviderEvents[E]) => void): void {
    this.listeners.set(event, (this.listeners.get(event) ?? new Set()).add(listener));
  }

  off<E extends keyof ProviderEvents>(event: E, listener: (value: ProviderEvents[E]) => void): void {
    this.listeners.get(event)?.delete(listener);
  }

  once<E extends keyof ProviderEvents>(event: E, listener: (value: ProviderEvents[E]) => void): void {
    const wrapper = (value: ProviderEvents[E]): void => {
      this.off(event, wrapper);
      listener(value);
    };
    this.on(event, wrapper);
  }

  /** Starts receiving changes and sharing cursors. */
  connect(): void {
    if (this.stoppedBy || this.destroyed) throw new KalamError("CANCELLED", "the provider has stopped; create a new one");
    if (this.reader) return;
    const { cursors: table, cursorMs = 200 } = this.options;
    this.reader = new Reader(this.at, {
      onRows: (rows) => this.applyRows(rows),
      onSynced: (synced) => {
        if (!synced) this.writer.schedule(); // the initial content can't wait for the server
        if (synced) this.checkRemoved();
        if (!this.stoppedBy) this.setStatus(synced ? "connected" : "connecting");
      },
      onError: (error) => this.abort(error),
    });
    if (table) this.cursors = new Cursors({ ...this.at, table }, this.awareness, cursorMs, this, this.report);
    this.setStatus("connecting");
  }

  /** Stops receiving changes and sharing cursors. Local edits are still saved. */
  disconnect(): void {
    this.reader?.stop();
    this.cursors?.stop();
    this.reader = this.cursors = undefined;
    this.setStatus("disconnected");
  }

  /** Sends all edits now, and resolves when the server has them. If it rejects, the provider keeps retrying. */
  flush(): Promise<void> {
    return this.writer.flush();
  }

  /** Merges the stored updates now. The provider also does this automatically. */
  async compact(): Promise<void> {
    if (!this.synced) throw new KalamError("UNREACHABLE", 'the document is not in sync; wait for the event "sync" before you compact it');
    await this.compactor.compact();
  }

  /**
   * Stops the provider. Resolves when the remaining edits are on the server, or in the offline
   * client's outbox. Otherwise it rejects, and the edits are only in the document.
   */
  destroy(): Promise<void> {
    if (this.destroyed) return this.destroyed;
    this.doc.off("update", this.onUpdate);
    this.doc.off("destroy", this.onDocDestroyed);
    globalThis.document?.removeEventListener("visibilitychange", this.onPageHidden);
    this.destroyed = this.writer.persist().finally(() => this.stop(new KalamError("CANCELLED", "the provider was destroyed")));
    this.destroyed.catch((thrown) => {
      const { code, message } = asError(thrown);
      this.report(new KalamError(code, `the provider was destroyed with unsaved edits: ${message}`, { cause: thrown }));
    });
    this.disconnect();
    if (!this.options.awareness) this.awareness.destroy();
    return this.destroyed;
  }

  private readonly onUpdate = (update: Uint8Array, origin: unknown, _: Y.Doc, { local }: Y.Transaction): void => {
    if (origin === this && !local) return;
    this.writer.add(update);
    // Like the initial content, a copy from another provider waits, because the server probably has it.
    if (local || this.loaded) this.writer.schedule();
    if (local) this.checkKeys(update);
  };

  /** Reports a temporary key in an edit. The edit is saved anyway, because all later ones depend on it. */
  private checkKeys(update: Uint8Array): void {
    if (!("mutate" in this.at.db)) return;
    const [key] = anyTemporaryKey.exec(atob(base64(update))) ?? []; // React Native may lack TextDecoder
    if (key === undefined) return;
    queueMicrotask(() => this.report(new KalamError("INVALID_PARAMETER", `the document contains the temporary key ${key}, ` +
      "which will refer to no row; replace it with await db.realKey(key), or use the client option deviceKeys")));
  }

  private readonly onDocDestroyed = (): void => void this.destroy();

  private readonly onPageHidden = (): void => this.writer.sendBatch();

  private applyRows(rows: Part[]): void {
    const before = this.serverLog.updates;
    callSafely(() => this.serverLog.setRows(rows));
    for (const { id, bytes } of before) if (!this.serverLog.has(id)) this.removed.push(bytes);
    if (this.loaded) return;
    this.loaded = true;
    callSafely(() => this.writer.omit([...this.serverLog.updates, ...this.outboxLog.updates].map(({ bytes }) => bytes)));
    this.writer.schedule();
  }

  /**
   * Stops if updates were removed other than by a compaction. Nobody could apply later edits that depend
   * on them, and sending them again would undo a deliberate deletion or restore.
   */
  private checkRemoved(): void {
    const removed = this.removed.splice(0);
    if (removed.length === 0 || contains(this.serverLog.updates.map(({ bytes }) => bytes), removed)) return;
    const error = new KalamError("NOT_FOUND", "the server no longer has all of this document, because it was deleted or restored; " +
      "create a new provider, with a new Y.Doc to load the server's version or with this one to save it again");
    this.writer.stop(error);
    this.writer.add(merge(removed)); // so that the document does not count as saved
    this.abort(error);
  }

  /** A document belongs to one login: it must not be sent as another user, nor be merged with theirs. */
  private checkUser(user: User | undefined, error: KalamError | undefined): void {
    this.user ??= user?.id;
    if (this.user === user?.id) return;
    this.abort(new KalamError("AUTH_REQUIRED",
      `the login of "${this.user}" has ended; create a new provider, and for another user a new document`, { cause: error }));
  }

  private abort(error: KalamError): void {
    if (this.stoppedBy) return;
    if (error.code !== "AUTH_REQUIRED") this.writer.sendBatch(); // the outbox keeps it for a later provider
    this.stop(error);
    this.disconnect();
    this.report(error);
  }

  private stop(reason: KalamError): void {
    this.stoppedBy ??= reason;
    this.writer.stop(reason);
    this.aborter.abort();
    this.stopWatchingUser?.();
  }

  private setStatus(status: ProviderStatus): void {
    if (status === this.status) return;
    const wasSynced = this.synced;
    this.status = status;
    const synced = this.synced = status === "connected";
    this.notify("status", { status });
    if (synced === wasSynced) return;
    this.notify("synced", synced);
    this.notify("sync", synced);
  }

  private updateSaved(): void {
    if (this.saved !== this.writer.saved) this.notify("saved", this.saved = this.writer.saved);
  }

  private readonly report = (error: KalamError): void => {
    if (this.listeners.get("error")?.size) this.notify("error", error);
    else console.error(`KalamDB: document "${this.at.name}":`, error);
  };

  private notify<E extends keyof ProviderEvents>(event: E, value: ProviderEvents[E]): void {
    for (const listener of [...this.listeners.get(event) ?? []]) callSafely(() => listener(value as never));
  }
}

function checkOptions(name: string, options: ProviderOptions): void {
  const check = (valid: boolean, message: string): void => {
    if (!valid) throw new KalamError("INVALID_PARAMETER", message);
  };
  check(typeof name === "string" && name !== "", "the document's name must be a string that is not empty");
  check(typeof options.group === "string", 'the option "group" is required; pass "" for the user\'s own documents');
  for (const table of [options.table, options.cursors ?? options.table]) {
    check(/^(\w+\.)?\w+$/.test(table ?? ""), `"${table}" is not a table name such as app.doc_updates`);
  }
  for (const [option, least] of [["batchMs", 0], ["cursorMs", 0], ["compactAfter", 2], ["partBytes", 1024]] as const) {
    const value = options[option] ?? least;
    check(value >= least && (Number.isInteger(value) || option === "compactAfter"),
      `the option "${option}" must be an integer of at least ${least}, got ${value}`);
  }
}
