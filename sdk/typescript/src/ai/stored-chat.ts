// Reads a chat's rows, and downloads only those that the process does not have.
//
// A row's version is a hash of its id and `_seq`, so every write changes it. Each request asks the
// server, with the caller's rights, for the versions of the newest rows, and for the count and the
// XOR of the versions of all earlier ones. A cached row is used only if that answer confirms it.
// Nothing is ever invalidated: an edit by SQL, an erasure or a restore just changes the answer.
// Reading the rows above the highest cached `_seq` instead would miss deletions and restores.
import { routeCache } from "./cache.js";
import { inChatOrder, type ChatTable, type MessageRow } from "./table.js";

/** The SQL for a row's version, which has 52 bits. */
const versionSql = "CAST(CONV(LEFT(MD5(CONCAT(id, ' ', _seq)), 13), 16, 10) AS UNSIGNED)";
/** How many of the cached rows are checked one by one, because turns replace the last few. */
const recentRows = 4;
/** Rows are read in batches of about this size, since a result is limited. */
const batchBytes = 4 << 20;
/** The estimated memory of an entry, without its texts. */
const entryBytes = 300;
/** Lower than any position. */
const beforeAll = -(2 ** 31) - 1;

/** A row's version and size, and the row itself once it has been read. */
interface Entry {
  position: number;
  version: bigint;
  bytes: number;
  row?: MessageRow;
}

/** The rows of a chat at one time. */
export class StoredChat {
  private constructor(
    private readonly table: ChatTable,
    private readonly entries: Entry[],
    private readonly cache?: { key: string; maxBytes: number },
  ) {}

  /** Lists a chat's rows. With `cache`, it reuses those that the process has read for this user. */
  static async open(table: ChatTable, cache?: { user: string; maxBytes: number }): Promise<StoredChat> {
    if (!cache) return new StoredChat(table, await listEntries(table, []));
    const key = `${table.scope(cache.user)} ${table.chatId}`;
    const entries = await listEntries(table, routeCache.get<Entry[]>(key) ?? []);
    return new StoredChat(table, entries, { key, maxBytes: cache.maxBytes });
  }

  get length(): number {
    return this.entries.length;
  }

  /** Returns the rows from an index on, oldest first, or undefined if one was removed since `open`. */
  async rows(from: number): Promise<MessageRow[] | undefined> {
    const { table, entries, cache } = this;
    for (const batch of missingBatches(entries.slice(from))) {
      const { rows } = await table.query<MessageRow & { version: string }>(
        `SELECT ${table.columns}, ${versionSql} AS version FROM ${table.name} WHERE chat_id = $1 AND position BETWEEN $2 AND $3`,
        batch[0]!.position, batch.at(-1)!.position);
      const byPosition = new Map(rows.map((row) => [row.position, row]));
      for (const entry of batch) {
        const row = byPosition.get(entry.position);
        if (!row) return undefined;
        Object.assign(entry, { row, version: BigInt(row.version) });
      }
    }
    if (cache) routeCache.set(cache.key, entries, entries.reduce((sum, entry) => sum + memoryOf(entry), 0), cache.maxBytes);
    return inChatOrder(entries.slice(from).map((entry) => entry.row!));
  }

  /** Replaces the message of a row, unless the row has changed since it was read. */
  async replaceMessage(position: number, message: string): Promise<void> {
    const { table } = this;
    const { row, version } = this.entries.find((entry) => entry.position === position)!;
    await table.query(`UPDATE ${table.name} SET message = $3 WHERE chat_id = $1 AND id = $2 AND ${versionSql} = $4`,
      row!.id, message, Number(version));
  }
}

/** Returns all rows of a chat, oldest first. */
export async function readRows(table: ChatTable): Promise<MessageRow[]> {
  for (;;) {
    const rows = await (await StoredChat.open(table)).rows(0);
    if (rows) return rows;
  }
}

/** Returns new entries for all rows of the chat, with the cached rows that are still current. */
async function listEntries(table: ChatTable, cached: Entry[]): Promise<Entry[]> {
  const byPosition = new Map(cached.map((entry) => [entry.position, entry]));
  // Naming the column reports a table without it, also for an empty chat.
  const count = table.options.group ? "COUNT(COALESCE(author, ''))" : "COUNT(*)";
  const list = async (settled: Entry[]): Promise<Entry[] | undefined> => {
    const { rows } = await table.query<Record<"position" | "count" | "version" | "bytes", string>>(
      `SELECT MAX(position) AS position, ${count} AS count, BIT_XOR(${versionSql}) AS version, ` +
      "SUM(COALESCE(LENGTH(message), 0) + COALESCE(LENGTH(base), 0) + LENGTH(chunks)) AS bytes " +
      `FROM ${table.name} WHERE chat_id = $1 GROUP BY GREATEST(position, $2)`, settled.at(-1)?.position ?? beforeAll);
    const groups = rows.map((g) => ({ position: Number(g.position), count: Number(g.count), version: BigInt(g.version), bytes: Number(g.bytes) }))
      .sort((a, b) => a.position - b.position);
    if (settled.length > 0) {
      const earlier = groups.shift();
      if (earlier?.count !== settled.length || earlier.version !== settled.reduce((all, e) => all ^ e.version, 0n)) return undefined;
    }
    return [...settled, ...groups.map((entry) => {
      const known = byPosition.get(entry.position);
      return known?.version === entry.version ? known : entry;
    })].map((entry) => ({ ...entry })); // concurrent requests fill their own entries
  };
  return await list(cached.slice(0, -recentRows)) ?? (await list([]))!;
}

/** Returns runs of adjacent entries that lack their row. */
function missingBatches(entries: Entry[]): Entry[][] {
  const batches: Entry[][] = [];
  let room = -1;
  for (const entry of entries) {
    if (entry.row) {
      room = -1;
      continue;
    }
    if (entry.bytes > room) {
      batches.push([]);
      room = batchBytes;
    }
    batches.at(-1)!.push(entry);
    room -= entry.bytes;
  }
  return batches;
}

/** A character of a string takes up to two bytes. */
function memoryOf({ row }: Entry): number {
  return entryBytes + 2 * [row?.id, row?.message, row?.base, row?.chunks, row?.error].reduce((sum, text) => sum + (text?.length ?? 0), 0);
}
