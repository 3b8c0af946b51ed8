import { newID } from "../../ids.js";
import { Listeners } from "../../listeners.js";
import { writeStatement } from "../../order.js";
import type { Result } from "../../requests.js";
import type { Cache } from "../cache.js";
import { changesTables, readConfirmed, removeConfirmed } from "../confirmed-writes.js";
import type { Outbox } from "../outbox.js";
import type { TableSchema } from "../schema.js";
import type { Schemas } from "../schemas.js";
import { parseQuery } from "../sql/statements.js";
import { dottedName, is, tokenize, type Token } from "../sql/tokens.js";
import type { Store } from "../store.js";
import type { WireStatement } from "../temporary-keys.js";
import { QueuedWrite, type StoredWrite } from "../write.js";
import { TableStore, tagOf } from "./table-store.js";
import { Table } from "./table.js";
import { Tables, type InFlight } from "./tables.js";
import { highestSeq } from "./write-runner.js";

/** The most rows of one table that are kept, apart from those of open queries. */
const maxRows = 50_000;
const saveDelayMs = 250;
/** How long an answered write waits for those that may have committed before it. It is not stored meanwhile. */
const maxOvertakingMs = 2000;

/** What a tab tells the others: it has saved some buckets, or has deleted a table's or an owner's rows. */
export type TablesMessage =
  | { type: "rows"; table: string; buckets: string[]; writes: [string, InFlight][] }
  | { type: "rowsDeleted"; table?: string; owner?: string };

export interface StoredTablesOptions {
  user: string;
  store: Store;
  cache: Cache;
  outbox: Outbox;
  schemas: Schemas;
  tell(message: TablesMessage): void;
}

function statementsOf(request: unknown): WireStatement[] {
  const json = request as Partial<WireStatement> & { statements?: WireStatement[] } | undefined;
  return json?.statements ?? (typeof json?.sql === "string" ? [json as WireStatement] : []);
}

/**
 * The tables that all of a user's stored queries share, and that are kept on the device.
 *
 * A stored result relies on its table for what has happened since its cursor. So whenever a table forgets
 * rows, its stored results are deleted too. Otherwise they could show a deleted row again.
 */
export class StoredTables extends Tables {
  /** Called when tables have become known or were replaced, so that queries open theirs again. */
  readonly replacements = new Listeners();
  /** Called with the name of a stored result that was deleted with its table's rows, so that an open query stores it again. */
  readonly deletedResults = new Listeners<[name: string]>();
  /** Resolves when the writes that an earlier page has confirmed but not saved are known. It never rejects. */
  readonly recovered: Promise<void>;
  private readonly store: TableStore<InFlight>;
  /** Confirmed writes that have a record in the store until their rows are saved. */
  private unsavedWrites: QueuedWrite[] = [];
  /** Answered writes of `query` that may have overtaken another. `n = n + 1` must be applied in commit order. */
  private answered: QueuedWrite[] = [];
  private answeredTimer: ReturnType<typeof setTimeout> | undefined;
  private unansweredWrites = 0;
  private closed = false;
  private readonly changed = new Set<Table>();
  private saving: ReturnType<typeof setTimeout> | undefined;

  constructor(private readonly options: StoredTablesOptions) {
    const { outbox, schemas, cache, user } = options;
    const peek = (name: string): TableSchema | undefined => {
      const schema = schemas.peek(name);
      return cache.keepsRows && schema?.kind !== "stream" ? schema : undefined; // a stream's rows expire
    };
    super(outbox, { peek, all: () => schemas.all() }, user, maxRows);
    this.store = new TableStore(options.store);
    schemas.changes.add((outdated) => this.followSchemas(outdated));
    this.recovered = this.recover();
  }

  override note(write: QueuedWrite): void {
    this.applyAnswered();
    if (write.record.number !== undefined && changesTables(write, write.outcome, this.options.user)) this.unsavedWrites.push(write);
    super.note(write);
  }

  override rowsAdded(table: Table): void {
    super.rowsAdded(table);
    this.saveSoon(table);
  }

  /** Notes that a query reads a table. If only queries with `store: false` do, the device's writes to it are not stored either. */
  noteUsage(name: string, kind: keyof Table["usage"]): void {
    const table = this.open(name);
    if (!table || table.usage[kind]) return;
    table.usage[kind] = true;
    this.saveSoon(table);
  }

  /** Notes that a request is being sent without the outbox. Call the result when it has ended, after `noteRequest`. */
  beginRequest(request: unknown): () => void {
    if (!statementsOf(request).some(({ sql }) => writeStatement.test(sql))) return () => {};
    this.unansweredWrites++;
    return () => {
      if (--this.unansweredWrites === 0) this.applyAnswered();
    };
  }

  /** Takes the writes of such a request. They are applied once no other write is unanswered, or after `maxOvertakingMs`. */
  noteRequest(request: unknown, context: Pick<StoredWrite, "namespace" | "as" | "group">, results: Result<unknown>[]): void {
    const seq = results.map((result) => result.seq).filter(Boolean).at(-1);
    const all = statementsOf(request);
    if (!seq || all.length !== results.length) return;
    const statements = all.filter(({ sql }, i) => results[i]!.rowCount > 0 && writeStatement.test(sql)).map(({ sql, params = [] }) => ({ sql, params }));
    if (statements.length === 0) return;
    const write = new QueuedWrite({ ...context, id: newID(), createdAt: new Date().toISOString(), statements, keys: [], preview: {} }, this.options.user);
    write.outcome = { seq };
    this.answered.push(write);
    this.answeredTimer ??= setTimeout(() => this.applyAnswered(), maxOvertakingMs);
  }

  /** Stores what has changed. */
  save(): void {
    clearTimeout(this.saving);
    this.saving = undefined;
    const saves: Promise<void>[] = [];
    for (const table of this.options.cache.keepsRows ? this.tables.values() : []) {
      if ((table.loading && !table.usage.stored) || !(this.changed.delete(table) || table.unsaved.size > 0)) continue;
      const isPrivate = table.usage.unstored && !table.usage.stored;
      if (isPrivate) table.unsaved.clear();
      const writes = isPrivate ? [] : this.inFlight(table);
      saves.push(this.store.save(table, writes, (id) => this.outbox.get(id) !== undefined).then((buckets) => {
        if (buckets.length > 0) this.options.tell({ type: "rows", table: table.schema.name, buckets, writes });
      }));
    }
    const saved = this.closed || this.hasWaitingWrites ? [] : this.unsavedWrites.splice(0);
    void Promise.all(saves).then(() => removeConfirmed(this.options.store, saved));
  }

  /** Deletes a table's rows, for example when access to it has ended. Open queries add theirs again. */
  forgetTable(name: string): void {
    const table = this.open(name);
    if (!table) return;
    void this.store.remove(name, { tag: tagOf(table.schema), latest: [...table.latest] });
    void this.forgetResults(name, table);
    this.options.tell({ type: "rowsDeleted", table: name });
    this.unload([name]);
  }

  /** Deletes an owner's rows, in one table or in all. */
  async forgetOwner(owner: string, only?: string): Promise<void> {
    const message: TablesMessage = { type: "rowsDeleted", owner, ...(only !== undefined && { table: only }) };
    this.receive(message);
    for (const [name, header] of await this.store.headers()) {
      if (name !== (only ?? name) || !header.latest.some(([each]) => each === owner)) continue;
      await this.store.remove(name, header, owner);
      if (only !== undefined) await this.forgetResults(name, this.tables.get(name));
    }
    this.receive(message); // a table may have been read meanwhile
    this.options.tell(message);
  }

  /** Reports whether a table has not been read, and is known to have nothing of an owner after a seq. */
  async endsAt(name: string, owner: string, seq: string): Promise<boolean> {
    const latest = this.tables.has(name) ? undefined : new Map((await this.store.header(name))?.latest).get(owner);
    return latest !== undefined && BigInt(latest) <= BigInt(seq) && !this.tables.has(name);
  }

  /** Returns the owners whose rows are on the device. */
  async owners(): Promise<string[]> {
    const stored = (await this.store.headers()).flatMap(([, { latest }]) => latest.map(([owner]) => owner));
    return [...new Set([...stored, ...[...this.tables.values()].flatMap(({ latest }) => [...latest.keys()])])].filter(Boolean);
  }

  /** Deletes all rows. */
  clear(): void {
    this.tables.clear();
    this.changed.clear();
    this.unapplied = [];
    this.answered = [];
    this.invalidate();
    void this.store.clear();
    this.unsavedWrites = [];
    void readConfirmed(this.options.store, this.options.user).then((writes) => removeConfirmed(this.options.store, writes));
  }

  override close(): void {
    this.applyAnswered();
    this.save();
    this.closed = true;
    super.close();
  }

  receive(message: TablesMessage): void {
    if (message.type === "rows") {
      const table = this.tables.get(message.table);
      if (!table) return;
      this.pinSentWrites();
      this.restoreInFlight(message.writes);
      void this.store.reload(table, message.buckets, () => this.options.cache.keepsRows).then(() => this.notify(table, false));
    } else if (message.owner === undefined) {
      this.unload([message.table!]);
    } else {
      for (const [name, table] of this.tables) {
        if (name !== (message.table ?? name) || !table.latest.has(message.owner)) continue;
        table.forgetOwner(message.owner);
        this.notify(table, false);
      }
    }
  }

  protected override create(schema: TableSchema): Table {
    const table = new Table(schema);
    table.loading = Promise.all([this.store.load(table), this.outbox.loaded]).then(([header]) => {
      table.loading = undefined;
      if (this.tables.get(schema.name) !== table) return;
      for (const [owner, seq] of header?.latest ?? []) table.noteSeq(owner, seq);
      for (const kind of ["stored", "unstored"] as const) table.usage[kind] ||= header?.usage[kind] ?? false;
      this.restoreInFlight(header?.writes ?? []);
      this.applyConfirmed();
      if (this.changed.has(table)) this.saveSoon(table);
      for (const each of this.tables.values()) this.notify(each, true);
    });
    return table;
  }

  protected override writesApplied(): void {
    // A backlog is saved in portions. Until then, its confirmed writes have records of their own.
    if (this.outbox.pending.length > 0 && this.unsavedWrites.length > 0) this.saving ??= setTimeout(() => this.save(), saveDelayMs);
    else this.save();
  }

  protected override trimmed(table: Table): void {
    void this.forgetResults(table.schema.name, table);
  }

  private async recover(): Promise<void> {
    const { store, user, outbox, schemas } = this.options;
    const [writes] = await Promise.all([readConfirmed(store, user), outbox.loaded, schemas.loaded]);
    // A store without transactions may still have the write in the outbox, which then ends it again.
    for (const write of this.closed ? [] : writes.filter(({ record }) => !outbox.get(record.id))) {
      for (const [temporary, real] of Object.entries(write.outcome!.keys ?? {})) outbox.realKeys.set(temporary, real);
      this.note(write);
    }
  }

  private applyAnswered(): void {
    clearTimeout(this.answeredTimer);
    this.answeredTimer = undefined;
    const seqOf = (write: QueuedWrite): bigint => BigInt(highestSeq(write.outcome!.seq!));
    for (const write of this.answered.splice(0).sort((a, b) => Number(seqOf(a) - seqOf(b)))) super.note(write);
  }

  private saveSoon(table: Table): void {
    this.changed.add(table);
    this.saving ??= setTimeout(() => this.save(), saveDelayMs);
  }

  private unload(names: string[]): void {
    for (const name of names) {
      this.changed.delete(this.tables.get(name)!);
      this.tables.delete(name);
    }
    this.invalidate();
    this.replacements.emit();
  }

  /** Deletes the rows of the tables that were altered or dropped. */
  private followSchemas(outdated: string[]): void {
    const isStale = (name: string, tag: string): boolean => {
      const schema = this.schemas.peek(name);
      return !schema || tagOf(schema) !== tag;
    };
    // A table may have stored results but no rows, for example if only aggregates have read it.
    for (const name of outdated) void this.forgetResults(name, this.tables.get(name), true);
    void this.store.headers().then((headers) => {
      for (const [name, header] of headers.filter(([each, { tag }]) => isStale(each, tag))) {
        void this.store.remove(name, header);
        void this.forgetResults(name, this.tables.get(name));
      }
    });
    this.unload([...this.tables].filter(([name, { schema }]) => isStale(name, tagOf(schema))).map(([name]) => name));
  }

  /** Deletes the stored results of a table, except those of its open queries. With `anywhere`, also those that join or aggregate it. */
  private async forgetResults(name: string, table: Table | undefined, anywhere = false): Promise<void> {
    const { cache, user } = this.options;
    const open = new Set([...table?.readers ?? []].map((reader) => reader.name()));
    for (const [result] of await cache.list()) {
      if (!result.startsWith("[") || open.has(result)) continue;
      const [sql, , namespace] = JSON.parse(result) as [string, unknown, string | null];
      const reads = anywhere ? namesTable(tokenize(sql), namespace, name)
        : parseQuery(sql, { namespace: namespace ?? undefined, group: undefined, user })?.table === name;
      if (!reads) continue;
      cache.remove(result);
      this.deletedResults.emit(result);
    }
  }
}

/** Reports whether a table follows FROM or JOIN, at any depth. */
function namesTable(tokens: Token[], namespace: string | null, table: string): boolean {
  return tokens.some((token, i) => {
    const parts = is(tokens[i - 1], "from", "join") ? dottedName(tokens.slice(i)) : [];
    const name = parts.length > 0 && `${parts.length > 1 ? parts[0] : namespace}.${parts.at(-1)}`.toLowerCase();
    return name === table.toLowerCase() || namesTable(token.inner, namespace, table);
  });
}
