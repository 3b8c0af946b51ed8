import type { JSX } from "preact";

export interface Series {
  name: string;
  /** One value for each time. A missing value leaves a gap. */
  values: (number | undefined)[];
}

const styles = ["first", "second", "third"];
/** Points that are further apart are not joined, as after the tab was hidden. */
const longestStepMs = 15_000;

/** Rounds up to 1, 2 or 5 times a power of ten, in units of 1,024 for bytes. */
function axisLimit(max: number, base: number): number {
  if (max <= 0) return 1;
  const unit = base ** Math.floor(Math.log(max) / Math.log(base));
  return unit * [1, 2, 5, 10, 20, 50, 100, 200, 500, base].find((step) => step * unit >= max)!;
}

export function Chart({ title, note, times, series, format, binary }: {
  title: string; note?: string; times: number[]; series: Series[]; format(value: number): string; binary?: boolean;
}): JSX.Element {
  const end = times.at(-1) ?? 0;
  const minutes = Math.max(1, Math.ceil((end - (times[0] ?? 0)) / 60_000));
  const limit = axisLimit(1.05 * Math.max(...series.flatMap(({ values }) => values.map((v) => v ?? 0))), binary ? 1024 : 1000);
  const point = (value: number, time: number): string =>
    `${(100 - (end - time) / (600 * minutes)).toFixed(2)} ${(100 - 100 * value / limit).toFixed(2)}`;
  const path = (values: Series["values"]): string => values.map((value, i) => {
    if (value === undefined) return "";
    const startsLine = values[i - 1] === undefined || times[i]! - times[i - 1]! > longestStepMs;
    return startsLine ? `M${point(value, times[i]!)}h0` : `L${point(value, times[i]!)}`;
  }).join("");
  const marker = (value: number | undefined): string => (value === undefined ? "" : `M${point(value, end)}h0`);
  return (
    <section class="card chart">
      <div class="card-header"><h2>{title}</h2><span class="hint">{note}</span></div>
      <dl class="legend">
        {series.map(({ name, values }, i) => {
          const value = values.at(-1);
          return <div key={name}><dt><i class={`swatch ${styles[i]}`} />{name}</dt><dd>{value === undefined ? "–" : format(value)}</dd></div>;
        })}
      </dl>
      <div class="plot" aria-hidden="true">
        <div class="axis"><span>{format(limit)}</span><span>{format(limit / 2)}</span><span>0</span></div>
        <svg viewBox="0 0 100 100" preserveAspectRatio="none">
          <path class="gridlines" d="M0 0H100M0 50H100M0 100H100" />
          {series.map(({ name, values }, i) => (
            <g key={name} class={styles[i]}><path d={path(values)} /><path class="latest" d={marker(values.at(-1))} /></g>
          )).reverse()}
        </svg>
        <div class="times"><span>{minutes} min ago</span><span>now</span></div>
      </div>
    </section>
  );
}
