/**
 * An error from the server or the client. Check `code` to handle specific errors.
 *
 * @example
 * try {
 *   await db.query("SELECT * FROM chat.missing");
 * } catch (error) {
 *   if (error instanceof KalamError && error.code === "TABLE_NOT_FOUND") console.log(error.message);
 *   else throw error;
 * }
 */
export class KalamError extends Error {
  /**
   * The server's error code, such as `TABLE_NOT_FOUND`, or `UNREACHABLE` if no response arrived.
   */
  readonly code: string;
  /** Whether the same request may succeed if it is retried later. */
  readonly retryable: boolean;
  /** The number of the statement that failed, starting at 1; 0 if unknown. */
  readonly statement: number;
  /** The byte position of the error in the SQL text, starting at 1; 0 if unknown. */
  readonly position: number;
  /** @internal See docs/format/error-details.md. */
  declare readonly reason: string | undefined;

  constructor(code: string, message: string, more: ErrorDetails = {}) {
    super(message, more.cause === undefined ? undefined : { cause: more.cause });
    this.name = "KalamError";
    this.code = code;
    this.retryable = more.retryable ?? retryableCodes.has(code);
    this.statement = more.statement ?? 0;
    this.position = more.position ?? 0;
    if (more.reason) this.reason = more.reason;
  }
}

/** The optional fields of a {@link KalamError}. */
export interface ErrorDetails {
  retryable?: boolean | undefined;
  statement?: number | undefined;
  position?: number | undefined;
  cause?: unknown;
  /** @internal */
  reason?: string | undefined;
}

/** Codes that may pass by themselves, where a message does not say so. */
const retryableCodes = new Set([
  "UNREACHABLE", "SLOW_CONSUMER", "RATE_LIMIT_EXCEEDED", "NOT_LEADER", "NO_QUORUM",
  "FORWARD_FAILED", "STORAGE_UNAVAILABLE", "STORAGE_FULL", "SHUTTING_DOWN", "ISSUER_UNAVAILABLE",
  "MODEL_UNAVAILABLE",
]);

/** What took too long would do so again, and a locked account stays locked for minutes. */
export function worthRetry(e: KalamError): boolean {
  return e.retryable &&
    !["STATEMENT_TIMEOUT", "CANCELLED", "ACCOUNT_LOCKED"].includes(e.code);
}

/** The errors that were made from the response of something else, such as a proxy or a login portal. */
export const foreignErrors = new WeakSet<KalamError>();

/** The errors that occurred while getting a token, so they say nothing about the request that needed it. */
export const tokenErrors = new WeakSet<KalamError>();

/** Ends a request whose user has logged out, or was replaced by another. */
export class LoginChanged extends KalamError {
  constructor() {
    super("AUTH_REQUIRED", "the request's login has ended; a write may still commit");
  }
}

/** Returns the error for a successful response that is not in the server's format. */
export function notFromServer(cause?: unknown): KalamError {
  const error = new KalamError("INTERNAL", "the response is not from a KalamDB server; check the URL", { cause });
  foreignErrors.add(error);
  return error;
}

/** Makes a KalamError of whatever was thrown. */
export function asError(thrown: unknown): KalamError {
  if (thrown instanceof KalamError) return thrown;
  const message = thrown instanceof Error ? thrown.message : String(thrown);
  return new KalamError("INTERNAL", message, { cause: thrown });
}
