/** How smoothly a page draws. */
import type { Page } from 'playwright-core';

/** @returns the times between two frames, in ms, sorted */
export async function gapsBetweenFrames(page: Page, watchedMs: number): Promise<readonly number[]> {
  const frames = await page.evaluate(
    (ms) =>
      new Promise<readonly number[]>((resolve) => {
        const times: number[] = [];
        const end = performance.now() + ms;
        const look = (now: number): void => {
          times.push(now);
          if (now < end) requestAnimationFrame(look);
          else resolve(times);
        };
        requestAnimationFrame(look);
      }),
    watchedMs,
  );
  return frames
    .slice(1)
    .map((time, index) => time - (frames[index] ?? time))
    .toSorted((a, b) => a - b);
}

export function tellFrames(gaps: readonly number[]): string {
  const at = (share: number): string => (gaps[Math.floor(gaps.length * share)] ?? 0).toFixed(1);
  return `${gaps.length + 1} frames, between two: p50 ${at(0.5)} ms, p95 ${at(0.95)} ms, most ${at(0.9999)} ms`;
}
