/** One part of `npm run sim -- scale`: what it found, and how its numbers are written. */

/** Reports the progress of a long part. */
export type ReportProgress = (progress: string) => void;

export interface Part {
  /** Markdown */
  readonly text: string;
  /** promises that did not hold */
  readonly failures: readonly string[];
}

export function table(head: readonly string[], rows: readonly (readonly string[])[]): string {
  const line = (cells: readonly string[]): string => `| ${cells.join(' | ')} |`;
  return [line(head), line(head.map(() => '---:')), ...rows.map(line)].join('\n');
}

export function whole(value: number): string {
  return Math.round(value).toLocaleString('en');
}

export function one(value: number): string {
  return value.toLocaleString('en', { maximumFractionDigits: 1 });
}
