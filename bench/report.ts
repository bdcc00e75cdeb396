/**
 * Formats the text that main.ts prints for a benchmark: a description of the machine, the table of results, and a last
 * line with the verdict, which reports whether the results met their thresholds.
 */
import os from 'node:os';
import { isThresholdMet, type ResultRow } from './suite.ts';

const BYTES_PER_GIB = 2 ** 30;
/** The first two columns hold a row's name and unit. They are aligned left, and all other columns right. */
const LEFT_ALIGNED_COLUMN_COUNT = 2;

export function describeMachine(): string {
  const cpus = os.cpus();
  return [
    cpus[0]?.model.trim() ?? 'unknown processor',
    `${cpus.length} cores`,
    `${Math.round(os.totalmem() / BYTES_PER_GIB)} GiB`,
    `${os.platform()} ${os.arch()} ${os.release()}`,
    `Node ${process.version}`,
    `load ${os.loadavg()[0]?.toFixed(1)} at the start`,
  ].join(', ');
}

/** Formats the results as a text table. A row's reference is the same measurement of another system or build. */
export function renderTable(rows: readonly ResultRow[]): string {
  const firstRowWithReference = rows.find((row) => row.reference !== undefined);
  const referenceName = firstRowWithReference?.reference?.name;
  const referenceHeadings = referenceName === undefined ? ['', ''] : [referenceName, 'ratio'];
  const headings = ['', 'unit', 'measured', ...referenceHeadings];

  const bodyLines = rows.map((row) => [
    row.name,
    row.unit,
    formatNumber(row.value),
    ...formatReferenceCells(row),
    ...formatThresholdCells(row),
  ]);
  return alignColumns([headings, ...bodyLines]);
}

export function formatVerdict(suiteName: string, rows: readonly ResultRow[]): string {
  const thresholdCount = rows.filter((row) => row.threshold !== undefined).length;
  const missedNames = rows.filter((row) => !isThresholdMet(row)).map((row) => row.name);

  if (thresholdCount === 0) return `bench ${suiteName}: no thresholds`;
  if (missedNames.length === 0)
    return `bench ${suiteName}: ${thresholdCount} of ${thresholdCount} thresholds met`;
  return `bench ${suiteName}: ${missedNames.length} of ${thresholdCount} thresholds missed: ${missedNames.join('; ')}`;
}

/** Formats a number below 100 with three significant digits, a larger number as an integer, and NaN as a dash. */
export function formatNumber(value: number): string {
  if (Number.isNaN(value)) return '-';
  return Math.abs(value) >= 100 ? Math.round(value).toLocaleString('en') : value.toPrecision(3);
}

function formatReferenceCells({ reference }: ResultRow): readonly string[] {
  if (reference === undefined) return ['', ''];
  return [formatNumber(reference.value), formatNumber(reference.ratio)];
}

function formatThresholdCells(row: ResultRow): readonly string[] {
  const { threshold } = row;
  if (threshold === undefined) return [];

  const limit = 'atLeast' in threshold ? `≥ ${threshold.atLeast}` : `≤ ${threshold.atMost}`;
  return [limit, isThresholdMet(row) ? 'met' : 'MISSED'];
}

/** Pads each cell to the width of its column, and joins the cells into lines of text. */
function alignColumns(lines: readonly (readonly string[])[]): string {
  const padCell = (cell: string, column: number): string => {
    const cellWidths = lines.map((cells) => cells[column]?.length ?? 0);
    const columnWidth = Math.max(...cellWidths);
    return column < LEFT_ALIGNED_COLUMN_COUNT ? cell.padEnd(columnWidth) : cell.padStart(columnWidth);
  };

  const alignedLines = lines.map((cells) => cells.map(padCell).join('  ').trimEnd());
  return alignedLines.join('\n');
}
