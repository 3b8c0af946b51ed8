// Shows the lines of EXPLAIN as a tree.
import type { JSX } from "preact";
import { count, formatDuration } from "../lib/format";

interface Operator {
  text: string;
  rows?: string;
  ms?: number;
  memory?: string;
  inputs: Operator[];
}

/** The first line is the root, inputs are indented below it, and any other line is a remark. */
function parsePlan(lines: string[]): { root: Operator | undefined; remarks: string[] } {
  const path: Operator[] = [];
  const remarks: string[] = [];
  for (const line of lines) {
    const depth = Math.min(path.length, Math.ceil((line.length - line.trimStart().length) / 2));
    if (depth === 0 && path.length > 0) {
      remarks.push(line);
      continue;
    }
    const [, text = line, rows, ms, memory] = /^(.*) \(rows=(\d+), time=([\d.]+) ms, memory=([^)]*)\)$/s.exec(line) ?? [];
    const operator = { text: text.trim(), rows, ms: ms === undefined ? undefined : Number(ms), memory, inputs: [] };
    path[depth - 1]?.inputs.push(operator);
    path.splice(depth, path.length, operator);
  }
  return { root: path[0], remarks };
}

function Branch({ operator: { text, rows, ms, memory, inputs }, totalMs }: { operator: Operator; totalMs: number }): JSX.Element {
  const ownMs = Math.max(0, inputs.reduce((rest, input) => rest - (input.ms ?? 0), ms ?? 0));
  return (
    <li>
      <div class="operator">
        <code>{text}</code>
        {ms !== undefined && (
          <span class="measures">
            <span>{count(rows ?? 0, "row")}</span><span>{memory}</span><b>{formatDuration(ms)}</b>
            <span class="meter" title={`${formatDuration(ownMs)} without its inputs`}>
              <span style={{ width: `${totalMs && 100 * ownMs / totalMs}%` }} />
            </span>
          </span>
        )}
      </div>
      {inputs.length > 0 && <ul>{inputs.map((input, i) => <Branch key={i} operator={input} totalMs={totalMs} />)}</ul>}
    </li>
  );
}

export function Plan({ lines }: { lines: string[] }): JSX.Element {
  const { root, remarks } = parsePlan(lines);
  return (
    <div class="plan" tabIndex={0} role="group" aria-label="Plan">
      {root && <ul><Branch operator={root} totalMs={root.ms ?? 0} /></ul>}
      {remarks.map((remark, i) => <p key={i} class={remark.startsWith("An index") ? "advice" : undefined}>{remark}</p>)}
      {root?.ms !== undefined && <p class="hint">A time includes the operator's inputs. The bar shows its own share.</p>}
    </div>
  );
}
