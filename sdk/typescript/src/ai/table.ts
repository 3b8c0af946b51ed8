import type { Client } from "../client.js";
import { KalamError } from "../errors.js";
import { quoted, tableName } from "../names.js";
import type { Result, Statement } from "../requests.js";
import type { Param } from "../values.js";
import type { AnswerStatus, FinalStatus } from "./state.js";

/** Where chats are stored. */
export interface TableOptions {
  /** The table, with the columns in docs/clients/ai-sdk.md. Defaults to "ai.messages". */
  table?: string;
  /** The user to act for. Defaults to the client's. */
  as?: string;
  /** The group whose members share the chats. The table needs the column `author`, and `AUTHOR = 'author'`. */
  group?: string;
}

/** One message of a chat. See docs/format/ai-sdk.md. */
export interface MessageRow {
  id: string;
  position: number;
  message: string | null;
  status: AnswerStatus;
  error: string | null;
  base: string | null;
  chunks: string;
  timeout_ms: number | null;
  /** Only in a group's chat. */
  author?: string | null;
  /** Not a column: whether a later row exists. */
  followed?: boolean;
  /** Not a column: the position of the attempt for which a regenerate has set the row aside. */
  replacedBy?: number;
}

/** The row of a chat's latest turn. */
export interface LastRow extends Pick<MessageRow, "id" | "status" | "timeout_ms"> {
  /** The time since its last change, by the server's clock. */
  idle_seconds: number;
}

/** Returns the text to show for a failed answer. */
export function errorTextOf(row: MessageRow): string {
  return row.error ?? "The server could not finish this answer. Try again.";
}

/**
 * Sorts a chat's rows, oldest first. Only the last can be running: an earlier one was abandoned,
 * and the member who sent the next message had no right to change its status.
 */
export function inChatOrder(rows: readonly MessageRow[]): MessageRow[] {
  return [...rows].sort((a, b) => a.position - b.position)
    .map((row, i) => i === rows.length - 1 ? row : { ...row, followed: true, status: row.status === "streaming" ? "error" : row.status });
}

/** The rows of one chat. In its statements, `$1` is the chat's id. */
export class ChatTable {
  readonly namespace: string;
  readonly shortName: string;
  /** The qualified and quoted name. */
  readonly name: string;
  readonly columns: string;
  readonly select: string;
  readonly options: { as?: string; group?: string };

  constructor(readonly db: Client, readonly chatId: string, { table = "ai.messages", as, group }: TableOptions) {
    [this.namespace, this.shortName] = tableName(table, db.settings.namespace);
    this.name = `${quoted(this.namespace)}.${quoted(this.shortName)}`;
    this.columns = `id, position, message, status, error, base, chunks, timeout_ms${group ? ", author" : ""}`;
    this.select = `SELECT chat_id, ${this.columns} FROM ${this.name} WHERE chat_id = $1`;
    this.options = { ...(as === undefined ? {} : { as }), ...(group === undefined ? {} : { group }) };
  }

  /** Returns a text that identifies the table as a user sees it, for the keys of caches. */
  scope(user: string): string {
    const { url, group } = this.db.settings;
    return JSON.stringify([url, this.name, this.options.group ?? group, user]);
  }

  async query<T = MessageRow>(sql: string, ...params: Param[]): Promise<Result<T>> {
    try {
      return await this.db.query<T>(sql, [this.chatId, ...params], this.options);
    } catch (error) {
      if (!(this.options.group && error instanceof KalamError && error.code === "COLUMN_NOT_FOUND")) throw error;
      throw new KalamError(error.code, `${error.message}; a group's chat needs the column author and AUTHOR = 'author'`);
    }
  }

  async lastRow(): Promise<LastRow | undefined> {
    return (await this.query<LastRow>("SELECT id, status, timeout_ms, TIMESTAMPDIFF(MICROSECOND, _updated, NOW(6)) / 1e6 AS idle_seconds " +
      `FROM ${this.name} WHERE chat_id = $1 ORDER BY position DESC LIMIT 1`)).rows[0];
  }

  /** Returns the `author` of the caller's rows, which is undefined outside of groups. */
  async caller(): Promise<string | undefined> {
    return this.options.group ? this.user() : undefined;
  }

  /** Returns the id of the user whose rights the statements have. */
  async user(): Promise<string> {
    return (await this.db.query<{ id: string }>("SELECT CURRENT_USER() AS id", [], this.options)).rows[0]!.id;
  }

  /**
   * Returns the only statement that changes a status. It has no effect on a turn that has ended,
   * or, with `chunkBytes`, on one that has written more than that.
   */
  endTurn(rowId: string, status: FinalStatus, error: string | null = null, chunkBytes?: number): Statement {
    const unchanged = chunkBytes === undefined ? [] : [chunkBytes];
    return {
      sql: `UPDATE ${this.name} SET status = $3, error = $4 WHERE chat_id = $1 AND id = $2 AND status = 'streaming'` +
        (unchanged.length > 0 ? " AND LENGTH(chunks) = $5" : ""),
      params: [this.chatId, rowId, status, error, ...unchanged],
    };
  }

  /** Runs a statement, and returns whether it changed a row. */
  async apply({ sql, params }: Statement): Promise<boolean> {
    return (await this.db.query(sql, params, this.options)).rowCount > 0;
  }

  /** Stops the running answer, and returns whether there was one. */
  async stop(): Promise<boolean> {
    let last = await this.lastRow();
    while (last?.status === "streaming") {
      if (await this.apply(this.endTurn(last.id, "stopped"))) return true;
      const ended = last.id;
      last = await this.lastRow(); // a tool result may have started the next turn
      if (last?.id === ended) break;
    }
    return false;
  }
}
