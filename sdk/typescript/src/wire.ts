/** The messages of the server's HTTP and WebSocket interface. */

/** A column of a result. */
export interface Column {
  name: string;
  /** The type's name in `system.data_types`, such as "BigInt", "Text" or "Timestamp". */
  data_type: string;
  /** The column's zero-based position. */
  index: number;
  /** Properties of the column, such as "pk" for a primary key column. */
  flags?: string[];
}

/** Any value that JSON can represent. */
export type Json = null | boolean | number | string | Json[] | { [name: string]: Json };
export type WireRow = Record<string, Json>;

export interface WireError {
  code: string;
  message: string;
  statement?: number;
  position?: number;
  retryable?: boolean;
}

export interface WireResult {
  schema: Column[];
  rows: Json[][];
  row_count: number;
  message?: string;
  as_user?: string;
  seq?: string;
  warnings?: string[];
  warning_summaries?: string[];
}

export interface WireAnswer {
  status: "success" | "error";
  results: WireResult[];
  took?: number;
  request_id?: string;
  warnings?: string[];
  error?: WireError;
  changes?: RowChange[];
}

/** A change of one row. BIGINT and DECIMAL values are always strings, and BYTES are base64. */
export interface RowChange {
  table_name: string;
  operation: "INSERT" | "UPDATE" | "DELETE";
  /** Null for an INSERT. Both rows are null if the user may not read the table. */
  old_row: Record<string, Json> | null;
  /** Null for a DELETE. */
  new_row: Record<string, Json> | null;
}

/**
 * Reports whether a response is the server's confirmation of SQL, which has at least one result.
 * It throws if a list is missing; treat that like JSON that can't be parsed.
 */
export function confirms({ status, results }: WireAnswer): boolean {
  return status === "success" && results.length > 0 &&
    results.every((r) => Array.isArray(r.schema) && r.rows.every(Array.isArray) && typeof r.row_count === "number");
}

export interface WireTokens {
  access_token: string;
  refresh_token: string;
  expires_at: string;
  refresh_expires_at: string;
  user: User;
  warnings?: string[];
}

/** A user account. */
export interface User {
  id: string;
  role: "user" | "service" | "dba" | "monitor";
  email: string;
  /** Present once the user has verified the address. */
  email_verified?: boolean;
  /** True if the address was verified without a login, so that a code or a provider alone does not open the account. */
  email_unproven?: boolean;
  /** True for a guest, who has no way to sign in again. */
  guest?: boolean;
  /** True if the account has a second factor. */
  totp?: boolean;
  /** When the account was created, as an RFC 3339 timestamp. Absent for a user without one. */
  created_at?: string;
}

/** Any message of the server on the WebSocket; which members it has follows from its type. */
export interface Frame {
  type: string;
  /** Of the answer to a query. */
  id?: string;
  subscription_id?: string;
  schema?: Column[];
  schema_version?: number;
  /** The columns of the primary key, in its order. */
  key?: string[];
  warnings?: string[];
  warning_summaries?: string[];
  batch_control?: { batch_num: number; has_more: boolean; status: string; last_seq_id?: string; cursor?: string };
  change_type?: "insert" | "update" | "delete";
  reason?: string;
  retryable?: boolean;
  rows?: WireRow[];
  old_values?: WireRow[];
  seq?: string;
  /** Of a query over all groups, in place of a seq. */
  cursor?: string;
  regrouped?: boolean;
  omitted_groups?: number;
  commit?: boolean;
  position?: number;
  append?: Append;
  /** The fields of the message `append`. */
  offset?: number;
  text?: string;
  row_seq?: string;
  code?: string;
  message?: string;
}

/** Text that was appended to a column's value. */
export interface Append {
  column: string;
  /** The length of the previous value, in UTF-8 bytes. */
  offset: number;
  text: string;
}

/** The reason of a close frame: JSON of ours, or the text of a proxy. */
export interface CloseReason {
  code: string;
  reconnect: boolean;
  message: string;
}

export function parseCloseReason(text: string): Partial<CloseReason> {
  try {
    const r = JSON.parse(text) as Partial<CloseReason>;
    if (r && typeof r === "object") return r;
  } catch {
    // not ours
  }
  return { reconnect: true, message: text };
}

/** A problem that the server's checks have found. */
export interface Finding {
  /** `urgent`: something fails, or will within days. `soon`: damage is possible. */
  urgency: "urgent" | "soon" | "hint";
  /** The name of the check, such as "backups". */
  about: string;
  problem: string;
  advice: string;
  /** The statement that the advice refers to. */
  sql?: string;
}

/** The result of the checks of `kalam doctor`. */
export interface DoctorReport {
  /** The problems, most urgent first. */
  findings: Finding[];
  /** The names of the checks that found nothing. */
  fine: string[];
}
