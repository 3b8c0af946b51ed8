import { KalamError } from "@kalamdb/client";

export function asError(thrown: unknown): KalamError {
  if (thrown instanceof KalamError) return thrown;
  return new KalamError("INTERNAL", thrown instanceof Error ? thrown.message : String(thrown), { cause: thrown });
}

/** Returns an error about something that the user has entered. */
export function inputError(message: string): KalamError {
  return new KalamError("INVALID_PARAMETER", message);
}
