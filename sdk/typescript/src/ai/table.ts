import type { Client } from "../client.js";
import { quoted, tableName } from "../names.js";
import type { Result } from "../requests.js";
import type { Param } from "../values.js";

/** Where chats are stored. */
export interface TableOptions {
  /** The table, with the columns in docs/clients/ai-sdk.md. Defaults to "ai.messages". */
  table?: string;
  /** The user to act for. Defaults to the client's. */
  as?: string;
}

/** The state of an answer. */
export type AnswerStatus = "streaming" | "done" | "stopped" | "error";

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
}

/** Returns the text to show for a failed answer. */
export function errorTextOf(row: MessageRow): string {
  return row.error ?? "The server could not finish this answer. Try again.";
}

/** The rows of one chat. In its statements, `$1` is the chat's id. */
export class ChatTable {
  readonly name: string;
  readonly select: string;
  readonly options: { as?: string };

  constructor(readonly db: Client, readonly chatId: string, { table = "ai.messages", as }: TableOptions) {
    this.name = tableName(table, db.settings.namespace).map(quoted).join(".");
    this.select = "SELECT chat_id, id, position, message, status, error, base, chunks, timeout_ms " +
      `FROM ${this.name} WHERE chat_id = $1`;
    this.options = as === undefined ? {} : { as };
  }

  query<T = MessageRow>(sql: string, ...params: Param[]): Promise<Result<T>> {
    return this.db.query<T>(sql, [this.chatId, ...params], this.options);
  }

  /** Returns the chat's rows, oldest first. */
  async rows(): Promise<MessageRow[]> {
    return (await this.query(`${this.select} ORDER BY position`)).rows;
  }

  /** Stops the running answer, and returns whether there was one. */
  async stop(): Promise<boolean> {
    const { rowCount } = await this.query(
      `UPDATE ${this.name} SET status = 'stopped' WHERE chat_id = $1 AND status = 'streaming'`);
    return rowCount > 0;
  }
}
