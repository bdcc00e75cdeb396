/** Recovery times on a logarithmic scale. On a linear one, most would be at the left edge. */
import { useEffect, useState } from 'preact/hooks';
import type { Recovery } from '../room/model.ts';
import { usePage } from './page-context.ts';

const MOST_MS = 600_000;
const LEAST_MS = 10;
const TICKS: readonly (readonly [ms: number, label: string])[] = [
  [10, '10 ms'],
  [100, ''],
  [1000, '1 s'],
  [10_000, ''],
  [60_000, '1 min'],
  [MOST_MS, '10 min'],
];
const REDRAW_MS = 100;
const [WIDTH, PAD] = [280, 20];

export function Stopwatch() {
  const { room, view, words, figures } = usePage();
  const running = view.recoveries.find(({ until }) => until === null);
  const last = running ?? view.recoveries.at(-1);
  const [, redraw] = useState(0);
  useEffect(() => {
    if (running === undefined) return undefined;
    const timer = setInterval(() => redraw((count) => count + 1), REDRAW_MS);
    return () => clearInterval(timer);
  }, [running?.id]);

  const tookMs = last === undefined ? null : (last.until ?? room.now()) - last.from;
  return (
    <section
      class={`panel stopwatch${running === undefined ? '' : ' is-running'}`}
      aria-label={words.recovery}
    >
      <div class="panel-head">
        <h2 class="panel-title">{words.recovery}</h2>
        {running !== undefined && <span class="is-warn">{words.recovering}</span>}
      </div>
      <p class="stopwatch-time" role="timer">
        {tookMs === null ? '–' : figures.duration(tookMs)}
      </p>
      <p class="quiet stopwatch-what">{last === undefined ? words.noRecovery : whatOf(last)}</p>
      <svg viewBox={`0 0 ${WIDTH} 46`} role="img" aria-label={words.recoveryScale}>
        <line class="chart-grid" x1={PAD} x2={WIDTH - PAD} y1="20" y2="20" />
        {TICKS.map(([ms, label]) => (
          <g key={ms}>
            <line class="chart-grid" x1={at(ms)} x2={at(ms)} y1="15" y2="25" />
            <text class="chart-tick" x={at(ms)} y="38" text-anchor="middle">
              {label}
            </text>
          </g>
        ))}
        {view.recoveries
          .filter((recovery) => recovery.until !== null && recovery !== last)
          .map((recovery) => (
            <circle
              key={recovery.id}
              class="recovery-dot"
              cx={at((recovery.until ?? 0) - recovery.from)}
              cy="20"
              r="3"
            />
          ))}
        {tookMs !== null && <circle class="recovery-now" cx={at(tookMs)} cy="20" r="5.5" />}
      </svg>
    </section>
  );

  function whatOf(recovery: Recovery): string {
    const fault = view.faults.find(({ id }) => id === recovery.fault);
    if (fault === undefined) return '';
    const name = words.faultName(fault.request);
    return recovery.after === 'fault' ? words.recoveredFrom(name) : words.afterHeal(name);
  }
}

function at(ms: number): number {
  const share = Math.log(Math.max(LEAST_MS, Math.min(MOST_MS, ms)) / LEAST_MS) / Math.log(MOST_MS / LEAST_MS);
  return PAD + share * (WIDTH - 2 * PAD);
}
