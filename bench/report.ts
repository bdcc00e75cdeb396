/** What a run prints: the machine, a table, and a verdict as the last line. */
import os from 'node:os';
import { isMet, type Row } from './suite.ts';

export function describeMachine(): string {
  const cpus = os.cpus();
  return [
    cpus[0]?.model.trim() ?? 'unknown processor',
    `${cpus.length} cores`,
    `${Math.round(os.totalmem() / 2 ** 30)} GiB`,
    `${os.platform()} ${os.arch()} ${os.release()}`,
    `Node ${process.version}`,
    `load ${os.loadavg()[0]?.toFixed(1)} at the start`,
  ].join(', ');
}

export function renderTable(rows: readonly Row[]): string {
  const referenceName = rows.find(({ reference }) => reference !== undefined)?.reference?.name;
  const head = ['', 'unit', 'measured', referenceName ?? '', referenceName === undefined ? '' : 'ratio'];
  const lines = rows.map((row) => [
    row.name,
    row.unit,
    formatNumber(row.value),
    row.reference === undefined ? '' : formatNumber(row.reference.value),
    row.reference === undefined ? '' : formatNumber(row.reference.ratio),
    ...thresholdCells(row),
  ]);
  return alignColumns([head, ...lines]);
}

export function verdictOf(suite: string, rows: readonly Row[]): string {
  const total = rows.filter(({ threshold }) => threshold !== undefined).length;
  const missed = rows.filter((row) => !isMet(row)).map(({ name }) => name);
  if (total === 0) return `bench ${suite}: no thresholds`;
  if (missed.length === 0) return `bench ${suite}: ${total} of ${total} thresholds met`;
  return `bench ${suite}: ${missed.length} of ${total} thresholds missed: ${missed.join('; ')}`;
}

/** Three significant digits, or the whole number from 100 on; a dash for NaN. */
export function formatNumber(value: number): string {
  if (Number.isNaN(value)) return '-';
  return Math.abs(value) >= 100 ? Math.round(value).toLocaleString('en') : value.toPrecision(3);
}

function thresholdCells(row: Row): readonly string[] {
  const { threshold } = row;
  if (threshold === undefined) return [];
  const limit = 'atLeast' in threshold ? `≥ ${threshold.atLeast}` : `≤ ${threshold.atMost}`;
  return [limit, isMet(row) ? 'met' : 'MISSED'];
}

/** The first two columns are aligned left, the others right. */
function alignColumns(lines: readonly (readonly string[])[]): string {
  const width = (column: number): number => Math.max(...lines.map((line) => line[column]?.length ?? 0));
  return lines
    .map((line) =>
      line
        .map((cell, column) => (column < 2 ? cell.padEnd(width(column)) : cell.padStart(width(column))))
        .join('  ')
        .trimEnd(),
    )
    .join('\n');
}
