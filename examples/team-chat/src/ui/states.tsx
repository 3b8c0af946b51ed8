import type { KalamError } from "@kalamdb/client";
import { MessagesSquare } from "lucide-react";
import type { ReactNode } from "react";

const explanations: Record<string, string> = {
  UNREACHABLE: "The server can't be reached. Check your connection.",
  GROUP_NOT_FOUND: "You are no longer in this room.",
  INVALID_CREDENTIALS: "The username or password is wrong.",
  ALREADY_EXISTS: "That name is taken. Choose another one.",
};

export function explain(error: Error): string {
  if (error.message.includes("at_most_4000_characters")) return "A message can have up to 4,000 characters.";
  if (error.message.includes("does not accept messages")) return "This person does not accept messages from you.";
  return explanations[(error as KalamError).code] ?? error.message;
}

export function Problem({ error }: { error: Error | undefined }) {
  return (
    error && (
      <p className="problem" role="alert">
        {explain(error)}
      </p>
    )
  );
}

export function Loading({ error }: { error?: Error }) {
  if ((error as KalamError | undefined)?.code === "UNREACHABLE") {
    return <Empty title="Not on this device yet">These messages will load when you are back online.</Empty>;
  }
  return (
    <div className="empty">
      {error ? <Problem error={error} /> : <span className="spinner" role="status" aria-label="Loading" />}
    </div>
  );
}

export function Empty({ title, children }: { title: string; children: ReactNode }) {
  return (
    <div className="empty">
      <MessagesSquare className="emblem" />
      <h2>{title}</h2>
      <p>{children}</p>
    </div>
  );
}
