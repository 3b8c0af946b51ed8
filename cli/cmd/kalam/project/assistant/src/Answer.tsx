import { ChevronRight, ShieldQuestion, Wrench } from "lucide-react";
import type { TurnRow } from "./Chat";
import { db } from "./db";
import { Markdown } from "./Markdown";
import { Problem } from "./ui/Problem";
import { useAction } from "./ui/useAction";

/** The members of the AI SDK's message parts that this page shows. */
type Part = {
  type: string; // such as "text" or "tool-add_note"
  text?: string;
  state?: string;
  input?: object;
  output?: unknown;
  errorText?: string;
  approval?: { id: string };
};

export function Answer({ turn }: { turn: TurnRow }) {
  const stored = (turn.parts ?? []) as Part[];
  // The text that is still streaming is in `answer`, and not yet in `parts`.
  const finished = stored.filter(({ type }) => type === "text").map(({ text }) => text).join("\n\n");
  const streaming = turn.answer.startsWith(finished) ? turn.answer.slice(finished.length) : "";
  const parts: Part[] = [...stored, { type: "text", text: streaming }];
  const active = turn.state === "pending" && !turn.stopping;
  return (
    <div className="answer">
      {parts.map((part, i) => {
        if (part.type === "text") return part.text?.trim() && <Markdown key={i} text={part.text} />;
        if (active && part.state === "approval-requested") return <Approval key={part.approval?.id} part={part} />;
        return part.type.startsWith("tool-") && <ToolCall key={i} part={part} active={active} />;
      })}
    </div>
  );
}

const toolName = ({ type }: Part) => type.slice("tool-".length).replaceAll("_", " ").replace(/^./, (first) => first.toUpperCase());
const display = (value: unknown) => (typeof value === "string" ? value : JSON.stringify(value, null, 2));
const outcomes: Record<string, string> = { "output-available": "Done", "output-error": "Failed", "output-denied": "Denied" };

function ToolCall({ part, active }: { part: Part; active: boolean }) {
  return (
    <details className="tool">
      <summary>
        <Wrench /><b>{toolName(part)}</b>
        <span>{Object.values(part.input ?? {}).map(display).join(", ")}</span>
        <small className={part.state}>{outcomes[part.state ?? ""] ?? (active ? "Pending" : "Interrupted")}</small>
        <ChevronRight />
      </summary>
      <pre>{display({ input: part.input, output: part.output, error: part.errorText })}</pre>
    </details>
  );
}

function Approval({ part }: { part: Part }) {
  const { run, busy, error } = useAction();
  const decide = (verb: "APPROVE" | "DENY") => run(() => db.query(`${verb} TOOL CALL $1`, [part.approval?.id ?? null]));
  return (
    <section className="approval" aria-label="Approval">
      <h3><ShieldQuestion /> {toolName(part)}?</h3>
      {Object.entries(part.input ?? {}).map(([name, value]) => <p key={name}><small>{name}:</small> {display(value)}</p>)}
      <Problem error={error} />
      <div className="buttons">
        <button className="secondary" disabled={busy} onClick={() => decide("DENY")}>Deny</button>
        <button className="primary" disabled={busy} onClick={() => decide("APPROVE")}>Approve</button>
      </div>
    </section>
  );
}
